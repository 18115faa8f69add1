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
	mu         sync.Mutex
	since      time.Time // start of the current one-minute window
	logged     int       // lines allowed in the window
	suppressed int       // lines suppressed since the last allowed line
}

// Allow reports whether another line may be logged. If lines were suppressed since the last allowed
// line, it also returns their count as slog attributes.
func (l *LogLimiter) Allow(now time.Time) (more []any, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Sub(l.since) >= time.Minute {
		l.since = now
		l.logged = 0
	}
	if l.logged >= logLinesPerMinute {
		l.suppressed++
		return nil, false
	}
	l.logged++
	if l.suppressed > 0 {
		more = []any{"not_logged", l.suppressed}
	}
	l.suppressed = 0
	return more, true
}
