package durable

import "time"

// RecordDeparture notes that a consumer leaves a queue. It does nothing unless the queue belongs to a subscription or
// a consumer group.
func (ds *Table) RecordDeparture(queue string) {
	sub, _ := ds.findByQueue(queue)
	if sub == nil {
		sub = ds.findByID(key{name: queue})
	}
	if sub == nil {
		return
	}
	ds.mu.Lock()
	defer ds.mu.Unlock()
	sub.offlineSince = ds.term.Now()
}

// OfflineSince returns when a consumer last left a subscription, or else when it was created. If both precede this
// term, it returns the start of the term, and orEarlier is true. A consumer group has an empty client ID.
func (ds *Table) OfflineSince(client, name string) (since time.Time, orEarlier bool) {
	ds.mu.RLock()
	defer ds.mu.RUnlock()
	sub := ds.byID[key{client, name}]
	switch {
	case sub == nil: // the subscription is being created or deleted
		return ds.term.Now(), false
	case sub.offlineSince.IsZero():
		return ds.term.Began(), true
	}
	return sub.offlineSince, false
}
