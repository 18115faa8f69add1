package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"baton/node/adminapi"
	"baton/node/listener"
	"baton/zkclient/group"
)

// ErrWrongNode means that a different node responds at a member's published address.
var ErrWrongNode = errors.New("wrong address")

// errNoResponse means that no node has responded at the addresses that were known in advance.
var errNoResponse = errors.New("no node responds")

// queryNodes sets d.Nodes. It queries the members in the election state. Without that state, or with
// --endpoints, it queries the known addresses instead. It then queries the nodes that the responses
// refer to.
func (d *Cluster) queryNodes(ctx context.Context, at Target, book AddressBook) error {
	fromState := d.Snapshot.Connected && !at.endpointsOnly()
	seeds := knownNodes(at.Endpoints, book)
	if fromState {
		seeds = nil
		for _, m := range d.Snapshot.Members {
			seeds = append(seeds, Node{Member: m})
		}
	}
	for _, n := range queryEach(ctx, at, seeds, book, slowLinkTimeout) {
		d.addNode(n)
	}

	firstResponding := slices.IndexFunc(d.Nodes, func(n Node) bool { return n.Err == nil })
	if firstResponding >= 0 {
		status := d.Nodes[firstResponding].Status
		book.ClusterID = cmp.Or(status.ClusterID, book.ClusterID)
		book.Path = status.ZooKeeper.Path
	}
	d.identifyEndpoints()
	wantsPeers := at.FindPeers || !at.endpointsOnly()
	d.queryReferredNodes(ctx, at, book, wantsPeers && !fromState)

	err := d.accessError()
	if fromState {
		d.orderByMembers()
		return err
	}
	err = cmp.Or(err, d.checkResponses())
	foundPeers := err == nil && at.FindPeers
	switch {
	case !d.Snapshot.Connected:
		d.Snapshot = d.deriveSnapshot()
		d.WithoutZooKeeper = true
	case foundPeers && d.reachesAllMembers():
		d.orderByMembers()
	default:
		d.WithoutZooKeeper = true
	}
	return err
}

// queryReferredNodes adds the nodes that [Cluster.referredNodes] returns to d.Nodes.
func (d *Cluster) queryReferredNodes(ctx context.Context, at Target, book AddressBook, withPeers bool) {
	leader := d.linkedLeader()
	referred := d.referredNodes(leader, withPeers)
	for _, n := range queryEach(ctx, at, referred, book, nodeTimeout) {
		responded := n.Err == nil || errors.Is(n.Err, adminapi.ErrDenied)
		isLeader := n.Member.Data.Node == leader.Member.Data.Node
		// With --endpoints, the other published addresses may be unreachable by design.
		if responded || isLeader || !at.endpointsOnly() {
			d.addNode(n)
		}
	}
}

// knownNodes returns a node for each endpoint and for each other address in the book. An endpoint is
// identified by its address until it responds.
func knownNodes(endpoints []string, book AddressBook) (list []Node) {
	for _, address := range endpoints {
		list = append(list, nodeAt(address, address))
	}
	for _, id := range slices.Sorted(maps.Keys(book.Admin)) {
		if !slices.Contains(endpoints, book.Admin[id]) {
			list = append(list, nodeAt(id, book.Admin[id]))
		}
	}
	return list
}

func nodeAt(id, address string) Node {
	return Node{Member: group.Member{Data: group.MemberData{Node: id, Admin: address}}}
}

// queryEach requests the status of all given nodes concurrently, and returns the same slice. After the
// first response, it waits for the other nodes as long again, but at least until nodeTimeout. A frozen
// node therefore costs little time, and a slow link still works.
func queryEach(ctx context.Context, at Target, nodes []Node, book AddressBook, limit time.Duration) []Node {
	ctx, cancel := withTimeShare(ctx, limit)
	defer cancel()
	ctx, expire := context.WithCancelCause(ctx)
	defer expire(nil)
	var wg sync.WaitGroup
	for i := range nodes {
		wg.Go(func() {
			n := &nodes[i]
			n.query(ctx, at, book)
			if n.Err == nil {
				time.AfterFunc(max(nodeTimeout-n.Latency, n.Latency), func() { expire(context.DeadlineExceeded) })
			}
		})
	}
	wg.Wait()
	return nodes
}

