package problem

import (
	"maps"
	"time"
)

const (
	// quietPeriod is the time without events after which a symptom ends.
	quietPeriod = time.Minute
	// rateWindow is the minimum period over which a loss rate is averaged.
	rateWindow = 10 * time.Second
	// maxLosses bounds the destinations in a LossLog. Further destinations are ignored.
	maxLosses = 10_000
)

// Loss describes the messages that one destination has recently dead-lettered or dropped.
type Loss struct {
	Kind   Kind   // DeadLettering or TopicDropping
	Name   string // queue or topic that lost the messages
	Target string // dead-letter queue; empty if the messages were discarded
	Reason string // reason for the most recent message; must not contain message content

	// LossLog sets the remaining fields.
	Since    time.Time
	Messages uint64  // messages lost since Since
	Rate     float64 // recent messages per second
}

// LossLog counts lost messages by destination. The zero value is ready to use. It is not safe for
// concurrent use.
type LossLog struct{ entries map[conditionKey]*lossEntry }

type lossEntry struct {
	Loss
	last         time.Time
	older, newer lossMark // the rate is measured from older
}

type lossMark struct {
	at       time.Time
	messages uint64
}

// Add counts one lost message.
func (l *LossLog) Add(now time.Time, x Loss) {
	key := conditionKey{x.Kind, x.Name}
	e := l.entries[key]
	if e == nil {
		if len(l.entries) >= maxLosses {
			return
		}
		if l.entries == nil {
			l.entries = map[conditionKey]*lossEntry{}
		}
		e = &lossEntry{Loss: x, older: lossMark{at: now}, newer: lossMark{at: now}}
		e.Since, l.entries[key] = now, e
	}
	e.Target, e.Reason, e.last = x.Target, x.Reason, now
	e.Messages++
}

// Recent returns the destinations that lost a message within the last minute, in no particular
// order, and forgets the others. Call it periodically.
func (l *LossLog) Recent(now time.Time) (list []Loss) {
	maps.DeleteFunc(l.entries, func(_ conditionKey, e *lossEntry) bool { return now.Sub(e.last) > quietPeriod })
	for _, e := range l.entries {
		if now.Sub(e.newer.at) >= rateWindow {
			e.older, e.newer = e.newer, lossMark{now, e.Messages}
		}
		e.Rate = float64(e.Messages-e.older.messages) / max(now.Sub(e.older.at), time.Second).Seconds()
		list = append(list, e.Loss)
	}
	return list
}
