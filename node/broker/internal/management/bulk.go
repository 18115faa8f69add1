package management

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"baton/node/adminapi"
	"baton/node/broker/destination"
	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/message"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/queue"
	"baton/node/broker/internal/storage"
	"baton/node/pkg/sleep"
	"baton/store/index"
	"baton/store/record"
)

const (
	bulkRecords = 1024    // maximum messages per batch of a bulk request
	bulkBytes   = 1 << 20 // maximum bytes per batch of a bulk request

	// bulkDelay is the time after which an incomplete batch is committed. It limits how long a search withholds
	// the messages that it has found.
	bulkDelay = 100 * time.Millisecond
)

// A bulkOperation removes or moves the selected messages of one queue in batches, and tracks its progress.
//
// A message passes three stages. It is pending when it has been selected. The pending messages are then withdrawn
// together, which withholds them from consumers. Finally each one enters a batch, whose refusal returns it to its queue.
type bulkOperation struct {
	tally
	admin *Admin
	name  string // stored name of the queue
	move  *move  // nil for a purge

	pending      []candidate // have one priority
	pendingBytes int         // size of the pending messages that will be moved

	batch      *proposal.Proposal
	started    time.Time // creation of batch
	removals   []removal
	unselected int               // the part of removals that the progress omits; see candidate.unselected
	reserved   map[string]bool   // the targets that batch may create
	group      message.CopyGroup // moved copies of one message that are not in batch yet
	sources    []removal         // the messages that those copies replace
	diskWait   time.Duration     // time waited since the disk last had space for a move
}

// A removal is a message that is withheld from delivery.
type removal struct {
	ref adminapi.Ref
	// from and withdrawn are nil in a preview, and if the queue has no dispatcher that could deliver the message.
	from      Queue
	withdrawn *queue.Message
}

// undoRemovals returns messages to their queue.
func undoRemovals(list ...removal) {
	for _, x := range list {
		if x.withdrawn != nil {
			x.from.Update(func(q *queue.Queue) { q.Return(x.withdrawn) })
		}
	}
}

// A candidate is a selected message that is not in a batch yet.
type candidate struct {
	removal
	entry   index.Entry
	to      string          // stored name of the target; "" if the message is only removed
	message *record.Message // set with to
	// unselected is set for an unfiltered copy that no selector matches. The progress omits it, because it was
	// never a message of the subscription.
	unselected bool

	// withdrawPending sets these fields.
	gone, inUse                    bool
	redelivered, inherited, marked bool // see broker.Delivery
}

// addPage adds the selected messages of a page to batches, and commits each batch that is full.
func (w *bulkOperation) addPage(ctx context.Context, page entryPage) error {
	w.skipRemoved(page.missing...)
	needsContent := w.move != nil || !w.selection.filter.matchesAll()
	if !needsContent {
		w.pending = slices.Grow(w.pending, len(page.entries))
		for _, e := range page.entries {
			w.pending = append(w.pending, candidate{removal: removal{ref: refOf(page.priority, e.Sequence)}, entry: e})
		}
		return w.addPending(ctx)
	}
	err := w.selection.readMessages(page, func(e index.Entry, m *record.Message, matches bool) error {
		c := candidate{removal: removal{ref: refOf(page.priority, e.Sequence)}, entry: e}
		if !w.isSelected(c.ref, m, matches) {
			return nil
		}
		return w.addCandidate(ctx, c, m)
	})
	if err != nil {
		return err
	}
	return w.addPending(ctx)
}

// addCandidate makes a selected message pending, or skips it if it cannot be moved.
func (w *bulkOperation) addCandidate(ctx context.Context, c candidate, stored *record.Message) error {
	if w.move != nil {
		refusal, err := w.move.prepare(&c, stored, w.name)
		if err != nil {
			return err
		}
		if refusal != "" {
			w.skip(c.ref, refusal)
			return nil
		}
		if !w.reserveTarget(&c) {
			return nil
		}
		w.pendingBytes += message.RecordSize(stored)
	}
	w.pending = append(w.pending, c)
	if w.pendingBytes < bulkBytes {
		return nil
	}
	return w.addPending(ctx)
}

// reserveTarget lets the batch create the target of a message, if it has one. Otherwise it skips the message, and
// returns false.
func (w *bulkOperation) reserveTarget(c *candidate) bool {
	if c.to == "" || w.reserved[c.to] {
		return true
	}
	if err := w.admin.router.ReserveQueue(w.batch, c.to); err != nil {
		w.skip(c.ref, err.Error())
		return false
	}
	w.reserved[c.to] = true
	return true
}

