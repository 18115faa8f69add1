package scheduler

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"baton/node/broker/destination"
	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/storage"
	"baton/store/index"
	"baton/store/record"
)

// A liveCatalog is a catalog that follows the index. The applier reports each change. The catalog lacks the messages
// that an earlier leader has stored, and all later ones, until a request loads them from the log.
type liveCatalog struct {
	// Only the applier uses these fields. They hold the changes since the last call of NoteApplied.
	added   []catalogItem
	removed []record.Sequence

	mu sync.Mutex // guards the fields below
	catalog
	reported record.Sequence // follows the last message that the applier has reported
	load     *catalogLoad    // the running load, or nil
}

// A catalogLoad adds the missing messages to a catalog.
type catalogLoad struct {
	removed map[record.Sequence]bool // messages that were removed while the current page was being read
	done    chan struct{}
	err     error // valid after done is closed
}

// NoteStored reports a newly indexed scheduled message. It does not retain m. Only the applier may call it.
func (sc *Scheduler) NoteStored(seq record.Sequence, m *record.Message) {
	sc.catalog.added = append(sc.catalog.added, newCatalogItem(seq, m))
}

// NoteRemoved reports that scheduled messages have left the index. Only the applier may call it.
func (sc *Scheduler) NoteRemoved(seqs []record.Sequence) {
	sc.catalog.removed = append(sc.catalog.removed, seqs...)
}

// NoteApplied makes the reported changes visible at once, so that no request misses a recurring message between its
// removal and its next occurrence. Only the applier may call it.
func (sc *Scheduler) NoteApplied() {
	c := &sc.catalog
	if len(c.added)+len(c.removed) == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, item := range c.added {
		// The first sequence number is not 1 if a queue has been deleted before.
		isNext := item.seq == c.next || (c.next > 0 && c.isComplete() && item.seq > c.next)
		c.reported = item.seq + 1
		if isNext && !c.isFull() {
			c.add(item)
		}
	}
	for _, seq := range c.removed {
		if seq >= c.next && c.load != nil {
			c.load.removed[seq] = true
		}
		c.remove(seq)
	}
	c.added, c.removed = nil, nil
}

// startCatalog lets the catalog follow the applier at once if no message is scheduled.
func (sc *Scheduler) startCatalog() {
	info, _ := sc.term.Store().Index().Queue(destination.Schedule)
	sc.catalog.mu.Lock()
	defer sc.catalog.mu.Unlock()
	sc.catalog.reported = info.Next
	if info.Depth == 0 {
		const firstSequence = 1
		sc.catalog.next = max(info.Next, firstSequence)
	}
}

// isComplete reports whether the catalog has all reported messages. The caller holds c.mu.
func (c *liveCatalog) isComplete() bool { return c.next >= c.reported }

// awaitCatalog waits until the catalog is complete or full. The load continues after ctx has ended.
// Errors: ErrClosed, and errors from ctx, the index and the log.
func (sc *Scheduler) awaitCatalog(ctx context.Context) error {
	sc.term.Store().CatchUp()
	c := &sc.catalog
	c.mu.Lock()
	load := c.load
	isNew := load == nil && !c.isComplete() && !c.isFull()
	if isNew {
		load = &catalogLoad{removed: map[record.Sequence]bool{}, done: make(chan struct{})}
		c.load = load
	}
	c.mu.Unlock()
	if load == nil {
		return nil
	}
	if isNew {
		sc.term.Go(func() { sc.runLoad(load) })
	}
	select {
	case <-load.done:
		return load.err
	case <-ctx.Done():
		return ctx.Err()
	case <-sc.term.Context().Done():
		return brokererr.ErrClosed
	}
}

// runLoad loads pages until the catalog is complete or full, a read fails, or the leadership ends.
func (sc *Scheduler) runLoad(load *catalogLoad) {
	c := &sc.catalog
	c.mu.Lock()
	defer c.mu.Unlock()
	for load.err == nil && !c.isComplete() && !c.isFull() {
		from, to := c.next, c.reported
		clear(load.removed) // the index reflects these removals
		c.mu.Unlock()
		items, next, err := sc.readCatalogItems(from, to)
		c.mu.Lock()
		load.err = err
		for _, item := range items {
			if !load.removed[item.seq] {
				c.add(item)
			}
		}
		c.next = next
	}
	c.load = nil
	close(load.done)
}

// readCatalogItems reads one page of the scheduled messages in [from, to), and returns the start of the next page.
// After an error, it returns no items and from.
func (sc *Scheduler) readCatalogItems(from, to record.Sequence) (items []catalogItem, next record.Sequence, err error) {
	if sc.term.Ended() {
		return nil, from, brokererr.ErrClosed
	}
	entries, err := sc.term.Store().Index().Scan(destination.Schedule, from, storage.PageSize)
	if err != nil {
		return nil, from, fmt.Errorf("cannot read the scheduled messages: %w", err)
	}
	entries = slices.DeleteFunc(entries, func(e index.Entry) bool { return e.Sequence >= to })
	positions := make([]record.Position, len(entries))
	for i, e := range entries {
		positions[i] = e.Position
	}
	messages := sc.term.Store().Prefetch(positions)
	for i, e := range entries {
		stored, gone, err := messages.Read(i, destination.Schedule, e.Sequence)
		if err != nil {
			return nil, from, err
		}
		if !gone {
			items = append(items, newCatalogItem(e.Sequence, &stored.Message))
		}
	}
	if len(entries) < storage.PageSize {
		return items, to, nil
	}
	return items, entries[len(entries)-1].Sequence + 1, nil
}
