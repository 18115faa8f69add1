package broker

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"baton/node/admin/adminapi"
	"baton/node/broker/destination"
	"baton/store/record"
)

// Errors of what operators ask for.
var (
	// ErrNoQueue means that there is no such queue.
	ErrNoQueue = errors.New("no such queue")
	// ErrNoSubscription means that there is no such durable subscription.
	ErrNoSubscription = errors.New("no such durable subscription")
	// ErrInUse means that a queue or a subscription is not to be deleted.
	ErrInUse = errors.New("it is in use")
	// ErrRef means that a text names no message.
	ErrRef = errors.New("no name of a message: it is a priority from 0 to 9, a dash and a sequence")
)

const (
	operateRecords = 256     // messages of one batch of an operator's work
	operateBytes   = 1 << 20 // the same, bytes
)

// Admin carries out operator requests on a broker: listing, browsing, purging, moving, pausing and
// deleting. It does no authorization. It is safe for concurrent use. The progress of a bulk
// request is kept in its own batch, so requests do not wait for each other.
type Admin struct {
	b      *Broker
	store  *storeReader
	queues *queueTable
}

// Admin returns the administration interface of b.
func (b *Broker) Admin() *Admin { return b.admin }

// ref names a message of a queue, among all of its levels.
type ref struct {
	priority uint8
	seq      record.Sequence
}

func (r ref) String() string { return fmt.Sprintf("%d-%d", r.priority, r.seq) }

func parseRef(s string) (ref, error) {
	p, n, ok := strings.Cut(s, "-")
	seq, err := strconv.ParseUint(n, 10, 64)
	if !ok || err != nil || len(p) != 1 || p[0] < '0' || p[0] > '9' {
		return ref{}, fmt.Errorf("%q is %w", s, ErrRef)
	}
	return ref{p[0] - '0', record.Sequence(seq)}, nil
}

func parseRefs(texts []string) (refs []ref, err error) {
	for _, s := range texts {
		r, err := parseRef(s)
		if err != nil {
			return nil, err
		}
		refs = append(refs, r)
	}
	return refs, nil
}

func queueOf(name string) destination.Destination {
	return destination.Destination{Kind: destination.Queue, Name: name}
}

// checkQueue refuses what is not the name of one queue that clients can use.
func checkQueue(name string) error {
	pattern, err := destination.CheckName(name)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrDestination, err)
	}
	if pattern {
		return fmt.Errorf("%w: %q stands for many queues", ErrDestination, name)
	}
	return nil
}

// DeleteQueue proposes to remove a queue, and returns when that is committed:
// the queue is gone when it is applied, if no message came meanwhile. Errors:
// ErrNoQueue, ErrInUse, those of a Proposer, of ctx, ErrClosed.
func (a *Admin) DeleteQueue(ctx context.Context, name string) error {
	a.b.cfg.CatchUp()
	levels, err := a.store.indexLevels(name)
	if err != nil {
		return err
	}
	p := &proposal{}
	for _, l := range levels {
		if l.Depth > 0 {
			return fmt.Errorf("%w: the queue holds messages, purge it first", ErrInUse)
		}
		p.add(record.TypeDeleteQueue, record.DeleteQueue{Queue: l.Name}.AppendTo, 256)
	}
	if a.store.isPaused(name) { // one of the same name that comes later is not
		p.add(record.TypePause, record.Pause{Queue: name}.AppendTo, 256)
	}
	if d := a.queues.find(name); d != nil {
		if consumers := d.consumed(); consumers > 0 {
			return fmt.Errorf("%w: the queue has %d consumers", ErrInUse, consumers)
		}
	}
	scheduled := "" // would make it anew
	if err := a.b.scheduler.forEach(Due{}, func(_ Due, s Scheduled) bool {
		if is, _ := s.sendsTo(name); is {
			scheduled = s.Message.ID
		}
		return scheduled == ""
	}); err != nil {
		return err
	}
	if scheduled != "" {
		return fmt.Errorf("%w: a message is scheduled for the queue, remove it first: %s", ErrInUse, scheduled)
	}
	return a.b.proposeAndWait(ctx, p).Err()
}

