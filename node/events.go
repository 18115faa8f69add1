package node

import (
	"cmp"
	"fmt"
	"maps"
	"sync"
	"time"

	"baton/node/admin/adminapi"
	"baton/repl"
)

const (
	repeatInterval = time.Minute // minimum time between two identical events
	maxRepeatKeys  = 64          // bounds the memory that unauthenticated peers can use
)

// repeatFilter suppresses repetitions of an event or log message. The zero value is ready to use.
type repeatFilter struct {
	mu       sync.Mutex
	reported map[string]time.Time
}

// allow reports whether the event identified by key should be reported now.
func (f *repeatFilter) allow(key string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.reported, func(_ string, at time.Time) bool { return time.Since(at) >= repeatInterval })
	if _, seen := f.reported[key]; seen || len(f.reported) >= maxRepeatKeys {
		return false
	}
	if f.reported == nil {
		f.reported = map[string]time.Time{}
	}
	f.reported[key] = time.Now()
	return true
}

// reportRefusedPeer emits an event for a failed replication handshake, so that the reason is visible
// on both nodes. It runs on a goroutine of the replication server.
func (n *Node) reportRefusedPeer(p repl.Refusal) {
	if !n.repeats.allow(p.Node + " " + p.Text) {
		return
	}
	peer := cmp.Or(p.Node, "a peer")
	text := fmt.Sprintf("refused %s at %s: %s", peer, p.Remote, p.Text)
	if p.ByPeer {
		text = fmt.Sprintf("%s at %s refuses this node: %s", peer, p.Remote, p.Text)
	}
	n.events.Add(adminapi.KindPeerRefused, uint64(n.sealedEpoch()), text, "peer", p.Node, "code", p.Code.String())
}

func (n *Node) reportRecovery() {
	rec := n.store.Recovered()
	p := n.store.Log().Positions()
	text := fmt.Sprintf("recovered a log of %d bytes in %s", p.Append-p.Start, rec.Took.Round(time.Millisecond))
	if rec.Log.TornBytes > 0 {
		text += fmt.Sprintf(", cut a torn tail of %d bytes", rec.Log.TornBytes)
	}
	if rec.Log.TornCopy != "" {
		text += " (saved in " + rec.Log.TornCopy + ")"
	}
	if rec.MetaLost != "" {
		n.events.Add(adminapi.KindCorruption, 0, "META is unusable, joining as a new disk with the existing log: "+rec.MetaLost)
	}
	if rec.Quarantined != "" {
		n.events.Add(adminapi.KindCorruption, 0, "corrupt log quarantined, waiting for a leader to repair it: "+rec.Quarantined)
	}
	if rec.LogLost {
		text += "; its log was gone, so it begins as a new disk"
	}
	if rec.IndexRebuilt != "" {
		text += "; the index was rebuilt: " + rec.IndexRebuilt
	}
	n.events.Add(adminapi.KindRecovered, uint64(p.Epoch), text, "append", fmt.Sprint(p.Append))
}

// reportIDClaim emits an event when the process at the admin address by tries to join with this
// node's ID.
func (n *Node) reportIDClaim(by string) {
	if n.repeats.allow("claim " + by) {
		n.events.Add(adminapi.KindPeerRefused, uint64(n.sealedEpoch()),
			fmt.Sprintf("another process (admin %s) would join as %s and was refused: give it an --id and a --data-dir of its own", by, n.cfg.ID), "peer", n.cfg.ID)
	}
}
