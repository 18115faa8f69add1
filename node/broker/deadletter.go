package broker

import (
	"slices"
	"strconv"

	"baton/node/admin/deadletter"
	"baton/node/broker/destination"
	"baton/node/broker/jms"
	"baton/node/broker/policy"
	"baton/node/broker/queue"
	"baton/store/record"
)

// Headers that describe the origin of a dead letter.
const (
	HeaderOriginalDestination = deadletter.HeaderOrigin
	HeaderDeadLetterCause     = deadletter.HeaderCause // header name used by ActiveMQ
	HeaderDeadLetterTime      = deadletter.HeaderTime  // time of dead-lettering in Unix milliseconds
	HeaderDeadLetterCount     = "dead-letter-redeliveries"
	HeaderOriginalExpiration  = "originalExpiration" // header name used by ActiveMQ
)

var deadLetterHeaders = []string{
	HeaderOriginalDestination, HeaderDeadLetterCause, HeaderDeadLetterTime, HeaderDeadLetterCount, HeaderOriginalExpiration,
	deadletter.HeaderClient,
}

// A deadMessage is an expired or rejected message that is being removed from its queue.
type deadMessage struct {
	d *dispatcher
	queue.Dead
	discarded bool // the message is dropped instead of dead-lettered
}

// end counts and logs the message if its removal was stored. After a temporary refusal it schedules
// a retry.
func (x *deadMessage) end(o Outcome) {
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
		x.d.b.deadLetterLog.addEvent(x.d.logName(), x.Text)
	case !x.Expired: // dropping expired messages is routine
		x.d.b.dropLog.addEvent(x.d.logName(), x.Text)
	}
}

// deadCounters counts a queue's expired and dead-lettered messages in this leadership term.
type deadCounters struct {
	expired      uint64
	deadLettered uint64 // messages that were rejected or exceeded the redelivery limit
	discarded    uint64 // expired or rejected messages that were dropped
}

func (c *deadCounters) count(x *deadMessage) {
	if x.Expired {
		c.expired++
	} else {
		c.deadLettered++
	}
	if x.discarded {
		c.discarded++
	}
}

// removeDead removes dead messages from their queues. The same batch adds them to their dead-letter
// queues if the policy keeps them. It returns false if the leadership has ended.
func (mt *maintenance) removeDead(dead []deadMessage) bool {
	for len(dead) > 0 {
		p := &proposal{}
		for len(dead) > 0 && (p.batch == nil || p.batch.Len() < maintenanceBatchBytes) {
			mt.addDead(p, &dead[0])
			dead = dead[1:]
		}
		if len(p.resources) > 0 && mt.b.proposeMaintenance(p).End == Deposed {
			return false
		}
	}
	return true
}

// addDead adds the records that remove and dead-letter a message to the proposal. It adds nothing
// if a late ack has already removed the message. It reports an unreadable message through
// Config.OnFailure.
func (mt *maintenance) addDead(p *proposal, x *deadMessage) {
	d := x.d
	d.mu.Lock()
	r, there := d.queue.ReadDead(x.Dead)
	d.mu.Unlock()
	if !there {
		return
	}
	e, gone, err := d.readMessage(&r)
	if err != nil {
		d.stopWithError(err)
	}
	if gone || err != nil {
		return
	}
	policy := &d.policy.DeadLetter
	x.discarded = !policy.Accepts(x.Expired, !e.Message.Transient) || d.name == policy.Queue
	if !x.discarded {
		from := destination.Destination{Kind: destination.Queue, Name: d.name}.String()
		if h := e.Message.Headers; len(h) > 0 && h[0].Name == headerDestination {
			from = h[0].Value // for a durable subscription, the original destination is the topic
		}
		letter := mt.b.deadLetter(policy, from, &e.Message, r.Redeliveries, x.Text)
		if x.Client != "" {
			letter.Message.Headers = append(letter.Message.Headers, record.HeaderField{Name: deadletter.HeaderClient, Value: x.Client})
		}
		before := p.savepoint()
		p.addRecord(record.TypeEnqueue, letter.AppendTo, len(e.Message.Body)+1024)
		if err := p.checkBatch(before); err != nil {
			mt.b.cfg.Logger.Error("cannot dead-letter a message; it remains in its queue and is not delivered",
				"queue", d.name, "message", e.Message.ID, "error", err)
			return
		}
		mt.b.forceReserve(p, policy.Queue, &letter.Message)
	}
	// Do not use p.acks: a refusal would requeue the dead message.
	name := destination.Level(d.name, r.Priority)
	p.addRecord(record.TypeAck, record.Ack{Queue: name, Sequences: []record.Sequence{r.Sequence}}.AppendTo, 64+len(name))
	p.attachResource(x)
}

// deadLetter returns the record that stores a message in the dead-letter queue. The record keeps
// the message ID, and notes the original destination, redelivery count and cause.
func (b *Broker) deadLetter(p *policy.DeadLetter, from string, m *record.Message, count uint32, cause string) record.Enqueue {
	dead := *m
	dead.Deadline, dead.Redeliveries, dead.DedupID = 0, 0, ""
	dead.Headers = slices.DeleteFunc(slices.Clone(m.Headers), func(h record.HeaderField) bool {
		return h.Name == headerDestination || h.Name == jms.HeaderRedelivered || slices.Contains(deadLetterHeaders, h.Name)
	})
	add := func(name, value string) {
		dead.Headers = append(dead.Headers, record.HeaderField{Name: name, Value: value})
	}
	if from != "" {
		add(HeaderOriginalDestination, from)
	}
	add(HeaderDeadLetterCause, cause)
	add(HeaderDeadLetterTime, strconv.FormatInt(b.cfg.Now().UnixMilli(), 10))
	add(HeaderDeadLetterCount, strconv.FormatUint(uint64(count), 10))
	if m.Deadline != 0 {
		add(HeaderOriginalExpiration, strconv.FormatInt(m.Deadline, 10))
	}
	return record.Enqueue{Queue: b.levelFor(p.Queue, m.Priority), Message: dead}
}
