package broker

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"baton/node/broker/destination"
	"baton/node/broker/failure"
	"baton/node/broker/jms"
	"baton/node/broker/message"
	"baton/node/broker/policy"
	"baton/node/broker/proposal"
	"baton/node/broker/queue"
	"baton/store/record"
)

var deadLetterHeaders = []string{
	failure.HeaderOrigin, failure.HeaderCause, failure.HeaderTime, headerCount, jms.HeaderOriginalExpiration,
	failure.HeaderKind, failure.HeaderReason, failure.HeaderClient,
}

// A deadMessage is an expired or rejected message that is being removed from its queue.
type deadMessage struct {
	d *dispatcher
	queue.Dead
	discarded bool   // the message is dropped instead of dead-lettered
	target    string // name of the dead-letter queue
}

// End counts and logs the message if its removal was stored. After a temporary refusal it schedules
// a retry.
func (x *deadMessage) End(o Outcome) {
	x.d.updateQueue(func(q *queue.Queue) {
		switch {
		case o.End == Refused && !o.Permanent:
			q.ReturnDead([]queue.Dead{x.Dead})
		case o.Stored():
			x.d.counters.count(x)
		}
	})
	if !o.Stored() {
		return
	}
	x.recordLoss()
	switch {
	case !x.discarded:
		x.d.b.deadLetterLog.Add(destination.LogName(x.d.name), x.Text)
	case !x.Expired(): // dropping expired messages is routine
		x.d.b.dropLog.Add(destination.LogName(x.d.name), x.Text)
	}
}

// deadCounters counts a queue's expired and dead-lettered messages in this leadership term.
type deadCounters struct {
	expired      uint64
	deadLettered uint64 // messages that were rejected or exceeded the redelivery limit
	discarded    uint64 // expired or rejected messages that were dropped
}

func (c *deadCounters) count(x *deadMessage) {
	if x.Expired() {
		c.expired++
	} else {
		c.deadLettered++
	}
	if x.discarded {
		c.discarded++
	}
}

// removeDead removes dead messages from their queues. The same batch adds them to their dead-letter
// queues if the policy keeps them. Copies of one message share their body there. removeDead returns
// false if the leadership has ended.
func (mt *maintenance) removeDead(dead []deadMessage) bool {
	p, now := &proposal.Proposal{}, mt.b.cfg.Now() // with one time, the copies of a message get the same headers
	var group message.CopyGroup                    // dead letters of one message that are not in p yet
	var sources []*deadMessage
	names := 0 // size of the queue names that the group adds to the batch
	for _, x := range sortByPosition(dead) {
		letter, ok := mt.readDead(x, now)
		if !ok {
			continue
		}
		if !x.discarded && !group.Accepts(&letter.Message) || names > message.GroupHeadersMax {
			mt.addDeadLetters(p, &group, sources)
			sources, names = sources[:0], 0
		}
		if p.IsFull(proposal.BackgroundBytes) {
			if mt.b.term.CommitBackground(p).End == Deposed {
				return false
			}
			p = &proposal.Proposal{}
		}
		if x.discarded {
			x.addRemoval(p)
			continue
		}
		group.Add(letter.Queue, &letter.Message)
		sources, names = append(sources, x), names+len(x.d.name)+len(letter.Queue)
	}
	if len(sources) > 0 {
		mt.addDeadLetters(p, &group, sources)
	}
	return p.Resources() == 0 || mt.b.term.CommitBackground(p).End != Deposed
}

// sortByPosition interleaves the messages of different queues in log order, which makes the
// references to a shared body adjacent. The messages of one queue keep their order.
func sortByPosition(dead []deadMessage) []*deadMessage {
	type turn struct {
		d  *dispatcher
		at record.Position
	}
	turns, byQueue := make([]turn, len(dead)), map[*dispatcher][]*deadMessage{}
	for i := range dead {
		x := &dead[i]
		x.d.mu.Lock()
		turns[i] = turn{x.d, x.Message.Position}
		x.d.mu.Unlock()
		byQueue[x.d] = append(byQueue[x.d], x)
	}
	slices.SortFunc(turns, func(x, y turn) int { return cmp.Compare(x.at, y.at) })
	sorted := make([]*deadMessage, len(dead))
	for i, t := range turns {
		sorted[i], byQueue[t.d] = byQueue[t.d][0], byQueue[t.d][1:]
	}
	return sorted
}

// readDead reads a dead message and sets x.discarded and x.target. It returns the dead letter, unless
// the message is discarded. ok is false if a late ack has already removed the message. readDead
// reports an unreadable message through Config.OnFailure.
func (mt *maintenance) readDead(x *deadMessage, now time.Time) (letter record.Enqueue, ok bool) {
	d := x.d
	d.mu.Lock()
	r, there := d.queue.ReadDead(x.Dead)
	d.mu.Unlock()
	if !there {
		return letter, false
	}
	e, gone, err := d.readMessage(&r)
	if err != nil {
		d.stopWithError(err)
	}
	if gone || err != nil {
		return letter, false
	}
	from, policy := d.resolveDeadLetter(&e.Message)
	x.discarded = !policy.Accepts(x.Expired(), !e.Message.Transient) || d.name == policy.Queue ||
		x.Expired() && message.IsDeadLetter(&e.Message) && mt.b.cfg.Policies.DeletesExpiredDeadLetters(d.name)
	if x.discarded {
		return letter, true
	}
	x.target = policy.Queue
	return mt.b.deadLetter(&policy, from, &e.Message, r.Redeliveries, x.Cause, now), true
}