// withdrawPending stops the delivery of the pending messages, except those that are gone or in use. A preview only
// finds the messages that are in use.
func (w *bulkOperation) withdrawPending() {
	loaded := w.admin.queues.Find(w.name)
	if loaded == nil {
		return
	}
	if w.admin.dryRun {
		loaded.View(func(q *queue.Queue) {
			for i := range w.pending {
				c := &w.pending[i]
				c.inUse = q.InUse(c.ref.Priority, c.entry.Sequence)
			}
		})
		return
	}
	withdrawn := loaded.WithdrawAll(func(q *queue.Queue) []*queue.Message {
		list := make([]*queue.Message, len(w.pending))
		for i := range w.pending {
			c := &w.pending[i]
			list[i], c.inUse = q.Withdraw(c.ref.Priority, c.entry)
			if list[i] != nil {
				c.redelivered, c.inherited = list[i].Delivered()
				c.marked = list[i].IsMarked()
			}
		}
		return list
	})
	for i, m := range withdrawn {
		c := &w.pending[i]
		c.from, c.withdrawn, c.gone = loaded, m, m == nil
	}
}

// addPending withdraws the pending messages, adds them to batches, and commits each batch that is full. After an error,
// the messages that are in no batch return to their queue.
func (w *bulkOperation) addPending(ctx context.Context) (err error) {
	if len(w.pending) == 0 {
		return nil
	}
	w.withdrawPending()
	w.removals = slices.Grow(w.removals, len(w.pending))
	for i := range w.pending {
		c := &w.pending[i]
		if err != nil {
			undoRemovals(c.removal)
			continue
		}
		w.addWithdrawn(ctx, c)
		if w.isFull() {
			err = w.commitBatch(ctx)
		}
	}
	clear(w.pending) // frees the bodies
	w.pending = w.pending[:0]
	w.pendingBytes = 0
	return err
}

// addWithdrawn adds the removal or the move of a message to the batch, or counts the message as skipped.
func (w *bulkOperation) addWithdrawn(ctx context.Context, c *candidate) {
	c.redelivered = c.redelivered || (c.from == nil && c.entry.Redeliveries > 0)
	switch {
	case c.inUse:
		w.Kept++
		w.Unacked++
		w.Reason = "some messages are delivered but unacknowledged"
	case c.gone:
		w.skipRemoved(c.ref)
	case c.to == "":
		w.removals = append(w.removals, c.removal)
		if c.unselected {
			w.unselected++
		}
	case !w.reserveTarget(c): // the batch with the first reservation has been committed
		undoRemovals(c.removal)
	default:
		w.admin.adaptToTarget(c, w.name)
		w.addMove(ctx, c.removal, c.to, c.message)
	}
}

// movedSharedMax is the largest size of a moved message that waits for further copies. The next
// message may be a different one of the maximum size, and both must fit into one batch.
const movedSharedMax = 17 << 20

// addMove adds a moved message, which replaces a withdrawn one. Consecutive copies of one message, such as
// the dead letters of several subscriptions, share their body.
func (w *bulkOperation) addMove(ctx context.Context, from removal, to string, m *record.Message) {
	if !w.group.Accepts(m) {
		w.flushMoves(ctx)
	}
	w.group.Add(w.admin.router.Level(to, m.Priority), m)
	w.sources = append(w.sources, from)
	if message.RecordSize(m) > movedSharedMax { // m and the next message might not fit into one batch
		w.flushMoves(ctx)
	}
}

// flushMoves adds the collected copies and the removal of their sources to the batch. If the copies do not
// fit, their sources stay in the queue.
func (w *bulkOperation) flushMoves(ctx context.Context) {
	if len(w.sources) == 0 {
		return
	}
	from := make([]storage.Key, len(w.sources))
	for i, x := range w.sources {
		from[i] = storage.Key{Level: destination.Level(w.name, x.ref.Priority), Sequence: record.Sequence(x.ref.Sequence)}
	}
	err := w.addCopies(ctx, from)
	if err != nil {
		w.cancelMoves(err)
		return
	}
	w.removals = append(w.removals, w.sources...)
	w.sources = w.sources[:0]
}

// A move can write faster than retention and compaction free space, so it waits for a full disk. The wait is limited,
// because nobody can consume or purge the messages of the current batch.
const (
	diskWaitMax    = 30 * time.Second
	diskRetryDelay = 100 * time.Millisecond
)

// addCopies adds the collected copies to the batch, and empties the group. It returns the errors of Router.AddMoved.
func (w *bulkOperation) addCopies(ctx context.Context, from []storage.Key) error {
	group := w.group
	w.group = message.CopyGroup{}
	for {
		attempt := group // AddMoved empties its argument
		err := w.admin.router.AddMoved(w.batch, &attempt, from)
		if !errors.Is(err, brokererr.ErrDiskFull) {
			w.diskWait = 0
			return err
		}
		mayWait := !w.admin.dryRun && w.diskWait < diskWaitMax && w.admin.term.Context().Err() == nil
		if !mayWait || !sleep.For(ctx, diskRetryDelay) {
			return err
		}
		w.diskWait += diskRetryDelay
	}
}

