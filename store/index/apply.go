package index

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/syndtr/goleveldb/leveldb"

	"baton/store/record"
)

// Sink receives the effects of Apply in log order, after they are visible in the index. Its methods
// are called from the goroutine that calls Apply.
type Sink interface {
	// Enqueued reports that a message was added to a queue. at, size and stored are those of its
	// [Entry]. e, its header list and its body are valid only during the call, and are read-only. A
	// reference is reported as an ordinary message.
	Enqueued(queue string, seq record.Sequence, at record.Position, size int, stored int64, e *record.Enqueue)
	// Acked reports that acknowledged messages were removed from a queue.
	Acked(queue string, seqs []record.Sequence)
	// Duplicate reports that the copy of a message for one queue was dropped, because the index had
	// already seen its DedupID. e is valid only during the call.
	Duplicate(queue string, e *record.Enqueue)
	// Moved reports that log compaction moved a message to a new record. The old record may be
	// trimmed soon afterwards.
	Moved(queue string, seq record.Sequence, at record.Position, size int)
	// Redelivered reports the new redelivery counts of messages in a queue.
	Redelivered(queue string, messages []record.Redelivered)
	// QueueDeleted reports that an empty queue was deleted.
	QueueDeleted(queue string)
	// Paused reports that delivery from a queue was paused or resumed.
	Paused(queue string, paused bool)
	// Subscribed reports that a durable subscription was created or replaced. at is the position of
	// its record.
	Subscribed(at record.Position, s *record.Subscribe)
	// Unsubscribed reports that a durable subscription was deleted.
	Unsubscribed(clientID, name string)
	// Applied reports that a call of Apply is about to return, with or without an error.
	Applied()
}

// headSlack is how many acknowledged messages a queue's head may lag before it is recomputed.
const headSlack = 1024

// maxEdited is the approximate number of blocks that one changeSet may edit. Apply splits larger
// inputs into several change sets.
const maxEdited = 256

// Apply applies verified log batches to the index, and skips those that are already applied. sink
// may be nil. After an error, some batches may have been applied and reported to the sink.
//
// Errors: ErrGap, *BatchError (which wraps ErrRecord), *SkipError, ErrCorrupt and I/O errors.
func (ix *Index) Apply(raw []byte, sink Sink) error {
	if len(ix.mu.spans) == 0 {
		ix.StartSegment()
	}
	if sink != nil {
		defer sink.Applied()
	}
	for len(raw) > 0 {
		if err := ix.writeIfDue(); err != nil {
			return err
		}
		rest, err := ix.applyChangeSet(raw, sink)
		if err != nil {
			return ix.applyBeforeFailedBatch(err, raw, sink)
		}
		raw = rest
		if ix.Interrupted != nil && ix.Interrupted() {
			break
		}
	}
	return nil
}

// Steps returns a counter that Apply increments for each record and for each call of its sink. Unlike the
// applied position, it advances within a batch. Steps takes no lock.
func (ix *Index) Steps() uint64 { return ix.steps.Load() }

// applyBeforeFailedBatch handles a BatchError by applying the batches that precede the failed batch. It
// returns the original error, unless applying those batches fails too.
func (ix *Index) applyBeforeFailedBatch(err error, raw []byte, sink Sink) error {
	var batchErr *BatchError
	if !errors.As(err, &batchErr) {
		return err
	}
	first, parseErr := record.ParseHeader(raw)
	if parseErr != nil {
		return parseErr
	}
	goodBytes := batchErr.Header.Position - first.Position
	if goodBytes > 0 {
		if applyErr := ix.Apply(raw[:goodBytes], sink); applyErr != nil {
			return applyErr
		}
	}
	return err
}

// applyChangeSet applies batches from the start of raw as one atomic change. It stops after it has
// changed maxEdited index blocks or expired writeExpiredIDs deduplication IDs, and returns the remaining batches.
func (ix *Index) applyChangeSet(raw []byte, sink Sink) (rest []byte, err error) {
	c := &changeSet{
		ix:           ix,
		scratchLists: ix.lists,
		created:      map[string]*queue{},
		idPositions:  map[string]record.Position{},
		kv:           *newBatch(0),
		spans:        map[int]*span{},
		sink:         sink,
	}
	c.copyPublishedState()
	defer c.releaseDrafts()

	rest, err = c.applyBatches(raw)
	if err != nil {
		return nil, err
	}
	if len(c.points) == 0 { // no batch was applied
		return rest, nil
	}
	c.publish()
	c.notifySink()
	return rest, c.refreshHeads()
}

