package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"baton/node/admin/adminapi"
	"baton/zkclient/group"
)

// Cluster combines a cluster's ZooKeeper state with the status of each node.
type Cluster struct {
	Snapshot group.Snapshot
	Nodes    []Node // nodes in join order
	// WithoutZooKeeper is true if the nodes were found through --endpoints or at their last known
	// addresses. Some running members may then be missing.
	WithoutZooKeeper bool
	// ZooKeeperErr is the reason why the last known addresses were used, or nil.
	ZooKeeperErr error
}

// Node holds the ZooKeeper member record and the status of one node.
type Node struct {
	Member      group.Member
	Status      adminapi.Status
	Err         error         // error of the status request, or nil
	ClockOffset time.Duration // the node's clock minus the local clock
}

// DiscoverTimeout is the time limit for reading a cluster's state from ZooKeeper.
const DiscoverTimeout = 5 * time.Second

const nodeTimeout = 2 * time.Second

// withTimeShare limits one step of a command to the given duration or half of the remaining time,
// whichever is shorter. A frozen server then cannot use up a short --timeout.
func withTimeShare(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/2)
	}
	return context.WithTimeout(ctx, limit)
}

// ReadTree reads the cluster's tree from ZooKeeper once. With --endpoints, or if ZooKeeper is
// unreachable, it derives the tree from the status of the nodes. Snapshot.Connected is then false.
// If the nodes deny access, the tree may still hold their client addresses.
func ReadTree(ctx context.Context, at Target) (group.Snapshot, error) {
	d, err := FindNodes(ctx, at)
	return d.Snapshot, err
}

// Discover reads the cluster's state from ZooKeeper and requests the status of every node. With
// --endpoints it does not use ZooKeeper. If ZooKeeper is unreachable, it uses the last known
// addresses and prints a notice.
func Discover(ctx context.Context, at Target) (Cluster, error) {
	d, err := FindNodes(ctx, at)
	if err != nil || len(d.Nodes) > 0 {
		return d, err
	}
	return QueryNodes(ctx, at, d.Snapshot)
}

// QueryNodes requests the status of every member in snap. It also queries a leader that has no
// ZooKeeper session; see [Cluster.UnregisteredLeader].
func QueryNodes(ctx context.Context, at Target, snap group.Snapshot) (Cluster, error) {
	ctx, cancel := withTimeShare(ctx, nodeTimeout)
	defer cancel()
	d := Cluster{Snapshot: snap, Nodes: make([]Node, len(snap.Members))}
	var wg sync.WaitGroup
	for i, m := range snap.Members {
		d.Nodes[i].Member = m
		wg.Go(func() { d.Nodes[i].queryMember(ctx, at) })
	}
	wg.Wait()
	if l, ok := d.UnregisteredLeader(); ok {
		l.queryMember(ctx, at)
		d.Nodes = append(d.Nodes, l)
	}
	return d, d.accessError()
}

// queryMember requests the status at the node's published admin address, and checks the node ID in
// the response.
func (n *Node) queryMember(ctx context.Context, at Target) {
	m := n.Member.Data
	if m.Admin == "" {
		n.Err = errors.New("the node does not publish an admin address")
		return
	}
	n.requestStatus(ctx, at)
	if n.Err == nil && n.Status.Node != m.Node {
		n.Err = fmt.Errorf("%w: %s advertises %s, but that address belongs to %s: restart %s with a --listen-admin address that other machines can reach", ErrWrongNode, m.Node, m.Admin, n.Status.Node, m.Node)
	}
}

func (n *Node) requestStatus(ctx context.Context, at Target) {
	n.Status, n.Err = (&adminapi.Client{Address: n.Member.Data.Admin, HTTP: at.Nodes}).Status(ctx)
	n.ClockOffset = time.Until(n.Status.Now)
}

// UnregisteredLeader returns a leader that has lost its ZooKeeper session but still has a connected
// follower. The follower's status supplies the leader's addresses.
func (d Cluster) UnregisteredLeader() (l Node, ok bool) {
	for _, n := range d.Nodes {
		at := n.Status.Link
		if n.Err != nil || at == nil || !at.Connected || at.Admin == "" || slices.ContainsFunc(d.Snapshot.Members, func(m group.Member) bool { return m.Data.Node == at.Leader }) {
			continue
		}
		l.Member.Data = group.MemberData{Node: at.Leader, Admin: at.Admin, Clients: at.Stomp}
		return l, true
	}
	return l, false
}

// accessError returns an error if no node responded and at least one denied access.
func (d Cluster) accessError() (why error) {
	for _, n := range d.Nodes {
		if n.Err == nil {
			return nil
		}
		if errors.Is(n.Err, adminapi.ErrDenied) {
			why = n.Err
		}
	}
	return why
}

// ErrWrongNode means that a different node responds at a member's published address.
var ErrWrongNode = errors.New("wrong address")

// ClientAddresses returns the distinct STOMP addresses of the members.
func ClientAddresses(snap group.Snapshot) (all []string) {
	for _, m := range snap.Members {
		if at := m.Data.Clients; at != "" && !slices.Contains(all, at) { // a killed node stays listed until its session expires
			all = append(all, at)
		}
	}
	return all
}
