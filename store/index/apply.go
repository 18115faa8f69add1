package index

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/syndtr/goleveldb/leveldb"

	"baton/store/record"
)

// Sink learns what Apply did, in the order of the log, after the index holds
// it. The calls come from Apply's goroutine.
type Sink interface {
	// Enqueued: a message entered a queue. at and size are those of its
	// record. e and its body are good until the call returns.
	Enqueued(queue string, seq record.Sequence, at record.Position, size int, e *record.Enqueue)
	// Acked: messages that were in a queue left it.
	Acked(queue string, seqs []record.Sequence)
	// Duplicate: a message did not enter its queue, for the queue was given one
	// with the same DedupID before. e is as with Enqueued.
	Duplicate(queue string, e *record.Enqueue)
	// Moved: a message that is in a queue is now in another record. The old
	// one may be gone from the log soon after.
	Moved(queue string, seq record.Sequence, at record.Position, size int)
	// Redelivered: messages that are in a queue have these counts now.
	Redelivered(queue string, messages []record.Redelivered)
	// QueueDeleted: a queue that was empty is gone.
	QueueDeleted(queue string)
	// Paused: deliveries from a queue stop, or go on.
	Paused(queue string, paused bool)
	// Subscribed: there is a durable subscription, instead of the one of the
	// same client and name if there was one. at is the position of its record.
	Subscribed(at record.Position, s *record.Subscribe)
	// Unsubscribed: a durable subscription that was there is gone.
	Unsubscribed(clientID, name string)
}

// headSlack is how many acked sequences may lie above a queue's head before it
// is looked up anew.
const headSlack = 1024

// maxEdited is about how many blocks one change may touch: what a call of Apply
// does beyond that is another one.
const maxEdited = 256

// Apply applies whole, verified batches that continue what is applied; those
// that are applied already are skipped. After an error what was applied, and
// what the sink was told of, are some batches from the front of raw, or none.
// sink may be nil. Errors: ErrGap, BatchError, which is an ErrRecord, SkipError,
// ErrCorrupt, and those of the disk.
func (ix *Index) Apply(raw []byte, sink Sink) error {
	if len(ix.mu.spans) == 0 {
		ix.Divide()
	}
	for len(raw) > 0 {
		if err := ix.writeIfDue(); err != nil {
			return err
		}
		rest, err := ix.applySome(raw, sink)
		if err != nil {
			return ix.applyBefore(err, raw, sink)
		}
		raw = rest
	}
	return nil
}

// applyBefore applies what stands in front of the batch that cannot be applied,
// if that is what the error says.
func (ix *Index) applyBefore(err error, raw []byte, sink Sink) error {
	var bad *BatchError
	if !errors.As(err, &bad) {
		return err
	}
	first, herr := record.ParseHeader(raw)
	if herr != nil {
		return herr
	}
	if n := bad.Header.Position - first.Position; n > 0 {
		if err := ix.Apply(raw[:n], sink); err != nil {
			return err
		}
	}
	return err
}

// applySome applies batches until they touch too much, or to the end, and
// returns those that are left. Either all that it takes are applied or none.
func (ix *Index) applySome(raw []byte, sink Sink) (rest []byte, err error) {
	c := &change{ix: ix, lists: ix.lists, created: map[string]*queue{}, idAts: map[string]record.Position{},
		spans: map[int]*span{}, sink: sink}
	ix.mu.RLock()
	c.state, c.start, c.forgotten, c.skips, c.paused = ix.mu.state, ix.mu.start, ix.mu.forgotten, ix.mu.skips, ix.mu.paused
	ix.mu.RUnlock()
	defer c.end()
	rest = raw
	for h, b := range record.Batches(raw) {
		if len(c.editedBlocks) >= maxEdited {
			break
		}
		rest = rest[len(b):]
		if h.End() <= c.applied {
			continue
		}
		if h.Position != c.applied {
			return nil, fmt.Errorf("%w: batch of position %d, applied up to %d", ErrGap, h.Position, c.applied)
		}
		if err := c.batch(h, b); err != nil {
			return nil, err
		}
	}
	if len(c.points) == 0 {
		return rest, nil
	}
	c.publish()
	c.tell()
	return rest, c.refreshHeads()
}

