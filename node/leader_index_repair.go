package node

import (
	"fmt"
	"time"

	"baton/node/adminapi"
	"baton/node/pkg/sleep"
	"baton/store/index"
)

// indexPollInterval is how often a leader checks whether its index has been rebuilt.
const indexPollInterval = 10 * time.Millisecond

// handleIndexCorruption makes the applier rebuild the index. The node keeps its role, and continues
// to replicate and vote. A leader disconnects its clients, and runServe starts a new broker on the
// new index. The leader does not resign, because the other nodes may have the same damage.
func (n *Node) handleIndexCorruption(err error) {
	n.mail.post(func(r *role) {
		text := fmt.Sprintf("rebuilding the index from the log; no message is lost: %v", err)
		log := n.events.Add(adminapi.KindCorruption, uint64(n.sealedEpoch()), text)
		log.Error("index corruption detected; check the disk", "error", err)
		n.applier.Wake()
		if r.leadership != nil {
			r.leadership.closeConnections()
		}
	})
}

// awaitIntactIndex returns the index as soon as it is not known to be corrupt. It returns nil if the
// leadership ends first.
func (l *leadership) awaitIntactIndex() *index.Index {
	for {
		if ix := l.n.store.Index(); ix.Corruption() == nil {
			return ix
		}
		if !sleep.For(l.ctx, indexPollInterval) {
			return nil
		}
	}
}
