package session

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"baton/node/broker/internal/capacity"
	"baton/node/broker/internal/dispatch"
	"baton/node/broker/internal/fanout"
	"baton/node/broker/internal/transaction"
	"baton/node/pkg/sleep"
)

// A waitList holds the operations of a session that wait for space, or for an earlier operation, in the order of
// their arrival. Only the connection's reader adds operations, and only the goroutine of runOps removes them. An
// operation leaves the list after it is proposed, so an empty list proves that nothing can be overtaken.
type waitList struct {
	session  *Session
	withheld withheldReceipts

	length atomic.Int32 // len(ops), readable without mu
	// dropsAcks is set if no further acknowledgement may be stored, because a send has failed or the client is gone.
	dropsAcks atomic.Bool
	// excused is set if the end of the connection is no failed delivery, because flow control may have caused it.
	excused     atomic.Bool
	hasCanceled atomic.Bool   // waitingOp.cancel was called since readyOps has run
	wakeups     atomic.Int32  // calls of wake that runOps has not handled; runOps runs while this is not 0
	changed     chan struct{} // wakes the reader when an operation has left; capacity 1

	// Only the goroutine of runOps uses these fields.
	timer      *time.Timer
	advancedAt time.Time // when a send that held up all later operations was last admitted

	mu           sync.Mutex
	ops          []*waitingOp
	sends        int         // number of the sends and commits
	queuedBytes  int64       // size of all operations that arrived behind another
	uncharged    *waitingOp  // the operation that Core.waiting has no room for, or nil
	transport    Transport   // nil after the session is closed
	hasPlace     bool        // the transport counts the connection as waiting
	placeTimer   *time.Timer // runs evictWithoutPlace; may be nil
	awaitsUpload bool        // the reader pauses in Session.AwaitSpace
	closed       bool        // the session ends when the list is empty
}

// A waitingOp is a send, a commit, an XA prepare or an acknowledgement in a waitList.
type waitingOp struct {
	op         Op
	jmsSession int64 // see opSource
	batch      *fanout.Batch
	tx         *transaction.Transaction // nil except for a commit or a prepare; batch belongs to it
	need       *fanout.DemandSum        // nil for an acknowledgement
	sends      int                      // number of messages
	// consumes is true if the operation writes an acknowledgement to the log.
	consumes bool
	paused   []dispatch.Control // subscriptions that receive nothing until the operation leaves the list

	since       time.Time        // start of the wait for limits.wait
	isUnlimited bool             // the last attempt has found no time limit
	takesTurns  bool             // the last attempt has left the excess to others; see windowedSends
	memory      int64            // bytes that the operation counts against Core.waiting
	spooled     int64            // bytes of the transaction that are in the spool
	queued      bool             // the operation arrived behind another
	waiter      *dispatch.Waiter // nil until no earlier operation holds this one up
	selfBlocked time.Time        // since when the operation holds up the acknowledgements that it needs, or zero
	wasBacklog  bool             // a backlog has blocked the last attempt
	retryAt     time.Time        // time of the next attempt, unless mayPass is set earlier
	full        error            // why the last attempt has failed
	mayPass     atomic.Bool      // something has changed since the last attempt
	canceled    atomic.Bool
}

func (l *waitList) init(s *Session) {
	l.session = s
	l.changed = make(chan struct{}, 1)
}

// holdsUp reports whether a later operation of a JMS session must wait for x. The thread of a synchronous
// send is blocked, so the other JMS sessions continue. Its own session does not, because a send with a
// completion callback looks the same on the wire.
func (x *waitingOp) holdsUp(jmsSession int64) bool {
	sameSession := x.jmsSession != 0 && x.jmsSession == jmsSession
	return !x.isSynchronous() || sameSession
}

func (x *waitingOp) isSynchronous() bool { return x.op.confirmation == synchronous }

