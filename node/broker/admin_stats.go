package broker

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"baton/node/admin/adminapi"
	"baton/node/broker/destination"
	"baton/store/index"
)

// QueueRows returns the index's counters for each queue, sorted by name. The name is the result of
// [destination.Label], and the priority levels of a queue are summed. Internal queues are omitted,
// except those of durable subscriptions.
func QueueRows(ix Index) []adminapi.Queue { return buildQueueRows(ix, nil, nil) }

// buildQueueRows returns the rows of [QueueRows] and one for each dispatcher. It calls fill for each
// row that has a dispatcher. It sorts references instead of rows, because a row is large.
func buildQueueRows(ix Index, dispatchers []*dispatcher, fill func(*dispatcher, *adminapi.Queue)) []adminapi.Queue {
	type source struct {
		name   string
		level  *index.QueueInfo
		d      *dispatcher
		paused bool
	}
	levels, paused := ix.UnsortedQueues(), ix.Paused()
	sources := make([]source, 0, len(levels)+len(paused)+len(dispatchers))
	for i := range levels {
		if name, _ := destination.SplitLevel(levels[i].Name); destination.Consumable(name) {
			sources = append(sources, source{name: destination.Label(name), level: &levels[i]})
		}
	}
	for _, name := range paused {
		sources = append(sources, source{name: destination.Label(name), paused: true})
	}
	rows := make([]adminapi.Queue, 0, max(len(sources), len(dispatchers)))
	for _, d := range dispatchers {
		if _, abandoned := d.b.durables.findByQueue(d.name); !abandoned { // its successor has the same label
			sources = append(sources, source{name: destination.Label(d.name), d: d})
		}
	}
	slices.SortFunc(sources, func(x, y source) int { return strings.Compare(x.name, y.name) })
	for len(sources) > 0 {
		rows = append(rows, adminapi.Queue{Name: sources[0].name})
		row := &rows[len(rows)-1]
		row.ClientID, row.Subscription, _ = destination.ParseLabel(row.Name)
		var d *dispatcher
		for ; len(sources) > 0 && sources[0].name == row.Name; sources = sources[1:] {
			row.Paused, d = row.Paused || sources[0].paused, cmp.Or(d, sources[0].d)
			if l := sources[0].level; l != nil {
				row.Depth += l.Depth
				row.Bytes += l.Bytes
				row.Enqueued += l.Enqueued
				row.Acked += l.Acked
				row.Duplicates += l.Duplicates
			}
		}
		if d != nil {
			fill(d, row)
		}
	}
	return rows
}

// Snapshot returns the state of all queues, sorted by name. For an idle queue it may read one index
// entry per priority to find the oldest message.
func (a *Admin) Snapshot() []adminapi.Queue {
	a.queues.loadAll()
	now := a.b.cfg.Now().UnixMilli()
	return buildQueueRows(a.store.Index(), a.queues.loadedQueues(), func(d *dispatcher, row *adminapi.Queue) {
		row.BlockedProducers, row.Blocked = d.blockedProducers()
		row.Full, row.DeadLetterQueue, row.Declared = d.describeFull(row), d.deadLetters, a.queues.declared[d.name]
		if oldest := d.fillSummary(row); oldest > 0 && row.Depth > 0 {
			row.OldestMS = max(now-oldest, 0)
		}
		for _, x := range d.policy.Alarm.Evaluate(row.Depth, time.Duration(row.OldestMS)*time.Millisecond, row.Consumers) {
			row.Alarms = append(row.Alarms, adminapi.Alarm(x))
		}
	})
}

// fillSummary adds the queue's in-memory state to row. It returns the timestamp of the oldest
// message, or 0 if that is unknown.
func (d *dispatcher) fillSummary(row *adminapi.Queue) (oldest int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.loadOldest()
	s := d.queue.Summary()
	row.Pending, row.Consumers, row.Delayed, row.Waiting = s.InFlight, s.Consumers, s.Deferred, s.Waiting
	if d.broken {
		row.Waiting = "delivery stopped: cannot read the index or the write-ahead log"
	}
	if x := d.queue.IndexStats(); len(x.Properties)+x.Scanning+x.Limited > 0 {
		row.Selectors = (*adminapi.QueueSelectors)(&x)
	}
	c := d.counters
	row.Redelivered, row.Expired, row.DeadLettered, row.Discarded = d.queue.Redelivered, c.expired, c.deadLettered, c.discarded
	return s.Oldest
}

func (d *dispatcher) countConsumers() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.queue.Consumers())
}

// loadOldest loads the first index entry of each priority level while no dispatch is running. The
// caller holds d.mu, which is released during the reads.
func (d *dispatcher) loadOldest() {
	for !d.running && !d.broken {
		ask, is := d.queue.OldestEntryScan()
		if !is {
			return
		}
		d.running = true
		d.mu.Unlock()
		found, err := d.scanIndex(ask)
		if err != nil {
			d.stopWithError(err)
		}
		d.mu.Lock()
		if d.running = false; err == nil {
			d.queue.Scanned(ask, found)
		}
		d.afterChange()
		d.runIdleCallbacks()
	}
}
