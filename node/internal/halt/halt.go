// Package halt records whether a node is halted, which means that it cannot apply a committed batch.
// A halted node still replicates and votes, but it serves no clients.
//
// The package has no lock. The applier calls Update; any goroutine may call Current.
//
// Such a batch would otherwise crash every node repeatedly, because each restart applies it again. A panic
// while a batch is applied halts the node too. The status names the batch, the cause and the command that
// skips it.
//
//   - Each member publishes the newest record format that it can read. A leader does not propose a format
//     that a running member cannot read. An outdated member that returns later halts, reports that it
//     needs an upgrade, and loses ties in elections.
//   - A halted leader transfers leadership to an in-sync follower that has applied the batch. A cluster
//     therefore recovers without data loss during a rolling upgrade.
//   - If no node can apply the batch, an operator runs baton cluster skip-batch. The request names the
//     position, epoch and checksum. It fails unless the leader is halted at exactly that batch, and it
//     fails if a follower has applied the batch. The decision is a replicated record, so it also applies
//     to index rebuilds.
//   - The whole batch is skipped. For a scheduled delivery, that includes the removal of the schedule
//     entry, so the scheduler repeats the delivery.
package halt

import (
	"errors"
	"fmt"
	"sync/atomic"

	"baton/node/admin/events"
	"baton/node/adminapi"
	"baton/node/broker/destination"
	"baton/store"
	"baton/store/inspect"
	"baton/store/record"
)

// maxHaltRecords is the maximum number of records listed in an [adminapi.Halt].
const maxHaltRecords = 100

// Config configures a [Tracker].
type Config struct {
	Node        string
	Store       *store.Store
	SkipCommand string // command line that skips a batch, without the flag --position
	// OnChange is called with the reason when the node halts, and with "" when it resumes. It must
	// not block.
	OnChange func(why string)
	Events   *events.Ring
}

// Tracker holds the description of the batch at which the node is halted.
type Tracker struct {
	cfg     Config
	current atomic.Pointer[adminapi.Halt]
}

// New returns the Tracker of a node that is not halted.
func New(cfg Config) *Tracker { return &Tracker{cfg: cfg} }

// Current returns the batch at which the node is halted, or nil. The caller must not modify it.
func (t *Tracker) Current() *adminapi.Halt { return t.current.Load() }

// Update records that the applier has halted or, if the argument is nil, that it has resumed.
func (t *Tracker) Update(e *store.HaltError) {
	if e == nil {
		previous := t.current.Swap(nil)
		text := fmt.Sprintf("%s resumed applying the log after the batch at position %d", t.cfg.Node, previous.Position)
		log := t.cfg.Events.Add(adminapi.KindHaltCleared, previous.Epoch, text, "position", fmt.Sprint(previous.Position))
		log.Info("node resumed applying the log")
		t.cfg.OnChange("")
		return
	}
	h := t.describeBatch(e)
	t.current.Store(h)
	why := t.cfg.Node + " " + h.String()
	attrs := []any{"upgrade_required", h.Newer, "error", h.Error}
	if !h.Newer { // an upgrade applies a newer batch without loss
		attrs = append(attrs, "command", h.Command)
	}
	log := t.cfg.Events.Add(adminapi.KindHalted, h.Epoch, why, "position", fmt.Sprint(h.Position))
	log.Error("node halted: cannot apply a committed batch", attrs...)
	t.cfg.OnChange(why)
}

// describeBatch describes a batch that cannot be applied, for display to an operator.
func (t *Tracker) describeBatch(e *store.HaltError) *adminapi.Halt {
	h := &adminapi.Halt{
		Position: uint64(e.Header.Position),
		Epoch:    uint64(e.Header.Epoch),
		Checksum: e.Header.BodyCRC,
		Bytes:    int(e.Header.Length),
		Records:  int(e.Header.Count),
		At:       e.Header.Time,
		Newer:    errors.Is(e.Err, record.ErrVersion),
		Error:    e.Err.Error(),
		Command:  fmt.Sprintf("%s --position %d", t.cfg.SkipCommand, e.Header.Position),
	}
	const maxBytes = 1 // Read returns at least one batch
	raw, err := t.cfg.Store.Log().Read(e.Header.Position, maxBytes)
	if err != nil || len(raw) == 0 {
		return h // the log was truncated or replaced; the applier reports the batch again if it remains
	}
	for _, l := range inspect.Lines(e.Header, raw, maxHaltRecords) {
		h.Contents = append(h.Contents, adminapi.HaltRecord{
			Type:    l.Type,
			Queue:   destination.Label(l.Queue),
			ID:      l.ID,
			Size:    l.Size,
			Details: l.Detail,
			Error:   l.Error,
		})
	}
	return h
}