// RefreshAfterTimeout requests the status of the responding nodes again if another node has timed out.
// Their first responses precede the timeout, so they can still describe a frozen node as connected.
func (d Cluster) RefreshAfterTimeout(ctx context.Context, at Target) {
	timedOut := slices.ContainsFunc(d.Nodes, func(n Node) bool {
		return n.Err != nil && adminapi.AbsenceOf(n.Err) == adminapi.NodeSlow
	})
	if !timedOut {
		return
	}
	ctx, cancel := withTimeShare(ctx, nodeTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for i, n := range d.Nodes {
		if n.Err != nil {
			continue
		}
		wg.Go(func() {
			n.query(ctx, at, AddressBook{})
			if n.Err == nil {
				d.Nodes[i] = n
			}
		})
	}
	wg.Wait()
}

// query requests the node's status, and checks that the expected node has responded. For a node that
// is not from the election state, it derives the member record from the status. If the status is
// denied, it uses the node's public identity, so that a user without a role can still find the
// client addresses.
func (n *Node) query(ctx context.Context, at Target, book AddressBook) {
	m := &n.Member.Data
	if m.Admin == "" {
		n.Err = errors.New("the node does not publish an admin address")
		return
	}
	client := &adminapi.Client{Address: m.Admin, HTTP: at.Nodes}
	begun := time.Now()
	n.Status, n.Err = client.Status(ctx)
	n.Latency = time.Since(begun)
	n.ClockOffset = time.Until(n.Status.Now)
	s := n.Status
	switch {
	case n.Member.Eid != "": // the election state has supplied the member record
		if n.Err == nil && s.Node != m.Node {
			n.Err = fmt.Errorf(
				"%w: %s advertises %s, but that address belongs to %s: restart %s with a --listen-admin address that other machines can reach",
				ErrWrongNode, m.Node, m.Admin, s.Node, m.Node)
		}
		return
	case errors.Is(n.Err, adminapi.ErrDenied):
		id, err := client.Identity(ctx)
		if err != nil {
			return
		}
		n.Status.Peers = id.Peers
		s = adminapi.Status{
			Node:      id.Node,
			ClusterID: id.ClusterID,
			ZooKeeper: adminapi.ZooKeeper{Path: id.ZKPath},
			Addresses: adminapi.Addresses{listener.STOMP: id.Stomp},
		}
	case n.Err != nil:
		return
	}
	// An endpoint may be any node. The book has no path if all endpoints have denied access.
	if m.Node != m.Admin && book.Path != "" {
		if err := book.checkNode(m.Node, s); err != nil {
			n.Status = adminapi.Status{}
			n.Err = err
			m.Clients = ""
			return
		}
	}
	n.Member.Eid = s.ZooKeeper.Eid
	m.Node = s.Node
	m.Incarnation = s.Incarnation
	m.State = s.Role
	m.Clients = s.Addresses[listener.STOMP]
	if s.Role == adminapi.RoleLeader {
		m.Address = s.Addresses[listener.Repl]
	}
}

// addNode adds a node. Of two entries for the same node, it keeps the one that responds.
func (d *Cluster) addNode(n Node) {
	for i, old := range d.Nodes {
		if old.Member.Data.Node != n.Member.Data.Node {
			continue
		}
		if old.Err != nil {
			if n.Err == nil {
				d.Nodes[i] = n
			}
			return
		}
		if old.Status.Incarnation == n.Status.Incarnation {
			return
		}
	}
	d.Nodes = append(d.Nodes, n)
}

// identifyEndpoints sets the ID of each endpoint that has not responded, if another node lists its
// address as a peer.
func (d Cluster) identifyEndpoints() {
	var peers []adminapi.Peer
	for _, n := range d.Nodes {
		peers = append(peers, n.Status.Peers...)
	}
	for _, peer := range peers {
		_, listed := d.Node(peer.Node)
		i := slices.IndexFunc(d.Nodes, func(n Node) bool { return n.Member.Data.Node == peer.Admin })
		if i >= 0 && !listed {
			d.Nodes[i].Member.Data.Node = peer.Node
		}
	}
}

// linkedLeader returns the leader that a responding follower is connected to, or the zero value. The
// election state does not list a leader that has lost its ZooKeeper session.
func (d Cluster) linkedLeader() Node {
	for _, n := range d.Nodes {
		link := n.Status.Link
		if n.Err != nil || link == nil {
			continue
		}
		if link.Connected && link.Admin != "" {
			data := group.MemberData{Node: link.Leader, Admin: link.Admin, Clients: link.Stomp}
			return Node{Member: group.Member{Data: data}}
		}
	}
	return Node{}
}

// referredNodes returns the leader and, optionally, the peers of the responding nodes. It omits the
// nodes that have been queried.
func (d Cluster) referredNodes(leader Node, withPeers bool) []Node {
	candidates := []Node{leader}
	if withPeers {
		for _, n := range d.Nodes {
			for _, peer := range n.Status.Peers {
				candidates = append(candidates, nodeAt(peer.Node, peer.Admin))
			}
		}
	}

	var referred []Node
	for _, n := range candidates {
		m := n.Member.Data
		if m.Admin == "" || coversMember(d.Nodes, m) || coversMember(referred, m) {
			continue
		}
		referred = append(referred, n)
	}
	return referred
}

// coversMember reports whether one of the nodes has the admin address of m, or has its ID and no error.
func coversMember(nodes []Node, m group.MemberData) bool {
	for _, n := range nodes {
		if n.Member.Data.Admin == m.Admin {
			return true
		}
		if n.Member.Data.Node == m.Node && n.Err == nil {
			return true
		}
	}
	return false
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

// checkResponses returns an error if no node has responded, or if the nodes belong to different
// clusters.
func (d Cluster) checkResponses() error {
	if len(d.RespondingAddresses()) == 0 {
		return errNoResponse
	}
	clusterID := ""
	for _, n := range d.Nodes {
		id := n.Status.ClusterID
		if id == "" || n.Status.Leader == "" {
			continue
		}
		if clusterID != "" && id != clusterID {
			return UsageError("the node addresses belong to different clusters (%s and %s): list the nodes of one cluster with --endpoints",
				clusterID, id)
		}
		clusterID = id
	}
	return nil
}

func (d Cluster) describeErrors() string {
	var failures []string
	for _, n := range d.Nodes {
		failures = append(failures, n.Err.Error())
	}
	return strings.Join(failures, "; ")
}

// reachesAllMembers reports whether the responding nodes are exactly the running members, as far as
// the leader knows.
func (d Cluster) reachesAllMembers() bool {
	leader, hasLeader := d.Leader()
	noMemberMissing := hasLeader && len(leader.Status.Quorum.Missing) == 0
	if noMemberMissing && len(d.RespondingAddresses()) < len(d.Nodes) {
		return false // the unreachable endpoint is not a member that is down, and must remain visible
	}
	for _, f := range leader.Status.Followers {
		n, found := d.Node(f.Node)
		responds := found && n.Err == nil
		if f.Connected && !responds {
			return false
		}
	}
	return true
}

// orderByMembers makes d.Nodes list the members in the election state, followed by the other known
// nodes. Those nodes have no ZooKeeper session.
func (d *Cluster) orderByMembers() {
	var ordered []Node
	for _, m := range d.Snapshot.Members {
		n, ok := d.Node(m.Data.Node)
		sameProcess := func(o Node) bool { return o.Member.Eid == m.Eid && o.Member.Data.Node == m.Data.Node }
		if i := slices.IndexFunc(d.Nodes, sameProcess); i >= 0 {
			n = d.Nodes[i] // two processes may have the same node ID
		}
		if ok && n.Err == nil {
			m.Data.Admin = n.Member.Data.Admin // the published address may be unreachable from this host
		} else {
			n.Err = cmp.Or(n.Err, errors.New("no response at "+m.Data.Admin))
		}
		n.Member = m
		ordered = append(ordered, n)
	}
	for _, n := range d.Nodes {
		m := n.Member.Data
		hasID := m.Node != m.Admin
		listed := slices.ContainsFunc(ordered, func(o Node) bool { return o.Member.Data.Node == m.Node })
		if hasID && !listed {
			n.Member = group.Member{Data: m}
			ordered = append(ordered, n)
		}
	}
	d.Nodes = ordered
}

// deriveSnapshot derives the election state from the statuses.
func (d Cluster) deriveSnapshot() (snap group.Snapshot) {
	for _, n := range d.Nodes {
		snap.Members = append(snap.Members, n.Member)
	}
	if l, ok := d.Leader(); ok {
		snap.Cluster = clusterRecordOf(l.Status)
	}
	return snap
}

// clusterRecordOf derives the members, the epoch and the leader from the leader's status.
func clusterRecordOf(leader adminapi.Status) *group.ClusterData {
	c := &group.ClusterData{
		ClusterID: leader.ClusterID,
		Replicas:  leader.Quorum.Replicas,
		Epoch:     leader.Epoch,
		Phase:     group.PhaseElected,
		Leader:    leader.Node,
		Members:   map[string]group.Registration{leader.Node: {Incarnation: leader.Incarnation}},
	}
	for _, id := range leader.Quorum.Missing {
		c.Members[id] = group.Registration{}
	}
	for _, f := range leader.Followers {
		if f.Voter {
			c.Members[f.Node] = group.Registration{}
		}
	}
	return c
}
