package queue

import (
	"cmp"
	"errors"
	"slices"
)

// ErrUnknown means that a reference names no message that the consumer was
// given and has not settled.
var ErrUnknown = errors.New("message is not pending on this subscription")

// Credit is what limits a consumer beside its own prefetch: what its connection
// has room for, and what it may have together with others. Its methods do not
// block and do not call the queue.
type Credit interface {
	// Reserve sets room aside for a message of size bytes. If it is false the
	// consumer is blocked until Unblock.
	Reserve(c *Consumer, size int) bool
	// Settled tells that n of its messages are not in flight any more; less than
	// 0 after a rollback, which gives them back.
	Settled(c *Consumer, n int)
}

// Options of a consumer.
type Options struct {
	Credit     Credit
	Prefetch   int  // messages that it may have in flight; see SetPrefetch and Ask
	AckWindow  int  // messages whose acks may await their commit
	Cumulative bool // a reference covers all that was delivered before, too
	Priority   int  // those with a higher one are served first
	Exclusive  bool // while it is there others get nothing
	Selective  bool // it looks at messages before it takes them: see Look
}

// Consumer is somebody who is given messages of one queue.
type Consumer struct {
	Options
	Data any // the caller's

	q    *Queue
	here bool // it is one of the queue's consumers

	// unsettled is what was given, in the order of its tags. A slot without a
	// message is settled already; there are at most twice as many slots as others,
	// and 64, so that one old message does not keep the list long.
	unsettled []slot
	inFlight  int    // slots of messages in flight, at most Prefetch but for what a rollback gave back
	held      int    // slots of messages that open transactions hold
	fresh     uint64 // no slot with a lower tag is in flight
	acking    int    // messages whose ack awaits its commit
	lastTag   uint64 // tags rise by one
	asked     bool   // it may be given one message beyond Prefetch
	ready     bool   // it has begun, and its credit is not used up
	hasCredit bool   // it can be given a message; the queue counts those
	turn      int    // whose turn it is among those of its priority, if it is their first

	view view
}

type slot struct {
	tag uint64
	m   *Message
}

// Ref names a delivery of a consumer by its tag or, if that is 0, by the id of
// its message. With both it names nothing if they do not belong together.
type Ref struct {
	Tag uint64
	ID  string
	New bool // with ID: only what is in flight, not what a transaction holds
	// UpTo: whatever is in flight up to Tag, which need not be, or up to ID; and not
	// before From.
	UpTo bool
	From uint64
}

// Settlement is a consumer's last word on messages.
type Settlement struct {
	Requeue bool // they are given back, not acknowledged
	// Reject says why they are not to be delivered again, with Requeue; "" if they
	// are, unless the policy says something else.
	Reject string
	// Release, with Requeue and outside a transaction, means that this delivery does not count
	// as failed. Redelivery counts below Failures are raised to it.
	Release  bool
	Failures uint32
	// Tx is the transaction with whose commit it counts, of a number that no other
	// one of the broker has; 0: it counts now.
	Tx uint64
}

// settles says whether a message that is covered is settled in this way. An ack
// outside of transactions covers what open ones have acknowledged, too: that is
// gone then, whatever becomes of them.
func (how Settlement) settles(m *Message) bool {
	return m.state == inFlight || m.state == held && how == Settlement{}
}

// repeats says that the same was done with a message before, in the same
// transaction.
func (how Settlement) repeats(m *Message) bool {
	return how.Tx != 0 && m.tx == how.Tx && (m.state == heldBack) == how.Requeue
}

// Has says whether a delivery is not settled for good.
func (c *Consumer) Has(tag uint64) bool {
	i, found := c.search(tag)
	return found && c.unsettled[i].m != nil
}

// InFlight says whether a delivery awaits a first word on it: no open transaction
// holds it.
func (c *Consumer) InFlight(tag uint64) bool {
	i, found := c.search(tag)
	return found && c.unsettled[i].m != nil && c.unsettled[i].m.state == inFlight
}

// Unsettled is how many messages the consumer has, those that its open
// transactions hold included, and when it was given the oldest, Unix milliseconds.
func (c *Consumer) Unsettled() (n int, since int64) {
	if i := slices.IndexFunc(c.unsettled, func(s slot) bool { return s.m != nil }); i >= 0 {
		since = c.unsettled[i].m.since
	}
	return c.inFlight + c.held, since
}

// Delivered is how many messages the consumer was ever given.
func (c *Consumer) Delivered() uint64 { return c.lastTag }

// Slots is the length of the list of deliveries, settled ones among them included.
func (c *Consumer) Slots() int { return len(c.unsettled) }

func (c *Consumer) search(tag uint64) (int, bool) {
	return slices.BinarySearchFunc(c.unsettled, tag, func(s slot, t uint64) int { return cmp.Compare(s.tag, t) })
}

// first returns the first slot of a message in flight.
func (c *Consumer) first() int {
	i, _ := c.search(c.fresh)
	for ; i < len(c.unsettled); i++ {
		if s := &c.unsettled[i]; s.m != nil && s.m.state == inFlight {
			c.fresh = s.tag
			return i
		}
	}
	c.fresh = c.lastTag + 1
	return i
}

