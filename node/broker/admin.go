package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"baton/node/admin/adminapi"
	"baton/node/broker/destination"
	"baton/node/broker/failure"
	"baton/node/broker/jms"
	"baton/node/broker/message"
	"baton/node/broker/proposal"
	"baton/node/broker/storage"
	"baton/store/index"
	"baton/store/record"
)

const (
	bulkRecords = 256     // maximum messages per batch of a bulk request
	bulkBytes   = 1 << 20 // maximum bytes per batch of a bulk request
)

// Admin carries out operator requests on a broker: listing, browsing, purging, moving, pausing and
// deleting. It does no authorization. It names queues as [destination.Label] does. It is safe for
// concurrent use, and bulk requests do not block each other.
type Admin struct {
	b      *Broker
	store  *storage.Reader
	queues *queueTable
}

// Admin returns the administration interface of b.
func (b *Broker) Admin() *Admin { return b.admin }

// A messageRef identifies a message in a queue by priority and sequence.
type messageRef struct {
	priority uint8
	seq      record.Sequence
}

func (r messageRef) String() string { return fmt.Sprintf("%d-%d", r.priority, r.seq) }

func parseRef(s string) (messageRef, error) {
	p, n, ok := strings.Cut(s, "-")
	seq, err := strconv.ParseUint(n, 10, 64)
	if !ok || err != nil || len(p) != 1 || p[0] < '0' || p[0] > '9' {
		return messageRef{}, fmt.Errorf("%q is %w", s, ErrRef)
	}
	return messageRef{p[0] - '0', record.Sequence(seq)}, nil
}

func parseRefs(texts []string) (refs []messageRef, err error) {
	for _, s := range texts {
		r, err := parseRef(s)
		if err != nil {
			return nil, err
		}
		refs = append(refs, r)
	}
	return refs, nil
}

// checkQueue returns ErrDestination unless name is the valid name of a single queue.
func (b *Broker) checkQueue(name string) error {
	if _, err := destination.CheckName(name); err != nil {
		return fmt.Errorf("%w: %w", ErrDestination, err)
	}
	if !b.isQueueName(name) {
		return fmt.Errorf("%w: %q is a wildcard; specify a single queue", ErrDestination, name)
	}
	return nil
}

// storedName returns the name under which the log stores a queue. It differs from the given name
// only for an existing durable subscription.
func (a *Admin) storedName(name string) string {
	if client, subscription, ok := destination.ParseLabel(name); ok {
		if d := a.b.durables.findByID(durableID{client, subscription}); d != nil {
			return d.queue
		}
	}
	return name
}

// Publish sends a message to a queue and returns its ID after the commit. Unlike [Session.Send], it
// fails immediately if the queue or a target of its routes is full. m.DedupID must be the result of
// record.ScopeDedupID. Errors: ErrDestination,
// ErrMessageSize, ErrFull, ErrClosed, and errors from the Proposer and ctx.
func (a *Admin) Publish(ctx context.Context, queue string, m record.Message) (string, error) {
	if err := a.b.checkQueue(queue); err != nil {
		return "", err
	}
	if origin, routed := a.b.routedOrigin(&m); routed {
		message.MarkUnrouted(&m, origin)
	}
	if err := message.CheckSize(&m); err != nil {
		return "", err
	}
	m.ID = a.b.term.NextID(nil)
	if m.Timestamp == 0 {
		m.Timestamp = a.b.cfg.Now().UnixMilli()
	}
	r, p := newRouter(a.b, nil), newBatch()
	defer r.reset()
	err := r.resolveTargets([]destination.Destination{destination.QueueNamed(queue)}, &m)
	if err == nil {
		err = r.addTo(p, m, 0)
	}
	if err == nil {
		err = a.b.reserveCapacity(p, r.rooms, len(r.targets) > 0, nil, nil)
	}
	if err != nil {
		p.End(proposal.Canceled)
		return "", err
	}
	p.Attach(proposal.ResourceFunc(func(Outcome) { a.b.publishInMemory(p.published) })) // a route may lead to a topic
	return m.ID, a.b.term.Commit(ctx, &p.Proposal).Err()
}

