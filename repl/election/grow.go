package election

import (
	"fmt"

	"baton/repl/quorum"
)

// grow: this node is to be one of more replicas than the cluster has. The cluster
// grows with the beginning of an epoch, and only if those who were started for the
// new number are a quorum of it and hold one of what was: a single node that was
// started with a wrong number changes nothing, and new disks alone neither. From
// then on an election needs both quorums, until a leader has committed under the
// new one: see Roster.Old.
func (e *Elector) grow(v View, s Self) Step {
	c := v.Cluster
	if s.LinkUp {
		return wait("for the leader to write the cluster node again")
	}
	if c.Old.Replicas > 0 {
		return call("the cluster is about to grow from %d to %d replicas: start its nodes with --replicas %d, and with %d when it serves",
			c.Old.Replicas, c.Replicas, c.Replicas, s.Replicas)
	}
	var ready, voters []Member
	for _, m := range v.nodes() {
		if m.Replicas != s.Replicas {
			continue
		}
		if m.Address != "" {
			return wait("for %s, which leads, to write the cluster node again", m.Node)
		}
		ready = append(ready, m)
		if c.Members[m.Node] == m.Incarnation {
			voters = append(voters, m)
		}
	}
	if old, all := quorum.Size(c.Replicas), quorum.Size(s.Replicas); len(voters) < old || len(ready) < all {
		among, otherwise := names(c.Members), ", or while it runs by: baton grow "+s.Node
		if old < len(c.Members) {
			among = fmt.Sprintf("%d of %s", old, among)
		}
		if s.registered(c) {
			otherwise = fmt.Sprintf("; to leave it as it is, start %s with --replicas %d", s.Node, c.Replicas)
		}
		return call("%s is to be one of %d replicas, the cluster has %d: it grows when %d nodes are started with --replicas %d and the same --zk-path, %s among them%s",
			s.Node, s.Replicas, c.Replicas, all, s.Replicas, among, otherwise)
	}
	w := c
	w.Replicas, w.Old, w.Wanted = s.Replicas, c.configuration(), nil
	v.Cluster = w
	return e.start(v, s, voters, fmt.Sprintf("the cluster grows from %d to %d replicas", c.Replicas, s.Replicas))
}

// call is a wait for what an operator has to do.
func call(format string, args ...any) Step {
	st := wait(format, args...)
	st.Call = true
	return st
}
