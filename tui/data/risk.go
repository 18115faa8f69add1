package data

import (
	"fmt"

	"baton/demo/fault"
	"baton/node/textfmt"
	"baton/repl/quorum"
)

// KindZooKeeper is the [Process] kind of a launched ZooKeeper server.
const KindZooKeeper = "zookeeper"

// Targets returns the names of all possible action targets: first the nodes, then the other
// processes.
func (s *Snapshot) Targets() []string {
	var out []string
	for _, n := range s.Nodes {
		out = append(out, n.ID)
	}
	for _, p := range s.Processes {
		if s.NodeByID(p.Name) == nil {
			out = append(out, p.Name)
		}
	}
	return out
}

// effectOf returns how an action on one node appears to the other nodes.
func effectOf(action string) fault.Effect {
	v, _ := fault.FindVerb(action)
	return v.Effect
}

// canVote reports whether a node can take part in an election. While ZooKeeper is down, it reports
// whether the node can take part in a replication quorum.
func (s *Snapshot) canVote(n *Node) bool {
	if disk, own := s.electionView().Cluster.Members[n.ID], n.Status.Incarnation; disk != "" && own != "" && disk != own {
		return false // the node has a new disk that is not registered yet
	}
	return n.State.Alive() && (!s.ZooKeeperUp() || !s.isDisconnectedFromZooKeeper(n))
}

// VotersAfter returns the number of nodes that can vote after an action is applied to target.
func (s *Snapshot) VotersAfter(action, target string) int {
	have, stays := 0, !effectOf(action).TakesDown()
	for i := range s.Nodes {
		n := &s.Nodes[i]
		if s.canVote(n) && (n.ID != target || stays) {
			have++
		}
	}
	return have
}

// Risk returns warnings about an action's effect on the leader, the quorum and failover. An empty
// result means that clients are not affected.
func (s *Snapshot) Risk(action, target string) []string {
	if !effectOf(action).TakesDown() {
		return nil
	}
	n := s.NodeByID(target)
	if n == nil {
		if p := s.ProcessByName(target); p != nil && p.Kind == KindZooKeeper && p.State == ProcessRunning {
			return s.zooKeeperRisk(p)
		}
		return nil
	}
	var out []string
	if n.State.Leads() {
		out = append(out, fmt.Sprintf("%s is the LEADER and has %s.", n.ID, textfmt.Count(n.Status.Clients.Connections, "client connection")))
	}
	left, size := s.VotersAfter(action, target), s.Quorum.Size
	switch {
	case !n.State.Alive():
	case left < size:
		out = append(out, fmt.Sprintf("The quorum will be lost: %d of %d nodes remain, %d required.", left, s.Quorum.Replicas, size))
	case len(out) > 0 && left == size:
		out = append(out, fmt.Sprintf("%d of %d nodes remain. One more failure stops the cluster.", left, s.Quorum.Replicas))
	}
	return out
}

// zooKeeperRisk describes the effect of losing one ZooKeeper server.
func (s *Snapshot) zooKeeperRisk(lost *Process) []string {
	all, up := 0, 0
	for i := range s.Processes {
		p := &s.Processes[i]
		if p.Kind != KindZooKeeper {
			continue
		}
		all++
		if p != lost && p.State == ProcessRunning {
			up++
		}
	}
	required := quorum.Size(all)
	switch {
	case up < required:
		return []string{"Without ZooKeeper, the leader keeps serving, but failover is impossible."}
	case up == required:
		return []string{
			fmt.Sprintf("%d of %d ZooKeeper servers remain, %d required. One more failure makes failover impossible.", up, all, required),
			"Nodes reconnect to another server and keep their sessions. Producers are not affected.",
		}
	}
	return []string{fmt.Sprintf("%d of %d ZooKeeper servers remain, %d required.", up, all, required)}
}

// blackoutRisk describes the effect of a power loss on all nodes.
func (s *Snapshot) blackoutRisk() []string {
	clients := 0
	if l := s.LeaderNode(); l != nil {
		clients = l.Status.Clients.Connections
	}
	return []string{
		fmt.Sprintf("All nodes lose power at the same time. The leader has %s.", textfmt.Count(clients, "client connection")),
		"Producers block until a quorum of nodes restarts and elects a leader.",
		s.powerLossRisk(len(s.Nodes)),
	}
}

// powerLossRisk describes whether confirmed messages survive a simultaneous power loss on the given
// number of nodes.
func (s *Snapshot) powerLossRisk(nodes int) string {
	policy := s.syncPolicy()
	p, err := quorum.Parse(policy)
	minority := nodes < s.Quorum.Size
	switch {
	case err != nil:
		return "Confirmed messages may be lost, depending on the sync policy. No node has reported its sync policy yet."
	case p&quorum.QuorumDisk != 0, p&quorum.RemoteDisk != 0 && minority:
		return "With " + policy + ", no confirmed message is lost, because messages are written to disk before they are confirmed."
	case p&quorum.QuorumMem != 0 && minority:
		return "With " + policy + ", no confirmed message is lost, because another node has a copy."
	case p&(quorum.LocalDisk|quorum.RemoteDisk) != 0:
		return "With " + policy + ", each confirmed message is on at least one disk. A message is lost if the next leader has no copy of it."
	}
	return "With " + policy + ", confirmed messages that are not yet on disk are lost."
}