// Remove removes the referenced messages from a queue, except those delivered to consumers. If refs
// is nil, it purges all messages present at the start of the call. The optional progress callback
// runs after each full batch. An error does not undo earlier batches. Errors: ErrNoQueue, ErrRef,
// ErrClosed, and errors from the Proposer and ctx.
func (a *Admin) Remove(ctx context.Context, name string, refs []string, progress func(adminapi.Progress)) (adminapi.Progress, error) {
	return a.runBulk(ctx, name, refs, progress, func(w *bulkOperation, r messageRef, e Entry) error {
		w.removeMessage(r, e)
		return nil
	})
}

// Move moves messages to a target queue. If the target is "", each dead letter returns to its
// original queue. If refs is nil, it moves all messages present at the start of the call. Each
// message moves atomically and ignores the target's limits. It keeps its ID, original destination,
// failure cause and redelivered flag. It is not routed, so the caller must authorize a target that
// has a route. Move returns the errors of Remove or ErrDestination.
func (a *Admin) Move(ctx context.Context, name, to string, refs []string, progress func(adminapi.Progress)) (adminapi.Progress, error) {
	if to != "" {
		if err := a.b.checkQueue(to); err != nil {
			return adminapi.Progress{}, err
		}
		if to == name {
			return adminapi.Progress{}, fmt.Errorf("%w: the source and the target are the same queue", ErrDestination)
		}
	}
	return a.runBulk(ctx, name, refs, progress, func(w *bulkOperation, r messageRef, e Entry) error { return a.moveOne(w, to, r, e) })
}

func (a *Admin) moveOne(w *bulkOperation, to string, r messageRef, e Entry) error {
	old, gone, err := a.store.Read(w.levelName(r.priority), e.Sequence, e.Position)
	if err != nil || gone {
		return err
	}
	m := old.Message
	if to == "" {
		if to = a.b.originalQueue(&m); to == "" || to == w.name {
			w.skipMessage("some messages have no original queue; specify a target queue")
			return nil
		}
		if message.IsUnrouted(&m, destination.QueueNamed(to)) {
			w.skipMessage("some messages have not passed the routes of their original queue; use baton queue forward to route them, or specify that queue as the target")
			return nil
		}
	}
	removed, ok := w.removeMessage(r, e)
	if !ok {
		return nil
	}
	message.UnmarkUnrouted(&m, destination.QueueNamed(to))
	if i := message.HeaderIndex(m.Headers, jms.HeaderDestination); i >= 0 { // a message from a durable subscription becomes a queue message
		topic := m.Headers[i].Value
		if m.Headers = message.WithoutHeader(m.Headers, jms.HeaderDestination); message.HeaderIndex(m.Headers, failure.HeaderOrigin) < 0 {
			m.Headers = append(m.Headers, record.HeaderField{Name: failure.HeaderOrigin, Value: topic})
		}
	}
	message.AddRedeliveryFlags(&m, removed.redelivered, removed.inherited)
	if message.IsDeadLetter(&m) && a.b.cfg.Policies.IsDeadLetterQueue(w.name) {
		m.Deadline = 0 // dead-letter.expiry applies only in the dead-letter queue
	}
	// Reset the redelivery count, so that the message gets all delivery attempts of the target
	// queue.
	m.Deadline, m.Redeliveries, m.DedupID = a.b.expiryFor(a.b.policyFor(destination.QueueNamed(to)), &m), 0, ""
	w.addEnqueue(to, m)
	return nil
}

// originalQueue returns the queue that a dead letter came from, or "" if it is unknown.
func (b *Broker) originalQueue(m *record.Message) string {
	for _, h := range m.Headers {
		if name, ok := strings.CutPrefix(h.Value, "/queue/"); ok && h.Name == failure.HeaderOrigin && b.checkQueue(name) == nil {
			return name
		}
	}
	return ""
}