// cancelMoves returns the sources of the collected copies to their queue, and counts them as skipped. cause is
// the error that prevents storing the copies.
func (w *bulkOperation) cancelMoves(cause error) {
	reason := "some messages cannot be stored: " + cause.Error()
	if errors.Is(cause, brokererr.ErrFull) && !errors.Is(cause, brokererr.ErrDiskFull) {
		reason = "some messages share their body with other copies and the store is full; consume or purge messages first"
	}
	undoRemovals(w.sources...)
	for _, x := range w.sources {
		w.skip(x.ref, reason)
	}
	w.sources = nil
}

func (w *bulkOperation) isFull() bool {
	return len(w.removals)+len(w.sources) >= bulkRecords || w.batch.Size() >= bulkBytes
}

func (w *bulkOperation) startBatch() {
	w.batch = &proposal.Proposal{}
	w.started = w.admin.term.Now()
	w.removals = nil // the previous batch may still use its list
	w.unselected = 0
	clear(w.reserved)
}

// commitBatch commits the collected moves and removals, updates the progress and starts a new batch.
func (w *bulkOperation) commitBatch(ctx context.Context) error {
	w.flushMoves(ctx)
	defer w.startBatch()
	o := proposal.Outcome{End: proposal.Committed}
	if w.admin.dryRun || len(w.removals) == 0 {
		w.batch.ReleaseSince(0) // releases the reservations
	} else {
		w.addAcks()
		o = w.admin.term.Commit(ctx, w.batch)
	}
	if o.End == proposal.Committed {
		w.Done += uint64(len(w.removals) - w.unselected)
		w.Total -= uint64(w.unselected)
		w.noteFirstMatches()
	}
	return o.Err()
}

// addAcks adds the records for w.removals to the batch. The messages return to their queue if the batch is refused.
func (w *bulkOperation) addAcks() {
	removals := w.removals
	w.batch.Attach(proposal.ResourceFunc(func(o proposal.Outcome) {
		if o.End == proposal.Refused {
			undoRemovals(removals...)
		}
	}))
	var byPriority [10][]record.Sequence
	for _, x := range removals {
		byPriority[x.ref.Priority] = append(byPriority[x.ref.Priority], record.Sequence(x.ref.Sequence))
	}
	for priority, seqs := range byPriority {
		if len(seqs) > 0 {
			slices.Sort(seqs) // a move enters the list after a later removal
			ack := record.Ack{Queue: destination.Level(w.name, uint8(priority)), Sequences: seqs}
			const recordBytes, sequenceBytes = 64, 6 // estimates
			w.batch.Add(record.TypeAck, ack.AppendTo, recordBytes+sequenceBytes*len(seqs))
		}
	}
}

// noteFirstMatches adds the start of w.removals to Progress.First, if the operation previews a selection.
func (w *bulkOperation) noteFirstMatches() {
	selectsAll := w.selection.refs == nil && w.selection.filter.matchesAll()
	if !w.admin.dryRun || selectsAll {
		return
	}
	for _, x := range w.removals[:min(len(w.removals), adminapi.FirstMatchesMax-len(w.First))] {
		w.First = append(w.First, x.ref.String())
	}
}

// runBulk removes the selected messages, or moves them if mv is not nil. It commits one batch at a time, and calls
// report, if it is not nil, after each page. It also commits the last batch after an error, so that no withdrawn message
// is left behind.
func (a *Admin) runBulk(
	ctx context.Context, name string, request *adminapi.Selection, report func(adminapi.Progress), mv *move,
) (adminapi.Progress, error) {
	s, err := a.openSelection(ctx, name, request)
	if err != nil {
		return adminapi.Progress{}, err
	}
	defer s.close()
	if request != nil && request.Group != "" {
		if err := s.checkOneGroup(); err != nil {
			return adminapi.Progress{}, err
		}
	}

	w := &bulkOperation{tally: newTally(s), admin: a, name: s.queue, move: mv, reserved: map[string]bool{}}
	w.startBatch()
	err = s.forEachPage(queueStart, bulkRecords, func(page entryPage) error {
		err := w.addPage(ctx, page)
		isSearch := !s.filter.matchesAll()
		if err == nil && isSearch && a.term.Now().Sub(w.started) >= bulkDelay {
			err = w.commitBatch(ctx)
		}
		if err == nil && report != nil {
			report(w.Progress)
		}
		return err
	})
	commitErr := w.commitBatch(ctx)
	if a.dryRun {
		w.End = s.end()
	}
	return w.result(cmp.Or(err, commitErr))
}

// checkOneGroup reads all messages of a selection by group. It returns adminapi.ErrSelection if they belong to
// different groups that have the same ID.
func (s *selection) checkOneGroup() error {
	err := s.forEachPage(queueStart, storage.PageSize, func(page entryPage) error {
		return s.readMessages(page, func(index.Entry, *record.Message, bool) error { return nil })
	})
	if err == nil && s.filter.letters.IsAmbiguous() {
		return fmt.Errorf("%w: several groups have this ID; add their origin, or select the group in the console", adminapi.ErrSelection)
	}
	return err
}
