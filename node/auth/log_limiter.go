package auth

import (
	"sync"
	"time"
)

// logLinesPerMinute limits each kind of log line that remote clients can trigger.
const quotaLines = 30

// LogLimiter limits the rate of log lines that remote clients can trigger. The zero value is ready
// to use, and it is safe for concurrent use.
type Quota struct {
	mu      sync.Mutex
	since   time.Time
	n, left int
}

// Allow reports whether another line may be logged. If lines were suppressed since the last one,
// more holds slog attributes with their number.
func (q *Quota) Next(now time.Time) (more []any, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if now.Sub(q.since) >= time.Minute {
		q.since, q.n = now, 0
	}
	if q.n >= quotaLines {
		q.left++
		return nil, false
	}
	q.n++
	if q.left > 0 {
		more = []any{"not_logged", q.left}
	}
	q.left = 0
	return more, true
}
