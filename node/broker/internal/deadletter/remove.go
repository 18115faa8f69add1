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
	source *Source
	queue.Dead
	discarded bool   // the message is dropped instead of dead-lettered
	target    string // name of the dead-letter queue
}

// removeDead removes dead messages from their queues. The same batch adds them to their dead-letter
// queues if the policy keeps them. Copies of one message share their body there. removeDead returns
// false if the leadership has ended.
func (mv *Mover) removeDead(dead []deadMessage) bool {
	sorted, positions := sortByPosition(dead)
	messages := mv.term.Store().Prefetch(positions)
	p := newRemoval(sorted)
	now := mv.term.Now()        // with one time, the copies of a message get the same headers
	var group message.CopyGroup // dead letters of one message that are not in p yet
	var sources []*deadMessage
	nameBytes := 0 // size of the queue names that the group adds to the batch
	for i, m := range sorted {
		letter, ok := mv.readDead(m, messages, i, now)
		if !ok {
			continue
		}

		// Add the current group to the batch if it cannot take this letter.
		needsNewGroup := !m.discarded && !group.Accepts(&letter.Message)
		if needsNewGroup || nameBytes > message.GroupHeadersMax {
			mv.addDeadLetters(p, &group, sources)
			sources = sources[:0]
			nameBytes = 0
		}

		// Commit a full batch and start the next one.
		if p.IsFull(proposal.BackgroundBytes) {
			outcome := mv.term.CommitBackground(p)
			if outcome.End == proposal.Deposed {
				return false
			}
			p = newRemoval(sorted[i:])
		}

		// A discarded message needs only its removal. Any other message joins the group.
		if m.discarded {
			mv.addRemoval(p, m)
			continue
		}
		group.Add(letter.Queue, &letter.Message)
		sources = append(sources, m)
		nameBytes += len(m.source.name) + len(letter.Queue)
	}

	// Commit the last group and the last batch.
	if len(sources) > 0 {
		mv.addDeadLetters(p, &group, sources)
	}
	if p.Resources() == 0 { // each removal attaches a resource, so the batch removes nothing
		return true
	}
	outcome := mv.term.CommitBackground(p)
	return outcome.End != proposal.Deposed
}

// newRemoval returns an empty proposal with capacity for the removal of dead messages, up to the size of one batch.
func newRemoval(dead []*deadMessage) *proposal.Proposal {
	const overheadBytes = 384 // estimate for the headers of a dead letter and for the removal
	size := 0
	for i := 0; i < len(dead) && size < proposal.BackgroundBytes; i++ {
		size += dead[i].Size + overheadBytes
	}
	p := &proposal.Proposal{}
	p.EnsureBatch(min(size, proposal.BackgroundBytes))
	return p
}

// sortByPosition interleaves the messages of different queues in log order, which makes the
// references to a shared body adjacent. The messages of one queue keep their order. It also returns
// the position of each message.
func sortByPosition(dead []deadMessage) (sorted []*deadMessage, positions []record.Position) {
	// The sorted slots give only the order of the queues. Each slot takes the next message of its queue.
	type slot struct {
		source   *Source
		position record.Position
	}
	slots := make([]slot, len(dead))
	byQueue := map[*Source][]int{} // indexes in dead
	for i := range dead {
		x := &dead[i]
		// Compaction can change the position, so read it under the queue's lock.
		x.source.queue.View(func(*queue.Queue) { slots[i] = slot{x.source, x.Message.Position} })
		byQueue[x.source] = append(byQueue[x.source], i)
	}
	order := slices.Clone(slots)
	slices.SortFunc(order, func(x, y slot) int { return cmp.Compare(x.position, y.position) })
	sorted = make([]*deadMessage, len(dead))
	positions = make([]record.Position, len(dead))
	for i, s := range order {
		next := byQueue[s.source][0]
		byQueue[s.source] = byQueue[s.source][1:]
		sorted[i], positions[i] = &dead[next], slots[next].position
	}
	return sorted, positions
}

// readDead reads a dead message, which has index i in messages, and sets x.discarded and x.target. It returns the
// dead letter, unless the message is discarded. ok is false if a late ack has already removed the message, or if
// readDead has parked an unfiltered copy. readDead reports an unreadable message through Queue.Stop.
func (mv *Mover) readDead(x *deadMessage, messages *storage.Prefetcher, i int, now time.Time) (letter record.Enqueue, ok bool) {
	source := x.source
	var read queue.Read
	exists := false
	source.queue.View(func(q *queue.Queue) { read, exists = q.ReadDead(x.Dead) })
	if !exists {
		return letter, false
	}
	if x.Selection == queue.Unselected {
		x.discarded = true
		return letter, true
	}
	level := destination.Level(source.name, read.Priority)
	stored, gone, err := messages.Read(i, level, read.Sequence)
	if err != nil {
		source.queue.Stop(err)
		return letter, false
	}
	if gone {
		return letter, false
	}

	m := queue.WithoutUnfilteredMark(&stored.Message)
	from, policy := mv.resolveDeadLetter(source, m)
	x.discarded = mv.discards(x, m, &policy)
	if x.discarded {
		return letter, true
	}
	wasDelivered := !x.Expired() || read.Redeliveries > 0 // so a consumer has selected it
	if !wasDelivered && x.Selection == queue.Unchecked && queue.IsUnfiltered(&stored.Message) {
		x.Selection = queue.Undecided
		mv.park(x)
		return letter, false
	}
	x.target = policy.Queue
	letter.Queue = mv.queues.Level(policy.Queue, m.Priority)
	letter.Message = Build(&policy, from, m, read.Redeliveries, x.Cause, now)
	if subscription := mv.originalSubscription(source, m); subscription != "" {
		message.SetSubscription(&letter.Message, subscription)
	}
	return letter, true
}

