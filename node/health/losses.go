package health

import (
	"maps"
	"time"
)

// maxLosses bounds the destinations in a LossLog. Further destinations are ignored.
const maxLosses = 10_000

// Loss describes the messages that one destination has recently dead-lettered or dropped.
type Loss struct {
	Kind   Kind   // DeadLettering, TopicDropping, or MessagesExpiring for expired dead letters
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
	episode
}

// Add counts one lost message. It ignores a new destination once the log has maxLosses entries.
func (l *LossLog) Add(now time.Time, loss Loss) { l.AddSeveral(now, loss, 1) }

// AddSeveral is like [LossLog.Add], for n messages that were lost at once. n must be positive.
func (l *LossLog) AddSeveral(now time.Time, loss Loss, n uint64) {
	key := conditionKey{loss.Kind, loss.Name}
	entry := l.entries[key]
	if entry == nil {
		if len(l.entries) >= maxLosses {
			return
		}
		if l.entries == nil {
			l.entries = map[conditionKey]*lossEntry{}
		}
		entry = &lossEntry{Loss: loss}
		l.entries[key] = entry
	}
	entry.Target = loss.Target
	entry.Reason = loss.Reason
	entry.add(now)
	entry.count += n - 1
}

// Recent returns the destinations that lost a message within the last minute, in no particular
// order, and forgets the others. Call it periodically.
func (l *LossLog) Recent(now time.Time) (list []Loss) {
	maps.DeleteFunc(l.entries, func(_ conditionKey, e *lossEntry) bool { return now.Sub(e.last) > quietPeriod })
	for _, e := range l.entries {
		e.Since = e.first
		e.Messages = e.count
		e.Rate = e.sampleRate(now)
		list = append(list, e.Loss)
	}
	return list
}
