package auth

import (
	"sync"
	"time"
)

// logLinesPerMinute limits each kind of log line that remote clients can trigger.
const logLinesPerMinute = 30

// LogLimiter limits the rate of log lines that remote clients can trigger. The zero value is ready
// to use, and it is safe for concurrent use.
type LogLimiter struct {
	mu            sync.Mutex
	since         time.Time
	n, suppressed int
}

// Allow reports whether another line may be logged. If lines were suppressed since the last allowed
// line, it also returns their count as slog attributes.
func (q *LogLimiter) Allow(now time.Time) (more []any, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if now.Sub(q.since) >= time.Minute {
		q.since = now
		q.n = 0
	}
	if q.n >= logLinesPerMinute {
		q.suppressed++
		return nil, false
	}
	q.n++
	if q.suppressed > 0 {
		more = []any{"not_logged", q.suppressed}
	}
	q.suppressed = 0
	return more, true
}
