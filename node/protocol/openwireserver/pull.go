package openwireserver

import (
	"math"
	"time"

	"baton/node/protocol/openwire"
)

// handlePull requests one message. If none is available before the timeout, the client receives an empty
// dispatch. A negative timeout does not wait, and a timeout of 0 waits without a limit.
func (c *conn) handlePull(pull *openwire.MessagePull) error {
	co := c.consumers[pull.ConsumerID]
	if co == nil {
		return c.sendResponse(&pull.BaseCommand)
	}
	co.confirmPullConsumer()
	if pull.Timeout < 0 { // a non-blocking pull must see this client's earlier sends
		if err := c.Session.Drain(); err != nil {
			return err
		}
	}
	co.lastPull = &openwire.MessagePull{ConsumerID: co.id, Timeout: pull.Timeout}
	co.openBatch()
	if co.mayPull() {
		co.pull(pull.Timeout)
	} else {
		co.withholdPull(pull.Timeout)
	}
	return c.sendResponse(&pull.BaseCommand)
}

// pull requests one message from the broker. See handlePull for the timeout, which is in milliseconds.
func (co *consumer) pull(timeout int64) {
	pullID := co.sub.Pull()
	if timeout < 0 {
		co.sub.CancelPullIfEmpty(pullID)
	} else {
		co.setPullTimeout(timeout, func() { co.sub.CancelPullIfEmpty(pullID) })
	}
}

// withholdPull is like pull, but answers as if no message were available.
func (co *consumer) withholdPull(timeout int64) {
	sendEmpty := func() { co.conn.writeCommand(&openwire.MessageDispatch{ConsumerID: co.id}) }
	if timeout < 0 {
		sendEmpty()
	}
	co.setPullTimeout(timeout, sendEmpty)
}

func (co *consumer) stopPullTimer() {
	if co.pullTimer != nil {
		co.pullTimer.Stop()
		co.pullTimer = nil
	}
}

// setPullTimeout replaces the pull timer with one that calls expire after ms
// milliseconds. A value that is not positive only stops the old timer.
func (co *consumer) setPullTimeout(ms int64, expire func()) {
	co.stopPullTimer()
	if ms <= 0 {
		return
	}
	const maxMilliseconds = math.MaxInt64 / int64(time.Millisecond)
	timeout := time.Duration(min(ms, maxMilliseconds)) * time.Millisecond
	co.pullTimer = time.AfterFunc(timeout, expire)
}