// DurableSubscriptions returns the durable subscriptions, sorted by client ID and name. An entry
// without a client ID is a queue that consumes a virtual topic.
func (a *Admin) DurableSubscriptions() []adminapi.Subscription {
	list := a.store.Index().UnsortedSubscriptions()
	slices.SortFunc(list, func(x, y index.Subscription) int {
		return cmp.Or(cmp.Compare(x.ClientID, y.ClientID), cmp.Compare(x.Name, y.Name))
	})
	out := make([]adminapi.Subscription, len(list))
	for i, d := range list {
		x := a.b.durables.newDurable(d)
		queue := x.queue
		out[i] = adminapi.Subscription{ClientID: d.ClientID, Name: d.Name, Selector: d.Selector, NoLocal: d.NoLocal, Queue: destination.Label(queue),
			Destination: destination.Join(x.topics)}
		if d := a.queues.find(queue); d != nil {
			out[i].Consumers = d.countConsumers()
		}
		levels, _ := a.store.Levels(queue) // the queue does not exist before its first message
		out[i].Depth = storage.CountMessages(levels)
	}
	return out
}

// RemoveDurable deletes a durable subscription that has no consumer, and waits for the commit. Its
// messages are purged in the background. The client "-" selects a virtual topic subscription, whose
// queue is kept. Errors: ErrNoSubscription, ErrInUse, ErrClosed, and errors from the Proposer and
// ctx.
func (a *Admin) RemoveDurable(ctx context.Context, client, name string) error {
	id := durableID{client, name}
	if client == "-" && a.b.durables.findByID(id) == nil {
		id.client = ""
	}
	if client == "" || a.b.durables.findByID(id) == nil {
		return fmt.Errorf("%w: %q of client %q", ErrNoSubscription, name, client)
	}
	if err := a.checkUndeclared(name); err != nil && id.client == "" {
		return err
	}
	p, err := a.b.durables.beginRemoval(id)
	if err != nil {
		return err
	}
	return a.b.term.Commit(ctx, p).Err()
}

// PauseQueue pauses or resumes delivery from a queue and waits for the commit. The state survives a
// failover. Producers and messages already delivered are not affected. Errors: ErrDestination,
// ErrNoQueue, ErrClosed, and errors from the Proposer and ctx.
func (a *Admin) PauseQueue(ctx context.Context, name string, paused bool) error {
	if _, _, durable := destination.ParseLabel(name); !durable {
		if err := a.b.checkQueue(name); err != nil {
			return err
		}
	}
	a.b.store.CatchUp()
	stored := a.storedName(name)
	if a.store.IsPaused(stored) == paused {
		return nil
	}
	if _, err := a.indexLevels(stored); err != nil && paused && a.queues.find(stored) == nil {
		return err
	}
	p := &proposal.Proposal{}
	p.Add(record.TypePause, record.Pause{Queue: stored, Paused: paused}.AppendTo, 64+len(stored))
	if err := a.b.term.Commit(ctx, p).Err(); err != nil {
		return fmt.Errorf("queue %q: %w", name, err)
	}
	return nil
}

// DecidePrepared commits or rolls back any prepared transaction, for use when its coordinator is
// lost. It waits for the outcome. Errors: ErrTransaction, ErrClosed, and errors from the Proposer
// and ctx.
func (a *Admin) DecidePrepared(ctx context.Context, id string, commit bool) error {
	x, err := a.b.xa.findPrepared(id)
	if err != nil {
		return err
	}
	p, err := a.b.xa.decisionProposal(ctx, x, id, commit)
	if err != nil {
		return err
	}
	p.Attach(proposal.ResourceFunc(func(Outcome) { a.b.publishInMemory(p.published) }))
	return a.b.term.Commit(ctx, &p.Proposal).Err()
}

// Prepared returns the prepared XA transactions that await a decision, oldest first.
func (a *Admin) Prepared() []adminapi.Transaction { return a.b.xa.listPrepared() }

// ErrRef means that a message reference is malformed.
var ErrRef = errors.New("not a valid message reference: use PRIORITY-SEQUENCE, such as 4-17")
