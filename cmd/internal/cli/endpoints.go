package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"baton/node/admin/adminapi"
	"baton/zkclient/group"
)

// DefaultAdminPort is the default port of the admin API. It is added to an endpoint without a port.
const DefaultAdminPort = "61611"

// endpointList is the value of --endpoints: admin addresses as host:port.
type endpointList []string

func (l *endpointList) String() string { return strings.Join(*l, ",") }
func (l *endpointList) Type() string   { return "host:port,..." }

func (l *endpointList) Set(s string) error {
	var addresses CommaList
	_ = addresses.Set(s) // CommaList.Set never fails
	if len(addresses) == 0 {
		return errors.New("the list is empty")
	}
	for _, a := range addresses {
		if strings.Contains(a, "/") {
			return fmt.Errorf("%q is not host:port; omit the scheme, and use --ca for TLS", a)
		}
		if !strings.Contains(a, ":") {
			a = net.JoinHostPort(a, DefaultAdminPort)
		}
		host, port, err := net.SplitHostPort(a)
		if n, portErr := strconv.ParseUint(port, 10, 16); err != nil || portErr != nil || n == 0 || host == "" {
			return fmt.Errorf("%q is not host:port", a)
		}
		if !slices.Contains(*l, a) {
			*l = append(*l, a)
		}
	}
	return nil
}

// usesEndpoints reports whether the command has a value for --endpoints.
func usesEndpoints(fs *pflag.FlagSet) bool {
	return fs.Changed("endpoints") && fs.Lookup("endpoints").Value.String() != ""
}

// CombinesEndpoints marks a command that accepts --endpoints together with --zk. It then discovers the
// nodes in ZooKeeper, and --endpoints only lists the addresses that may receive credentials.
const CombinesEndpoints = "baton-combines-endpoints"

// checkEndpoints rejects --endpoints if another flag on the command line also selects a cluster.
// Such a flag overrides BATON_ENDPOINTS.
func checkEndpoints(cmd *cobra.Command) error {
	fs := cmd.Flags()
	_, combines := cmd.Annotations[CombinesEndpoints]
	for _, name := range []string{"zk", "zk-path", "zk-tls", "zk-password-file", "uri", ClusterFlag} {
		switch {
		case !usesEndpoints(fs) || !OnCommandLine(fs, name) || name == ClusterFlag && cmd.Flag(name).Value.String() == "":
		case !OnCommandLine(fs, "endpoints"):
			*cmd.Flag("endpoints").Value.(*endpointList) = nil
		case name != ClusterFlag && !combines: // --cluster is allowed, because a context also supplies credentials
			return fmt.Errorf("--endpoints and --%s cannot be used together", name)
		}
	}
	return nil
}

// errNoResponse means that none of the nodes that were queried without ZooKeeper has responded.
var errNoResponse = errors.New("no node responds")

// queryEndpoints builds the view of a cluster from the nodes in --endpoints. An unresponsive node is
// identified by its address.
func queryEndpoints(ctx context.Context, at Target) (Cluster, error) {
	d, err := queryDirectly(ctx, at, endpointNodes(at), nil)
	if err == nil && at.FindPeers {
		return d.withElection(ctx, at), nil
	}
	if errors.Is(err, errNoResponse) {
		err = Exit(ExitUnreachable, fmt.Errorf("no node at --endpoints responds: %s", d.describeErrors()))
	}
	return d, err
}

func endpointNodes(at Target) (list []Node) {
	for _, address := range at.Endpoints {
		list = append(list, nodeAt(address, address))
	}
	return list
}

func nodeAt(id, address string) Node {
	return Node{Member: group.Member{Data: group.MemberData{Node: id, Admin: address}}}
}

// queryDirectly builds the view of a cluster without ZooKeeper. It queries the given nodes, and then
// the nodes that they refer to. If `book` is not nil, every node must match it. The result has a
// cluster record only if the leader responds.
func queryDirectly(ctx context.Context, at Target, seeds []Node, book *AddressBook) (Cluster, error) {
	d := Cluster{WithoutZooKeeper: true}
	for _, n := range queryEach(ctx, at, seeds, book) {
		d.addEndpoint(n)
	}
	if err := d.accessError(); err != nil {
		for _, n := range queryEach(ctx, at, d.referredNodes(at.FindPeers), book) { // a user without a role needs the client addresses
			d.addEndpoint(n)
		}
		return d, err
	}
	i := slices.IndexFunc(d.Nodes, func(n Node) bool { return n.Err == nil })
	if i < 0 {
		return d, fmt.Errorf("%w at its last known address: %s", errNoResponse, d.describeErrors())
	}
	expected := cmp.Or(book, &AddressBook{ClusterID: d.Nodes[i].Status.ClusterID, Path: d.Nodes[i].Status.ZooKeeper.Path})
	leader, _ := d.UnregisteredLeader()
	for _, n := range queryEach(ctx, at, d.referredNodes(at.FindPeers), expected) {
		// With --endpoints, the other published addresses may be unreachable by design.
		if n.Err == nil || book != nil || n.Member.Data.Node == leader.Member.Data.Node {
			d.addEndpoint(n)
		}
	}
	clusterID := ""
	for _, n := range d.Nodes {
		if id := n.Status.ClusterID; id != "" && n.Status.Leader != "" {
			if clusterID != "" && id != clusterID {
				return d, UsageError("the node addresses belong to different clusters (%s and %s): list the nodes of one cluster with --endpoints", clusterID, id)
			}
			clusterID = id
		}
	}
	if l, ok := d.Leader(); ok {
		d.Snapshot.Cluster = clusterRecordOf(l.Status)
	}
	return d, nil
}

