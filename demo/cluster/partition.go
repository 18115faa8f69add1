package cluster

import (
	"context"
	"slices"

	"baton/demo/fault"
	"baton/demo/tcpproxy"
	"baton/repl/quorum"
)

// cut separates a group of nodes from all other nodes.
type cut struct {
	nodes    []string
	outgoing tcpproxy.PartitionMode // applies to the connections that the nodes open
	incoming tcpproxy.PartitionMode // applies to the connections that the nodes accept
}

// partition lists the cuts that are in effect, oldest first. Cuts add up: a link works only if no cut
// separates its ends. The methods do not modify the receiver.
type partition []cut

// with returns the partition after another cut, which replaces an earlier cut of the same nodes.
func (p partition) with(added cut) partition {
	return append(slices.DeleteFunc(slices.Clone(p), func(c cut) bool { return slices.Equal(c.nodes, added.nodes) }), added)
}

// without returns the partition after the selected nodes have left their groups.
func (p partition) without(isHealed func(node string) bool) (rest partition) {
	for _, c := range p {
		c.nodes = slices.DeleteFunc(slices.Clone(c.nodes), isHealed)
		if len(c.nodes) > 0 {
			rest = rest.with(c)
		}
	}
	return rest
}

// includes reports whether a node is a member of any cut.
func (p partition) includes(node string) bool {
	return slices.ContainsFunc(p, func(c cut) bool { return slices.Contains(c.nodes, node) })
}

// modeOf returns the mode of the newest cut that separates the ends of a link, and reports whether there is one.
func (p partition) modeOf(l link) (mode tcpproxy.PartitionMode, blocked bool) {
	for _, c := range slices.Backward(p) {
		hasFrom := slices.Contains(c.nodes, l.from)
		hasTo := slices.Contains(c.nodes, l.to)
		switch {
		case hasFrom && !hasTo:
			return c.outgoing, true
		case hasTo && !hasFrom:
			return c.incoming, true
		}
	}
	return 0, false
}

// sideOf returns the members that a node reaches, including itself.
func (p partition) sideOf(node string, members []*member) (side []string) {
	for _, m := range members {
		if _, blocked := p.modeOf(link{node, m.name}); !blocked {
			side = append(side, m.name)
		}
	}
	return side
}

// hasMajority reports whether the side of a node has a quorum of the members.
func (p partition) hasMajority(node string, members []*member) bool {
	return len(p.sideOf(node, members)) >= quorum.Size(len(members))
}

// cutsOff reports whether a node is separated from the side that has a majority. If no side has one, it reports
// whether the node is a member of a cut.
func (p partition) cutsOff(node string, members []*member) bool {
	if slices.ContainsFunc(members, func(m *member) bool { return p.hasMajority(m.name, members) }) {
		return !p.hasMajority(node, members)
	}
	return p.includes(node)
}

// isolate returns an action that partitions a node or a group from the other nodes, and from ZooKeeper unless the
// verb is [fault.CutPeers]. outgoing applies to the connections that the nodes open, and incoming to those that they accept.
func isolate(outgoing, incoming tcpproxy.PartitionMode) action {
	return func(_ context.Context, c *Cluster, v fault.Verb, target string) error {
		group, err := c.findMembers(target)
		if err != nil {
			return err
		}
		if c.cfg.Direct {
			return ErrDirect
		}
		added := cut{nodes: fault.Members(target), outgoing: outgoing, incoming: incoming}
		details := c.detailsOf(target)
		keepsZooKeeper := v.Name == fault.CutPeers
		leader, _ := c.tracker.Leader()
		switch after := c.currentPartition().with(added); {
		case keepsZooKeeper && leader != "" && !after.hasMajority(leader, c.members()): // the group can replace the leader
			details.mayLoseLead = leader
		case fault.IsGroup(target) && after.hasMajority(details.mayLoseLead, c.members()):
			details.mayLoseLead = "" // a leader needs no ZooKeeper while it has a quorum
		}
		c.recordFault(v, details)

		c.mu.Lock()
		defer c.mu.Unlock()
		for _, m := range group {
			for _, p := range m.zk {
				if !keepsZooKeeper {
					p.Partition(outgoing)
				}
			}
		}
		c.setPartitionLocked(c.partition.with(added))
		return nil
	}
}

// setPartitionLocked stores a partition, and applies it to the replication proxies. The caller must hold c.mu.
func (c *Cluster) setPartitionLocked(p partition) {
	c.partition = p
	for l, proxy := range c.links() {
		if mode, blocked := p.modeOf(l); blocked {
			proxy.Partition(mode)
		} else {
			proxy.Heal()
		}
	}
}

func (c *Cluster) currentPartition() partition {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.partition
}
