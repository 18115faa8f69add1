package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"baton/node/adminapi"
	"baton/node/pkg/sleep"
	"baton/zkclient/group"
)

// Cluster combines a cluster's election state with the status of each node.
type Cluster struct {
	// Snapshot is the election state. If Snapshot.Connected is false, the state was not available, and
	// Snapshot is derived from the statuses. It then has a cluster record only if the leader responds.
	Snapshot group.Snapshot
	Nodes    []Node // in join order, unless WithoutZooKeeper is true
	// Absent holds the failed requests that Nodes omits: those to members without a ZooKeeper session, and
	// those to endpoints whose node ID is unknown.
	Absent []Node
	// FromZooKeeper is true if this process has read the election state in ZooKeeper.
	FromZooKeeper bool
	// WithoutZooKeeper is true if Nodes does not follow the election state, because the state was not
	// available or --endpoints reaches only some members. Running members may then be missing.
	WithoutZooKeeper bool
	// ZooKeeperErr is the reason why the last known addresses were used, or nil.
	ZooKeeperErr error
	// ExpiredCA is the CA certificate in this host's files whose expiry has prevented all requests, or nil.
	ExpiredCA *adminapi.Security
}

// Node holds the ZooKeeper member record and the status of one node.
type Node struct {
	Member      group.Member
	Status      adminapi.Status
	Err         error         // error of the status request, or nil
	ClockOffset time.Duration // the node's clock minus the local clock
	Latency     time.Duration // duration of the status request
}

// DiscoverTimeout is the time limit for connecting to ZooKeeper, and again for reading a cluster's state from it.
const DiscoverTimeout = 5 * time.Second

const nodeTimeout = 2 * time.Second

// slowLinkTimeout replaces nodeTimeout until one node has responded.
const slowLinkTimeout = 6 * time.Second

// fallbackDelay is how long a command waits for ZooKeeper before it also asks the known nodes.
const fallbackDelay = 500 * time.Millisecond

// withTimeShare limits one step of a command to the given duration or half of the remaining time,
// whichever is shorter. A frozen server then cannot use up a short --timeout.
func withTimeShare(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/2)
	}
	return context.WithTimeout(ctx, limit)
}

// Discover finds a cluster. It collects node addresses from the flags, the context, the cache and
// ZooKeeper, and then requests the status of the nodes. If ZooKeeper is unreachable, it uses the last
// known addresses and prints a notice. After an error, the result holds the nodes that were queried.
func Discover(ctx context.Context, target Target) (Cluster, error) {
	return discover(ctx, target, true)
}

// ReadTree is like [Discover], but returns only [Cluster.Snapshot]. It requests no status if the
// election state is available. If the nodes deny access, the snapshot may still hold their client
// addresses.
func ReadTree(ctx context.Context, target Target) (group.Snapshot, error) {
	cluster, err := discover(ctx, target, false)
	return cluster.Snapshot, err
}

// discover implements [Discover] and [ReadTree]. Unless needStatus is true, it queries the nodes only if
// the election state is not available. It also updates the address cache.
func discover(ctx context.Context, target Target, needStatus bool) (cluster Cluster, err error) {
	book := target.knownAddresses()
	if err := cluster.readElectionState(ctx, target, &book); err != nil {
		return cluster, cmp.Or(cancellation(ctx), err)
	}
	target.CacheAddresses(cluster.Snapshot)
	if needStatus || !cluster.Snapshot.Connected {
		err = cluster.queryNodes(ctx, target, book)
	}

	if err := cancellation(ctx); err != nil {
		return Cluster{}, err
	}
	if !needStatus && err == nil && !cluster.Snapshot.Connected && len(cluster.RespondingAddresses()) == 0 {
		return cluster, Exit(ExitUnreachable, fmt.Errorf("no node has started yet: %s", cluster.describeErrors()))
	}
	if errors.Is(err, errNoResponse) {
		return cluster, Exit(ExitUnreachable, cluster.explainNoResponse(target, err))
	}
	if cluster.ZooKeeperErr != nil {
		target.reportFallback()
	}
	return cluster, err
}

// cancellation returns the cause of a canceled ctx, and nil after a timeout. A canceled request shows nothing about
// the state of its server.
func cancellation(ctx context.Context) error {
	if errors.Is(ctx.Err(), context.Canceled) {
		return context.Cause(ctx)
	}
	return nil
}

// explainNoResponse returns the error for the case that no node has responded. It lists the error of
// each node. Unless only --endpoints were used, it wraps err and any ZooKeeper error.
func (c *Cluster) explainNoResponse(target Target, err error) error {
	if target.endpointsOnly() {
		return fmt.Errorf("no node at --endpoints responds: %s", c.describeErrors())
	}
	err = fmt.Errorf("%w at its last known address: %s; if the nodes have other addresses, use --endpoints", err, c.describeErrors())
	if c.ZooKeeperErr != nil {
		return fmt.Errorf("%w; %w", c.ZooKeeperErr, err)
	}
	return err
}

