package broker

import (
	"sync"
	"sync/atomic"
	"time"
)

// dropCounter counts messages that were dropped from in-memory queues. It logs the first drop
// immediately and then logs a summary at intervals.
type dropCounter struct {
	total atomic.Uint64

	mu       sync.Mutex
	unlogged int
	queue    string // queue of the most recent drop
	why      string
	timer    *time.Timer // non-nil while logging is rate-limited
}

// dropLogInterval is the minimum time between log lines about dropped messages.
const dropLogInterval = 10 * time.Second

func (l *dropCounter) countDrop(b *Broker, queue, why string) {
	l.total.Add(1)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unlogged++
	l.queue, l.why = queue, why
	if l.timer != nil {
		return
	}
	l.logDrops(b)
	l.timer = time.AfterFunc(dropLogInterval, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.logDrops(b); l.timer != nil {
			l.timer.Reset(dropLogInterval)
		}
	})
}

// logDrops logs the drops since the last line, or clears the timer if there were none. The caller
// holds l.mu.
func (l *dropCounter) logDrops(b *Broker) {
	if l.unlogged == 0 {
		l.timer = nil
		return
	}
	b.cfg.Logger.Warn("messages were dropped", "count", l.unlogged, "last_of", l.queue, "why", l.why)
	l.unlogged = 0
}

// flushLog stops the timer and logs any remaining drops.
func (l *dropCounter) flushLog(b *Broker) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.timer != nil {
		l.timer.Stop()
		l.logDrops(b)
	}
}
