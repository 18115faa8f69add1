package cli

import (
	"context"
	"errors"
	"fmt"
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

// DiscoverTimeout is the time limit for reading a cluster's state from ZooKeeper.
const DiscoverTimeout = 5 * time.Second

const nodeTimeout = 2 * time.Second

// slowLinkTimeout replaces nodeTimeout for status requests until one node has responded.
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
func Discover(ctx context.Context, at Target) (Cluster, error) { return discover(ctx, at, true) }

// ReadTree is like [Discover], but returns only [Cluster.Snapshot]. It requests no status if the
// election state is available. If the nodes deny access, the snapshot may still hold their client
// addresses.
func ReadTree(ctx context.Context, at Target) (group.Snapshot, error) {
	d, err := discover(ctx, at, false)
	return d.Snapshot, err
}

func discover(ctx context.Context, at Target, needStatus bool) (d Cluster, err error) {
	book := at.knownAddresses()
	if err := d.readElectionState(ctx, at, &book); err != nil {
		return d, err
	}
	at.CacheAddresses(d.Snapshot)
	if needStatus || !d.Snapshot.Connected {
		err = d.queryNodes(ctx, at, book)
	}

	silent := errors.Is(err, errNoResponse)
	switch {
	case silent && at.endpointsOnly():
		err = Exit(ExitUnreachable, fmt.Errorf("no node at --endpoints responds: %s", d.describeErrors()))
	case silent:
		err = fmt.Errorf("%w at its last known address: %s; if the nodes have other addresses, use --endpoints", err, d.describeErrors())
		if d.ZooKeeperErr != nil {
			err = fmt.Errorf("%w; %w", d.ZooKeeperErr, err)
		}
		err = Exit(ExitUnreachable, err)
	case d.ZooKeeperErr != nil:
		at.reportFallback()
	}
	return d, err
}

// readElectionState sets d.Snapshot from ZooKeeper or from the copy that the nodes serve; see
// [Target.PrefersNodes]. If neither has the state, it fails only if the known addresses cannot be used
// instead. If ZooKeeper denies access, the addresses that it shows to every client replace `book`.
func (d *Cluster) readElectionState(ctx context.Context, at Target, book *AddressBook) error {
	nodesFirst := at.PrefersNodes()
	if nodesFirst {
		d.readStateFromNodes(ctx, at, *book)
		withoutZooKeeper := at.endpointsOnly() || len(at.Servers) == 0
		if d.Snapshot.Connected || withoutZooKeeper {
			return nil
		}
	}

	snap, published, err := readZooKeeperUntilOutage(ctx, at, *book)
	if err == nil {
		d.Snapshot = snap
		d.FromZooKeeper = true
		return nil
	}
	if nodesFirst && len(published) > 0 {
		book.Admin = published
		book.ClusterID = ""
		d.readStateFromNodes(ctx, at, *book)
		return nil
	}

	unreachable := errors.Is(err, ErrZooKeeperUnreachable)
	knowsAddresses := len(book.addresses(at.Endpoints)) > 0
	if unreachable && !knowsAddresses {
		return fmt.Errorf("%w; to reach the nodes without ZooKeeper, use --endpoints HOST:PORT,... or, on a node's host, --config FILE",
			err)
	}
	if ctx.Err() != nil {
		return err
	}
	if unreachable {
		d.ZooKeeperErr = err
		if !nodesFirst { // the nodes may still be connected to ZooKeeper
			d.readStateFromNodes(ctx, at, *book)
		}
		return nil
	}
	if nodesFirst && knowsAddresses {
		return nil
	}
	return err
}

// readStateFromNodes sets d.Snapshot if a known node serves an election state with members.
func (d *Cluster) readStateFromNodes(ctx context.Context, at Target, book AddressBook) {
	state, err := ReadElection(ctx, at, book.addresses(at.Endpoints), book.ClusterID)
	if err == nil && len(state.Members) > 0 {
		d.Snapshot = state.Snapshot()
	}
}

// readZooKeeperUntilOutage is like [readZooKeeper]. It stops waiting for a frozen ZooKeeper as soon
// as the known nodes confirm the outage.
func readZooKeeperUntilOutage(ctx context.Context, at Target, book AddressBook) (group.Snapshot, map[string]string, error) {
	if addresses := book.addresses(at.Endpoints); len(addresses) > 0 {
		var stop context.CancelFunc
		ctx, stop = withTimeShare(ctx, DiscoverTimeout)
		defer stop()
		go func() {
			for sleep.For(ctx, fallbackDelay) {
				if _, err := ReadElection(ctx, at, addresses, book.ClusterID); errors.Is(err, ErrZooKeeperUnreachable) {
					stop()
				}
			}
		}()
	}
	return readZooKeeper(ctx, at)
}

// reportFallback tells the user, once per command, that the cached addresses are in use.
func (p *Target) reportFallback() {
	if p.command != nil {
		p.fallbackNotice.Do(func() {
			fmt.Fprintln(p.command.ErrOrStderr(), "baton: ZooKeeper is unreachable; using the last known node addresses")
		})
	}
}

// hasSettings reports whether a context or --config selects the cluster, and the command line names
// no addresses.
func (p *Target) hasSettings() bool {
	if p.command == nil {
		return false
	}
	fs := p.command.Flags()
	if settingsDir(fs) == "" {
		return false
	}
	return len(p.Endpoints) == 0 || isFromContext(fs, "endpoints")
}

// endpointsOnly reports whether the user has named the nodes with --endpoints. Discovery then uses
// neither ZooKeeper nor the cache.
func (p *Target) endpointsOnly() bool { return len(p.Endpoints) > 0 && !p.hasSettings() }

// PrefersNodes reports whether discovery asks the nodes before ZooKeeper. This is the case for
// --endpoints. It is also the case for a context and for --config, unless the command line has
// --zk-password-file.
func (p *Target) PrefersNodes() bool {
	if p.endpointsOnly() {
		return true
	}
	return p.hasSettings() && !OnCommandLine(p.command.Flags(), "zk-password-file")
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
