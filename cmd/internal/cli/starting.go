package cli

import (
	"fmt"
	"slices"
	"strings"

	"baton/node/adminapi"
)

// Startup returns the state of a node that is opening its store, or nil. Such a node has an error instead of a status.
func (n Node) Startup() *adminapi.Startup { return adminapi.StartupOf(n.Err) }

// Responds reports whether the node has returned its status, or has answered that it is starting.
func (n Node) Responds() bool { return n.Err == nil || n.Startup() != nil }

// Startups returns the states of the nodes that are opening their stores, sorted by node ID.
func (c Cluster) Startups() (list []*adminapi.Startup) {
	for _, n := range c.Nodes {
		if startup := n.Startup(); startup != nil {
			list = append(list, startup)
		}
	}
	slices.SortFunc(list, func(a, b *adminapi.Startup) int { return strings.Compare(a.Node, b.Node) })
	// A node is listed once for each znode of its earlier processes.
	return slices.CompactFunc(list, func(a, b *adminapi.Startup) bool { return a.Node == b.Node })
}

// reportedAddress returns the last admin address that a responding node has for a member without a znode, or "".
func (c Cluster) reportedAddress(id string) string {
	for _, n := range c.Nodes {
		for _, peer := range n.Status.AbsentPeers {
			if peer.Node == id {
				return peer.Admin
			}
		}
	}
	return ""
}

// identifyStarting gives an endpoint the ID of the starting node that has answered there. If another node was expected,
// it replaces n.Err with [ErrWrongNode]. It cannot check the cluster ID, because that is in the node's store.
func (n *Node) identifyStarting() {
	data := &n.Member.Data
	id := n.Startup().Node
	switch {
	case !n.hasID():
		data.Node = id
	case id != data.Node:
		n.Err = fmt.Errorf("%w: the last known address of %s belongs to %s", ErrWrongNode, data.Node, id)
	}
}