// copyPublishedState starts the change set from the state that readers currently see.
func (c *changeSet) copyPublishedState() {
	ix := c.ix
	ix.mu.RLock()
	defer ix.mu.RUnlock()
	c.state = ix.mu.state
	c.start = ix.mu.start
	c.skips = ix.mu.skips
	c.paused = ix.mu.paused
}

// applyBatches adds batches to the change set until it has reached one of its limits, and returns the
// remaining batches. It skips batches that are already applied, and returns ErrGap if one is missing.
func (c *changeSet) applyBatches(raw []byte) (rest []byte, err error) {
	rest = raw
	for h, b := range record.Batches(raw) {
		if len(c.editedBlocks) >= maxEdited || len(c.expiredIDs) >= writeExpiredIDs { // a few KiB of log can expire millions of IDs
			break
		}
		rest = rest[len(b):]
		if h.End() <= c.applied {
			continue
		}
		if h.Position != c.applied {
			return nil, fmt.Errorf("%w: the batch starts at position %d, but the applied position is %d", ErrGap, h.Position, c.applied)
		}
		if err := c.applyBatch(h, b); err != nil {
			return nil, err
		}
	}
	return rest, nil
}

// changeSet accumulates the effect of several batches, so that it can be published atomically or
// discarded.
type changeSet struct {
	ix *Index
	state
	scratchLists
	start   *epochStart
	skips   []Skipped                        // batches that an operator has skipped; see Index.Skips
	paused  []string                         // sorted names of the paused queues
	created map[string]*queue                // new queues that are not yet in the index
	last    *block                           // most recently used block
	subs    map[subscriptionID]*Subscription // changed subscriptions; nil marks a deletion
	time    int64                            // time of the current batch in Unix milliseconds
	kv      leveldb.Batch                    // key-value writes; publish moves them to Index.mu.pending
	key     [deadlineKeySize]byte            // reusable buffer for database keys
	spans   map[int]*span                    // modified copies of Index.mu.spans entries, by slice index
	sink    Sink

	moved []messageID // moves of the current batch that await their record.StoredTimes; zero for a no-op

	body   sharedSend                    // latest shared body of the current batch
	bodies map[record.Position]bodyUsage // changed reference counts, by position of the shared body

	newIDs      []dedupEntry               // new deduplication IDs in ascending position order
	idPositions map[string]record.Position // positions of the new deduplication IDs
	expiredIDs  []dedupEntry               // published deduplication IDs that have expired

	registrations map[string]*record.Record // changed registrations by database key; nil marks a release
}

// scratchLists holds the slices of a changeSet that are reused by the next one.
type scratchLists struct {
	editedQueues []*queue
	editedBlocks []*block
	points       []Point
	events       []func(Sink) // queued sink calls; a nil entry stands for the next element of messages
	messages     []messageEvent
}

// A messageEvent is an enqueue record, a shared body or a reference that the sink has yet to receive.
// It holds the encoded record, because a decoded message can take ten times as much memory.
type messageEvent struct {
	record.Record
	seq    record.Sequence // notEnqueued for a duplicate or a shared body
	stored int64           // see Entry.Stored
}

// notEnqueued is the sequence number of a messageEvent that adds no message to a queue.
const notEnqueued record.Sequence = 0

// addMessageEvent queues the sink call for a message record. seq is notEnqueued for a duplicate or a
// shared body.
func (c *changeSet) addMessageEvent(r record.Record, seq record.Sequence) {
	if c.sink != nil {
		c.events = append(c.events, nil) // nil stands for the next element of c.messages
		c.messages = append(c.messages, messageEvent{r, seq, c.time})
	}
}

// notifySink makes the queued sink calls. Decoding cannot fail, because each record was decoded when
// it was applied.
func (c *changeSet) notifySink() {
	var body record.SharedBody
	var enqueue record.Enqueue
	messages := c.messages
	for _, event := range c.events {
		c.ix.steps.Add(1)
		if event != nil { // nil stands for the next element of c.messages
			event(c.sink)
			continue
		}
		m := messages[0]
		size := m.Size()
		messages = messages[1:]
		switch m.Type {
		case record.TypeSharedBody:
			body, _ = record.DecodeSharedBody(m.Record)
			continue
		case record.TypeReference:
			ref, _ := record.ParseReference(m.Body)
			enqueue = body.View(&ref)
			size += body.Size
		default:
			enqueue, _ = record.ParseEnqueue(m.Body)
		}
		if m.seq == notEnqueued {
			c.sink.Duplicate(enqueue.Queue, &enqueue)
		} else {
			c.sink.Enqueued(enqueue.Queue, m.seq, m.Position, size, m.stored, &enqueue)
		}
	}
}

