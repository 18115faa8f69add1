package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"baton/node"
	"baton/node/admin/adminapi"
	"baton/node/resolver"
	"baton/repl/election"
	"baton/zkclient"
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

// ConnectZooKeeper returns a client that has a session. The caller closes it.
func ConnectZooKeeper(ctx context.Context, cfg zkclient.Config) (*zkclient.Client, error) {
	servers := cfg.Servers
	if err := zkclient.Resolve(ctx, servers); err != nil {
		return nil, Exit(ExitUnreachable, fmt.Errorf("%w: --zk: %w", ErrZooKeeperUnreachable, err))
	}
	if why, all := probeServers(ctx, servers, true); all {
		return nil, zkUnreachableError(why)
	}
	zk, err := zkclient.Connect(cfg)
	if err != nil {
		return nil, UsageError("%w", err)
	}
	if _, err := zk.Session(ctx); err != nil {
		zk.Close()
		probing, cancel := context.WithTimeout(context.WithoutCancel(ctx), 200*time.Millisecond)
		defer cancel()
		why, _ := probeServers(probing, servers, false)
		return nil, zkUnreachableError(why)
	}
	return zk, nil
}

func zkUnreachableError(tried string) error {
	return Exit(ExitUnreachable, fmt.Errorf("%w (%s): check the ZooKeeper servers and --zk", ErrZooKeeperUnreachable, tried))
}

// probeServers dials each server. It describes the results, and reports whether all servers refused
// the connection. With `stopAtFirst`, it returns after the first success, and the description is
// incomplete.
func probeServers(ctx context.Context, servers []string, stopAtFirst bool) (description string, allRefused bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results, refused := make([]string, len(servers)), make([]bool, len(servers))
	var wg sync.WaitGroup
	for i, s := range servers {
		wg.Go(func() {
			dialing, stop := context.WithTimeout(ctx, time.Second)
			defer stop()
			c, err := resolver.Dial(dialing, "tcp", s)
			refused[i] = errors.Is(err, syscall.ECONNREFUSED)
			switch {
			case err == nil:
				c.Close()
				if stopAtFirst {
					cancel()
				}
				results[i] = s + ": connected, but it is not a ZooKeeper server, has no quorum or is frozen"
			case refused[i]:
				results[i] = s + ": connection refused"
			case errors.As(err, new(*net.DNSError)):
				results[i] = err.Error()
			default:
				results[i] = s + ": connection timed out"
			}
		})
	}
	wg.Wait()
	return strings.Join(results, "; "), !slices.Contains(refused, false)
}

// CheckZooKeeper returns an error if it cannot open a session with the given servers. An empty list
// is valid, because a local cluster then starts its own ZooKeeper.
func CheckZooKeeper(ctx context.Context, servers []string) error {
	if len(servers) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, DiscoverTimeout)
	defer cancel()
	zk, err := ConnectZooKeeper(ctx, zkclient.Config{Servers: servers})
	if err != nil {
		return err
	}
	return zk.Close()
}

// ReadTree reads the cluster's tree from ZooKeeper once. With --endpoints, or if ZooKeeper is
// unreachable, it derives the tree from the status of the nodes. Snapshot.Connected is then false.
// If the nodes deny access, the tree may still hold their client addresses.
func ReadTree(ctx context.Context, at Target) (group.Snapshot, error) {
	d, err := FindNodes(ctx, at)
	return d.Snapshot, err
}

// readZooKeeper reads the cluster's tree from ZooKeeper, and caches the node addresses.
func readZooKeeper(ctx context.Context, at Target) (group.Snapshot, error) {
	ctx, cancel := context.WithTimeout(ctx, DiscoverTimeout)
	defer cancel()
	cfg, err := at.ZKConfig()
	if err != nil {
		return group.Snapshot{}, err
	}
	zk, err := ConnectZooKeeper(ctx, cfg)
	if err != nil {
		return group.Snapshot{}, err
	}
	defer zk.Close()
	o := group.Observe(group.Config{Client: zk, Path: at.Path})
	defer o.Close()
	for {
		select {
		case s := <-o.Updates():
			switch {
			case s.Connected && s.Cluster == nil && len(s.Members) == 0 && s.Err == nil:
				return s, noClusterError(at)
			case errors.Is(s.Err, zkclient.ErrAuth):
				return s, ZKAuthError(at)
			case errors.Is(s.Err, group.ErrVersion):
				return s, s.Err
			case s.Connected:
				at.CacheAddresses(s)
				return s, s.Err
			}
		case <-ctx.Done():
			s := o.Snapshot()
			why := cmp.Or(s.Err, errors.New("no response"))
			return s, zkUnreachableError(fmt.Sprintf("cannot read %s: %v", at.Path, why))
		}
	}
}

func noClusterError(at Target) error {
	return Exit(ExitUnreachable, fmt.Errorf("there is no cluster at %s on %s: start the nodes, or check --zk-path", at.Path, strings.Join(at.Servers, ",")))
}

// ZKAuthError returns the usage error for missing or wrong ZooKeeper credentials.
func ZKAuthError(at Target) error {
	if at.ZKPasswordFile == "" {
		return UsageError("%s in ZooKeeper requires authentication: pass the nodes' password file with --zk-password-file", at.Path)
	}
	return UsageError("%s in ZooKeeper denies access to the credentials in --zk-password-file %s: use the same file as the nodes", at.Path, at.ZKPasswordFile)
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

// withheldCredentialsError returns the errors of the nodes that failed with
// [adminapi.ErrCredentialsWithheld].
func (d Cluster) withheldCredentialsError() error {
	var errs []error
	for _, n := range d.Nodes {
		if errors.Is(n.Err, adminapi.ErrCredentialsWithheld) {
			errs = append(errs, n.Err)
		}
	}
	return errors.Join(errs...)
}

// ClientAddresses returns the distinct STOMP addresses of the members.
func ClientAddresses(snap group.Snapshot) (all []string) {
	for _, m := range snap.Members {
		if at := m.Data.Clients; at != "" && !slices.Contains(all, at) { // a killed node stays listed until its session expires
			all = append(all, at)
		}
	}
	return all
}

// RunningView returns the election view without the members that do not respond. A killed node
// stays registered until its ZooKeeper session expires.
func (d Cluster) RunningView() election.View {
	snap := d.Snapshot
	snap.Members = nil
	for _, n := range d.Nodes {
		if n.Err == nil && n.Member.Eid != "" && n.Status.Incarnation == n.Member.Data.Incarnation {
			snap.Members = append(snap.Members, n.Member)
		}
	}
	return node.ViewOf(snap)
}

// Leader returns the node that reports itself as leader with the highest epoch.
func (d Cluster) Leader() (found Node, ok bool) {
	for _, n := range d.Nodes {
		if n.Err == nil && n.Status.Role == adminapi.RoleLeader && (!ok || n.Status.Epoch > found.Status.Epoch) {
			found, ok = n, true
		}
	}
	return found, ok
}

// MemberDown is the text that describes a member without a ZooKeeper session.
const MemberDown = "is down or partitioned"