// resolveDeadLetter returns the original destination and the dead-letter policy of a message in the
// queue. A dead letter that leaves an individual dead-letter queue keeps its original destination.
func (d *dispatcher) resolveDeadLetter(m *record.Message) (from string, p policy.DeadLetter) {
	from, source, subscription := destination.QueueNamed(d.name).String(), d.name, ""
	if h := m.Headers; len(h) > 0 && h[0].Name == jms.HeaderDestination {
		from = h[0].Value // for a durable subscription, the original destination is the topic
	}
	if client, name, _, ok := destination.SplitDurable(d.name); ok {
		source, subscription = strings.TrimPrefix(from, destination.TopicPrefix), client+":"+name
	}
	if i := message.HeaderIndex(m.Headers, failure.HeaderOrigin); i >= 0 && d.b.cfg.Policies.IsIndividualDeadLetterQueue(d.name) {
		from = m.Headers[i].Value
	}
	return from, d.policy.DeadLetter.Resolve(source, subscription)
}

// addDeadLetters adds the dead letters of one message, and the removal of their sources.
func (mt *maintenance) addDeadLetters(p *proposal.Proposal, letters *message.CopyGroup, sources []*deadMessage) {
	before, m := p.Savepoint(), letters.Body()
	letters.Flush(p, 0)
	err := p.Check(before)
	for _, x := range sources {
		if err != nil {
			mt.b.cfg.Logger.Error("cannot dead-letter a message; it remains in its queue and is not delivered",
				"queue", destination.Label(x.d.name), "message", m.ID, "cause", err)
			continue
		}
		mt.b.forceReserve(p, x.target, &m)
		x.addRemoval(p)
	}
}

// addRemoval adds the record that removes the message. It does not use p.acks, because a refusal
// would then requeue the message.
func (x *deadMessage) addRemoval(p *proposal.Proposal) {
	name := destination.Level(x.d.name, x.Message.Priority)
	p.Add(record.TypeAck, record.Ack{Queue: name, Sequences: []record.Sequence{x.Message.Sequence}}.AppendTo, 64+len(name))
	p.Attach(x)
}

// deadLetter returns the record that stores a message in the dead-letter queue. The record keeps
// the message ID, and notes the original destination, redelivery count and cause. As in ActiveMQ, a
// dead letter is always persistent. The policy must be resolved.
func (b *Broker) deadLetter(p *policy.DeadLetter, from string, m *record.Message, count uint32, cause queue.Cause, now time.Time) record.Enqueue {
	dead := *m
	dead.Deadline, dead.Redeliveries, dead.DedupID, dead.Transient = 0, 0, "", false
	if p.TTL > 0 {
		dead.Deadline = now.Add(p.TTL).UnixMilli()
	}
	dead.Headers = make([]record.HeaderField, 0, len(deadLetterHeaders)+len(m.Headers))
	add := func(name, value string) {
		dead.Headers = append(dead.Headers, record.HeaderField{Name: name, Value: value})
	}
	if from != "" {
		add(failure.HeaderOrigin, from)
	}
	add(failure.HeaderCause, cause.Text)
	add(failure.HeaderKind, string(cause.Kind))
	if cause.Summary != "" {
		add(failure.HeaderReason, cause.Summary)
	}
	add(failure.HeaderTime, strconv.FormatInt(now.UnixMilli(), 10))
	add(headerCount, strconv.FormatUint(uint64(count), 10))
	add(jms.HeaderOriginalExpiration, strconv.FormatInt(m.Deadline, 10))
	if cause.Client != "" {
		add(failure.HeaderClient, cause.Client)
	}
	if m.Transient && message.HeaderIndex(m.Headers, headerOriginalMode) < 0 {
		add(headerOriginalMode, "NON_PERSISTENT")
	}
	if m.Transient && message.HeaderIndex(m.Headers, jms.Header) < 0 { // jms.Plain adds this header to a JMS message
		add(jms.HeaderPersistent, "true")
	}
	for _, h := range m.Headers { // the producer's headers come last, because only trailing headers can be shared
		if h.Name != jms.HeaderDestination && h.Name != jms.HeaderRedelivered && !slices.Contains(deadLetterHeaders, h.Name) {
			dead.Headers = append(dead.Headers, h)
		}
	}
	return record.Enqueue{Queue: b.levelFor(p.Queue, m.Priority), Message: dead}
}

const (
	headerCount        = "dead-letter-redeliveries"
	headerOriginalMode = "originalDeliveryMode" // header name used by ActiveMQ
)