// Publish puts a message into a queue. It returns the id of the message when
// it is committed. Unlike a session's it does not wait for room. Errors:
// ErrDestination, ErrMessageSize, ErrFull, those of a Proposer, of ctx, ErrClosed.
func (a *Admin) Publish(ctx context.Context, queue string, m record.Message) (string, error) {
	if err := checkQueue(queue); err != nil {
		return "", err
	}
	if err := checkSize(&m); err != nil {
		return "", err
	}
	m.ID = a.b.nextID(nil)
	if m.Timestamp == 0 {
		m.Timestamp = a.b.cfg.Now().UnixMilli()
	}
	r, p := newRouter(a.b, nil), &proposal{}
	err := r.route([]destination.Destination{queueOf(queue)}, &m)
	if err == nil {
		err = r.addTo(p, m, 0)
	}
	if err == nil {
		err = a.b.reserve(p, r.rooms, true, nil, nil)
	}
	if err != nil {
		return "", err
	}
	return m.ID, a.b.proposeAndWait(ctx, p).Err()
}

// Purge removes all messages that are in a queue when it begins, but for those
// that consumers have. tell hears how far it is. Errors are as of DeleteQueue;
// what was removed by then stays so.
func (a *Admin) Purge(ctx context.Context, name string, tell func(adminapi.Progress)) (adminapi.Progress, error) {
	return a.Remove(ctx, name, nil, tell)
}

// Remove is Purge for those messages that refs name; nil means all. Errors are as
// of Purge, and ErrRef.
func (a *Admin) Remove(ctx context.Context, name string, refs []string, tell func(adminapi.Progress)) (adminapi.Progress, error) {
	picked, err := parseRefs(refs)
	if err != nil {
		return adminapi.Progress{}, err
	}
	return a.each(ctx, name, picked, tell, func(w *operation, r ref, e Entry) error {
		w.remove(r, e)
		return nil
	})
}

// Move puts messages of a queue into another one, or, with to "", to where they
// came from before they became dead letters. refs names them, nil means all
// that are there when it begins. Each is moved as a whole or not at all; the
// limits of the other queue do not hold it up. A message keeps its ID, original
// destination, failure cause and redelivered flag. Errors are as of Purge, and
// ErrRef, ErrDestination.
func (a *Admin) Move(ctx context.Context, name, to string, refs []string, tell func(adminapi.Progress)) (adminapi.Progress, error) {
	if to != "" {
		if err := checkQueue(to); err != nil {
			return adminapi.Progress{}, err
		}
		if to == name {
			return adminapi.Progress{}, fmt.Errorf("%w (the messages are in it already)", ErrDestination)
		}
	}
	picked, err := parseRefs(refs)
	if err != nil {
		return adminapi.Progress{}, err
	}
	return a.each(ctx, name, picked, tell, func(w *operation, r ref, e Entry) error { return a.moveOne(w, to, r, e) })
}

// moveOne adds the move of a message to a batch.
func (a *Admin) moveOne(w *operation, to string, r ref, e Entry) error {
	old, gone, err := a.store.read(w.levelName(r.priority), e.Sequence, e.Position)
	if err != nil || gone {
		return err
	}
	m := old.Message
	if to == "" {
		var why string
		if to, why = origin(&m); why != "" || to == w.name {
			w.keep("some messages do not say which queue they came from: name the one to move them to")
			return nil
		}
	}
	removed, ok := w.remove(r, e)
	if !ok {
		return nil
	}
	if i := headerIndex(m.Headers, headerDestination); i >= 0 { // a topic's copy becomes a queue message
		topic := m.Headers[i].Value
		if m.Headers = withoutHeader(m.Headers, headerDestination); headerIndex(m.Headers, HeaderOriginalDestination) < 0 {
			m.Headers = append(m.Headers, record.HeaderField{Name: HeaderOriginalDestination, Value: topic})
		}
	}
	addRedeliveryFlags(&m, removed.redelivered, removed.inherited)
	// The redelivery count starts again, so the other queue grants its full number of attempts.
	m.Deadline, m.Redeliveries, m.DedupID = a.b.expiry(a.b.policyFor(queueOf(to)), &m), 0, ""
	w.enqueue(to, m)
	return nil
}