// readElectionState sets c.Snapshot from ZooKeeper or from the copy that the nodes serve; see
// [Target.PrefersNodes]. A missing state is not an error if the command can continue with the addresses
// in book. It adds the addresses in the endpoints znode to book.
func (c *Cluster) readElectionState(ctx context.Context, target Target, book *AddressBook) error {
	nodesFirst := target.PrefersNodes()
	if nodesFirst {
		c.readStateFromNodes(ctx, target, *book)
		withoutZooKeeper := target.endpointsOnly() || len(target.Servers) == 0
		if c.Snapshot.Connected || withoutZooKeeper {
			return nil
		}
	}

	snap, published, err := readZooKeeperUntilOutage(ctx, target, *book)
	maps.Copy(book.Admin, published)
	if err == nil {
		c.Snapshot = snap
		c.FromZooKeeper = true
		return nil
	}
	if nodesFirst && len(published) > 0 {
		book.ClusterID = ""
		c.readStateFromNodes(ctx, target, *book)
		return nil
	}

	return c.fallBackToNodes(ctx, target, *book, err, nodesFirst)
}

// fallBackToNodes handles the error err of a read from ZooKeeper. It returns nil if the command can
// continue with the known node addresses. nodesFirst means that the nodes were already asked for the
// election state. Otherwise it asks them if ZooKeeper is unreachable.
func (c *Cluster) fallBackToNodes(ctx context.Context, target Target, book AddressBook, err error, nodesFirst bool) error {
	unreachable := errors.Is(err, ErrZooKeeperUnreachable)
	knowsAddresses := len(book.addresses(target.Endpoints)) > 0
	if unreachable && !knowsAddresses {
		return fmt.Errorf("%w; to reach the nodes without ZooKeeper, use --endpoints HOST:PORT,... or, on a node's host, --config FILE",
			err)
	}
	if ctx.Err() != nil {
		return err
	}
	if unreachable {
		c.ZooKeeperErr = err
		if !nodesFirst { // the nodes may still be connected to ZooKeeper
			c.readStateFromNodes(ctx, target, book)
		}
		return nil
	}
	if nodesFirst && knowsAddresses {
		return nil
	}
	return err
}

// readStateFromNodes sets c.Snapshot if a known node serves an election state with members.
func (c *Cluster) readStateFromNodes(ctx context.Context, target Target, book AddressBook) {
	state, err := ReadElection(ctx, target, book.addresses(target.Endpoints), book.ClusterID)
	if err == nil && len(state.Members) > 0 {
		c.Snapshot = state.Snapshot()
	}
}

// readZooKeeperUntilOutage is like [readZooKeeper]. It stops waiting for a frozen ZooKeeper as soon
// as the known nodes confirm the outage.
func readZooKeeperUntilOutage(ctx context.Context, target Target, book AddressBook) (group.Snapshot, map[string]string, error) {
	addresses := book.addresses(target.Endpoints)
	if len(addresses) == 0 {
		return readZooKeeper(ctx, target)
	}

	ctx, cancel := withTimeShare(ctx, 2*DiscoverTimeout)
	defer cancel()
	go func() {
		for sleep.For(ctx, fallbackDelay) {
			_, err := ReadElection(ctx, target, addresses, book.ClusterID)
			if errors.Is(err, ErrZooKeeperUnreachable) {
				cancel()
			}
		}
	}()
	return readZooKeeper(ctx, target)
}

// reportFallback tells the user, once per command, that the cached addresses are in use.
func (t *Target) reportFallback() {
	if t.command != nil {
		t.fallbackNotice.Do(func() {
			fmt.Fprintln(t.command.ErrOrStderr(), "baton: ZooKeeper is unreachable; using the last known node addresses")
		})
	}
}

// hasSettings reports whether a context or --config selects the cluster, and the command line names
// no addresses.
func (t *Target) hasSettings() bool {
	if t.command == nil {
		return false
	}
	fs := t.command.Flags()
	if settingsDir(fs) == "" {
		return false
	}
	return len(t.Endpoints) == 0 || isFromContext(fs, "endpoints")
}

// endpointsOnly reports whether the user has named the nodes with --endpoints. Discovery then uses
// neither ZooKeeper nor the cache.
func (t *Target) endpointsOnly() bool { return len(t.Endpoints) > 0 && !t.hasSettings() }

// NamedEndpoints returns the addresses that the user has given with --endpoints. It returns nil for those of a context.
func (t *Target) NamedEndpoints() []string {
	if t.endpointsOnly() {
		return t.Endpoints
	}
	return nil
}

// PrefersNodes reports whether discovery asks the nodes before ZooKeeper. This is the case for
// --endpoints. It is also the case for a context and for --config, unless the command line has
// --zk-password-file, or other settings override the file's ZooKeeper location.
func (t *Target) PrefersNodes() bool {
	if t.endpointsOnly() {
		return true
	}
	return t.hasSettings() && !t.config.overridden && !OnCommandLine(t.command.Flags(), "zk-password-file")
}

// ClientAddresses returns the distinct STOMP addresses of the members.
func ClientAddresses(snap group.Snapshot) []string {
	var addresses []string
	for _, m := range snap.Members {
		// An address can occur twice, because a killed node stays listed until its session expires.
		address := m.Data.Clients
		if address != "" && !slices.Contains(addresses, address) {
			addresses = append(addresses, address)
		}
	}
	return addresses
}
