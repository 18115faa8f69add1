package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http/httptrace"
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

// queryNodes sets c.Nodes. It queries the members in the election state. Without that state, or with
// --endpoints, it queries the known addresses instead. It then queries the nodes that the responses
// refer to.
func (c *Cluster) queryNodes(ctx context.Context, target Target, book AddressBook) error {
	useMemberList := c.Snapshot.Connected && !target.endpointsOnly()
	seeds := knownNodes(target.Endpoints, book)
	if useMemberList {
		seeds = nil
		for _, m := range c.Snapshot.Members {
			seeds = append(seeds, Node{Member: m})
		}
	}
	for _, n := range queryEach(ctx, target, seeds, book, slowLinkTimeout) {
		c.addNode(n)
	}

	book = c.withRespondingCluster(book)
	c.identifyEndpoints()
	wantsPeers := target.FindPeers || !target.endpointsOnly()
	withPeers := wantsPeers && !useMemberList // the member list already has the peers
	c.queryReferredNodes(ctx, target, book, withPeers)
	_, hasLeader := c.Leader()
	if useMemberList && (target.FindPeers || !hasLeader) {
		c.queryMembersWithoutSession(ctx, target, book)
	}

	err := c.accessError()
	if useMemberList {
		c.orderByMembers()
		return err
	}
	err = cmp.Or(err, c.checkResponses())
	foundPeers := err == nil && target.FindPeers
	c.reconcileWithElectionState(foundPeers)
	return err
}

// reconcileWithElectionState completes a cluster whose nodes were not taken from the member list. It uses
// that list only if the peers were found and all members are reachable. Otherwise it sets
// c.WithoutZooKeeper. If there is no election state, it derives one from the nodes' responses.
func (c *Cluster) reconcileWithElectionState(foundPeers bool) {
	switch {
	case !c.Snapshot.Connected:
		c.Snapshot = c.deriveSnapshot()
		c.WithoutZooKeeper = true
	case foundPeers && c.reachesAllMembers():
		c.orderByMembers()
	default:
		c.WithoutZooKeeper = true
	}
}

// withRespondingCluster returns book with the cluster ID and the ZooKeeper path of the first node that
// has responded. If no node has responded, it returns book unchanged.
func (c *Cluster) withRespondingCluster(book AddressBook) AddressBook {
	firstResponding := slices.IndexFunc(c.Nodes, func(n Node) bool { return n.Err == nil })
	if firstResponding >= 0 {
		status := c.Nodes[firstResponding].Status
		book.ClusterID = cmp.Or(status.ClusterID, book.ClusterID)
		book.Path = status.ZooKeeper.Path
	}
	return book
}

// queryReferredNodes adds the nodes that [Cluster.referredNodes] returns to c.Nodes.
func (c *Cluster) queryReferredNodes(ctx context.Context, target Target, book AddressBook, withPeers bool) {
	leader := c.linkedLeader()
	referred := c.referredNodes(leader, withPeers)
	for _, n := range queryEach(ctx, target, referred, book, nodeTimeout) {
		responded := n.Responds() || errors.Is(n.Err, adminapi.ErrDenied) || errors.Is(n.Err, adminapi.ErrIncompatible)
		isLeader := n.Member.Data.Node == leader.Member.Data.Node
		// With --endpoints, the other published addresses may be unreachable by design.
		if responded || isLeader || !target.endpointsOnly() {
			c.addNode(n)
		}
	}
}

