package revoker

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"baton/node/adminapi"
	"baton/node/auth/revocation"
	"baton/node/pkg/sleep"
	"baton/node/znode"
	"baton/zkclient/group"
)

// peerPollInterval is the pause before each request for the other members' revocation lists, and
// the timeout of that request. The first request therefore ends within firstSyncTimeout.
const peerPollInterval = time.Second

// rememberPeers stores the admin addresses of the other members for pollPeers.
func (v *Revoker) rememberPeers(snap group.Snapshot, members []string) {
	old := *v.peers.Load()
	peers := map[string]string{}
	maps.Copy(peers, old)
	for _, p := range znode.PeersOf(snap, v.cfg.Node) {
		peers[p.Node] = p.Admin
	}
	maps.DeleteFunc(peers, func(id, _ string) bool { return !slices.Contains(members, id) })
	if !maps.Equal(peers, old) {
		v.peers.Store(&peers)
		sleep.Wake(v.unsaved)
	}
}

// pollPeers enforces the other members' lists until this node has read the list in ZooKeeper. The
// local copy lacks the revocations that were made while the node was down. The entries are never
// saved or published, because a peer may have been removed from the cluster in the meantime.
func (v *Revoker) pollPeers(ctx context.Context) {
	if v.cfg.Keys == nil {
		return
	}
	defer v.cfg.PeerHTTP.CloseIdleConnections()
	lists := map[string][]revocation.Entry{}
	for {
		select {
		case <-ctx.Done():
			return
		case <-v.synced:
			v.fromPeers.Store(nil)
			return
		case <-time.After(peerPollInterval):
		}

		v.fetchPeerLists(ctx, lists)

		var all revocation.List
		for _, entries := range lists {
			all = all.Merge(revocation.List{Entries: entries})
		}
		old := v.fromPeers.Swap(&all)
		isFirstResult := old == nil // requests wait for the first result
		if !isFirstResult && old.Digest() != all.Digest() {
			v.cfg.CloseRejected()
		}
	}
}

// fetchPeerLists asks all peers concurrently for their revocations, and stores them in lists by node ID.
// A peer that does not answer keeps its previous entry.
func (v *Revoker) fetchPeerLists(ctx context.Context, lists map[string][]revocation.Entry) {
	var mu sync.Mutex // guards lists
	var requests sync.WaitGroup
	for id, address := range *v.peers.Load() {
		requests.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, peerPollInterval)
			defer cancel()
			peer := &adminapi.Client{Address: address, HTTP: v.cfg.PeerHTTP}
			entries, err := peer.Revocations(ctx)
			if err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			lists[id] = entries
		})
	}
	requests.Wait()
}
