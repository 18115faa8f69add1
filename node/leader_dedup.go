package node

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"baton/node/adminapi"
	"baton/repl"
	"baton/store/index"
	"baton/store/record"
	"baton/store/space"
)

// dedupBatchIDs is the maximum number of deduplication IDs that one batch expires or moves.
const dedupBatchIDs = 4096

// dedupConfig configures a [dedupExpirer]. An ID expires when it reaches any of the three limits.
type dedupConfig struct {
	Window time.Duration // maximum age
	Count  int64         // maximum number of newer IDs
	Bytes  int64         // maximum growth of the log since the ID was stored
	// Required is the time that a failover and the resend can take. The window is short if an ID
	// expires sooner because of Count or Bytes.
	Required time.Duration

	Index        func() *index.Index       // returns the current index
	Space        func() space.State        // returns the state of the disk
	MoveBelow    func() record.Position    // returns the position below which no ID may retain the log
	AwaitApplied func() error              // waits until the index has all committed records
	Propose      func(*record.Batch) error // commits a batch and waits for the result
}

// A dedupExpirer expires old deduplication IDs during one leadership. The leader decides by its own clock and
// writes the decision to the log, so that all nodes expire the same IDs.
//
// One goroutine calls Expire. Any goroutine may call DescribeShortWindow.
type dedupExpirer struct {
	cfg         dedupConfig
	earlyExpiry atomic.Pointer[earlyExpiry] // nil if no ID has expired early
}

// Expire proposes batches until all remaining IDs are within the deduplication window.
func (e *dedupExpirer) Expire(ctx context.Context) error {
	cfg := &e.cfg
	for ctx.Err() == nil {
		if err := cfg.AwaitApplied(); err != nil {
			return err
		}
		ix := cfg.Index()
		window := index.DedupWindow{
			Count:     uint64(cfg.Count),
			Bytes:     record.Position(e.windowBytes()),
			Since:     time.Now().Add(-cfg.Window),
			MoveBelow: max(cfg.MoveBelow(), e.smallestDiskStart(ix)),
		}
		step := index.DedupStep{}
		err := ix.Read(func() (err error) {
			step, err = ix.NextDedupStep(window, dedupBatchIDs)
			return err
		})
		if err != nil {
			return err
		}
		allWithinWindow := step.Below == 0
		if allWithinWindow {
			return nil
		}
		if err := e.proposeStep(step); err != nil {
			return err
		}
	}
	return nil
}

// windowBytes returns dedupConfig.Bytes, or less if the disk lacks the space for the log that the IDs would retain.
func (e *dedupExpirer) windowBytes() int64 {
	disk := e.cfg.Space()
	if disk.ToReclaim() > 0 {
		return min(e.cfg.Bytes, disk.Headroom())
	}
	return e.cfg.Bytes
}

// smallestDiskStart returns the position below which the smallest disk has no space for the log that the IDs retain, or 0.
// These IDs are moved, because the disk of one follower must not shorten the window.
func (e *dedupExpirer) smallestDiskStart(ix *index.Index) record.Position {
	distance, limited := e.cfg.Space().Smallest().DedupDistance()
	if !limited {
		return 0
	}
	applied, _ := ix.Applied()
	return applied - min(applied, record.Position(distance))
}

// proposeStep commits a step. If the disk is too full for its moves, their IDs expire too, because
// they would prevent the removal of old segments. If IDs expire sooner than dedupConfig.Required, it records that
// in e.earlyExpiry.
func (e *dedupExpirer) proposeStep(step index.DedupStep) error {
	const initialBytes = 16
	b := record.NewBatch(initialBytes)
	b.Add(record.TypeForget, record.Forget{Below: step.Below}.AppendTo)
	for _, m := range step.Moves {
		b.Add(record.TypeMoveID, m.AppendTo)
	}
	err := e.cfg.Propose(b)
	if errors.Is(err, repl.ErrFull) && len(step.Moves) > 0 {
		lastMove := step.Moves[len(step.Moves)-1]
		withoutMoves := index.DedupStep{
			Below: step.Below,
			Early: index.ByBytes,
			Sent:  time.UnixMilli(lastMove.Time),
		}
		return e.proposeStep(withoutMoves)
	}
	if err != nil {
		return err
	}

	now := time.Now()
	kept := now.Sub(step.Sent)
	expiredTooSoon := step.Early != 0 && kept < e.cfg.Required
	if expiredTooSoon {
		e.earlyExpiry.Store(&earlyExpiry{limit: step.Early, at: now, kept: kept})
	}
	return nil
}

// An earlyExpiry describes the latest deduplication ID that expired before dedupConfig.Required.
type earlyExpiry struct {
	limit index.DedupLimit
	at    time.Time // time of the expiry
	kept  time.Duration
}

// DescribeShortWindow returns the value of adminapi.Status.ShortDedupWindow. The window counts as short
// for dedupConfig.Required after an early expiry.
func (e *dedupExpirer) DescribeShortWindow(now time.Time) *adminapi.ShortDedupWindow {
	expiry := e.earlyExpiry.Load()
	if expiry == nil || now.Sub(expiry.at) >= e.cfg.Required {
		return nil
	}
	w := &adminapi.ShortDedupWindow{
		KeptMS:     expiry.kept.Milliseconds(),
		RequiredMS: e.cfg.Required.Milliseconds(),
		Limit:      "dedup-count",
	}
	if expiry.limit == index.ByBytes {
		w.Limit = "dedup-bytes"
	}
	return w
}
