package queue

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"baton/node/broker/policy"
)

// deadMax bounds the messages of a queue that are dead and not gone yet. With
// more of them nothing is delivered until some are gone.
const deadMax = 1024

// Reason is why a message is in its queue again.
type Reason uint8

const (
	Undelivered Reason = iota // it was never handed over
	Left                      // its consumer left or released it, or its ack was refused
	Seen                      // the same, and an application has seen it
	Lost                      // its consumer's connection broke
	Refused                   // its consumer gave it back
)

// Expired is the cause of a message whose time is over, by the queue's clock or its
// consumer's.
const Expired = "the message expired"

// Cause is why a message is dead.
type Cause struct {
	Text    string // a sentence for people
	Expired bool
}

// Dead is a message that is to leave the queue. Until Acked it is delivered to
// nobody, and neither is it after Withdraw.
type Dead struct {
	*Message
	Cause
}

// Settle settles what a reference covers, and returns it. An ack is about to be
// proposed then: Acked must follow, or AckRefused. What a transaction holds waits
// for AckHeld, RequeueHeld or Restore. Error: ErrUnknown.
func (q *Queue) Settle(c *Consumer, ref Ref, how Settlement, now time.Time) ([]*Message, error) {
	from, to, err := c.reach(ref, how)
	if err != nil {
		return nil, err
	}
	list := c.settle(from, to, how)
	switch {
	case how.Tx != 0:
	case how.Release:
		for _, m := range list {
			if m.Redeliveries < how.Failures {
				m.Redeliveries = how.Failures
				q.count(m)
			}
		}
		q.requeue(list, Left, "", now)
	case how.Requeue:
		q.requeue(list, Refused, how.Reject, now)
	default:
		c.await(list)
	}
	c.update()
	return list, nil
}

// await marks messages whose ack is about to be proposed.
func (c *Consumer) await(list []*Message) {
	for _, m := range list {
		m.state = acking
	}
	c.acking += len(list)
}

// AckRefused gives messages back whose ack was not stored.
func (q *Queue) AckRefused(list []*Message, now time.Time) {
	list = q.Acking(list)
	for _, m := range list {
		m.consumer.acking--
		m.consumer.update()
	}
	q.requeue(list, Left, "", now)
}

// Acking returns those of the messages whose ack is not committed.
func (q *Queue) Acking(list []*Message) []*Message {
	return slices.DeleteFunc(list, func(m *Message) bool { return m.state != acking })
}

// heldBy says whether a transaction still holds a message: an ack outside of it
// may have covered that, and been refused, and another one may have it now.
func (m *Message) heldBy(tx uint64) bool {
	return (m.state == held || m.state == heldBack || m.state == prepared) && m.tx == tx
}

// AckHeld acknowledges what a transaction holds, as Settle does. lost is how many
// are not the transaction's any more: an operator has moved them, or an ack
// outside of it covered them and was refused. Those that an ack of the same
// consumer has removed are gone as the transaction wants it.
func (q *Queue) AckHeld(tx uint64, list []*Message) (acked []*Message, lost int) {
	acked = list[:0]
	for _, m := range list {
		switch {
		case m.heldBy(tx):
			m.consumer.drop(m)
			m.consumer.await([]*Message{m})
			m.consumer.update()
			acked = append(acked, m)
		case m.state != acking && m.state != gone:
			lost++
		}
	}
	return acked, lost
}

// Prepare keeps what a transaction has acknowledged for the end of that alone: no
// other ack covers it any more. kept and lost are as of AckHeld.
func (q *Queue) Prepare(tx uint64, list []*Message) (kept []*Message, lost int) {
	kept = list[:0]
	for _, m := range list {
		switch {
		case m.heldBy(tx):
			m.state = prepared
			kept = append(kept, m)
		case m.state != acking && m.state != gone:
			lost++
		}
	}
	return kept, lost
}

// LoadPrepared tells at the beginning, after Load, that a transaction which was prepared
// under an earlier leader has acknowledged a message of the index.
func (q *Queue) LoadPrepared(tx uint64, priority uint8, e Entry) *Message {
	m := newMessage(q.level(priority, e.Sequence+1), e)
	m.state, m.tx, m.delivered, m.consumer = prepared, tx, true, &Consumer{q: q} // who had it is not there
	m.level.track(m)
	return m
}

// RequeueHeld gives back what a transaction was told to give back.
func (q *Queue) RequeueHeld(tx uint64, list []*Message, now time.Time) {
	list = slices.DeleteFunc(list, func(m *Message) bool { return !m.heldBy(tx) })
	for _, m := range list {
		m.consumer.drop(m)
	}
	q.requeue(list, Refused, "", now)
}

