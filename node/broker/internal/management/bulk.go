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

// A bulkOperation removes or moves messages of one queue in batches and tracks its progress. The
// messages in a batch are withheld from consumers until its outcome is known.
type bulkOperation struct {
	admin      *Admin
	name       string
	batch      *proposal.Proposal
	acks       map[uint8][]record.Sequence
	count      int
	unselected int               // the part of count that the progress omits; see removeUnselected
	group      message.CopyGroup // moved copies of one message that are not in batch yet
	sources    []removal         // the messages that those copies replace
	diskWait   time.Duration     // time waited since the disk last had space for a move
	adminapi.Progress
}

func (a *Admin) newBulkOperation(queue string) *bulkOperation {
	return &bulkOperation{admin: a, name: queue, batch: &proposal.Proposal{}, acks: map[uint8][]record.Sequence{}}
}

func (w *bulkOperation) levelName(priority uint8) string {
	return destination.Level(w.name, priority)
}

// A removal is a message that is withheld from delivery.
type removal struct {
	messageRef
	redelivered, inherited bool   // see broker.Delivery
	undo                   func() // returns the message to its queue
}

// withdrawMessage stops the delivery of a message. ok is false if the message no longer exists or is already
// delivered to a consumer. A delivered message counts as skipped.
func (w *bulkOperation) withdrawMessage(ref messageRef, e index.Entry) (removed removal, ok bool) {
	removed = removal{messageRef: ref, redelivered: e.Redeliveries > 0, undo: func() {}}
	loaded := w.admin.queues.Find(w.name)
	if loaded == nil {
		// The queue has no dispatcher, so nothing can deliver the message.
		return removed, true
	}
	if w.admin.dryRun {
		isUnacked := w.admin.isUnacked(w.name, ref.priority, ref.seq)
		if isUnacked {
			w.skipUnacked()
		}
		return removed, !isUnacked
	}
	inUse := false
	withdrawn := loaded.Withdraw(func(q *queue.Queue) (m *queue.Message) {
		m, inUse = q.Withdraw(ref.priority, e)
		if m != nil {
			removed.redelivered, removed.inherited = m.Delivered()
		}
		return m
	})
	if inUse {
		w.skipUnacked()
	}
	removed.undo = func() {
		loaded.Update(func(q *queue.Queue) { q.Return(withdrawn) })
	}
	return removed, withdrawn != nil
}

// addRemoval adds the removal of a withdrawn message to the batch. The message returns to its queue if the
// batch is refused.
func (w *bulkOperation) addRemoval(x removal) {
	w.batch.Attach(proposal.ResourceFunc(func(o proposal.Outcome) {
		if o.End == proposal.Refused {
			x.undo()
		}
	}))
	w.acks[x.priority] = append(w.acks[x.priority], x.seq)
	w.count++
}

// removeUnselected removes an unfiltered copy that no selector matches. The progress omits it, because it was
// never a message of the subscription.
func (w *bulkOperation) removeUnselected(ref messageRef, e index.Entry) {
	removed, ok := w.withdrawMessage(ref, e)
	if ok {
		w.addRemoval(removed)
		w.unselected++
	}
}

// skipMessage counts a message that stays in its queue. The progress reports only the latest reason.
func (w *bulkOperation) skipMessage(why string) {
	w.Kept++
	w.Reason = why
}

// skipUnacked counts a message that a consumer or a transaction holds.
func (w *bulkOperation) skipUnacked() {
	w.Unacked++
	w.skipMessage("some messages are delivered but unacknowledged")
}

// movedSharedMax is the largest size of a moved message that waits for further copies. The next
// message may be a different one of the maximum size, and both must fit into one batch.
const movedSharedMax = 17 << 20

// addMove adds a moved message, which replaces a withdrawn one. Consecutive copies of one message, such as
// the dead letters of several subscriptions, share their body.
func (w *bulkOperation) addMove(ctx context.Context, from removal, to string, m record.Message) {
	if !w.group.Accepts(&m) {
		w.flushMoves(ctx)
	}
	w.group.Add(w.admin.router.Level(to, m.Priority), &m)
	w.sources = append(w.sources, from)
	if message.RecordSize(&m) > movedSharedMax { // m and the next message might not fit into one batch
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
		from[i] = storage.Key{Level: w.levelName(x.priority), Sequence: x.seq}
	}
	err := w.addCopies(ctx, from)
	if err != nil {
		w.cancelMoves(err)
		return
	}
	for _, x := range w.sources {
		w.addRemoval(x)
	}
	w.sources = nil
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
	for _, x := range w.sources {
		x.undo()
		w.skipMessage(reason)
	}
	w.sources = nil
}