// originalSubscription returns the queue of the durable subscription in which a message has failed, or "".
// Like the original destination, it does not change when a dead letter leaves an individual dead-letter queue.
func (mv *Mover) originalSubscription(source *Source, m *record.Message) string {
	if _, _, _, ok := destination.SplitDurable(source.name); ok {
		return source.name
	}
	if mv.cfg.Policies.IsIndividualDeadLetterQueue(source.name) {
		return message.SubscriptionOf(m)
	}
	return ""
}

// discards reports whether the dead message x, whose content is m, is deleted without a dead letter.
func (mv *Mover) discards(x *deadMessage, m *record.Message, p *policy.DeadLetter) bool {
	if !p.Accepts(x.Expired(), !m.NonPersistent) {
		return true
	}
	if x.source.name == p.Queue { // the message is already in its dead-letter queue
		return true
	}
	isExpiredLetter := x.Expired() && message.IsDeadLetter(m)
	return isExpiredLetter && mv.cfg.Policies.DeletesExpiredDeadLetters(x.source.name)
}

// resolveDeadLetter returns the original destination and the dead-letter policy of a message in the
// queue. A dead letter that leaves an individual dead-letter queue keeps its original destination.
func (mv *Mover) resolveDeadLetter(source *Source, m *record.Message) (from string, p policy.DeadLetter) {
	from = destination.QueueNamed(source.name).String()
	sourceName := source.name
	subscription := ""
	startsWithDestination := len(m.Headers) > 0 && m.Headers[0].Name == jms.HeaderDestination
	if startsWithDestination {
		from = m.Headers[0].Value // for a durable subscription, the original destination is the topic
	}
	if client, name, _, ok := destination.SplitDurable(source.name); ok {
		sourceName = strings.TrimPrefix(from, destination.TopicPrefix)
		subscription = client + ":" + name
	}
	origin := message.HeaderIndex(m.Headers, failure.HeaderOrigin)
	if origin >= 0 && mv.cfg.Policies.IsIndividualDeadLetterQueue(source.name) {
		from = m.Headers[origin].Value
	}
	return from, source.policy.DeadLetter.Resolve(sourceName, subscription)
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
				"queue", destination.Label(x.source.name), "message", id, "cause", err)
		}
	}
}

// addRemoval adds the record that removes a dead message from its queue. endRemoval receives the outcome.
func (mv *Mover) addRemoval(p *proposal.Proposal, x *deadMessage) {
	name := destination.Level(x.source.name, x.Message.Priority)
	ack := record.Ack{
		Queue:     name,
		Sequences: []record.Sequence{x.Message.Sequence},
	}
	const recordBytes = 64 // estimate
	sizeHint := recordBytes + len(name)
	p.Add(record.TypeAck, ack.AppendTo, sizeHint)
	p.Attach(proposal.ResourceFunc(func(o proposal.Outcome) { mv.endRemoval(x, o) }))
}

// endRemoval handles the outcome of the proposal that removes a dead message. After a temporary refusal, it
// returns the message to its queue for a retry. If the removal was stored, it updates the counters of the
// queue, calls Config.OnLoss and logs the message. An expired message that was discarded is only counted. An
// unfiltered copy that no selector matches is not counted.
func (mv *Mover) endRemoval(x *deadMessage, o proposal.Outcome) {
	if o.End == proposal.Refused && !o.Permanent {
		x.source.queue.Update(func(q *queue.Queue) { q.ReturnDead([]queue.Dead{x.Dead}) })
	}
	if !o.Stored() || x.Selection == queue.Unselected {
		return
	}
	if x.Expired() {
		x.source.expired.Add(1)
	} else {
		x.source.deadLettered.Add(1)
	}
	log := mv.log
	if x.discarded {
		x.source.discarded.Add(1)
		if x.Expired() {
			return // the counter of expired messages is sufficient
		}
		log = mv.cfg.DropLog
	}
	mv.cfg.OnLoss(x.source.name, x.target, x.Cause)
	log.Add(destination.LogName(x.source.name), x.Text)
}
