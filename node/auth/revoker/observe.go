package revoker

import (
	"context"
	"sync"
	"time"

	"baton/node/auth/revocation"
	"baton/node/pkg/sleep"
)

// The intervals at which Observe reads the list in ZooKeeper. Clients wait for the first read; see awaitFirstSync.
const (
	firstReadInterval = 50 * time.Millisecond
	observeInterval   = time.Second
)

// Observe enforces the lists in ZooKeeper and on the other members until ctx ends. A node calls it instead of
// [Revoker.Run] while it opens its store.
//
// Such a node does not know its cluster ID, and may not own its data directory. Observe therefore writes nothing, and
// keeps the list that it reads apart from the local copy. That list applies until Run has read ZooKeeper.
func (v *Revoker) Observe(ctx context.Context) {
	if v.cfg.Keys == nil {
		return
	}
	var loops sync.WaitGroup
	defer loops.Wait()
	loops.Go(func() { v.pollPeers(ctx) })
	for interval := firstReadInterval; sleep.For(ctx, interval); {
		if v.cfg.Group.Snapshot().Connected {
			v.observeOnce(ctx)
			interval = observeInterval
		}
	}
}

// observeOnce replaces v.observed with the list in ZooKeeper. After an error, the previous list still applies.
func (v *Revoker) observeOnce(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, v.cfg.Timeout)
	defer cancel()
	data, _, err := v.cfg.Group.ReadRevocations(ctx)
	if err != nil {
		return
	}
	stored, _ := revocation.Decode(data) // Run replaces a malformed list
	stored = stored.Prune(time.Now())
	if old := v.observed.Swap(&stored); !sameList(*old, stored) {
		v.closeRevoked()
	}
	v.syncedOnce.Do(func() { close(v.synced) })
}

// members returns the IDs of the members, or nil if they are unknown.
func (v *Revoker) members() []string {
	if observed := v.observed.Load().Membership.Nodes; len(observed) > 0 {
		return observed
	}
	return v.list.Load().Membership.Nodes
}