// ackSets returns the messages that the operation acknowledges.
func (x *waitingOp) ackSets() []*dispatch.AckSet {
	if x.tx != nil {
		return x.tx.Acks()
	}
	return x.batch.Acks
}

// blocks reports whether the operation that the reader is handling must wait for an earlier one.
func (l *waitList) blocks() bool {
	if l.length.Load() == 0 {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.blocksLocked()
}

func (l *waitList) blocksLocked() bool {
	return slices.ContainsFunc(l.ops, func(x *waitingOp) bool { return x.holdsUp(l.session.source.jmsSession) })
}

// blocksAck reports whether an acknowledgement must go through the list.
func (l *waitList) blocksAck() bool {
	// A send that fails sets dropsAcks before it leaves the list, so the order of these checks matters.
	return l.blocks() || l.dropsAcks.Load()
}

// add takes ownership of an operation, and appends it to the list. It never blocks; see Session.AwaitRoom. If the
// operation may not wait, the client gets an error. The caller must have flushed the session.
func (l *waitList) add(x *waitingOp) {
	s := l.session
	x.jmsSession = s.source.jmsSession
	x.since = s.core.cfg.Now()
	x.consumes = slices.ContainsFunc(x.ackSets(), (*dispatch.AckSet).HasRecord)
	x.memory = x.memorySize()
	if s.upload != nil {
		x.since = s.upload.since
	}

	err := l.tryAppend(x)
	s.EndUpload()
	if err == nil {
		l.wake()
		return
	}
	l.refuse(x, err)
	s.core.discards.Add(int(x.op.unheardSends))
	if errors.Is(err, ErrNoPlace) {
		s.peer.Evict(err.Error())
	}
}

// tryAppend appends an operation and charges its memory. Error: ErrFull.
func (l *waitList) tryAppend(x *waitingOp) error {
	s := l.session
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.ops) == 0 {
		rule := placeRequired
		if !x.op.confirmation.isHeard() {
			rule = placeOptional
		}
		err := l.beginWaitLocked(rule)
		if err != nil {
			return err
		}
	}

	isCharged := s.upload.transferMemory(x) || l.tryAcquireMemory(x.memory)
	if isCharged {
		x.moveTransactionMemory()
	} else {
		err := l.checkUncharged(x)
		if err != nil {
			if len(l.ops) == 0 {
				l.endWaitLocked()
			}
			return err
		}
		l.setUncharged(x)
	}

	x.queued = l.blocksLocked()
	l.count(x, +1)
	s.core.beginWait(x.sends, int(x.op.unheardSends))
	s.hasWaitedUnheard = s.hasWaitedUnheard || x.op.unheardSends > 0
	l.pauseConsumers(x)
	l.ops = append(l.ops, x)
	if first := l.firstAsynchronousLocked(); first != nil && first.delaysOtherWork(x) { // more rules now apply to it
		first.mayPass.Store(true)
	}
	l.limitWaitLocked()
	return nil
}

// hidesAcksLocked reports whether the wait keeps the acknowledgements of a consumer unread. They might free the store,
// so that wait needs a time limit. The caller holds l.mu.
func (l *waitList) hidesAcksLocked() bool {
	return (l.stopsReaderLocked() || l.awaitsUpload) && !l.dropsAcks.Load() && l.mayHoldMessagesLocked()
}

// mayHoldMessagesLocked is Session.MayHoldMessages for a caller that holds l.mu.
func (l *waitList) mayHoldMessagesLocked() bool {
	s := l.session
	if !s.Consumes() {
		return false
	}
	hasTransaction := s.open.HoldsMemory()
	return hasTransaction || s.peer.HasStoredConsumer() || slices.ContainsFunc(l.ops, func(x *waitingOp) bool { return x.consumes })
}

// limitWaitLocked schedules another attempt of the operation that holds up the others, if the wait hides
// acknowledgements or would lose a send. The caller holds l.mu, and must call wake.
func (l *waitList) limitWaitLocked() {
	first := l.firstAsynchronousLocked()
	if first != nil && (l.hidesAcksLocked() || l.losesUnchargedLocked()) {
		first.mayPass.Store(true)
	}
}