// releaseDrafts discards the change set's working copies and recycles its slices. The index is
// unchanged unless the change set was published.
func (c *changeSet) releaseDrafts() {
	for _, q := range c.editedQueues {
		q.edited = false
	}
	for _, b := range c.editedBlocks {
		b.edited = false
		b.draft = slotSet{}
	}
	c.ix.lists = scratchLists{
		editedQueues: clearForReuse(c.editedQueues),
		editedBlocks: clearForReuse(c.editedBlocks),
		points:       clearForReuse(c.points),
		events:       clearForReuse(c.events),
		messages:     clearForReuse(c.messages),
	}
}

// clearForReuse empties a slice for reuse. It returns nil if the slice is too large to keep.
func clearForReuse[T any](list []T) []T {
	const maxKept = 2048
	if len(list) > maxKept {
		return nil
	}
	clear(list)
	return list[:0]
}

// applyBatch applies the records of a batch, unless an operator has skipped it. In both cases it
// advances the applied position and the running hash.
func (c *changeSet) applyBatch(h record.Header, b []byte) error {
	c.time = h.Time.UnixMilli()
	c.moved = c.moved[:0]
	c.body.Position = 0 // a shared body is valid only within its batch
	if !containsBatch(c.skips, record.SkipOf(h)) {
		if err := c.applyRecords(h, b); err != nil {
			return err
		}
	}
	c.applied = h.End()
	c.epoch = h.Epoch
	c.chain = record.Chain(c.chain, b)
	c.points = append(c.points, Point{c.applied, c.chain})
	return nil
}

func (c *changeSet) applyRecord(h record.Header, r record.Record) error {
	switch r.Type {
	case record.TypeEnqueue:
		return c.applyEnqueue(r)
	case record.TypeAck:
		return c.applyAck(r)
	case record.TypeMove:
		return c.applyMove(r)
	case record.TypeRedeliver:
		return c.applyRedeliver(r)
	case record.TypeDeleteQueue:
		return c.applyDeleteQueue(r)
	case record.TypeSubscribe:
		return c.applySubscribe(r)
	case record.TypeUnsubscribe:
		return c.applyUnsubscribe(r)
	case record.TypeForget:
		return c.applyForget(r)
	case record.TypeMoveID:
		return c.applyMoveID(r)
	case record.TypeEpochStart:
		return c.applyEpochStart(h.Epoch, r)
	case record.TypeSkip:
		return c.applySkip(h, r)
	case record.TypePause:
		return c.applyPause(r)
	case record.TypeNote:
		return c.applyNote(r)
	case record.TypeGroupSelector:
		return c.applyRegistration(r)
	case record.TypeSharedBody:
		return c.applySharedBody(r)
	case record.TypeReference, record.TypeMoveReference:
		return c.applyReference(r)
	}
	return fmt.Errorf("%w: unknown record type", record.ErrVersion)
}

// applyEnqueue adds a message to its queue, unless its deduplication ID marks it as a duplicate.
func (c *changeSet) applyEnqueue(r record.Record) error {
	e, err := record.SkimEnqueue(r.Body)
	if err != nil {
		return err
	}
	duplicate, err := c.deduplicateSend(r.Position, r.Size(), &e.Message)
	if err != nil {
		return err
	}
	return c.enqueueCopy(r, e.Queue, entryOf(r, &e.Message), duplicate)
}

// enqueueCopy assigns the next sequence number to the entry of a record and adds it to a queue.
// If the send is a duplicate, it increments the queue's duplicate counter instead.
func (c *changeSet) enqueueCopy(r record.Record, queue string, entry Entry, duplicate bool) error {
	q := c.editQueue(queue)
	if duplicate {
		if q != nil {
			q.Duplicates++
		}
		c.addMessageEvent(r, notEnqueued)
		return nil
	}
	if q == nil {
		q = c.newQueue(queue)
	}
	entry.Sequence = q.Next
	entry.Stored = c.time
	b, err := c.tailBlock(q)
	if err != nil {
		return err
	}
	if err := c.putEntry(b, entry); err != nil {
		return err
	}
	q.Next++
	q.Depth++
	q.Enqueued++
	q.Bytes += uint64(entry.Size)
	c.addMessageEvent(r, entry.Sequence)
	return nil
}

