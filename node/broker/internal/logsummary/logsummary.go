// Package logsummary limits the rate of log lines about frequent events. A summary writes to the log
// under its lock, and calls nothing else.
package logsummary

import (
	"slices"
	"sync"
	"time"
)

const (
	// summaryInterval is the minimum time between two log lines about one key, such as a destination.
	summaryInterval = 10 * time.Second
	// summaryLinesMax is the maximum number of keys that are logged individually per interval.
	summaryLinesMax = 10
	// ReasonMax limits the bytes of a logged reason, which a client may have supplied.
	ReasonMax = 200
)

// A Summary logs a frequent event with a rate limit. It logs the first event immediately. It
// then logs one line per key and interval, with the number of events and the most recent reason.
type Summary struct {
	field string              // name of the log field that holds the key
	log   func(fields ...any) // writes one line with a constant message

	mu      sync.Mutex
	pending []eventCount // events that are not logged yet; at most summaryLinesMax+1 entries
	timer   *time.Timer  // non-nil while logging is rate-limited
}

// New returns a summary that passes each line to log. The key of an event is logged in the given field.
func New(field string, log func(fields ...any)) *Summary { return &Summary{field: field, log: log} }

type eventCount struct {
	key, reason string
	count       int
}

// Add records one event. It logs the event immediately and starts an interval, unless an interval is running.
// In that case the event is logged when the interval ends.
func (l *Summary) Add(key, reason string) { l.AddCount(key, reason, 1) }

// AddCount is like Add for n events.
func (l *Summary) AddCount(key, reason string, n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	entry := l.ensureEntry(key)
	entry.reason = reason
	entry.count += n
	if l.timer == nil {
		l.logPending()
		l.timer = time.AfterFunc(summaryInterval, l.onTimer)
	}
}

// ensureEntry returns the pending entry for a key, and adds it if necessary. After summaryLinesMax keys, all
// further keys share one additional entry. The caller holds l.mu.
func (l *Summary) ensureEntry(key string) *eventCount {
	i := slices.IndexFunc(l.pending, func(e eventCount) bool { return e.key == key })
	if i >= 0 {
		return &l.pending[i]
	}
	if len(l.pending) < summaryLinesMax {
		l.pending = append(l.pending, eventCount{key: key})
		return &l.pending[len(l.pending)-1]
	}
	if len(l.pending) == summaryLinesMax {
		l.pending = append(l.pending, eventCount{key: "(other " + l.field + "s)"})
	}
	return &l.pending[summaryLinesMax]
}

// onTimer logs the pending events and starts another interval. If there are none, it ends the rate limit.
func (l *Summary) onTimer() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.pending) == 0 {
		l.timer = nil
		return
	}
	l.logPending()
	l.timer.Reset(summaryInterval)
}

// logPending logs and clears the pending events. The caller holds l.mu.
func (l *Summary) logPending() {
	for _, e := range l.pending {
		reason := e.reason[:min(len(e.reason), ReasonMax)]
		l.log(l.field, e.key, "count", e.count, "cause", reason)
	}
	l.pending = l.pending[:0]
}

// Flush logs the pending events and stops the timer.
func (l *Summary) Flush() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.timer != nil {
		l.timer.Stop()
		l.logPending()
	}
}
