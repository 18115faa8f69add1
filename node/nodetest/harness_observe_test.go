package nodetest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"baton/node/adminapi"
)

// IDs returns the sorted IDs of all nodes, including stopped ones.
func (c *Cluster) IDs() []string {
	var out []string
	for id := range c.nodes {
		out = append(out, id)
	}
	slices.Sort(out)
	return out
}

// Running returns the sorted IDs of the running nodes.
func (c *Cluster) Running() []string {
	return slices.DeleteFunc(c.IDs(), func(id string) bool { return c.nodes[id].node == nil })
}

// Stomp returns the STOMP address of a node.
func (c *Cluster) Stomp(id string) string { return c.lookupMember(id).stomp }

// Status returns the status of a running node.
func (c *Cluster) Status(id string) adminapi.Status {
	c.t.Helper()
	m := c.lookupMember(id)
	if m.node == nil {
		c.t.Fatalf("%s is not running", id)
	}
	return m.node.Status()
}

// Queue returns a node's figures for a queue, or the zero value if the node has no such queue.
func (c *Cluster) Queue(id, name string) adminapi.Queue {
	c.t.Helper()
	for _, q := range c.lookupMember(id).node.Queues() {
		if q.Name == name {
			return q
		}
	}
	return adminapi.Queue{}
}

// RequestContext returns a context for one request. It expires after [WaitTimeout]. A series of requests must
// not share it, because their total time depends on the load of the machine.
func (c *Cluster) RequestContext() context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), WaitTimeout)
	c.t.Cleanup(cancel)
	return ctx
}

// Transfer asks the leader from to transfer leadership to the node to.
func (c *Cluster) Transfer(from, to string) error {
	return c.lookupMember(from).node.Transfer(c.RequestContext(), to)
}

// ChangeMembers requests a membership change, and retries until a leader accepts it.
func (c *Cluster) ChangeMembers(join, leave []string) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), WaitTimeout)
	defer cancel()
	c.Until("the leader accepts the membership change", func() string {
		if _, err := c.lookupMember(c.Leader()).node.ChangeMembers(ctx, join, leave); err != nil {
			return err.Error()
		}
		return ""
	})
}

// Until polls problem until it returns "". If that takes longer than [WaitTimeout], the test fails
// with the last result. The interval is 2% of the time waited so far, because a poll costs more than an idle cluster.
func (c *Cluster) Until(what string, problem func() string) {
	c.t.Helper()
	deadline := time.NewTimer(WaitTimeout)
	defer deadline.Stop()
	began := time.Now()
	for {
		p := problem()
		if p == "" {
			return
		}
		interval := min(max(time.Since(began)/50, 2*time.Millisecond), 100*time.Millisecond)
		select {
		case <-time.After(interval):
		case <-deadline.C:
			c.t.Fatalf("%s: not within %v: %s", what, WaitTimeout, p)
		}
	}
}

// Leader waits until a node serves clients with a quorum, and returns its ID.
func (c *Cluster) Leader() string {
	c.t.Helper()
	var leader string
	c.Until("a leader serves", func() string {
		s, ok := c.servingLeader()
		leader = s.Node
		switch {
		case !ok:
			return "no leader: " + c.describeNodes()
		case !s.Quorum.OK:
			return s.Node + " has no quorum"
		}
		return ""
	})
	return leader
}

func (c *Cluster) servingLeader() (best adminapi.Status, ok bool) {
	for _, id := range c.Running() {
		s := c.nodes[id].node.Status()
		if s.Role == adminapi.RoleLeader && s.State == adminapi.StateServing && s.Epoch > best.Epoch {
			best, ok = s, true
		}
	}
	return best, ok
}

// Healthy waits until one node serves and all other running nodes are in sync, as seen from both
// sides. It returns the leader's ID.
func (c *Cluster) Healthy() string {
	c.t.Helper()
	var leader string
	c.Until("the cluster is healthy", func() string {
		l, ok := c.servingLeader()
		if !ok {
			return "no leader: " + c.describeNodes()
		}
		leader = l.Node
		if want := len(c.Running()); l.Quorum.InSync != want {
			return fmt.Sprintf("%d of %d replicas are in sync: %s", l.Quorum.InSync, want, c.describeNodes())
		}
		for _, id := range c.Running() {
			if s := c.nodes[id].node.Status(); id != l.Node &&
				(s.Role != adminapi.RoleFollower || s.State != adminapi.StateInSync || s.Leader != l.Node || s.Epoch != l.Epoch) {
				return c.describeNodes()
			}
		}
		return ""
	})
	return leader
}

// Followers returns the IDs of the running nodes other than leader.
func (c *Cluster) Followers(leader string) []string {
	return slices.DeleteFunc(c.Running(), func(id string) bool { return id == leader })
}

func (c *Cluster) describeNodes() string {
	var out []string
	for _, id := range c.Running() {
		s := c.nodes[id].node.Status()
		out = append(out, fmt.Sprintf("%s is %s, %s %s, of %q in epoch %d", id, s.Role, s.State, s.Reason, s.Leader, s.Epoch))
	}
	return strings.Join(out, "; ")
}

// Converged waits until all running nodes have applied the leader's whole log. It fails the test if
// their running hashes differ. Clients must not write during the call.
func (c *Cluster) Converged() {
	c.t.Helper()
	leader := c.Healthy()
	chains := map[string]adminapi.Chain{}
	c.Until("every node has applied everything", func() string {
		want := c.Status(leader)
		chains[leader] = want.Chain
		if want.Chain.Position != want.Positions.Append {
			return fmt.Sprintf("%s has applied %d of %d bytes", leader, want.Chain.Position, want.Positions.Append)
		}
		for _, id := range c.Followers(leader) {
			chains[id] = c.Status(id).Chain
			if chains[id].Position != want.Chain.Position {
				return fmt.Sprintf("%s has applied %d of %d bytes", id, chains[id].Position, want.Chain.Position)
			}
		}
		return ""
	})
	for id, got := range chains {
		if want := chains[leader]; got.Hash != want.Hash {
			c.t.Errorf("at position %d %s has the hash %s, %s has %s", got.Position, id, got.Hash, leader, want.Hash)
		}
	}
}

// Events returns a node's events across all restarts, oldest first. If kinds are given, it returns
// only events of those kinds.
func (c *Cluster) Events(id string, kinds ...string) []Event {
	return slices.DeleteFunc(c.log.listEvents(), func(e Event) bool {
		return e.Node != id || len(kinds) > 0 && !slices.Contains(kinds, e.Kind)
	})
}

// AwaitEvent waits for an event of the given kind for which fits returns true, and returns it.
// Earlier events count too. A nil fits matches any event.
func (c *Cluster) AwaitEvent(id, kind string, fits func(Event) bool) Event {
	c.t.Helper()
	var found Event
	c.Until(id+" reports "+kind, func() string {
		for _, e := range c.Events(id, kind) {
			if fits == nil || fits(e) {
				found = e
				return ""
			}
		}
		return "no such event"
	})
	return found
}
