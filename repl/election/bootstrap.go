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
	if sealed := highestSealed(v, s); sealed > s.Leading {
		return Step{Kind: StepDown, Reason: fmt.Sprintf("epoch %d was sealed", sealed)}
	}
	c := Cluster{
		ID:       s.ClusterID,
		Epoch:    s.Leading,
		Phase:    PhaseElected,
		Leader:   s.Node,
		Restored: true,
	}.WithMembership(s.leaderMembership())
	v.Cluster = c
	if !c.quorumOfIDs(v.nodes()) {
		return wait(
			"waiting to restore the cluster state in ZooKeeper: %s; "+
				"start the other members, with empty data directories if their disks are lost",
			v.tooFewNodes().Cause)
	}
	return Step{
		Kind:    CreateCluster,
		Reason:  "ZooKeeper lost its data; the leader restored the cluster state",
		Cluster: c,
	}
}

// stepBootstrap returns the next step when the cluster znode does not exist, because the cluster is
// new or ZooKeeper was wiped. A node that does not lead creates the znode only if every check
// passes. The order of the checks determines only the reported reason and when the timers start.
func (e *Elector) stepBootstrap(v View, s Self) Step {
	if s.isLeading() {
		return recreateAsLeader(v, s)
	}
	if s.LinkUp {
		return wait("waiting for the leader to restore the cluster state in ZooKeeper")
	}

	size := s.clusterSize(Cluster{})
	nodes := v.nodes()
	var newestEpoch record.Epoch
	for _, m := range nodes {
		newestEpoch = max(newestEpoch, m.LastEpoch)
	}

	// Wait for enough members, and for a leader that may restore the znode itself.
	counted, awaited := s.bootstrapMembers(size, nodes)
	allLogsEmpty := newestEpoch == 0 && s.LastEpoch == 0
	if allLogsEmpty && len(counted) < s.Replicas {
		anySealed := highestSealed(v, s) > 0
		if step, ok := e.awaitBootstrap(len(counted), s.Replicas, anySealed); !ok {
			return step
		}
	}
	if step, ok := e.awaitMembers("form", counted, awaited); !ok {
		return step
	}
	if step, ok := e.awaitRunningLeader(nodes); !ok {
		return step
	}
	if step, ok := e.checkBootstrapLog(v, s, newestEpoch); !ok {
		return step
	}

	// Only a node with the newest log knows the current voters.
	newest := slices.DeleteFunc(slices.Clone(nodes), func(m Member) bool { return m.LastEpoch != newestEpoch })
	if !e.isMyTurn("form", fmt.Sprint(newestEpoch), newest, s) {
		return wait("waiting for %s to bootstrap the cluster", newest[0].Node)
	}
	return Step{
		Kind:    CreateCluster,
		Cluster: s.bootstrapCluster(size, highestSealed(v, s), newestEpoch),
		Reason:  s.Node + " bootstrapped the cluster",
	}
}

// awaitRunningLeader gives a running leader two election timeouts to restore the cluster znode. It returns
// false and a Wait step during that time.
func (e *Elector) awaitRunningLeader(nodes []Member) (Step, bool) {
	for _, m := range nodes {
		leads := m.Address != "" // only a leader publishes an address
		if leads && !e.heldFor("leader elsewhere", m.Node, 2*e.cfg.ElectionTimeout) {
			return wait("waiting for leader %s to restore the cluster state in ZooKeeper", m.Node), false
		}
	}
	return Step{}, true
}

// bootstrapMembers returns the running nodes that count towards the quorum for a bootstrap, and the
// size to which that quorum refers. If the size comes from the flag, only nodes with the same flag
// count.
func (s Self) bootstrapMembers(size clusterSize, nodes []Member) (counted []Member, awaited int) {
	if size.awaited == fromLog {
		return nodes, s.LoggedMembership.Replicas
	}
	hasOtherFlag := func(m Member) bool { return m.Replicas != s.Replicas }
	counted = slices.DeleteFunc(slices.Clone(nodes), hasOtherFlag)
	return counted, s.Replicas
}

// checkBootstrapLog reports whether this node's log suffices to create the cluster znode. If not, it
// returns a Wait step. newestEpoch is the newest log epoch of the running nodes.
func (e *Elector) checkBootstrapLog(v View, s Self, newestEpoch record.Epoch) (Step, bool) {
	hasLoss := func(m Member) bool { return m.Loss != record.Loss{} }
	hadData := len(v.Progress) > 0 || slices.ContainsFunc(v.nodes(), hasLoss)
	allLogsEmpty := newestEpoch == 0
	if allLogsEmpty && hadData {
		// Bootstrapping the cluster again would silently empty all queues.
		step := waitForOperator("the cluster had data, but no running node has an intact log; to recover, run")
		return offerRecovery(step), false
	}

	needsMembers := newestEpoch > 0 || e.sawMembershipChange
	hasMembers := len(s.LoggedMembership.Members) > 0
	if !needsMembers || hasMembers {
		return Step{}, true
	}
	if s.LastEpoch < newestEpoch {
		return wait("waiting for a member whose log has the member list of epoch %d", newestEpoch), false
	}
	step := wait("no running node has the member list; start a node that has data")
	return offerRecovery(step), false
}

// bootstrapCluster returns the content of a new cluster znode. sealed is the highest sealed epoch of
// the running nodes, and newestEpoch is their newest log epoch.
func (s Self) bootstrapCluster(size clusterSize, sealed, newestEpoch record.Epoch) Cluster {
	existedBefore := sealed > 0 || newestEpoch > 0
	c := Cluster{ID: s.ClusterID, Epoch: sealed, Phase: PhaseElected, Restored: existedBefore}
	if size.created == fromLog {
		return c.WithMembership(s.LoggedMembership)
	}
	c.Replicas = s.Replicas
	c.Members = maps.Clone(s.LoggedMembership.Members)
	if size.state == sizeFlagTooLow {
		// The nodes continue as a smaller cluster, without the other logged members.
		c.Epoch += standaloneEpochGap
	}
	// If the logged membership is missing or exceeds the cluster size, the first nodes to register
	// become the members. With --replicas 1, this node is the only member.
	unusable := len(c.Members) == 0 || countDisks(c.Members) > c.Replicas
	if unusable || c.Replicas == 1 {
		c.Members = map[string]string{s.Node: s.Incarnation}
	}
	return c
}

// bootstrapGrace is how long a quorum of empty nodes waits for the other nodes,
// one of which may hold a restored backup.
const bootstrapGrace = 5 * time.Second

// awaitBootstrap reports whether empty nodes may bootstrap a cluster while other nodes are down.
// After any epoch was sealed they must not, because a node that is down may hold the only copy of
// the data.
// The returned Wait step applies only if the result is false.
func (e *Elector) awaitBootstrap(running, replicas int, anySealed bool) (Step, bool) {
	step := wait("%d of %d nodes are running and none has data; start the other nodes", running, replicas)
	switch {
	case running < quorum.Size(replicas):
		return step, false
	case anySealed:
		return offerRecovery(waitForOperator("%s", step.Reason)), false
	}
	graceExpired := e.heldFor("bootstrap", "", bootstrapGrace)
	return step, graceExpired
}

// standaloneEpochGap is added to the epoch when nodes continue without the other members. The gap
// keeps the two groups from using the same epoch number for different logs.
const standaloneEpochGap = 1000