// change is the effect of some batches, kept apart until all of it is known.
type change struct {
	ix *Index
	state
	lists
	start   *epochStart
	skips   []Skipped                    // as Index.Skips
	paused  []string                     // as Index.Paused
	created map[string]*queue            // those that the index does not have yet
	last    *block                       // looked at last
	subs    map[subscriber]*Subscription // those that change, and with nil those deleted
	time    int64                        // of the batch, Unix milliseconds
	kv      leveldb.Batch                // what is pending once it is published
	key     [25]byte                     // scratch
	spans   map[int]*span                // those that change, by their number in the index
	sink    Sink

	forgotten record.Position            // ids of records below are gone
	newIDs    []rememberedID             // by rising position
	idAts     map[string]record.Position // theirs, by key
	goneIDs   leveldb.Batch              // deletes what is written of ids that are gone
}

// lists are those of a change whose memory the next one uses again.
type lists struct {
	editedQueues []*queue
	editedBlocks []*block
	points       []Point
	events       []func(Sink) // nil stands for the next of enqueued
	enqueued     []enqueued
}

type enqueued struct {
	Entry
	record.Enqueue
}

// tell tells the sink what the change did.
func (c *change) tell() {
	next := c.enqueued
	for _, event := range c.events {
		if event != nil {
			event(c.sink)
			continue
		}
		e := &next[0]
		next = next[1:]
		c.sink.Enqueued(e.Queue, e.Seq, e.Position, e.Size, &e.Enqueue)
	}
}

// end gives up the drafts. If they were not published, the index is as it was.
func (c *change) end() {
	for _, q := range c.editedQueues {
		q.edited = false
	}
	for _, b := range c.editedBlocks {
		b.edited, b.draft = false, places{}
	}
	c.ix.lists = lists{emptied(c.editedQueues), emptied(c.editedBlocks), emptied(c.points), emptied(c.events), emptied(c.enqueued)}
}

// emptied returns the memory of a list, unless it is unusually long.
func emptied[T any](list []T) []T {
	if len(list) > 2048 {
		return nil
	}
	clear(list)
	return list[:0]
}

func (c *change) batch(h record.Header, b []byte) error {
	c.time = h.Time.UnixMilli()
	if !names(c.skips, record.SkipOf(h)) {
		if err := c.records(h, b); err != nil {
			return err
		}
	}
	c.applied, c.epoch, c.chain = h.End(), h.Epoch, record.Chain(c.chain, b)
	c.points = append(c.points, Point{c.applied, c.chain})
	return nil
}

func (c *change) record(h record.Header, r record.Record) error {
	switch r.Type {
	case record.TypeEnqueue:
		return c.enqueue(r)
	case record.TypeAck:
		return c.ack(r)
	case record.TypeMove:
		return c.move(r)
	case record.TypeRedeliver:
		return c.redeliver(r)
	case record.TypeDeleteQueue:
		return c.deleteQueue(r)
	case record.TypeSubscribe:
		return c.subscribe(r)
	case record.TypeUnsubscribe:
		return c.unsubscribe(r)
	case record.TypeForget:
		return c.forget(r)
	case record.TypeEpochStart:
		return c.epochStart(h.Epoch, r)
	case record.TypeSkip:
		return c.skip(h, r)
	case record.TypePause:
		return c.pause(r)
	}
	return fmt.Errorf("%w: unknown type", record.ErrVersion)
}

func (c *change) enqueue(r record.Record) error {
	parse := record.ParseEnqueue
	if c.sink == nil {
		parse = record.SkimEnqueue
	}
	e, err := parse(r.Body)
	if err != nil {
		return err
	}
	if e.Message.DedupID != "" {
		if known, err := c.suppress(r.Position, e); err != nil || known {
			return err
		}
	}
	q := c.queue(e.Queue)
	if q == nil {
		q = c.newQueue(e.Queue)
	}
	entry := entryOf(q.Next, r, &e.Message)
	b, err := c.tail(q)
	if err != nil {
		return err
	}
	if err := c.put(b, entry); err != nil {
		return err
	}
	q.Next++
	q.Depth++
	q.Enqueued++
	q.Bytes += uint64(entry.Size)
	if c.sink != nil {
		c.events, c.enqueued = append(c.events, nil), append(c.enqueued, enqueued{entry, e})
	}
	return nil
}