// firstAsynchronousLocked returns the operation that holds up all later ones, or nil. The caller holds l.mu.
func (l *waitList) firstAsynchronousLocked() *waitingOp {
	i := slices.IndexFunc(l.ops, func(x *waitingOp) bool { return !x.isSynchronous() })
	if i < 0 {
		return nil
	}
	return l.ops[i]
}

// count adds an operation to the counters, or removes it if sign is -1. The caller holds l.mu.
func (l *waitList) count(x *waitingOp, sign int) {
	l.sends += sign * min(x.sends, 1)
	if x.queued {
		l.queuedBytes += int64(sign) * (x.memory + x.spooled)
	}
	l.length.Add(int32(sign))
}

// stopsReader reports whether the connection is not read until an operation has left the list.
func (l *waitList) stopsReader() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.stopsReaderLocked()
}

func (l *waitList) stopsReaderLocked() bool { return l.uncharged != nil || l.isFullLocked() }

// isFullLocked reports whether the reader must pause until operations have left. The caller holds l.mu.
func (l *waitList) isFullLocked() bool {
	cfg := l.session.core.cfg
	return l.sends > cfg.InFlight || l.queuedBytes >= int64(cfg.InFlightBytes)
}

// pauseConsumers stops the deliveries to the subscriptions whose acknowledgements wait in x, so that a full
// output slows a worker. It does not if a send of the list waits for a queue that x consumes from, because the
// messages that the connection receives then make room for that send. The caller holds l.mu.
func (l *waitList) pauseConsumers(x *waitingOp) {
	candidates := x.paused
	x.paused = nil
	if !x.consumes || x.isSynchronous() {
		return
	}
	for _, set := range x.ackSets() {
		sendsToQueue := func(y *waitingOp) bool {
			return y.need != nil && slices.ContainsFunc(y.need.Targets, func(t capacity.Target) bool {
				return t.Queue == set.QueueName()
			})
		}
		if sendsToQueue(x) || slices.ContainsFunc(l.ops, sendsToQueue) {
			return
		}
	}
	x.paused = candidates
	for _, sub := range x.paused {
		sub.BeginPause()
	}
}

// remove removes an operation that has been proposed or refused. It ends a closed session after the last one.
func (l *waitList) remove(x *waitingOp) {
	x.waiter.StopWaiting()
	for _, sub := range x.paused {
		sub.EndPause()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ops[0] == x {
		l.ops[0] = nil
		l.ops = l.ops[1:]
	} else {
		l.ops = slices.DeleteFunc(l.ops, func(y *waitingOp) bool { return y == x })
	}
	l.session.core.waiting.Release(x.memory)
	l.count(x, -1)
	sleep.Wake(l.changed)
	if len(l.ops) > 0 {
		return
	}
	l.ops = nil // frees the array
	l.endWaitLocked()
	if l.closed {
		l.session.core.waiting.Release(closedSessionBytes)
		l.session.Abort()
	}
}

func (l *waitList) isClosed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.closed
}

// close detaches the list from its connection. The sends keep waiting, and the session ends after them. A send
// that no budget covers is stored in the excess or discarded; see losesUnchargedLocked.
func (l *waitList) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return
	}
	l.leavePlaceLocked()
	l.transport = nil
	l.closed = true
	if len(l.ops) == 0 {
		l.session.Abort()
		return
	}
	l.session.client.Store(nil)
	l.session.peer.Detach()
	l.session.core.waiting.ForceAcquire(closedSessionBytes)
	switch {
	case l.losesUnchargedLocked():
		for _, x := range l.ops {
			x.mayPass.Store(true)
		}
		l.wake()
	case l.uncharged != nil:
		l.uncharged.cancel(l)
	}
}
