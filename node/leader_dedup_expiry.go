package node

import (
	"time"

	"baton/store/index"
	"baton/store/record"
)

// dedupExpiryBatch is the maximum number of deduplication IDs that one record expires.
const dedupExpiryBatch = 4096

// runDedupExpiry expires old deduplication IDs. The leader decides by its own clock and writes the
// decision to the log, so that all nodes expire the same IDs.
func (l *leadership) runDedupExpiry() {
	l.runPeriodically("deduplication ID expiry", l.expireDedupIDs)
}

// expireDedupIDs proposes expiry records until all remaining IDs are within the deduplication
// window.
func (l *leadership) expireDedupIDs() error {
	cfg := &l.n.cfg
	for l.ctx.Err() == nil {
		if err := l.awaitApplied(); err != nil {
			return err
		}
		below, err := l.n.store.Index().DedupCutoff(index.DedupWindow{
			Count: uint64(cfg.DedupCount), Bytes: record.Position(cfg.DedupBytes), Since: time.Now().Add(-cfg.DedupWindow),
		}, dedupExpiryBatch)
		if err != nil || below == 0 {
			return err
		}
		b := record.NewBatch(16)
		b.Add(record.TypeForget, record.Forget{Below: below}.AppendTo)
		if err := l.proposeAndWait(b); err != nil {
			return err
		}
	}
	return nil
}
