package election

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// MaxReplicas is the maximum number of members in a cluster.
const MaxReplicas = 99

// ErrChangeUnavailable means that the membership cannot be changed right now. The caller may retry.
var ErrChangeUnavailable = errors.New("the membership cannot be changed right now; try again")

// ChangeMembership requests that nodes be added to and removed from the cluster. It is idempotent,
// and replaces an earlier request that has not entered joint consensus. The callback receives the
// sorted target members once the request is stored in ZooKeeper. The current or a later leader then
// completes the change. The error wraps [ErrChangeUnavailable] if a retry may succeed.
func (l *Loop) ChangeMembership(join, leave []string, then func(wanted []string, err error)) {
	c := l.View.Cluster.clone()
	if !l.View.Connected || !l.Self.isLeaderOf(c) || !l.Self.Ready || c.isJoint() {
		then(nil, ErrChangeUnavailable)
		return
	}
	wanted, err := c.membersAfter(join, leave)
	if err != nil {
		then(nil, err)
		return
	}
	if !slices.Equal(wanted, slices.Sorted(maps.Keys(c.Members))) {
		c.Target = wanted
	} else if slices.ContainsFunc(leave, c.isTarget) || slices.ContainsFunc(join, func(id string) bool { return !c.isTarget(id) }) {
		c.Target = nil // the opposite request cancels the pending change
	}
	if slices.Equal(c.Target, l.View.Cluster.Target) {
		then(wanted, nil)
		return
	}
	l.host.Write(Step{
		Kind:    ChangeMembership,
		Cluster: c,
		Reason:  "membership change started; the new members will be " + strings.Join(wanted, ", "),
	}, func(err error) {
		if err != nil {
			err = fmt.Errorf("%w (%w)", ErrChangeUnavailable, err)
		}
		then(wanted, err)
	})
}

// membersAfter validates a membership change and returns the sorted IDs of the resulting members.
func (c Cluster) membersAfter(join, leave []string) ([]string, error) {
	all := slices.AppendSeq(slices.Clone(join), maps.Keys(c.Members))
	slices.Sort(all)
	all = slices.DeleteFunc(slices.Compact(all), func(id string) bool { return slices.Contains(leave, id) })
	done := slices.Equal(all, slices.Sorted(maps.Keys(c.Members)))
	for _, id := range slices.Concat(join, leave) {
		_, is := c.Members[id]
		switch joins, leaves := slices.Contains(join, id), slices.Contains(leave, id); {
		case joins && leaves:
			return nil, fmt.Errorf("%s cannot replace itself; to replace its disk, restart it with an empty data directory", id)
		case done:
		case joins && is:
			return nil, fmt.Errorf("%s is already a member (members: %s)", id, joinIDs(c.Members))
		case leaves && !is:
			return nil, fmt.Errorf("%s is not a cluster member (members: %s)", id, joinIDs(c.Members))
		}
	}
	switch {
	case len(all) == 0 || len(all) > MaxReplicas:
		return nil, fmt.Errorf("the change would result in %d members, but a cluster must have 1 to %d", len(all), MaxReplicas)
	case len(c.Members) < c.Replicas:
		return nil, fmt.Errorf("only %d of %d members have joined (%s); start the remaining nodes first",
			len(c.Members), c.Replicas, joinIDs(c.Members))
	}
	return all, nil
}

func (c Cluster) isTarget(node string) bool { return slices.Contains(c.Target, node) }

func (c Cluster) isJoint() bool { return c.Outgoing.Replicas > 0 }

// nextMembershipVersion returns the version for the next membership. Its high bits hold the epoch,
// so it exceeds every version written by earlier leaders, even if ZooKeeper has lost them.
func (c Cluster) nextMembershipVersion() uint64 {
	return max(c.MembershipVersion+1, uint64(c.Epoch)<<20)
}

// enterJoint starts joint consensus: commits and elections need a quorum of both the old and the
// new members. It first waits for the learners to catch up. That avoids stalling producers and is
// not needed for safety.
func enterJoint(c Cluster, s Self) Step {
	w := c.clone()
	w.Replicas, w.Members, w.Outgoing, w.MembershipVersion = len(c.Target), map[string]string{}, c.configuration(), c.nextMembershipVersion()
	ready := []Member{{Node: s.Node, Incarnation: s.Incarnation}}
	for _, node := range s.Followers.InSync {
		ready = append(ready, Member{Node: node, Incarnation: s.Voters[node]})
	}
	for _, node := range c.Target {
		disk, is := c.Members[node]
		if !is {
			disk, is = s.Followers.Learners[node]
			if !is {
				return wait("membership change: waiting for %s to catch up", node)
			}
			ready = append(ready, Member{Node: node, Incarnation: disk})
		}
		w.Members[node] = disk
	}
	if !w.hasQuorum(ready) {
		return wait("membership change: waiting for a quorum of both the old members (%s) and the new members (%s) to be in sync",
			joinIDs(c.Members), joinIDs(w.Members))
	}
	return Step{
		Kind:    ChangeMembership,
		Cluster: w,
		Reason: fmt.Sprintf("joint consensus started between the old members (%s) and the new members (%s)",
			joinIDs(c.Members), joinIDs(w.Members)),
	}
}

// leaveJoint ends joint consensus once a quorum of both the old and the new members has flushed the
// joint membership. If the leader itself is removed, the same write starts an election.
func (e *Elector) leaveJoint(c Cluster, s Self) Step {
	if !s.Followers.MembershipCommitted {
		e.wake = e.cfg.ElectionTimeout / 100
		return wait("membership change: waiting for a quorum of both the old members (%s) and the new members (%s) to commit it",
			joinIDs(c.Outgoing.Members), joinIDs(c.Members))
	}
	w := c.clone()
	w.Outgoing, w.Target, w.MembershipVersion = Configuration{}, nil, c.nextMembershipVersion()
	why := "membership changed; the members are " + joinIDs(w.Members)
	if !s.isVoter(w) {
		return Step{Kind: StartElection, Cluster: NextElection(w, w.Epoch, "", e.cfg.NewID()), Reason: why}
	}
	return Step{Kind: ChangeMembership, Cluster: w, Reason: why}
}

// restoreMembership writes the logged membership back to ZooKeeper if ZooKeeper has an older one.
// It also starts an election, so that the outdated members cannot elect a leader.
func (e *Elector) restoreMembership(v View, s Self) Step {
	if s.LinkUp {
		return wait("waiting for the leader to restore the cluster state in ZooKeeper")
	}
	top := max(highestSealed(v, s), e.decided.epoch)
	return Step{
		Kind:    StartElection,
		Cluster: NextElection(v.Cluster.WithMembership(s.LoggedMembership), top, "", e.cfg.NewID()),
		Reason:  "ZooKeeper was rolled back; restored the members " + joinIDs(s.LoggedMembership.Members),
	}
}
