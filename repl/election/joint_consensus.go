package election

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// ReplicasMax is the size of the largest cluster.
const ReplicasMax = 99

// ErrNotNow means that the members cannot be changed at this moment, and may in the next.
var ErrNotNow = errors.New("election: the members cannot be changed at this moment: try again")

// Change asks for nodes to join the cluster and for members to leave it, in place of
// whatever was asked for and is not begun. then hears who the members are to be, when that
// is written down: from then on whoever leads sees to it. To repeat it changes nothing.
func (l *Loop) Change(join, leave []string, then func(wanted []string, err error)) {
	c := l.View.Cluster.clone()
	if !l.View.Connected || !l.Self.leads(c) || !l.Self.Ready || c.changes() {
		then(nil, ErrNotNow)
		return
	}
	wanted, err := c.after(join, leave)
	if err != nil {
		then(nil, err)
		return
	}
	if !slices.Equal(wanted, slices.Sorted(maps.Keys(c.Members))) {
		c.Wanted = wanted
	} else if slices.ContainsFunc(leave, c.wants) || slices.ContainsFunc(join, func(id string) bool { return !c.wants(id) }) {
		c.Wanted = nil // the opposite was asked for, and is called off
	}
	if slices.Equal(c.Wanted, l.View.Cluster.Wanted) {
		then(wanted, nil)
		return
	}
	l.parts.Write(Step{Kind: Change, Cluster: c, Reason: "the members are to be " + strings.Join(wanted, ", ")}, func(err error) {
		if err != nil {
			err = fmt.Errorf("%w (%w)", ErrNotNow, err)
		}
		then(wanted, err)
	})
}

// after returns the members when some have joined and some have left, sorted.
func (c Cluster) after(join, leave []string) ([]string, error) {
	all := slices.AppendSeq(slices.Clone(join), maps.Keys(c.Members))
	slices.Sort(all)
	all = slices.DeleteFunc(slices.Compact(all), func(id string) bool { return slices.Contains(leave, id) })
	done := slices.Equal(all, slices.Sorted(maps.Keys(c.Members)))
	for _, id := range slices.Concat(join, leave) {
		_, is := c.Members[id]
		switch joins, leaves := slices.Contains(join, id), slices.Contains(leave, id); {
		case joins && leaves:
			return nil, fmt.Errorf("%s cannot take its own place: start it with an empty data directory, and it catches up by itself", id)
		case done:
		case joins && is:
			return nil, fmt.Errorf("%s is a member already: name a node that is none of %s", id, names(c.Members))
		case leaves && !is:
			return nil, fmt.Errorf("%s is no member of the cluster: those are %s", id, names(c.Members))
		}
	}
	switch {
	case len(all) == 0 || len(all) > ReplicasMax:
		return nil, fmt.Errorf("that would leave %d members: a cluster has 1 to %d", len(all), ReplicasMax)
	case len(c.Members) < c.Replicas:
		return nil, fmt.Errorf("the cluster has seen %d of its %d members (%s): start the rest first, which join by themselves", len(c.Members), c.Replicas, names(c.Members))
	}
	return all, nil
}

func (c Cluster) wants(node string) bool { return slices.Contains(c.Wanted, node) }

// changes says that the cluster is between the members that it had and those that are wanted.
func (c Cluster) changes() bool { return c.Old.Replicas > 0 }

// nextChanged numbers a roster that is written in the epoch of c. The epoch is its upper
// part, so that it is also above those of earlier leaders which ZooKeeper has forgotten.
func (c Cluster) nextChanged() uint64 { return max(c.Changed+1, uint64(c.Epoch)<<20) }

// beginChange gives those who are wanted a say, beside the members. That they are in
// sync by then is for the producers' sake: safety does not rest on it.
func beginChange(c Cluster, s Self) Step {
	w := c.clone()
	w.Replicas, w.Members, w.Old, w.Changed = len(c.Wanted), map[string]string{}, c.configuration(), c.nextChanged()
	ready := []Member{{Node: s.Node, Incarnation: s.Incarnation}}
	for _, node := range s.Followers.InSync {
		ready = append(ready, Member{Node: node, Incarnation: s.Voters[node]})
	}
	for _, node := range c.Wanted {
		disk, is := c.Members[node]
		if !is {
			if disk, is = s.Followers.Learners[node]; !is {
				return wait("leading; %s is to be a member when it has caught up", node)
			}
			ready = append(ready, Member{Node: node, Incarnation: disk})
		}
		w.Members[node] = disk
	}
	if !w.quorum(ready) {
		return wait("leading; the members change when a quorum of %s and one of %s are in sync", names(c.Members), names(w.Members))
	}
	return Step{Kind: Change, Cluster: w, Reason: fmt.Sprintf("the members change from %s to %s", names(c.Members), names(w.Members))}
}

// endChange lets the old members go once a quorum of them, and one of the new, has on
// disk that they change. A leader that goes with them ends its epoch by the same write.
func (e *Elector) endChange(c Cluster, s Self) Step {
	if !s.Followers.Agreed {
		e.wake = e.cfg.ElectionTimeout / 100
		return wait("leading; for a quorum of %s and one of %s", names(c.Old.Members), names(c.Members))
	}
	w := c.clone()
	w.Old, w.Wanted, w.Changed = Configuration{}, nil, c.nextChanged()
	why := "the members are " + names(w.Members)
	if !s.registered(w) {
		return Step{Kind: StartElection, Cluster: Next(w, w.Epoch, "", e.cfg.Name()), Reason: why}
	}
	return Step{Kind: Change, Cluster: w, Reason: why}
}

// remind: the log of this node knows of a change that ZooKeeper has forgotten. Those whom
// that shows must not elect among themselves, so an election of the right ones begins.
func (e *Elector) remind(v View, s Self) Step {
	if s.LinkUp {
		return wait("for the leader to write the cluster node again")
	}
	top := max(highestSealed(v, s), e.decided.epoch)
	return Step{Kind: StartElection, Cluster: Next(v.Cluster.With(s.History), top, "", e.cfg.Name()),
		Reason: "ZooKeeper has forgotten that the members are " + names(s.History.Members)}
}
