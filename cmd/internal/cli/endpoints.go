package cli

import (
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

// defaultAdminPort is added to an endpoint that has no port.
const defaultAdminPort = "61611"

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
			a = net.JoinHostPort(a, defaultAdminPort)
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

// NeedsZooKeeper marks a command that uses ZooKeeper even with --endpoints. For such a command,
// --endpoints only lists the addresses that may receive credentials.
const NeedsZooKeeper = "baton-needs-zookeeper"

// checkEndpoints rejects --endpoints if another flag on the command line also selects a cluster.
// Such a flag overrides BATON_ENDPOINTS.
func checkEndpoints(cmd *cobra.Command) error {
	fs := cmd.Flags()
	_, combines := cmd.Annotations[NeedsZooKeeper]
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

// queryEndpoints builds the view of a cluster from the nodes in --endpoints, without ZooKeeper. If
// an endpoint is a follower, its leader is queried too. An unresponsive node is identified by its
// address. The result has a cluster record only if the leader responds.
func queryEndpoints(ctx context.Context, at Target) (Cluster, error) {
	nodes := make([]Node, len(at.Endpoints))
	var wg sync.WaitGroup
	for i, address := range at.Endpoints {
		wg.Go(func() { nodes[i] = queryEndpoint(ctx, at, address) })
	}
	wg.Wait()
	d := Cluster{WithoutZooKeeper: true}
	var failures []string
	for _, n := range nodes {
		if n.Err != nil {
			failures = append(failures, n.Err.Error())
		}
		d.addEndpoint(n)
	}
	if err := d.accessError(); err != nil {
		return d, err
	}
	if len(failures) == len(nodes) {
		return d, Exit(ExitUnreachable, fmt.Errorf("no node at --endpoints responds: %s", strings.Join(failures, "; ")))
	}
	if l, ok := d.UnregisteredLeader(); ok {
		n := queryEndpoint(ctx, at, l.Member.Data.Admin)
		if n.Err != nil {
			n.Member = l.Member
		}
		d.addEndpoint(n)
	}
	clusterID := ""
	for _, n := range d.Nodes {
		if id := n.Status.ClusterID; id != "" && n.Status.Leader != "" {
			if clusterID != "" && id != clusterID {
				return d, UsageError("--endpoints names nodes of different clusters (%s and %s)", clusterID, id)
			}
			clusterID = id
		}
	}
	if l, ok := d.Leader(); ok {
		d.Snapshot.Cluster = clusterRecordOf(l.Status)
	}
	return d, nil
}

// addEndpoint adds a node, unless the same node was already reached through another endpoint.
func (d *Cluster) addEndpoint(n Node) {
	if !slices.ContainsFunc(d.Nodes, func(o Node) bool {
		return o.Member.Data.Node == n.Member.Data.Node && o.Status.Incarnation == n.Status.Incarnation
	}) {
		d.Nodes, d.Snapshot.Members = append(d.Nodes, n), append(d.Snapshot.Members, n.Member)
	}
}

// queryEndpoint requests the status at an admin address, and derives the member record from it.
func queryEndpoint(ctx context.Context, at Target, address string) Node {
	ctx, cancel := withNodeTimeout(ctx)
	defer cancel()
	n := Node{Member: group.Member{Data: group.MemberData{Node: address, Admin: address}}}
	if n.requestStatus(ctx, at); n.Err != nil {
		return n
	}
	s, m := n.Status, &n.Member.Data
	n.Member.Eid, m.Node, m.Incarnation, m.State, m.Clients = s.ZooKeeper.Eid, s.Node, s.Incarnation, s.Role, s.Addresses.Stomp
	if s.Role == adminapi.RoleLeader {
		m.Address = s.Addresses.Repl
	}
	return n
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
