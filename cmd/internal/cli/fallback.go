package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"baton/node/admin/adminapi"
	"baton/node/sleep"
)

// fallbackDelay is how long a command waits for ZooKeeper before it also asks the known nodes.
const fallbackDelay = 500 * time.Millisecond

// FindNodes discovers the cluster from its context, --config, --endpoints or ZooKeeper. The result
// includes the node statuses only if the discovery needed them.
func FindNodes(ctx context.Context, at Target) (Cluster, error) {
	switch {
	case at.hasSettings() && at.ZKPasswordFile == "":
		return findFromSettings(ctx, at)
	case len(at.Endpoints) > 0 && !at.hasSettings():
		return queryEndpoints(ctx, at)
	}
	d, err := findInZooKeeper(ctx, at)
	if e, ok := errors.AsType[ExitError](err); ok && e.Code == ExitUsage && at.hasSettings() && !OnCommandLine(at.command.Flags(), "zk-password-file") {
		at.ZKPasswordFile = "" // the password of an older context may have been deleted or rotated
		if d, err := findFromSettings(ctx, at); err == nil || errors.Is(err, adminapi.ErrDenied) {
			return d, err
		}
	}
	return d, err
}

// findInZooKeeper reads the cluster from ZooKeeper. If ZooKeeper is unreachable, it queries the nodes
// at their last known addresses.
func findInZooKeeper(ctx context.Context, at Target) (Cluster, error) {
	book := at.knownAddresses()
	if len(book.Admin) == 0 {
		snap, err := readZooKeeper(ctx, at)
		if errors.Is(err, ErrZooKeeperUnreachable) {
			err = fmt.Errorf("%w; to reach the nodes without ZooKeeper, use --endpoints HOST:PORT,... or, on a node's host, --config FILE", err)
		}
		return Cluster{Snapshot: snap}, err
	}
	reading, stopReading := withTimeShare(ctx, DiscoverTimeout)
	defer stopReading()
	confirmed := make(chan Cluster, 1)
	go func() { // stop waiting for a frozen ZooKeeper as soon as the nodes confirm the outage
		for sleep.For(reading, fallbackDelay) {
			if d, err := queryAddressBook(reading, at, book); err == nil && reading.Err() == nil && !d.hasZooKeeperSession() {
				confirmed <- d
				stopReading()
			}
		}
	}()
	snap, zkErr := readZooKeeper(reading, at)
	if !errors.Is(zkErr, ErrZooKeeperUnreachable) || ctx.Err() != nil {
		return Cluster{Snapshot: snap}, zkErr
	}
	stopReading()
	var d Cluster
	var err error
	select {
	case d = <-confirmed:
	default:
		d, err = queryAddressBook(ctx, at, book)
	}
	if d.ZooKeeperErr = zkErr; errors.Is(err, errNoResponse) {
		return d, Exit(ExitUnreachable, fmt.Errorf("%w; %w; if the nodes have other addresses, use --endpoints", zkErr, err))
	}
	at.reportFallback()
	return d, err
}

// queryAddressBook builds the view of a cluster from the nodes in an address book, and from the
// peers that these nodes report.
func queryAddressBook(ctx context.Context, at Target, book AddressBook) (Cluster, error) {
	var seeds []Node
	for _, id := range slices.Sorted(maps.Keys(book.Admin)) {
		seeds = append(seeds, nodeAt(id, book.Admin[id]))
	}
	at.FindPeers = true
	return queryDirectly(ctx, at, seeds, &book)
}

// reportFallback tells the user, once per command, that the cached addresses are in use.
func (p *Target) reportFallback() {
	if p.command != nil {
		p.fallbackNotice.Do(func() {
			fmt.Fprintln(p.command.ErrOrStderr(), "baton: ZooKeeper is unreachable; using the last known node addresses")
		})
	}
}
