package broker

import (
	"sync"
	"sync/atomic"
	"time"
)

// losses counts the messages of queues in memory that nobody will get, and says
// so in the log: the first at once, and then how many there were, so often.
type losses struct {
	total atomic.Uint64

	mu     sync.Mutex
	untold int
	queue  string // of the last one
	why    string
	timer  *time.Timer // runs while nothing is to be said
}

// lossesInterval is the time between two lines of the log about them.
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

// tell is called with the lock. It ends the timer when there is nothing to say.
func (l *losses) tell(b *Broker) {
	if l.untold == 0 {
		l.timer = nil
		return
	}
	b.cfg.Logger.Warn("messages were dropped", "count", l.untold, "last_of", l.queue, "why", l.why)
	l.untold = 0
}

// end says what is left to be said.
func (l *losses) end(b *Broker) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.timer != nil {
		l.timer.Stop()
		l.tell(b)
	}
}
