package election

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"baton/repl/quorum"
	"baton/store/record"
)

// recreateAsLeader recreates the cluster znode after ZooKeeper was wiped. The leader first waits
// for a quorum of the members, whose seals may reveal a newer epoch. It does not wait for their
// registered disks, which may be lost. If the leader is stale, its write is equivalent to a
// ZooKeeper rollback, because the write changes neither the epoch nor the voters.
func recreateAsLeader(v View, s Self) Step {
	if top := highestSealed(v, s); top > s.Leading {
		return Step{Kind: StepDown, Reason: fmt.Sprintf("epoch %d was sealed", top)}
	}
	c := Cluster{ID: s.ClusterID, Epoch: s.Leading, Phase: PhaseElected, Leader: s.Node, Restored: true}.WithMembership(s.leaderMembership())
	if v.Cluster = c; !c.quorumOfIDs(v.nodes()) {
		return wait("waiting to restore the cluster state in ZooKeeper: %s; start the other members, with empty data directories if their disks are lost",
			v.tooFewNodes().Cause)
	}
	return Step{Kind: CreateCluster, Reason: "ZooKeeper lost its data; the leader restored the cluster state", Cluster: c}
}

// sizeComesFromLog reports whether a recreated cluster znode takes its size from the log instead of
// --replicas. That applies after a membership change, and to a joining learner.
func (s Self) sizeComesFromLog() bool {
	h := s.LoggedMembership
	return h.Version > 0 || len(h.Members) > 0 && h.Members[s.Node] != s.Incarnation && (s.Replicas != h.Replicas || s.Replicas == 1)
}

// stepBootstrap returns the next step when the cluster znode does not exist, because the cluster is
// new or ZooKeeper was wiped.
func (e *Elector) stepBootstrap(v View, s Self) Step {
	if s.Leading != 0 {
		return recreateAsLeader(v, s)
	}
	if s.LinkUp {
		return wait("waiting for the leader to restore the cluster state in ZooKeeper")
	}
	nodes := v.nodes()
	alike := slices.DeleteFunc(slices.Clone(nodes), func(m Member) bool { return m.Replicas != s.Replicas })
	size := s.Replicas
	if s.sizeComesFromLog() {
		alike, size = nodes, s.LoggedMembership.Replicas
	}
	if len(alike) < s.Replicas && !slices.ContainsFunc(nodes, func(m Member) bool { return m.LastEpoch > 0 }) && s.LastEpoch == 0 {
		if st, ok := e.awaitBootstrap(len(alike), s.Replicas, highestSealed(v, s) > 0); !ok {
			return st
		}
	}
	if st, ok := e.awaitMembers("form", alike, size); !ok {
		return st
	}
	for _, m := range nodes {
		if m.Address != "" && !e.heldFor("leader elsewhere", m.Node, 2*e.cfg.ElectionTimeout) {
			return wait("waiting for leader %s to restore the cluster state in ZooKeeper", m.Node)
		}
	}
	// Only a node with the newest log knows the current voters.
	order := make([]Member, 0, len(nodes))
	var top record.Epoch
	for _, m := range nodes {
		top = max(top, m.LastEpoch)
	}
	for _, m := range nodes {
		if m.LastEpoch == top {
			order = append(order, m)
		}
	}
	sealed := highestSealed(v, s)
	switch {
	case top == 0 && (len(v.Progress) > 0 || slices.ContainsFunc(nodes, func(m Member) bool { return m.Loss != record.Loss{} })):
		// The cluster had data. Bootstrapping it again would silently empty all queues.
		return offerRecovery(waitForOperator("the cluster had data, but no running node has an intact log; to recover, run"))
	case top > 0 && len(s.LoggedMembership.Members) == 0 && s.LastEpoch < top:
		return wait("waiting for a member whose log has the member list of epoch %d", top)
	case (top > 0 || e.sawMembershipChange) && len(s.LoggedMembership.Members) == 0:
		return offerRecovery(wait("no running node has the member list; start a node that has data, or recover without it by running"))
	}
	if !e.isMyTurn("form", fmt.Sprint(top), order, s) {
		return wait("waiting for %s to bootstrap the cluster", order[0].Node)
	}
	c := Cluster{ID: s.ClusterID, Replicas: s.Replicas, Members: maps.Clone(s.LoggedMembership.Members), Epoch: sealed, Phase: PhaseElected,
		Restored: sealed > 0 || top > 0}
	oversized := 0 < s.LoggedMembership.Replicas && s.LoggedMembership.Replicas < s.Replicas
	if s.sizeComesFromLog() || oversized {
		return Step{Kind: CreateCluster, Cluster: c.WithMembership(s.LoggedMembership), Reason: s.Node + " bootstrapped the cluster"}
	}
	if s.Replicas < s.LoggedMembership.Replicas {
		c.Epoch += standaloneEpochGap
	}
	// If the logged membership is missing or exceeds the cluster size, the first nodes to register
	// become the members. With --replicas 1, this node is the only member.
	if len(c.Members) == 0 || countDisks(c.Members) > c.Replicas || c.Replicas == 1 {
		c.Members = map[string]string{s.Node: s.Incarnation}
	}
	return Step{Kind: CreateCluster, Cluster: c, Reason: s.Node + " bootstrapped the cluster"}
}

// bootstrapGrace is how long a quorum of empty nodes waits for the other nodes,
// one of which may hold a restored backup.
const bootstrapGrace = 5 * time.Second

// awaitBootstrap reports whether empty nodes may bootstrap a cluster while other nodes are down.
// After any epoch was sealed they must not, because a node that is down may hold the only copy of
// the data.
func (e *Elector) awaitBootstrap(running, replicas int, sealed bool) (Step, bool) {
	st := wait("%d of %d nodes are running and none has data; start the other nodes", running, replicas)
	switch {
	case running < quorum.Size(replicas):
		return st, false
	case sealed:
		return offerRecovery(waitForOperator("%s, or recover without them by running", st.Reason)), false
	}
	return st, e.heldFor("bootstrap", "", bootstrapGrace)
}

// standaloneEpochGap is added to the epoch when nodes continue without the other members. The gap
// keeps the two groups from using the same epoch number for different logs.
const standaloneEpochGap = 1000
