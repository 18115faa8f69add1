package node

import (
	"errors"
	"time"

	"baton/node/admin/adminapi"
	"baton/repl"
	"baton/store/index"
	"baton/store/record"
)

// dedupExpiryBatch is the maximum number of deduplication IDs that one batch expires or moves.
const dedupExpiryBatch = 4096

// runDedupExpiry expires old deduplication IDs. The leader decides by its own clock and writes the
// decision to the log, so that all nodes expire the same IDs.
func (l *leadership) runDedupExpiry() {
	l.runPeriodically("deduplication ID expiry", l.expireDedupIDs)
}

// expireDedupIDs proposes batches until all remaining IDs are within the deduplication window.
func (l *leadership) expireDedupIDs() error {
	cfg := &l.n.cfg
	for l.ctx.Err() == nil {
		if err := l.awaitApplied(); err != nil {
			return err
		}
		window := index.DedupWindow{Count: uint64(cfg.DedupCount), Bytes: record.Position(cfg.DedupBytes), Since: time.Now().Add(-cfg.DedupWindow)}
		ix, step := l.n.store.Index(), index.DedupStep{}
		err := ix.Read(func() (err error) {
			step, err = ix.NextDedupStep(window, dedupExpiryBatch)
			return err
		})
		if err != nil || step.Below == 0 {
			return err
		}
		if err := l.proposeDedupStep(step); err != nil {
			return err
		}
	}
	return nil
}

// proposeDedupStep commits a step. If the disk is too full for its moves, their IDs expire too, because
// they would prevent the removal of old segments.
func (l *leadership) proposeDedupStep(step index.DedupStep) error {
	b := record.NewBatch(16)
	b.Add(record.TypeForget, record.Forget{Below: step.Below}.AppendTo)
	for _, m := range step.Moves {
		b.Add(record.TypeMoveID, m.AppendTo)
	}
	err := l.proposeAndWait(b)
	if n := len(step.Moves); n > 0 && errors.Is(err, repl.ErrFull) {
		return l.proposeDedupStep(index.DedupStep{Below: step.Below, Early: index.ByBytes, Sent: time.UnixMilli(step.Moves[n-1].Time)})
	}
	if err == nil && step.Early != 0 {
		l.earlyExpiry.Store(&earlyExpiry{step.Early, step.Sent, time.Since(step.Sent)})
	}
	return err
}

// An earlyExpiry describes the latest deduplication ID that expired before Config.DedupWindow.
type earlyExpiry struct {
	limit index.DedupLimit
	sent  time.Time
	kept  time.Duration
}

// describeShortWindow returns the value of adminapi.Status.ShortDedupWindow. The window is short for as
// long as an expired ID would still be inside the configured window.
func (l *leadership) describeShortWindow(now time.Time) *adminapi.ShortDedupWindow {
	x, window := l.earlyExpiry.Load(), l.n.cfg.DedupWindow
	if x == nil || now.Sub(x.sent) >= window {
		return nil
	}
	w := &adminapi.ShortDedupWindow{KeptMS: x.kept.Milliseconds(), ConfiguredMS: window.Milliseconds(), Limit: "dedup-count"}
	if x.limit == index.ByBytes {
		w.Limit = "dedup-bytes"
	}
	return w
}