// locate returns the slot that a reference names, -1 if there is none.
func (c *Consumer) locate(ref Ref) int {
	if ref.Tag != 0 {
		if i, found := c.search(ref.Tag); found && c.unsettled[i].m != nil && (ref.ID == "" || c.unsettled[i].m.ID == ref.ID) {
			return i
		}
		return -1
	}
	is := func(s slot) bool { return s.m != nil && s.m.ID == ref.ID }
	first := c.first()
	if i := slices.IndexFunc(c.unsettled[first:], func(s slot) bool { return is(s) && s.m.state == inFlight }); i >= 0 {
		return first + i
	}
	if ref.New {
		return -1
	}
	return slices.IndexFunc(c.unsettled, is)
}

// reach returns which slots a reference covers: those from one on and before
// another. Error: ErrUnknown.
func (c *Consumer) reach(ref Ref, how Settlement) (from, to int, err error) {
	if ref.UpTo {
		i, found := c.search(ref.Tag)
		if ref.ID != "" {
			i, found = c.locate(Ref{Tag: ref.Tag, ID: ref.ID}), true
		}
		first, _ := c.search(ref.From)
		if i < 0 {
			return 0, 0, ErrUnknown
		}
		if found {
			i++
		}
		return min(first, i), i, nil
	}
	i := c.locate(ref)
	if i < 0 || !how.settles(c.unsettled[i].m) && !how.repeats(c.unsettled[i].m) {
		return 0, 0, ErrUnknown
	}
	switch {
	case !c.Cumulative:
		return i, i + 1, nil
	case how.Tx != 0: // so that to settle many in one transaction does not take long
		return min(c.first(), i), i + 1, nil
	}
	return 0, i + 1, nil
}

// settle settles those messages of some slots that can be, and returns them.
// What a transaction settles frees its place in the prefetch: a consumer may
// settle more in one than it may have in flight.
func (c *Consumer) settle(from, to int, how Settlement) []*Message {
	list := make([]*Message, 0, min(to-from, c.inFlight+c.held))
	flew := 0
	for i := from; i < to; i++ {
		m := c.unsettled[i].m
		if m == nil || !how.settles(m) {
			continue
		}
		list = append(list, m)
		if m.state == inFlight {
			flew++
		} else {
			c.held--
		}
		if how.Tx == 0 {
			c.unsettled[i].m = nil
			continue
		}
		c.held++
		m.tx, m.state = how.Tx, held
		if how.Requeue {
			m.state = heldBack
		}
	}
	c.landed(flew)
	return list
}

// landed notes that n messages are not in flight any more, and drops settled
// slots: those at the front, and all of them when they are more than the others.
func (c *Consumer) landed(n int) {
	if c.inFlight -= n; n != 0 {
		c.Credit.Settled(c, n)
	}
	n = 0
	for n < len(c.unsettled) && c.unsettled[n].m == nil {
		n++
	}
	if c.unsettled = c.unsettled[n:]; len(c.unsettled) == 0 {
		c.unsettled = nil
	}
	if len(c.unsettled) > 2*(c.inFlight+c.held)+64 {
		c.unsettled = slices.DeleteFunc(c.unsettled, func(s slot) bool { return s.m == nil })
	}
}

// drop forgets a message that the consumer, or a transaction of it, has.
func (c *Consumer) drop(m *Message) {
	i, found := c.search(m.tag)
	if !found || c.unsettled[i].m != m {
		return
	}
	c.unsettled[i].m = nil
	if m.state == inFlight {
		c.landed(1)
	} else {
		c.held--
		c.landed(0)
	}
}

// delivered notes a delivery, at a time in Unix milliseconds.
func (c *Consumer) delivered(m *Message, now int64) {
	c.asked = c.asked && c.inFlight < c.Prefetch
	c.lastTag++
	m.state, m.consumer, m.tag, m.since = inFlight, c, c.lastTag, now
	m.level.track(m)
	c.unsettled = append(c.unsettled, slot{c.lastTag, m})
	c.inFlight++
	c.update()
}

// update brings hasCredit, and the queue's count of it, up to date.
func (c *Consumer) update() {
	has := c.here && !c.q.paused && (c.q.exclusive == nil || c.q.exclusive == c) && c.ready && c.room() > 0 && c.acking < c.AckWindow
	if has == c.hasCredit {
		return
	}
	c.hasCredit = has
	switch {
	case c.Selective:
	case has:
		c.q.withCredit++
	default:
		c.q.withCredit--
	}
}

// room is how many more messages it may be given.
func (c *Consumer) room() int {
	n := max(c.Prefetch-c.inFlight, 0)
	if c.asked {
		return max(n, 1)
	}
	return n
}

// SetPrefetch changes how many messages a consumer may have in flight. What it has
// above that it keeps.
func (q *Queue) SetPrefetch(c *Consumer, n int) {
	c.Prefetch = n
	c.update()
}

// Ask lets a consumer have one message, however many it has in flight. To ask again
// before that was given changes nothing.
func (q *Queue) Ask(c *Consumer) {
	c.asked = true
	c.update()
}

// Unask undoes Ask. It is false if the message was given.
func (q *Queue) Unask(c *Consumer) (asked bool) {
	asked, c.asked = c.asked, false
	c.update()
	return asked
}
