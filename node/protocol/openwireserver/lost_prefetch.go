package openwireserver

import (
	"time"

	"baton/node/protocol/openwire"
)

// A Java client can restore its consumers with prefetch 0, and never send the real values; see requestPrefetches.
// The broker then sets the prefetches itself. It does not close the socket, because a reconnect restores nothing before
// the listener's job ends, and would interrupt the other sessions.
//
// A consumer whose prefetch is really 0 looks the same until its first pull, and must receive nothing before that.
// The broker therefore needs one of these proofs that the client has withheld its prefetches:
//
//   - The consumer had a prefetch on an earlier socket. It gets that value again.
//   - The tracker of temporary destinations is restored with prefetch 0, which it never has otherwise.
//   - A client without a tracker acknowledges for a consumer that has not pulled. A restored consumer repeats its last pull.
//
// Only a new leader needs the last two proofs. It knows no values, so each consumer that has not pulled gets a prefetch
// of 1. That is too little for a consumer that acknowledges in batches, so the broker logs it.

// prefetchDelay is how long the broker waits for input before it stops expecting the prefetches. The next command or
// keep-alive then starts the check. The time in which the broker does not read is not counted.
const prefetchDelay = 2 * time.Second

// prefetchSource tells where the prefetch of a consumer comes from.
type prefetchSource uint8

const (
	prefetchRequested prefetchSource = iota // the client has requested it, on this socket or an earlier one
	prefetchPending                         // the consumer was restored with prefetch 0, and has not pulled
	prefetchGuessed                         // the broker has replaced a pending prefetch with 1
)

// A prefetchKey identifies a consumer across sockets.
type prefetchKey struct {
	connection uint64 // see conn.hashID
	consumer   openwire.ConsumerID
}

// A knownPrefetch is the prefetch of a consumer on an earlier socket. ok is false if the broker has no record.
type knownPrefetch struct {
	value int32
	ok    bool
}

// A prefetchRecovery is the state of a socket whose client may have withheld its prefetches.
type prefetchRecovery struct {
	due      bool          // a check is due
	waited   time.Duration // time spent in reads since the check became due
	readAt   time.Time     // start of the current read; set only while a check is due
	withheld bool          // a tracker or an acknowledgement has proved that the client has withheld its prefetches
	received bool          // the client has sent its prefetches
}

func (co *consumer) prefetchKey() prefetchKey {
	return prefetchKey{connection: co.conn.hashID(), consumer: co.id}
}

// rememberPrefetches records the prefetches for the next socket. Call it before the consumers end.
func (c *conn) rememberPrefetches() {
	if !c.isJavaFailover() {
		return
	}
	for _, co := range c.consumers {
		if co.prefetchSource == prefetchRequested {
			c.p.prefetches.Put(co.prefetchKey(), knownPrefetch{value: int32(co.prefetch), ok: true})
		}
	}
}

// mayWithholdPrefetch reports whether info can restore a consumer without its real prefetch.
func (c *conn) mayWithholdPrefetch(info *openwire.ConsumerInfo) bool {
	return c.isJavaFailover() && c.restoration != nil && info.PrefetchSize == 0
}

// scheduleCheck makes a check due, unless one is.
func (r *prefetchRecovery) scheduleCheck() {
	if !r.due {
		r.due = true
		r.waited = 0
	}
}

func (r *prefetchRecovery) beginRead() {
	if r.due {
		r.readAt = time.Now()
	}
}

func (r *prefetchRecovery) endRead() {
	if r.due {
		r.waited += time.Since(r.readAt)
	}
}

// recordAckWithoutPull records an acknowledgement that proves a withheld prefetch. It ignores other acknowledgements.
func (co *consumer) recordAckWithoutPull() {
	c := co.conn
	if co.prefetchSource == prefetchPending && len(c.trackers) == 0 && !c.prefetchRecovery.received {
		c.prefetchRecovery.withheld = true
		c.prefetchRecovery.scheduleCheck()
	}
}

// confirmPullConsumer handles a pull request, which shows that a prefetch of 0 was real.
func (co *consumer) confirmPullConsumer() {
	if co.prefetchSource == prefetchGuessed {
		co.changePrefetch(0)
	}
	co.prefetchSource = prefetchRequested
}

// recoverPrefetches sets the pending prefetches if the client has not sent them within prefetchDelay.
func (c *conn) recoverPrefetches() {
	r := &c.prefetchRecovery
	if !r.due || r.waited < prefetchDelay {
		return
	}
	r.due = false
	if r.received {
		return
	}
	guessed := false
	for _, co := range c.consumers {
		if co.prefetchSource != prefetchPending {
			continue
		}
		known := c.p.prefetches.Get(co.prefetchKey())
		switch {
		case known.ok && known.value == 0:
			co.prefetchSource = prefetchRequested
		case known.ok:
			co.changePrefetch(int(known.value))
		case r.withheld:
			co.changePrefetch(1)
			co.prefetchSource = prefetchGuessed
			guessed = true
		}
	}
	if guessed {
		c.Config().Logger.Info("client has not restored its prefetch, so its consumers receive one message at a time", "remote", c.Host)
	}
}