// Restore puts what a transaction holds in flight again. Messages whose consumer
// is gone are queued again, and so are all if toConsumers is not set.
func (q *Queue) Restore(tx uint64, list []*Message, toConsumers bool, now time.Time) {
	var back []*Message
	for _, m := range list {
		if !m.heldBy(tx) {
			continue
		}
		c := m.consumer
		if !toConsumers || !c.here {
			c.drop(m)
			back = append(back, m)
			continue
		}
		m.state = inFlight
		c.held--
		c.landed(-1)
		c.fresh = min(c.fresh, m.tag)
		c.update()
	}
	q.requeue(back, Left, "", now)
}

// All stands for the tag of the last delivery.
const All = math.MaxUint64

// Remove ends a consumer. What it has not settled is queued again: for a reason what
// it was given up to a tag, the rest as if it had never been delivered. What open
// transactions hold stays with them. It is false if the consumer had ended.
func (q *Queue) Remove(c *Consumer, why Reason, upTo uint64, now time.Time) bool {
	if !c.here {
		return false
	}
	list := c.settle(0, len(c.unsettled), Settlement{Requeue: true})
	c.unsettled, c.held = nil, 0
	q.remove(c)
	seen, _ := slices.BinarySearchFunc(list, upTo, func(m *Message, tag uint64) int {
		if m.tag <= tag {
			return -1
		}
		return 1
	})
	q.requeue(list[:seen], why, "", now)
	q.requeue(list[seen:], Undelivered, "", now)
	return true
}

// requeue puts messages that consumers had, in the order of their delivery,
// back to their old places.
//
// One that was refused, or seen, counts as redelivered. So does what a lost connection
// had, but for its first message alone: that is the one its consumer was at,
// which may be what broke it. The others, up to a whole prefetch, are not to
// blame and would be dead after a few reconnects.
func (q *Queue) requeue(list []*Message, why Reason, reject string, now time.Time) {
	var back []*Message
	for i, m := range list {
		m.level.untrack(m)
		m.state, m.consumer = waiting, nil
		m.delivered = m.delivered || why != Undelivered
		counts := why == Refused || why == Seen || why == Lost && i == 0
		if counts {
			m.Redeliveries++
			q.Redelivered++
		}
		if reject == "" && why == Refused && q.cfg.Policy.Redelivery.Nack == policy.NackDeadLetter {
			reject = "a consumer refused the message"
		}
		if cause, is := q.verdict(m, now.UnixMilli(), reject); is {
			q.deadLetter(m, cause)
			continue
		}
		if q.cfg.Memory != nil && m.payload == nil { // it was freed at delivery, or by Discard
			if m.state = gone; why == Refused {
				q.lose(m, "a consumer refused the message")
			}
			continue
		}
		q.noteDeadline(m)
		if counts {
			q.count(m)
			if delay := q.cfg.Policy.Redelivery.DelayOf(m.Redeliveries); delay > 0 && why == Refused {
				q.deferUntil(m, now.Add(delay))
				continue
			}
		}
		back = append(back, m)
	}
	q.wait(back)
}

// wait lets messages wait to be delivered, which nobody has.
func (q *Queue) wait(list []*Message) {
	for len(list) > 0 {
		l := list[0].level
		n := 1
		for n < len(list) && list[n].level == l {
			n++
		}
		l.merge(list[:n])
		for _, m := range list[:n] {
			q.requeued(m)
		}
		list = list[n:]
	}
}

// verdict says whether a message is dead, and why. A consumer may have rejected
// it.
func (q *Queue) verdict(m *Message, now int64, reject string) (Cause, bool) {
	if m.Deadline != 0 && (now >= m.Deadline || reject == Expired) {
		return Cause{Expired, true}, true
	}
	if q.cfg.DeadLetters { // where should it go?
		return Cause{}, false
	}
	if reject != "" {
		return Cause{Text: reject}, true
	}
	if r := &q.cfg.Policy.Redelivery; m.Redeliveries > 0 && r.Exhausted(m.Redeliveries) {
		return Cause{Text: fmt.Sprintf("the message came back %d times; it is delivered again at most %d times", m.Redeliveries, r.Max)}, true
	}
	return Cause{}, false
}

func (q *Queue) deadFull() bool { return q.deadCount >= deadMax }

// deadLetter makes a message dead that does not wait any more.
func (q *Queue) deadLetter(m *Message, cause Cause) {
	if q.cfg.Memory != nil {
		q.lose(m, cause.Text)
		return
	}
	q.retire(m)
	q.dead = append(q.dead, Dead{m, cause})
}

// retire takes a message out of delivery for good.
func (q *Queue) retire(m *Message) {
	q.release(m)
	m.state = dead
	m.level.track(m)
	q.deadCount++
}

// count asks for a message's redeliveries to be written down. Many changes of
// them before that are one.
func (q *Queue) count(m *Message) {
	if q.cfg.Memory == nil && !m.counts {
		m.counts = true
		q.counts = append(q.counts, m)
	}
}

// TakeDead returns up to n messages that are to leave the queue. What cannot be
// removed for now is given back by ReturnDead.
func (q *Queue) TakeDead(n int) []Dead {
	n = min(n, len(q.dead))
	list := slices.Clone(q.dead[:n])
	if q.dead = q.dead[n:]; len(q.dead) == 0 {
		q.dead = nil
	}
	return list
}