// queryMembersWithoutSession queries the members that ZooKeeper does not list, at their last known addresses or
// else at the context's endpoints. It adds the responses to c.Nodes and the failures to c.Absent. The request to a
// lost host takes nodeTimeout, so a command that needs only the leader makes it only while there is none.
func (c *Cluster) queryMembersWithoutSession(ctx context.Context, target Target, book AddressBook) {
	record := c.Snapshot.Cluster
	if record == nil {
		return
	}
	var candidates []Node
	lacksAddress := false
	for _, id := range slices.Sorted(maps.Keys(record.Members)) {
		_, wasQueried := c.Node(id)
		address := cmp.Or(book.Admin[id], c.reportedAddress(id))
		switch {
		case wasQueried:
		case address == "":
			lacksAddress = true
		default:
			candidates = append(candidates, nodeAt(id, address))
		}
	}
	for _, address := range target.Endpoints {
		n := nodeAt(address, address)
		if lacksAddress && !coversMember(slices.Concat(c.Nodes, candidates), n.Member.Data) {
			candidates = append(candidates, n)
		}
	}

	book.ClusterID = record.ClusterID
	for _, n := range queryEach(ctx, target, candidates, book, nodeTimeout) {
		switch {
		case n.Startup() != nil:
			c.addNode(n)
		case n.Err != nil:
			c.Absent = append(c.Absent, n)
		case book.checkNode(n.Member.Data.Node, n.Status) == nil: // an endpoint may belong to another cluster
			c.addNode(n)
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

// nodeAt returns a node that has only an ID and an admin address.
func nodeAt(id, address string) Node {
	return Node{Member: group.Member{Data: group.MemberData{Node: id, Admin: address}}}
}

// hasID reports whether the node's ID is known. An endpoint that has not responded has its address as its ID.
func (n Node) hasID() bool { return n.Member.Data.Node != n.Member.Data.Admin }

// queryEach requests the status of all given nodes concurrently, and returns the same slice. A request
// fails after limit. Once a node has responded, twice its latency or nodeTimeout replaces limit, whichever is longer.
// A request that makes progress gets up to slowLinkTimeout. A frozen node therefore costs little time, and a
// slow link still works.
func queryEach(ctx context.Context, target Target, nodes []Node, book AddressBook, limit time.Duration) []Node {
	ctx, cancel := withTimeShare(ctx, slowLinkTimeout)
	defer cancel()
	waiting, stopWaiting := context.WithTimeout(context.Background(), limit)
	defer stopWaiting()
	var wg sync.WaitGroup
	for i := range nodes {
		wg.Go(func() {
			ctx, cancel := withProgressTimeout(ctx, waiting)
			defer cancel()
			n := &nodes[i]
			n.query(ctx, target, book)
			if n.Responds() {
				gracePeriod := max(nodeTimeout-n.Latency, n.Latency)
				time.AfterFunc(gracePeriod, stopWaiting)
			}
		})
	}
	wg.Wait()
	return nodes
}

// withProgressTimeout returns a context for HTTP requests. It expires when waiting has ended and one step of a
// request has taken nodeTimeout. The steps are connecting, waiting for the response, and reading it.
func withProgressTimeout(ctx, waiting context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	step := time.AfterFunc(nodeTimeout, func() {
		context.AfterFunc(waiting, func() { cancel(context.DeadlineExceeded) })
	})
	trace := &httptrace.ClientTrace{
		GotConn:              func(httptrace.GotConnInfo) { step.Reset(nodeTimeout) },
		GotFirstResponseByte: func() { step.Reset(nodeTimeout) },
	}
	return httptrace.WithClientTrace(ctx, trace), func() {
		step.Stop()
		cancel(nil)
	}
}

// RefreshAfterTimeout requests the status of the responding nodes again if another node has timed out.
// Their first responses precede the timeout, so they can still describe a frozen node as connected.
func (c Cluster) RefreshAfterTimeout(ctx context.Context, target Target) {
	timedOut := slices.ContainsFunc(c.Nodes, func(n Node) bool {
		return n.Err != nil && adminapi.AbsenceOf(n.Err) == adminapi.NodeSlow
	})
	if !timedOut {
		return
	}
	ctx, cancel := withTimeShare(ctx, nodeTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for i, n := range c.Nodes {
		if n.Err != nil {
			continue
		}
		wg.Go(func() {
			n.query(ctx, target, AddressBook{})
			if n.Err == nil {
				c.Nodes[i] = n
			}
		})
	}
	wg.Wait()
}

// query requests the node's status, and checks that the expected node has responded. For a node that
// is not from the election state, it derives the member record from the status. If the status is
// denied, it uses the node's public identity, so that a user without a role can still find the
// client addresses.
func (n *Node) query(ctx context.Context, target Target, book AddressBook) {
	data := &n.Member.Data
	if data.Admin == "" {
		n.Err = errors.New("the node does not publish an admin address")
		return
	}
	client := &adminapi.Client{Address: data.Admin, HTTP: target.Nodes}
	start := time.Now()
	n.Status, n.Err = client.Status(ctx)
	n.Latency = time.Since(start)
	n.ClockOffset = time.Until(n.Status.Now)

	hasMemberRecord := n.Member.Eid != ""
	switch {
	case n.Startup() != nil:
		n.identifyStarting()
	case hasMemberRecord:
		if n.Err == nil && n.Status.Node != data.Node {
			n.Err = fmt.Errorf(
				"%w: %s advertises %s, but that address belongs to %s: "+
					"restart %s with a --listen-admin address that other machines can reach",
				ErrWrongNode, data.Node, data.Admin, n.Status.Node, data.Node)
		}
	case n.Err == nil:
		n.deriveMember(n.Status, book)
	case errors.Is(n.Err, adminapi.ErrDenied):
		identity, err := client.Identity(ctx)
		if err != nil {
			return // n.Err keeps the denial
		}
		n.Status.Peers = identity.Peers
		publicStatus := adminapi.Status{
			Node:      identity.Node,
			ClusterID: identity.ClusterID,
			ZooKeeper: adminapi.ZooKeeper{Path: identity.ZKPath},
			Addresses: adminapi.Addresses{listener.STOMP: identity.Stomp},
		}
		n.deriveMember(publicStatus, book)
	}
}

// deriveMember fills in the member record from the node's status. If the status belongs to another node
// or cluster than book expects, it discards the status and sets n.Err instead.
func (n *Node) deriveMember(status adminapi.Status, book AddressBook) {
	data := &n.Member.Data
	// An endpoint may be any node. The book has no path if all endpoints have denied access.
	isEndpoint := data.Node == data.Admin // see knownNodes
	if !isEndpoint && book.Path != "" {
		if err := book.checkNode(data.Node, status); err != nil {
			n.Status = adminapi.Status{}
			n.Err = err
			data.Clients = ""
			return
		}
	}
	n.Member.Eid = status.ZooKeeper.Eid
	data.Node = status.Node
	data.Incarnation = status.Incarnation
	data.State = status.Role
	data.Clients = status.Addresses[listener.STOMP]
	if status.Role == adminapi.RoleLeader {
		data.Address = status.Addresses[listener.Repl]
	}
}

// addNode adds a node. Of two entries for the same node ID, it keeps the one that responds. If the old
// entry responds and the incarnations differ, it keeps both.
func (c *Cluster) addNode(n Node) {
	for i, old := range c.Nodes {
		if old.Member.Data.Node != n.Member.Data.Node {
			continue
		}
		if old.Err != nil {
			if n.Err == nil || (n.Responds() && !old.Responds()) {
				c.Nodes[i] = n
			}
			return
		}
		if old.Status.Incarnation == n.Status.Incarnation {
			return
		}
	}
	c.Nodes = append(c.Nodes, n)
}

// identifyEndpoints sets the ID of each endpoint that has not responded, if another node lists its
// address as a peer.
func (c Cluster) identifyEndpoints() {
	var peers []adminapi.Peer
	for _, n := range c.Nodes {
		peers = append(peers, n.Status.Peers...)
	}
	for _, peer := range peers {
		_, listed := c.Node(peer.Node)
		// An endpoint that has not responded has its address as its ID.
		i := slices.IndexFunc(c.Nodes, func(n Node) bool { return n.Member.Data.Node == peer.Admin })
		if i >= 0 && !listed {
			c.Nodes[i].Member.Data.Node = peer.Node
		}
	}
}

// linkedLeader returns the leader that a responding follower is connected to, or the zero value. The
// election state does not list a leader that has lost its ZooKeeper session.
func (c Cluster) linkedLeader() Node {
	for _, n := range c.Nodes {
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
func (c Cluster) referredNodes(leader Node, withPeers bool) []Node {
	candidates := []Node{leader}
	if withPeers {
		for _, n := range c.Nodes {
			for _, peer := range slices.Concat(n.Status.Peers, n.Status.AbsentPeers) {
				candidates = append(candidates, nodeAt(peer.Node, peer.Admin))
			}
		}
	}

	var referred []Node
	for _, n := range candidates {
		m := n.Member.Data
		if m.Admin == "" || coversMember(c.Nodes, m) || coversMember(referred, m) {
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

// accessError returns an error if no node responded, and at least one denied access or has an incompatible version.
func (c Cluster) accessError() (denial error) {
	for _, n := range c.Nodes {
		if n.Err == nil {
			return nil
		}
		if errors.Is(n.Err, adminapi.ErrDenied) {
			denial = n.Err
		}
		if errors.Is(n.Err, adminapi.ErrIncompatible) {
			denial = Exit(ExitUnreachable, n.Err)
		}
	}
	return denial
}

// checkResponses returns an error if no node has responded, or if the nodes belong to different
// clusters.
func (c Cluster) checkResponses() error {
	if !slices.ContainsFunc(c.Nodes, Node.Responds) {
		return errNoResponse
	}
	clusterID := ""
	for _, n := range c.Nodes {
		id := n.Status.ClusterID
		knowsLeader := n.Status.Leader != ""
		if id == "" || !knowsLeader {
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

// describeErrors joins the errors of the nodes. Every node must have an error.
func (c Cluster) describeErrors() string {
	var failures []string
	for _, n := range c.Nodes {
		failures = append(failures, n.Err.Error())
	}
	return strings.Join(failures, "; ")
}

// reachesAllMembers reports whether the responding nodes are exactly the running members, as far as
// the leader knows.
func (c Cluster) reachesAllMembers() bool {
	leader, hasLeader := c.Leader()
	noMemberMissing := hasLeader && len(leader.Status.Quorum.Missing) == 0
	if noMemberMissing && len(c.RespondingAddresses()) < len(c.Nodes) {
		return false // the unreachable endpoint is not a member that is down, and must remain visible
	}
	for _, f := range leader.Status.Followers {
		n, found := c.Node(f.Node)
		responds := found && n.Err == nil
		if f.Connected && !responds {
			return false
		}
	}
	return true
}

// orderByMembers makes c.Nodes list the members in the election state, followed by the other known
// nodes. Those nodes have no ZooKeeper session. It moves the endpoints without a node ID to c.Absent.
func (c *Cluster) orderByMembers() {
	var ordered []Node
	for _, m := range c.Snapshot.Members {
		ordered = append(ordered, c.nodeForMember(m))
	}
	for _, n := range c.Nodes {
		m := n.Member.Data
		listed := slices.ContainsFunc(ordered, func(other Node) bool { return other.Member.Data.Node == m.Node })
		if !n.hasID() {
			c.Absent = append(c.Absent, n)
		} else if !listed {
			n.Member = group.Member{Data: m} // clears the fields that describe a member znode
			ordered = append(ordered, n)
		}
	}
	c.Nodes = ordered
}

// nodeForMember combines a member of the election state with the result of querying it. The node has an
// error if it was not queried.
func (c *Cluster) nodeForMember(m group.Member) Node {
	n, queried := c.Node(m.Data.Node)
	sameProcess := func(other Node) bool { return other.Member.Eid == m.Eid && other.Member.Data.Node == m.Data.Node }
	i := slices.IndexFunc(c.Nodes, sameProcess)
	if i >= 0 {
		n = c.Nodes[i] // two processes may have the same node ID
	}
	if queried && n.Responds() {
		m.Data.Admin = n.Member.Data.Admin // the published address may be unreachable from this host
	} else {
		n.Err = cmp.Or(n.Err, c.missingEndpointError(m.Data.Node))
	}
	n.Member = m
	return n
}

// missingEndpointError returns the error for a running member that --endpoints does not reach. It quotes the
// errors of the endpoints without a node ID, because one of them may be a tunnel to that member.
func (c Cluster) missingEndpointError(id string) error {
	text := id + " does not respond at any address in --endpoints"
	for _, n := range c.Nodes {
		if !n.hasID() {
			text += fmt.Sprintf("; %v", n.Err)
		}
	}
	return errors.New(text)
}

// WithAllMembers returns a copy of c whose Nodes include the running members that --endpoints does not reach,
// each with an error. Like the console, it takes the members from the election state, or else from the statuses.
// The result is for reports. The quorum checks use c, because they count a node with an error as unavailable.
func (c Cluster) WithAllMembers() Cluster {
	everyNodeResponds := len(c.RespondingAddresses()) >= len(c.NodeIDs())
	if !c.WithoutZooKeeper || everyNodeResponds {
		return c
	}
	all := c
	all.Nodes = slices.Clone(c.Nodes)
	if c.Snapshot.Connected && c.Snapshot.Cluster != nil {
		all.orderByMembers()
		all.WithoutZooKeeper = false
	} else {
		all.addConnectedFollowers()
	}
	if c.Snapshot.Cluster == nil { // the members that are down are unknown, so every endpoint stays listed
		return all
	}

	// An endpoint without a node ID may be the address of a listed member. It stays in Nodes only after a
	// rejection, which has its own remedy.
	all.Nodes = slices.DeleteFunc(all.Nodes, func(n Node) bool { return !n.hasID() })
	all.Absent = slices.Clone(c.Absent)
	for _, n := range c.Nodes {
		switch {
		case n.hasID():
		case adminapi.AbsenceOf(n.Err).IsRejection():
			all.Nodes = append(all.Nodes, n)
			all.WithoutZooKeeper = true
		default:
			all.Absent = append(all.Absent, n)
		}
	}
	return all
}

// addConnectedFollowers adds the followers that c.Nodes lacks and that are connected to the leader, each with
// an error. If the leader has not responded, it uses the lists that the leader has sent to its followers.
func (c *Cluster) addConnectedFollowers() {
	leader, hasLeader := c.Leader()
	var connected []string
	for _, f := range leader.Status.Followers {
		if f.Connected {
			connected = append(connected, f.Node)
		}
	}
	for _, n := range c.Nodes {
		link := n.Status.Link
		if !hasLeader && link != nil && link.Connected {
			connected = append(connected, link.Followers...)
		}
	}

	for _, id := range connected {
		_, listed := c.Node(id)
		if !listed {
			n := nodeAt(id, "")
			n.Err = c.missingEndpointError(id)
			c.Nodes = append(c.Nodes, n)
		}
	}
}

// deriveSnapshot derives the election state from the statuses.
func (c Cluster) deriveSnapshot() (snap group.Snapshot) {
	for _, n := range c.Nodes {
		snap.Members = append(snap.Members, n.Member)
	}
	if leader, ok := c.Leader(); ok {
		snap.Cluster = clusterRecordOf(leader.Status)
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