// origin is the queue that a dead letter came from; why says that it is not
// known.
func origin(m *record.Message) (queue, why string) {
	for _, h := range m.Headers {
		if name, ok := strings.CutPrefix(h.Value, "/queue/"); ok && h.Name == HeaderOriginalDestination && checkQueue(name) == nil {
			return name, ""
		}
	}
	return "", "it has no header " + HeaderOriginalDestination
}

// DurableSubscriptions returns the durable subscriptions, by client id and name.
// One without a client id is that of a queue which consumes a virtual topic.
func (a *Admin) DurableSubscriptions() []adminapi.Subscription {
	list := a.store.index.Subscriptions()
	out := make([]adminapi.Subscription, len(list))
	for i, d := range list {
		queue := a.b.durables.newDurable(d).queue
		out[i] = adminapi.Subscription{ClientID: d.ClientID, Name: d.Name, Selector: d.Selector, NoLocal: d.NoLocal, Queue: queue,
			Destination: destination.Destination{Kind: destination.Topic, Name: d.Destination}.String()}
		if d := a.queues.find(queue); d != nil {
			out[i].Consumers = d.consumed()
		}
		levels, _ := a.store.indexLevels(queue) // none if nothing was ever published to it
		for _, l := range levels {
			out[i].Depth += l.Depth
		}
	}
	return out
}

// RemoveDurable removes a durable subscription that no consumer uses, and
// returns when that is committed. The messages in its queue go by and by. The client "-" is
// that of a virtual topic's consumers, whose queues stay.
// Errors: ErrNoSubscription, ErrInUse, those of a Proposer, of ctx, ErrClosed.
func (a *Admin) RemoveDurable(ctx context.Context, client, name string) error {
	id := durableID{client, name}
	if client == "-" && a.b.durables.find(id) == nil {
		id.client = ""
	}
	if client == "" || a.b.durables.find(id) == nil {
		return fmt.Errorf("%w: %q of client %q", ErrNoSubscription, name, client)
	}
	if !a.b.durables.acquire(id) {
		return fmt.Errorf("%w: a consumer has the subscription %q of client %q", ErrInUse, name, client)
	}
	defer a.b.durables.release(id)
	p := &proposal{}
	p.add(record.TypeUnsubscribe, record.Unsubscribe{ClientID: id.client, Name: name}.AppendTo, 256)
	return a.b.proposeAndWait(ctx, p).Err()
}

// PauseQueue stops the deliveries from a queue, or lets them go on, and returns
// when that is committed: every later leader keeps to it. Producers are not
// concerned, and consumers keep what they have. Errors: ErrDestination, ErrNoQueue,
// those of a Proposer, of ctx, ErrClosed.
func (a *Admin) PauseQueue(ctx context.Context, name string, paused bool) error {
	if err := checkQueue(name); err != nil {
		return err
	}
	a.b.cfg.CatchUp()
	if a.store.isPaused(name) == paused {
		return nil
	}
	if _, err := a.store.indexLevels(name); err != nil && paused && a.queues.find(name) == nil {
		return err
	}
	p := &proposal{}
	p.add(record.TypePause, record.Pause{Queue: name, Paused: paused}.AppendTo, 64+len(name))
	if err := a.b.proposeAndWait(ctx, p).Err(); err != nil {
		return fmt.Errorf("queue %q: %w", name, err)
	}
	return nil
}

// DecidePrepared is Decide for an operator, whoever has prepared the transaction: its
// coordinator is lost. It returns when the outcome is known. Errors: ErrTransaction,
// those of a Proposer, of ctx, ErrClosed.
func (a *Admin) DecidePrepared(ctx context.Context, id string, commit bool) error {
	p, err := a.b.xa.decide(ctx, a.b.xa.find(id), id, commit)
	if err != nil {
		return err
	}
	return a.b.proposeAndWait(ctx, p).Err()
}

// Prepared returns the prepared XA transactions that await a decision, oldest first.
func (a *Admin) Prepared() []adminapi.Transaction { return a.b.xa.list() }
