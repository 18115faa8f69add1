package openwireserver

import (
	"sync"
	"time"
)

// A full transaction pauses its consumers. Their application may be about to commit, so it gets an error only after it has
// been silent at the limit for fullPatience.

const fullPatience = 30 * time.Second

// A fullNotice is the pending error of a consumer whose transaction is full. It is safe for concurrent use.
type fullNotice struct {
	mu    sync.Mutex
	timer *time.Timer // nil if no error is pending
}

// schedule replaces the pending error. It calls report after each fullPatience without a postponement, until report returns true.
func (n *fullNotice) schedule(report func() bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cancelLocked()
	var timer *time.Timer
	timer = time.AfterFunc(fullPatience, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		switch {
		case n.timer != timer:
		case report():
			n.timer = nil
		default:
			timer.Reset(fullPatience)
		}
	})
	n.timer = timer
}

func (n *fullNotice) cancel() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cancelLocked()
}

func (n *fullNotice) cancelLocked() {
	if n.timer != nil {
		n.timer.Stop()
		n.timer = nil
	}
}

// keep reports whether an error is pending. If postpone is true, it restarts the time of that error.
func (n *fullNotice) keep(postpone bool) (isPending bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.timer != nil && postpone {
		n.timer.Reset(fullPatience)
	}
	return n.timer != nil
}

// scheduleNotice calls fullNotice.schedule for the consumer. Only the connection's reader may call it.
func (co *consumer) scheduleNotice(report func() bool) {
	co.notice.schedule(report)
	co.conn.hasNotices = true
}

// handleFullTransaction is the broker's OnFullTransaction. A consumer without a batch has acknowledged only to commit.
func (co *consumer) handleFullTransaction(why error) {
	if why == nil {
		co.notice.cancel()
	} else if co.batch.Load() != batchNone {
		co.scheduleNotice(func() bool {
			co.conn.notifyListener(why)
			return true
		})
	}
}

// recordProgress postpones the errors of a JMS session that has sent or acknowledged a message.
func (c *conn) recordProgress(session int64) {
	if !c.hasNotices {
		return
	}
	c.hasNotices = false
	for id, co := range c.consumers {
		c.hasNotices = co.notice.keep(id.SessionID == session) || c.hasNotices
	}
}