// ReadDead says where a dead message is; false if it is gone.
func (q *Queue) ReadDead(x Dead) (Read, bool) { return readOf(x.Message), x.state == dead }

// ReturnDead undoes TakeDead.
func (q *Queue) ReturnDead(list []Dead) { q.dead = append(q.dead, list...) }

// TakeCounts returns up to n messages whose redeliveries are to be written down.
func (q *Queue) TakeCounts(n int) []*Message {
	var list []*Message
	for n = min(n, len(q.counts)); n > 0; n-- {
		m := q.counts[0]
		q.counts = q.counts[1:]
		m.counts = false
		if m.state != dead && m.state != gone {
			list = append(list, m)
		}
	}
	if len(q.counts) == 0 {
		q.counts = nil
	}
	return list
}

// CountAgain undoes TakeCounts.
func (q *Queue) CountAgain(list []*Message) {
	for _, m := range list {
		q.count(m)
	}
}

// HasChores says whether TakeDead or TakeCounts would return something.
func (q *Queue) HasChores() bool { return len(q.dead) > 0 || len(q.counts) > 0 }

// deferUntil keeps a message out of delivery for a while.
func (q *Queue) deferUntil(m *Message, until time.Time) {
	m.state, m.until = deferred, until
	m.level.track(m)
	i, _ := slices.BinarySearchFunc(q.deferred, m, func(x, y *Message) int {
		return cmp.Or(x.until.Compare(y.until), cmp.Compare(x.Sequence, y.Sequence))
	})
	q.deferred = slices.Insert(q.deferred, i, m)
}

func (q *Queue) undefer(m *Message) {
	q.deferred = slices.DeleteFunc(q.deferred, func(x *Message) bool { return x == m })
}

// Tick lets those messages wait for delivery whose time has come.
func (q *Queue) Tick(now time.Time) {
	n := 0
	for ; n < len(q.deferred) && !q.deferred[n].until.After(now); n++ {
		m := q.deferred[n]
		m.level.untrack(m)
		m.state = waiting
		if cause, is := q.verdict(m, now.UnixMilli(), ""); is {
			q.deadLetter(m, cause)
		} else {
			q.wait([]*Message{m})
		}
	}
	q.deferred = slices.Delete(q.deferred, 0, n)
}

// Withdraw takes a message out of delivery that somebody else removes: an
// operator, or a deadline. It is nil if the message is gone or on its way out;
// inUse says that a consumer has it. See Unsure.
func (q *Queue) Withdraw(priority uint8, e Entry) (m *Message, inUse bool) {
	l := q.find(priority)
	if l == nil {
		return nil, false
	}
	m = l.find(e.Sequence)
	switch {
	case m == nil && e.Sequence < l.next:
		return nil, false
	case m == nil:
		m = newMessage(l, e)
	case m.state == waiting:
		q.unqueue(m)
	case m.state == deferred:
		q.undefer(m)
		l.untrack(m)
	default:
		return nil, m.state == inFlight || m.state == held || m.state == heldBack || m.state == prepared
	}
	q.retire(m)
	return m, false
}

// Unsure says of a message that was withdrawn just now that it is known from the
// caller's entry alone, which may be older than an ack. The caller must look
// whether the index still has it, and call Acked if not.
func (q *Queue) Unsure(m *Message) bool { return m.Sequence >= m.level.next }

// Return undoes Withdraw, if the message is still there.
func (q *Queue) Return(m *Message) {
	if m.state != dead {
		return
	}
	m.level.untrack(m)
	q.deadCount--
	m.state = waiting
	if m.Sequence < m.level.next {
		q.wait([]*Message{m})
		return
	}
	for _, c := range q.selective { // it is found in the index, but not by those who have passed it meanwhile
		if m.Sequence < c.view.next[m.level] {
			c.view.reset()
		}
	}
}

// Expire is Withdraw for a message whose deadline is over, which the caller then
// removes. It is false if there is nothing to remove. See Unsure.
func (q *Queue) Expire(priority uint8, e Entry, now int64) (Dead, bool) {
	m, _ := q.Withdraw(priority, e)
	if m == nil {
		return Dead{}, false // what a consumer gives back is looked at again
	}
	cause, is := q.verdict(m, now, "")
	if !is { // the clock was set back
		q.Return(m)
		q.noteDeadline(m)
	}
	return Dead{m, cause}, is
}

// noteDeadline notes that a message waits again that may expire: whoever looks
// for those may be past it, as the clock may have been set back.
func (q *Queue) noteDeadline(m *Message) {
	if m.Deadline != 0 && (q.deadline == 0 || m.Deadline < q.deadline) {
		q.deadline = m.Deadline
	}
}

// TakeDeadline returns the earliest deadline of messages that wait again since it
// was called last, 0 if there is none.
func (q *Queue) TakeDeadline() int64 {
	t := q.deadline
	q.deadline = 0
	return t
}
