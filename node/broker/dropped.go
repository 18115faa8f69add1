package broker

import (
	"sync"
	"sync/atomic"
	"time"
)

// dropCounter counts messages that were dropped from in-memory queues. It logs the first drop
// immediately and then logs a summary at intervals.
type losses struct {
	total atomic.Uint64

	mu     sync.Mutex
	untold int
	queue  string // queue of the most recent drop
	why    string
	timer  *time.Timer // non-nil while logging is rate-limited
}

// dropLogInterval is the minimum time between log lines about dropped messages.
const lossesInterval = 10 * time.Second

func (l *losses) add(b *Broker, queue, why string) {
	l.total.Add(1)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.untold++
	l.queue, l.why = queue, why
	if l.timer != nil {
		return
	}
	l.tell(b)
	l.timer = time.AfterFunc(lossesInterval, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.tell(b); l.timer != nil {
			l.timer.Reset(lossesInterval)
		}
	})
}

// logDrops logs the drops since the last line, or clears the timer if there were none. The caller
// holds l.mu.
func (l *losses) tell(b *Broker) {
	if l.untold == 0 {
		l.timer = nil
		return
	}
	b.cfg.Logger.Warn("messages were dropped", "count", l.untold, "last_of", l.queue, "why", l.why)
	l.untold = 0
}

// flushLog stops the timer and logs any remaining drops.
func (l *losses) end(b *Broker) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.timer != nil {
		l.timer.Stop()
		l.tell(b)
	}
}
