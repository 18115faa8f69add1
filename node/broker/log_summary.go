package broker

import (
	"errors"
	"slices"
	"sync"
	"time"

	"baton/node/broker/limit"
)

const (
	// summaryInterval is the minimum time between two log lines about one key, such as a destination.
	summaryInterval = 10 * time.Second
	// summaryLinesMax is the maximum number of keys that are logged individually per interval.
	summaryLinesMax = 10
	// loggedReasonMax limits the bytes of a logged reason, which a client may have supplied.
	loggedReasonMax = 200
)

// A logSummary logs a frequent event with a rate limit. It logs the first event immediately. It
// then logs one line per key and interval, with the number of events and the most recent reason.
type logSummary struct {
	field string              // name of the log field that holds the key
	log   func(fields ...any) // writes one line with a constant message

	mu      sync.Mutex
	pending []eventCount // events that are not logged yet; at most summaryLinesMax+1 entries
	timer   *time.Timer  // non-nil while logging is rate-limited
}

type eventCount struct {
	key, reason string
	count       int
}

// LogLimit logs err as a rate-limited warning if it wraps a [*limit.Error], and ignores it otherwise.
// client identifies the client in the log. LogLimit is safe for concurrent use.
func (b *Broker) LogLimit(client string, err error) {
	if e, ok := errors.AsType[*limit.Error](err); ok {
		b.limitLog.addEvent(e.Setting, client+": "+e.Err.Error())
	}
}

func (l *logSummary) addEvent(key, reason string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.IndexFunc(l.pending, func(e eventCount) bool { return e.key == key })
	switch {
	case i >= 0:
	case len(l.pending) < summaryLinesMax:
		i, l.pending = len(l.pending), append(l.pending, eventCount{key: key})
	case len(l.pending) == summaryLinesMax:
		l.pending = append(l.pending, eventCount{key: "(other " + l.field + "s)"})
		fallthrough
	default:
		i = summaryLinesMax
	}
	l.pending[i].reason = reason
	l.pending[i].count++
	if l.timer == nil {
		l.logPending()
		l.timer = time.AfterFunc(summaryInterval, l.onTimer)
	}
}

func (l *logSummary) onTimer() {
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
func (l *logSummary) logPending() {
	for _, e := range l.pending {
		l.log(l.field, e.key, "count", e.count, "cause", e.reason[:min(len(e.reason), loggedReasonMax)])
	}
	l.pending = l.pending[:0]
}

func (l *logSummary) flush() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.timer != nil {
		l.timer.Stop()
		l.logPending()
	}
}
