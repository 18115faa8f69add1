package deadletter

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"baton/node/broker/destination"
	"baton/node/broker/failure"
	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/message"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/queue"
	"baton/node/broker/internal/storage"
	"baton/node/broker/jms"
	"baton/node/broker/policy"
	"baton/store/record"
)

// A deadMessage is an expired or rejected message that is being removed from its queue.
type deadMessage struct {
	d *Source
	queue.Dead
	discarded bool   // the message is dropped instead of dead-lettered
	target    string // name of the dead-letter queue
}

// removeDead removes dead messages from their queues. The same batch adds them to their dead-letter
// queues if the policy keeps them. Copies of one message share their body there. removeDead returns
// false if the leadership has ended.
func (mv *Mover) removeDead(dead []deadMessage) bool {
	p := &proposal.Proposal{}
	now := mv.term.Now()        // with one time, the copies of a message get the same headers
	var group message.CopyGroup // dead letters of one message that are not in p yet
	var sources []*deadMessage
	names := 0 // size of the queue names that the group adds to the batch
	for _, x := range sortByPosition(dead) {
		letter, ok := mv.readDead(x, now)
		if !ok {
			continue
		}
		needsNewGroup := !x.discarded && !group.Accepts(&letter.Message)
		if needsNewGroup || names > message.GroupHeadersMax {
			mv.addDeadLetters(p, &group, sources)
			sources = sources[:0]
			names = 0
		}
		if p.IsFull(proposal.BackgroundBytes) {
			if mv.term.CommitBackground(p).End == proposal.Deposed {
				return false
			}
			p = &proposal.Proposal{}
		}
		if x.discarded {
			mv.addRemoval(p, x)
			continue
		}
		group.Add(letter.Queue, &letter.Message)
		sources = append(sources, x)
		names += len(x.d.name) + len(letter.Queue)
	}
	if len(sources) > 0 {
		mv.addDeadLetters(p, &group, sources)
	}
	if p.Resources() == 0 {
		return true
	}
	return mv.term.CommitBackground(p).End != proposal.Deposed
}

// sortByPosition interleaves the messages of different queues in log order, which makes the
// references to a shared body adjacent. The messages of one queue keep their order.
func sortByPosition(dead []deadMessage) []*deadMessage {
	type turn struct {
		d  *Source
		at record.Position
	}
	turns := make([]turn, len(dead))
	byQueue := map[*Source][]*deadMessage{}
	for i := range dead {
		x := &dead[i]
		x.d.queue.View(func(*queue.Queue) { turns[i] = turn{x.d, x.Message.Position} })
		byQueue[x.d] = append(byQueue[x.d], x)
	}
	slices.SortFunc(turns, func(x, y turn) int { return cmp.Compare(x.at, y.at) })
	sorted := make([]*deadMessage, len(dead))
	for i, t := range turns {
		sorted[i] = byQueue[t.d][0]
		byQueue[t.d] = byQueue[t.d][1:]
	}
	return sorted
}

// readDead reads a dead message and sets x.discarded and x.target. It returns the dead letter, unless
// the message is discarded. ok is false if a late ack has already removed the message. readDead
// reports an unreadable message through Queue.Stop.
func (mv *Mover) readDead(x *deadMessage, now time.Time) (letter record.Enqueue, ok bool) {
	source := x.d
	var read queue.Read
	exists := false
	source.queue.View(func(q *queue.Queue) { read, exists = q.ReadDead(x.Dead) })
	if !exists {
		return letter, false
	}
	level := destination.Level(source.name, read.Priority)
	stored, gone, err := mv.term.Store().Read(level, read.Sequence, read.Position)
	if err != nil {
		source.queue.Stop(err)
		return letter, false
	}
	if gone {
		return letter, false
	}

	m := &stored.Message
	from, policy := mv.resolveDeadLetter(source, m)
	x.discarded = mv.discards(x, m, &policy)
	if x.discarded {
		return letter, true
	}
	x.target = policy.Queue
	return record.Enqueue{
		Queue:   mv.queues.Level(policy.Queue, m.Priority),
		Message: Build(&policy, from, m, read.Redeliveries, x.Cause, now),
	}, true
}