func (c *change) ack(r record.Record) error {
	a, err := record.ParseAck(r.Body)
	if err != nil {
		return err
	}
	q := c.queue(a.Queue)
	removed := a.Sequences[:0]
	for _, seq := range a.Sequences {
		var was place
		var b *block
		if q != nil && seq >= q.Head && seq < q.Next {
			if b, was, err = c.place(message{q.ID, seq}); err != nil {
				return err
			}
		}
		if was.size == 0 {
			c.ignored++
			continue
		}
		c.edit(b).remove(message{q.ID, seq}.offset())
		c.dropDeadline(q.ID, seq, was.deadline)
		if err := c.count(-1, was.at, was.size); err != nil {
			return err
		}
		q.Depth--
		q.Acked++
		q.Bytes -= uint64(was.size)
		if q.Depth == 0 {
			q.Head = q.Next
		} else if seq == q.Head {
			q.Head++
		}
		removed = append(removed, seq)
	}
	if c.sink != nil && len(removed) > 0 {
		c.events = append(c.events, func(s Sink) { s.Acked(a.Queue, removed) })
	}
	return nil
}

// entryOf is the entry of a message whose record is r.
func entryOf(seq record.Sequence, r record.Record, m *record.Message) Entry {
	return Entry{Seq: seq, Position: r.Position, Size: record.RecordHeaderSize + len(r.Body),
		Timestamp: m.Timestamp, Deadline: m.Deadline, Redeliveries: m.Redeliveries}
}

// put puts an entry into its block and counts its record.
func (c *change) put(b *block, e Entry) error {
	c.putDeadline(b.queue, e)
	c.edit(b).set(message{b.queue, e.Seq}.offset(), e.place())
	return c.count(+1, e.Position, uint32(e.Size))
}

func (c *change) epochStart(epoch record.Epoch, r record.Record) error {
	e, err := record.ParseEpochStart(r.Body)
	if err != nil {
		return err
	}
	c.start = &epochStart{e, epoch}
	c.kv.Put(epochStartKey, append(binary.AppendUvarint(nil, uint64(epoch)), r.Body...))
	return nil
}

func decodeEpochStart(value []byte) (*epochStart, error) {
	d := fields{b: value}
	epoch := record.Epoch(d.next())
	if d.err != nil {
		return nil, fmt.Errorf("%w: epoch start: %w", ErrCorrupt, d.err)
	}
	e, err := record.ParseEpochStart(d.b)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return &epochStart{e, epoch}, nil
}

// publish makes the change what the index says.
func (c *change) publish() {
	ix := c.ix
	ix.mu.Lock()
	defer ix.mu.Unlock()
	ix.mu.state, ix.mu.start, ix.mu.paused = c.state, c.start, c.paused
	for i, s := range c.spans {
		ix.mu.spans[i] = *s
		ix.changed.spans[s.start] = struct{}{}
	}
	c.publishQueues()
	c.publishBlocks()
	c.publishIDs()
	c.publishSubscriptions()
	if err := c.kv.Replay(ix.mu.pending); err != nil {
		panic("index: batch that was never a file: " + err.Error())
	}
	for _, p := range c.points {
		ix.mu.points.add(p.Position, p.Chain)
	}
}

// refreshHeads looks for the oldest message of queues whose head fell behind
// because acks came out of order. The new head is written with the queue's
// next change; until then a restart only looks from further back.
func (c *change) refreshHeads() error {
	for _, q := range c.editedQueues {
		if q.ID == 0 || uint64(q.Next-q.Head) <= q.Depth+headSlack {
			continue
		}
		entries, err := c.ix.Scan(q.Name, q.Head, 1)
		if err != nil {
			return err
		}
		// With a message in front of many holes there is nothing to gain.
		if len(entries) == 0 || entries[0].Seq == q.Head {
			continue
		}
		c.ix.mu.Lock()
		q.Head = entries[0].Seq
		c.ix.mu.Unlock()
	}
	return nil
}
