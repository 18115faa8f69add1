package broker

import (
	"strconv"

	"baton/node/broker/destination"
	"baton/node/broker/policy"
	"baton/node/broker/queue"
	"baton/store/record"
)

// Headers of messages in a dead-letter queue, which say where they come from.
const (
	HeaderOriginalDestination = "original-destination"
	HeaderDeadLetterCause     = "dlqDeliveryFailureCause" // ActiveMQ's name
	HeaderDeadLetterTime      = "dead-letter-time"        // Unix milliseconds
	HeaderDeadLetterCount     = "dead-letter-redeliveries"
	HeaderOriginalExpiration  = "originalExpiration" // ActiveMQ's name
)

var deadLetterHeaders = []string{
	HeaderOriginalDestination, HeaderDeadLetterCause, HeaderDeadLetterTime, HeaderDeadLetterCount, HeaderOriginalExpiration,
}

// deadMessage is a dead message that leaves its queue.
type deadMessage struct {
	d *dispatcher
	queue.Dead
	discarded bool // no dead-letter queue keeps it
}

// end counts what is gone, and gives back what could not be removed.
func (x *deadMessage) end(o Outcome) {
	x.d.change(func(q *queue.Queue) {
		switch {
		case o.End == Refused && !o.Never:
			q.ReturnDead([]queue.Dead{x.Dead})
		case o.Stored():
			x.d.counters.count(x)
		}
	})
}

// counters of what left a queue dead, since this leadership began.
type counters struct {
	expired      uint64
	deadLettered uint64 // came back too often, or were refused for good
	discarded    uint64 // of the two before, those that no dead-letter queue keeps
}

func (c *counters) count(x *deadMessage) {
	if x.Expired {
		c.expired++
	} else {
		c.deadLettered++
	}
	if x.discarded {
		c.discarded++
	}
}

// removeDead takes messages out of their queues, and puts those that the policy
// keeps into their dead-letter queues, in one batch with that. It is false when
// this leadership is over.
func (mt *maintenance) removeDead(dead []deadMessage) bool {
	for len(dead) > 0 {
		p := &proposal{}
		for len(dead) > 0 && (p.batch == nil || p.batch.Len() < choreBatchBytes) {
			mt.addDead(p, &dead[0])
			dead = dead[1:]
		}
		if len(p.held) > 0 && mt.b.proposeChore(p).End == Deposed {
			return false
		}
	}
	return true
}

// addDead adds what is to be done about a dead message to a proposal. Nothing is
// if an ack that was in doubt has been committed, or if the message cannot be
// read: then the node gives up leading.
func (mt *maintenance) addDead(p *proposal, x *deadMessage) {
	d := x.d
	d.mu.Lock()
	r, there := d.queue.ReadDead(x.Dead)
	d.mu.Unlock()
	if !there {
		return
	}
	e, gone, err := d.read(&r)
	if err != nil {
		d.fail(err)
	}
	if gone || err != nil {
		return
	}
	policy := &d.policy.DeadLetter
	x.discarded = !policy.Accepts(x.Expired, !e.Message.Transient) || d.name == policy.Queue
	if !x.discarded {
		from := destination.Destination{Kind: destination.Queue, Name: d.name}.String()
		if h := e.Message.Headers; len(h) > 0 && h[0].Name == headerDestination {
			from = h[0].Value // a topic
		}
		letter := mt.b.deadLetter(policy, from, &e.Message, r.Redeliveries, x.Text)
		before := p.savepoint()
		p.add(record.TypeEnqueue, letter.AppendTo, len(e.Message.Body)+1024)
		if err := p.check(before); err != nil {
			mt.b.cfg.Logger.Error("a dead message cannot be put into its dead-letter queue; it stays where it is, undelivered",
				"queue", d.name, "message", e.Message.ID, "error", err)
			return
		}
		mt.b.admitAnyway(p, policy.Queue, &letter.Message)
	}
	// Not as an ack that is given back: the message stays dead.
	name := destination.Level(d.name, r.Priority)
	p.add(record.TypeAck, record.Ack{Queue: name, Sequences: []record.Sequence{r.Sequence}}.AppendTo, 64+len(name))
	p.hold(x)
}

// deadLetter is a message as it goes into the dead-letter queue, with its id. from
// is where it was sent to, count how often it came back.
func (b *Broker) deadLetter(p *policy.DeadLetter, from string, m *record.Message, count uint32, cause string) record.Enqueue {
	dead := *m
	dead.Deadline, dead.Redeliveries, dead.DedupID = 0, 0, ""
	dead.Headers = withoutDeadLetter(m.Headers)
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
