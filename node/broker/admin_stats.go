package broker

import (
	"maps"
	"slices"
	"strings"
	"time"

	"baton/node/admin/adminapi"
	"baton/node/broker/destination"
)

// QueueRows returns the index's counters for each queue, keyed by name. The priority levels of a
// queue are summed. Internal queues are omitted, except those of durable subscriptions.
func QueueRows(index Index) map[string]adminapi.Queue {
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

// SortQueues returns the rows sorted by queue name.
func SortQueues(rows map[string]adminapi.Queue) []adminapi.Queue {
	return slices.SortedFunc(maps.Values(rows), func(x, y adminapi.Queue) int { return strings.Compare(x.Name, y.Name) })
}

// Snapshot returns the state of all queues, sorted by name. For an idle queue it may read one index
// entry per priority to find the oldest message.
func (a *Admin) Snapshot() []adminapi.Queue {
	rows := QueueRows(a.store.index)
	now := a.b.cfg.Now().UnixMilli()
	for _, d := range a.queues.sortedQueues() {
		row := rows[d.name]
		row.Name = d.name
		row.BlockedProducers, row.Blocked = d.blockedProducers()
		row.Full = d.describeFull(&row)
		if oldest := d.fillSummary(&row); oldest > 0 && row.Depth > 0 {
			row.OldestMS = max(now-oldest, 0)
		}
		row.Alarms = d.policy.Alarm.Evaluate(row.Depth, time.Duration(row.OldestMS)*time.Millisecond, row.Consumers)
		rows[d.name] = row
	}
	return SortQueues(rows)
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
	}
}
