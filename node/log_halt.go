package node

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"

	"baton/node/admin/adminapi"
	"baton/node/admin/events"
	"baton/node/broker/destination"
	"baton/store"
	"baton/store/inspect"
	"baton/store/record"
)

// maxHaltRecords is the maximum number of records listed in an [adminapi.Halt].
const maxHaltRecords = 100

// haltTracker records whether the node is halted, which means that it cannot apply a committed
// batch. A halted node still replicates and votes, but it serves no clients.
type haltTracker struct {
	cfg     *Config
	store   *store.Store
	events  *events.Ring
	mail    *mailbox
	current atomic.Pointer[adminapi.Halt] // nil unless the applier is halted
}

// update records that the applier has halted or, if the argument is nil, that it has resumed.
func (t *haltTracker) update(e *store.HaltError) {
	defer t.mail.wake() // wakes the role loop, which publishes the new state
	if e == nil {
		was := t.current.Swap(nil)
		t.events.Add(adminapi.KindHaltCleared, was.Epoch, fmt.Sprintf("%s resumed applying the log after the batch at position %d", t.cfg.ID, was.Position),
			"position", fmt.Sprint(was.Position)).Info("node resumed applying the log")
		return
	}
	h := t.describeBatch(e)
	t.current.Store(h)
	why := t.cfg.ID + " " + h.String()
	attrs := []any{"upgrade_required", h.Newer, "error", h.Error}
	if !h.Newer { // an upgrade applies a newer batch without loss
		attrs = append(attrs, "command", h.Command)
	}
	t.events.Add(adminapi.KindHalted, h.Epoch, why, "position", fmt.Sprint(h.Position)).
		Error("node halted: cannot apply a committed batch", attrs...)
	t.mail.post(func(r *role) {
		if r.leadership != nil && r.leadership.isServing() {
			r.Resign(why)
		}
	})
}

// describeBatch describes a batch that cannot be applied, for display to an operator.
func (t *haltTracker) describeBatch(e *store.HaltError) *adminapi.Halt {
	h := &adminapi.Halt{Position: uint64(e.Header.Position), Epoch: uint64(e.Header.Epoch), Checksum: e.Header.BodyCRC,
		Bytes: int(e.Header.Length), Records: int(e.Header.Count), At: e.Header.Time, Newer: errors.Is(e.Err, record.ErrVersion), Error: e.Err.Error(), Command: t.skipCommand(e.Header.Position)}
	raw, err := t.store.Log().Read(e.Header.Position, 1)
	if err != nil || len(raw) == 0 {
		return h // the log was truncated or replaced; the applier reports the batch again if it remains
	}
	for _, l := range inspect.Lines(e.Header, raw, maxHaltRecords) {
		h.Contents = append(h.Contents, adminapi.HaltRecord{Type: l.Type, Queue: destination.Label(l.Queue), ID: l.ID, Bytes: l.Size, Detail: l.Detail, Error: l.Error})
	}
	return h
}

// skipCommand returns the command line that skips the batch at the given position.
func (t *haltTracker) skipCommand(at record.Position) string {
	c := "baton cluster skip-batch --zk " + strings.Join(t.cfg.ZK, ",")
	if t.cfg.ZKPath != DefaultZKPath {
		c += " --zk-path " + t.cfg.ZKPath
	}
	return fmt.Sprintf("%s --position %d", c, at)
}
