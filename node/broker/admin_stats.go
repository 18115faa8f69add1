package broker

import (
	"maps"
	"slices"
	"strings"
	"time"

	"baton/node/admin/adminapi"
	"baton/node/broker/destination"
)

// Rows returns what the index knows of each queue, without an order. The levels
// of a queue are one row; what clients cannot name has none, but for durable
// subscriptions.
func Rows(index Index) map[string]adminapi.Queue {
	rows := map[string]adminapi.Queue{}
	for _, i := range index.Queues() {
		name, _ := destination.SplitLevel(i.Name)
		if !destination.Consumable(name) {
			continue
		}
		row := rows[name]
		row.Name = name
		row.ClientID, row.Subscription, _, _ = destination.SplitDurable(name)
		row.Depth += i.Depth
		row.Bytes += i.Bytes
		row.Enqueued += i.Enqueued
		row.Acked += i.Acked
		row.Duplicates += i.Duplicates
		rows[name] = row
	}
	for _, name := range index.Paused() {
		row := rows[name]
		row.Name, row.Paused = name, true
		rows[name] = row
	}
	return rows
}

// Sorted returns rows by name.
func Sorted(rows map[string]adminapi.Queue) []adminapi.Queue {
	return slices.SortedFunc(maps.Values(rows), func(x, y adminapi.Queue) int { return strings.Compare(x.Name, y.Name) })
}

// Snapshot returns all queues, sorted by name: counts from the index, the rest
// from here. It reads the index and, for a queue that nobody consumes, one entry
// to know its age.
func (a *Admin) Snapshot() []adminapi.Queue {
	rows := Rows(a.store.index)
	now := a.b.cfg.Now().UnixMilli()
	for _, d := range a.queues.sorted() {
		row := rows[d.name]
		row.Name = d.name
		row.BlockedProducers, row.Blocked = d.blocked()
		if oldest := d.summary(&row); oldest > 0 && row.Depth > 0 {
			row.OldestMS = max(now-oldest, 0)
		}
		row.Alarms = d.policy.Alarm.Evaluate(row.Depth, time.Duration(row.OldestMS)*time.Millisecond, row.Consumers)
		rows[d.name] = row
	}
	return Sorted(rows)
}

// summary fills in what the queue's memory knows, and returns the timestamp of
// the oldest message, 0 if unknown.
func (d *dispatcher) summary(row *adminapi.Queue) (oldest int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.peek()
	s := d.queue.Summary()
	row.Pending, row.Consumers, row.Delayed, row.Waiting = s.InFlight, s.Consumers, s.Deferred, s.Waiting
	if d.broken {
		row.Waiting = "the index or the log cannot be read"
	}
	c := d.counters
	row.Redelivered, row.Expired, row.DeadLettered, row.Discarded = d.queue.Redelivered, c.expired, c.deadLettered, c.discarded
	return s.Oldest
}

// consumed is the number of the queue's consumers.
func (d *dispatcher) consumed() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.queue.Consumers())
}

// peek brings the first message of each level into memory, in the dispatcher's
// place. It is called with the lock, and gives it away meanwhile.
func (d *dispatcher) peek() {
	for !d.running && !d.broken {
		ask, is := d.queue.Peek()
		if !is {
			return
		}
		d.running = true
		d.mu.Unlock()
		found, err := d.scan(ask)
		if err != nil {
			d.fail(err)
		}
		d.mu.Lock()
		if d.running = false; err == nil {
			d.queue.Scanned(ask, found)
		}
		d.follow()
	}
}