func (w *bulkOperation) isFull() bool {
	return w.count+len(w.sources) >= bulkRecords || w.batch.Size() >= bulkBytes
}

// commitBatch commits the collected moves and removals, updates the progress and starts a new batch.
func (w *bulkOperation) commitBatch(ctx context.Context) error {
	w.flushMoves(ctx)
	if w.count == 0 {
		return nil
	}
	for priority, seqs := range w.acks {
		ack := record.Ack{Queue: w.levelName(priority), Sequences: seqs}
		const recordBytes, sequenceBytes = 64, 6 // estimates
		sizeHint := recordBytes + sequenceBytes*w.count
		w.batch.Add(record.TypeAck, ack.AppendTo, sizeHint)
	}
	o := proposal.Outcome{End: proposal.Committed}
	if w.admin.dryRun {
		w.batch.End(proposal.Canceled) // releases the reservations
	} else {
		o = w.admin.term.Commit(ctx, w.batch)
	}
	if o.End == proposal.Committed {
		w.Done += uint64(w.count - w.unselected)
		w.Total -= uint64(w.unselected)
	}
	w.batch = &proposal.Proposal{}
	w.count = 0
	w.unselected = 0
	clear(w.acks)
	return o.Err()
}

// runBulk calls add for each referenced message, or for all current messages if refTexts is empty. It commits
// the resulting batches one at a time, and calls progress, if it is not nil, after each full batch. It also
// commits the last batch after an error, so that no withdrawn message is left behind.
func (a *Admin) runBulk(ctx context.Context, name string, refTexts []string, progress func(adminapi.Progress),
	add func(*bulkOperation, messageRef, index.Entry) error) (adminapi.Progress, error) {
	refs, err := parseRefs(refTexts)
	if err != nil {
		return adminapi.Progress{}, err
	}
	a.term.Store().CatchUp()
	name = a.storedName(name)
	levels, err := a.indexLevels(name)
	if err != nil {
		return adminapi.Progress{}, err
	}

	op := a.newBulkOperation(name)
	visit := func(ref messageRef, e index.Entry) error {
		if err := add(op, ref, e); err != nil {
			return err
		}
		if !op.isFull() {
			return nil
		}
		err := op.commitBatch(ctx)
		if err == nil && progress != nil {
			progress(op.Progress)
		}
		return err
	}

	if refs != nil {
		op.Total = uint64(len(refs))
		err = a.visitRefs(op, refs, visit)
	} else {
		op.Total = storage.CountMessages(levels)
		err = a.visitAll(ctx, levels, visit)
	}

	commitErr := op.commitBatch(ctx)
	if err == nil {
		err = commitErr
	}
	op.Finished = err == nil
	return op.Progress, err
}

// visitAll calls the callback for each message of a queue, except those enqueued after the
// operation started.
func (a *Admin) visitAll(ctx context.Context, levels []storage.Level, visit func(messageRef, index.Entry) error) error {
	for _, l := range levels {
		for e, err := range a.term.Store().Scan(l.Name, l.Head, l.Next, bulkRecords) {
			if err != nil {
				return fmt.Errorf("cannot read queue %q: %w", destination.Label(l.Name), err)
			}
			if ctx.Err() != nil {
				return ctx.Err()
			}
			if err := visit(messageRef{l.Priority, e.Sequence}, e); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}

// visitRefs calls visit for each referenced message. Missing messages are counted as skipped.
func (a *Admin) visitRefs(op *bulkOperation, refs []messageRef, visit func(messageRef, index.Entry) error) error {
	// Sort in delivery order: highest priority first, then by sequence.
	slices.SortFunc(refs, func(x, y messageRef) int {
		return cmp.Or(cmp.Compare(y.priority, x.priority), cmp.Compare(x.seq, y.seq))
	})
	for _, ref := range slices.Compact(refs) {
		found, err := a.term.Store().Index().Scan(op.levelName(ref.priority), ref.seq, 1)
		if err != nil {
			return fmt.Errorf("cannot read queue %q: %w", destination.Label(op.name), err)
		}
		if len(found) == 0 || found[0].Sequence != ref.seq {
			op.skipMessage("some messages are no longer in the queue")
			continue
		}
		if err := visit(ref, found[0]); err != nil {
			return err
		}
	}
	return nil
}