func (d Cluster) describeErrors() string {
	var failures []string
	for _, n := range d.Nodes {
		failures = append(failures, n.Err.Error())
	}
	return strings.Join(failures, "; ")
}

// referredNodes returns the nodes that the responding nodes know and that have not been queried: the
// leader and, optionally, all other peers.
func (d Cluster) referredNodes(peers bool) (list []Node) {
	add := func(n Node) {
		if !slices.ContainsFunc(slices.Concat(d.Nodes, list), func(o Node) bool {
			return o.Member.Data.Admin == n.Member.Data.Admin || o.Member.Data.Node == n.Member.Data.Node && o.Err == nil
		}) {
			list = append(list, n)
		}
	}
	if l, ok := d.UnregisteredLeader(); ok {
		add(l)
	}
	for _, n := range d.Nodes {
		for _, peer := range n.Status.Peers {
			if peers {
				add(nodeAt(peer.Node, peer.Admin))
			}
		}
	}
	return list
}

// addEndpoint adds a node. Of two entries for the same node, it keeps the one that responds.
func (d *Cluster) addEndpoint(n Node) {
	i := slices.IndexFunc(d.Nodes, func(o Node) bool {
		return o.Member.Data.Node == n.Member.Data.Node && (o.Err != nil || o.Status.Incarnation == n.Status.Incarnation)
	})
	switch {
	case i < 0:
		d.Nodes, d.Snapshot.Members = append(d.Nodes, n), append(d.Snapshot.Members, n.Member)
	case d.Nodes[i].Err != nil && n.Err == nil:
		d.Nodes[i], d.Snapshot.Members[i] = n, n.Member
	}
}

// queryEach requests the status of all given nodes concurrently, and returns the same slice.
func queryEach(ctx context.Context, at Target, nodes []Node, book *AddressBook) []Node {
	ctx, cancel := withTimeShare(ctx, nodeTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for i := range nodes {
		wg.Go(func() { nodes[i].queryEndpoint(ctx, at, book) })
	}
	wg.Wait()
	return nodes
}

// queryEndpoint requests the node's status, and derives the member record from it. If the status is
// denied, it uses the node's public identity, so that a user without a role can still find the
// client addresses. The response of a node that does not match `book` is discarded.
func (n *Node) queryEndpoint(ctx context.Context, at Target, book *AddressBook) {
	n.requestStatus(ctx, at)
	s, m := n.Status, &n.Member.Data
	if errors.Is(n.Err, adminapi.ErrDenied) {
		id, err := (&adminapi.Client{Address: m.Admin, HTTP: at.Nodes}).Identity(ctx)
		if err != nil || id.Stomp == "" { // older versions report no addresses
			return
		}
		n.Status.Peers = id.Peers
		s = adminapi.Status{Node: id.Node, ClusterID: id.ClusterID, ZooKeeper: adminapi.ZooKeeper{Path: id.ZKPath}, Addresses: adminapi.Addresses{Stomp: id.Stomp}}
	} else if n.Err != nil {
		return
	}
	if book != nil {
		if err := book.checkNode(m.Node, s); err != nil {
			n.Status, n.Err, m.Clients = adminapi.Status{}, err, ""
			return
		}
	}
	n.Member.Eid, m.Node, m.Incarnation, m.State, m.Clients = s.ZooKeeper.Eid, s.Node, s.Incarnation, s.Role, s.Addresses.Stomp
	if s.Role == adminapi.RoleLeader {
		m.Address = s.Addresses.Repl
	}
}

// clusterRecordOf derives the members, the epoch and the leader from the leader's status.
func clusterRecordOf(leader adminapi.Status) *group.ClusterData {
	c := &group.ClusterData{ClusterID: leader.ClusterID, Replicas: leader.Quorum.Replicas, Epoch: leader.Epoch,
		Phase: group.PhaseElected, Leader: leader.Node, Members: map[string]group.Registration{leader.Node: {Incarnation: leader.Incarnation}}}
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