// applyAck removes the acknowledged messages from their queue. A sequence number without a message is
// counted as ignored.
func (c *changeSet) applyAck(r record.Record) error {
	ack, err := record.ParseAck(r.Body)
	if err != nil {
		return err
	}
	q := c.editQueue(ack.Queue)
	removed := ack.Sequences[:0]
	for _, seq := range ack.Sequences {
		found, err := c.removeAcked(q, seq)
		if err != nil {
			return err
		}
		if found {
			removed = append(removed, seq)
		} else {
			c.ignored++
		}
	}
	if c.sink != nil && len(removed) > 0 {
		c.events = append(c.events, func(s Sink) { s.Acked(ack.Queue, removed) })
	}
	return nil
}

// removeAcked removes one acknowledged message and updates the counters of its queue. It reports whether
// the message was queued. q is nil if the queue does not exist.
func (c *changeSet) removeAcked(q *queueDraft, seq record.Sequence) (found bool, err error) {
	if q == nil || !q.mayHold(seq) {
		return false, nil
	}
	id := messageID{q.ID, seq}
	b, acked, err := c.findSlot(id)
	if err != nil || acked.isEmpty() {
		return false, err
	}

	c.editBlock(b).remove(id.offset())
	c.dropDeadline(q.ID, acked.toEntry(seq))
	if err := c.countLive(-1, acked); err != nil {
		return false, err
	}

	q.Depth--
	q.Acked++
	q.Bytes -= uint64(acked.size)
	if q.Depth == 0 {
		q.Head = q.Next
	} else if seq == q.Head {
		q.Head++
	}
	return true, nil
}

func entryOf(r record.Record, m *record.Message) Entry {
	return Entry{
		Position:     r.Position,
		Size:         r.Size(),
		Deadline:     m.Deadline,
		Redeliveries: m.Redeliveries,
	}
}

// putEntry stores an entry in its block and counts its record as live.
func (c *changeSet) putEntry(b *block, e Entry) error {
	c.putDeadline(b.queue, e)
	stored := e.toSlot()
	c.editBlock(b).set(messageID{b.queue, e.Sequence}.offset(), stored)
	return c.countLive(+1, stored)
}

// applyEpochStart records the latest epoch start. The stored value is the epoch followed by the record body.
func (c *changeSet) applyEpochStart(epoch record.Epoch, r record.Record) error {
	e, err := record.ParseEpochStart(r.Body)
	if err != nil {
		return err
	}
	c.start = &epochStart{e, epoch}
	value := binary.AppendUvarint(nil, uint64(epoch))
	c.kv.Put(epochStartKey, append(value, r.Body...))
	return nil
}

// decodeEpochStart decodes the value that applyEpochStart has stored. It returns ErrCorrupt for invalid input.
func decodeEpochStart(value []byte) (*epochStart, error) {
	d := fieldReader{b: value}
	epoch := record.Epoch(d.nextUvarint())
	if d.err != nil {
		return nil, fmt.Errorf("%w: epoch start: %w", ErrCorrupt, d.err)
	}
	e, err := record.ParseEpochStart(d.b)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return &epochStart{e, epoch}, nil
}

// publish makes the change set visible to readers of the index.
func (c *changeSet) publish() {
	ix := c.ix
	ix.mu.Lock()
	defer ix.mu.Unlock()
	ix.mu.state = c.state
	ix.mu.start = c.start
	ix.mu.paused = c.paused
	for i, s := range c.spans {
		ix.mu.spans[i] = *s
		ix.changed.spans[s.start] = struct{}{}
	}
	c.publishQueues()
	c.publishBlocks()
	c.publishIDs()
	c.publishBodies()
	c.publishSubscriptions()
	c.publishRegistrations()
	if err := c.kv.Replay(ix.mu.pending); err != nil {
		panic("index: cannot decode an in-memory batch: " + err.Error())
	}
	for _, p := range c.points {
		ix.mu.points.add(p.Position, p.Chain)
	}
}

// refreshHeads recomputes QueueInfo.Head where out-of-order acknowledgements have made it stale.
// The new value is saved with the queue's next change. A stale head only makes scans slower.
func (c *changeSet) refreshHeads() error {
	for _, q := range c.editedQueues {
		headIsRecent := uint64(q.Next-q.Head) <= q.Depth+headSlack
		if !q.exists() || headIsRecent {
			continue
		}
		entries, err := c.ix.Scan(q.Name, q.Head, 1)
		if err != nil {
			return err
		}
		// The head cannot advance past an unacknowledged message.
		if len(entries) == 0 || entries[0].Sequence == q.Head {
			continue
		}
		c.ix.mu.Lock()
		q.Head = entries[0].Sequence
		c.ix.mu.Unlock()
	}
	return nil
}