// discards reports whether the dead message x, whose content is m, is deleted without a dead letter.
func (mv *Mover) discards(x *deadMessage, m *record.Message, p *policy.DeadLetter) bool {
	if !p.Accepts(x.Expired(), !m.Transient) {
		return true
	}
	if x.d.name == p.Queue { // the message is already in its dead-letter queue
		return true
	}
	isExpiredLetter := x.Expired() && message.IsDeadLetter(m)
	return isExpiredLetter && mv.cfg.Policies.DeletesExpiredDeadLetters(x.d.name)
}

// resolveDeadLetter returns the original destination and the dead-letter policy of a message in the
// queue. A dead letter that leaves an individual dead-letter queue keeps its original destination.
func (mv *Mover) resolveDeadLetter(d *Source, m *record.Message) (from string, p policy.DeadLetter) {
	from = destination.QueueNamed(d.name).String()
	source := d.name
	subscription := ""
	if h := m.Headers; len(h) > 0 && h[0].Name == jms.HeaderDestination {
		from = h[0].Value // for a durable subscription, the original destination is the topic
	}
	if client, name, _, ok := destination.SplitDurable(d.name); ok {
		source = strings.TrimPrefix(from, destination.TopicPrefix)
		subscription = client + ":" + name
	}
	origin := message.HeaderIndex(m.Headers, failure.HeaderOrigin)
	if origin >= 0 && mv.cfg.Policies.IsIndividualDeadLetterQueue(d.name) {
		from = m.Headers[origin].Value
	}
	return from, d.policy.DeadLetter.Resolve(source, subscription)
}

// addDeadLetters adds the dead letters of one message, and the removal of their sources. If the store
// has no space for them, it parks the sources.
func (mv *Mover) addDeadLetters(p *proposal.Proposal, letters *message.CopyGroup, sources []*deadMessage) {
	id := letters.Body().ID
	from := make([]storage.Key, len(sources))
	for i, x := range sources {
		from[i] = x.key()
	}
	err := mv.queues.AddMoved(p, letters, from)
	for _, x := range sources {
		switch {
		case err == nil:
			mv.addRemoval(p, x)
		case errors.Is(err, brokererr.ErrFull):
			mv.park(x)
		default:
			mv.term.Logger().Error("cannot dead-letter a message; it remains in its queue and is not delivered",
				"queue", destination.Label(x.d.name), "message", id, "cause", err)
		}
	}
}

// addRemoval adds the record that removes the message.
func (mv *Mover) addRemoval(p *proposal.Proposal, x *deadMessage) {
	name := destination.Level(x.d.name, x.Message.Priority)
	p.Add(record.TypeAck, record.Ack{
		Queue:     name,
		Sequences: []record.Sequence{x.Message.Sequence},
	}.AppendTo, 64+len(name))
	p.Attach(proposal.ResourceFunc(func(o proposal.Outcome) { mv.endRemoval(x, o) }))
}

// endRemoval counts and logs a message if its removal was stored. After a temporary refusal it
// schedules a retry.
func (mv *Mover) endRemoval(x *deadMessage, o proposal.Outcome) {
	if o.End == proposal.Refused && !o.Permanent {
		x.d.queue.Update(func(q *queue.Queue) { q.ReturnDead([]queue.Dead{x.Dead}) })
	}
	if !o.Stored() {
		return
	}
	if x.Expired() {
		x.d.expired.Add(1)
	} else {
		x.d.deadLettered.Add(1)
	}
	log := mv.log
	if x.discarded {
		x.d.discarded.Add(1)
		if x.Expired() {
			return // the counter of expired messages is sufficient
		}
		log = mv.cfg.DropLog
	}
	mv.cfg.OnLoss(x.d.name, x.target, x.Cause)
	log.Add(destination.LogName(x.d.name), x.Text)
}
