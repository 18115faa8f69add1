package broker

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"

	"baton/node/broker/advisory"
	"baton/node/broker/destination"
	"baton/node/broker/limit"
	"baton/node/broker/proposal"
	"baton/node/broker/route"
	"baton/node/broker/selector"
	"baton/node/broker/topicindex"
	"baton/node/broker/worklist"
	"baton/store/index"
	"baton/store/record"
)

type durableID struct{ client, name string }

// A durable is a committed durable subscription. Its queue collects the topic's messages even while
// the client is disconnected. A subscription without a client ID represents a consumer group of a
// virtual topic. It is named after the group's queue.
type durable struct {
	record.Subscribe
	queue     string
	topics    []destination.Destination // the parts of Destination
	selector  *selector.Selector
	groups    []route.Group // the topics and route targets of a consumer group
	idleTimer *idleTimer    // nil unless an offline or inactive timeout applies; set under durables.mu
}

func (ds *durables) newDurable(d index.Subscription) *durable {
	x := &durable{Subscribe: d.Subscribe, queue: d.Name}
	for name := range strings.SplitSeq(d.Destination, ",") {
		x.topics = append(x.topics, destination.TopicNamed(name))
	}
	if d.ClientID != "" {
		x.queue = destination.Durable(d.ClientID, d.Name, uint64(d.Position))
	} else {
		x.groups = ds.b.cfg.Routes.Groups(d.Name)
	}
	if d.Selector != "" {
		var err error
		// A parse error is unexpected, because the selector was validated before it was stored.
		if x.selector, err = selector.Parse(d.Selector); err != nil {
			ds.b.cfg.Logger.Error("invalid selector ignored; the durable subscription receives all messages",
				"client", d.ClientID, "subscription", d.Name, "cause", err)
		}
	}
	return x
}

func (d *durable) acceptsMessage(from *Session, m *topicindex.Selection) bool {
	if d.NoLocal && from != nil && from.user.ClientID == d.ClientID && (d.Owner == "" || d.Owner == from.user.Login) {
		return false
	}
	return m.Matches(d.selector)
}

// durables is the table of committed durable subscriptions. It also deletes the queues of
// subscriptions that no longer exist.
type durables struct {
	b      *Broker
	purges *worklist.List[string] // names of queues for runPurges

	mu      sync.RWMutex // guards the fields below
	byID    map[durableID]*durable
	byTopic topicindex.Table[*durable]                       // excludes consumer groups
	groups  map[*route.Target]*destination.Tree[route.Group] // consumer groups by topic
	inUse   map[durableID]bool                               // true while a subscription is consumed or changed
	changes map[durableID]*pendingChange                     // records that are proposed but not applied
	members map[string]int                                   // number of consumers by consumer group
}

// loadDurables builds the table from the stored subscriptions. It must run before queues are
// loaded, because the policy of a subscription's queue depends on its topic.
func loadDurables(b *Broker, stored []index.Subscription) *durables {
	ds := &durables{b: b, purges: worklist.New[string](), byID: make(map[durableID]*durable, len(stored)),
		inUse: map[durableID]bool{}, changes: map[durableID]*pendingChange{}, members: map[string]int{},
		groups: map[*route.Target]*destination.Tree[route.Group]{}}
	for _, t := range b.cfg.Routes.GroupTargets() {
		ds.groups[t] = &destination.Tree[route.Group]{}
	}
	for _, d := range stored {
		ds.putSubscription(d)
	}
	ds.warnUnroutedGroups()
	return ds
}

func (ds *durables) putSubscription(stored index.Subscription) {
	d := ds.newDurable(stored)
	if old, _ := ds.swapSubscription(durableID{d.ClientID, d.Name}, d); old != nil && old.queue != d.queue {
		ds.schedulePurge(old.queue)
	}
}

// removeSubscription drops a subscription whose deletion is committed. A virtual topic's queue is
// kept.
func (ds *durables) removeSubscription(id durableID) {
	old, cause := ds.swapSubscription(id, nil)
	if old == nil {
		return
	}
	if cause == byTimeout {
		ds.reportExpiry(old)
	}
	if destination.Internal(old.queue) {
		ds.schedulePurge(old.queue)
	}
}

// swapSubscription replaces a subscription and returns the previous one. Either may be nil. It
// ends the subscription's pending change and returns its cause.
func (ds *durables) swapSubscription(id durableID, d *durable) (old *durable, cause changeCause) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if old = ds.byID[id]; old != nil {
		ds.unindexSubscription(old)
		delete(ds.byID, id)
		old.idleTimer.stop()
	}
	if d != nil {
		ds.byID[id], d.idleTimer = d, ds.newOfflineTimer(d)
		ds.indexSubscription(d)
		for _, topic := range d.topics {
			ds.b.directory.addReference(topic, nil)
		}
	}
	if old != nil { // must follow addReference, so that a replacement does not remove the topic
		for _, topic := range old.topics {
			ds.b.directory.removeReference(topic)
		}
	}
	return old, ds.endChangeLocked(id)
}

func (ds *durables) stopTimers() {
	ds.mu.RLock()
	defer ds.mu.RUnlock()
	for _, d := range ds.byID {
		d.idleTimer.stop()
	}
}

func (ds *durables) findByID(id durableID) *durable {
	ds.mu.RLock()
	defer ds.mu.RUnlock()
	return ds.byID[id]
}

// findByQueue returns the subscription that owns a queue, or nil. It also reports whether the queue
// belonged to a subscription that was deleted or replaced.
func (ds *durables) findByQueue(queue string) (d *durable, abandoned bool) {
	client, name, _, ok := destination.SplitDurable(queue)
	if !ok {
		return nil, false
	}
	if d := ds.findByID(durableID{client, name}); d != nil && d.queue == queue {
		return d, false
	}
	return nil, true
}

// appendTargets appends a copy of t for the queue of each durable subscription that receives m from a
// topic.
func (ds *durables) appendTargets(targets []target, from *Session, topic destination.Destination, m *record.Message, t target) []target {
	ds.mu.RLock()
	defer ds.mu.RUnlock()
	selected := new(topicindex.Select(m, cmp.Or(t.original, t.topic), &ds.b.evaluations))
	seen := map[*durable]bool{} // overlapping patterns of one subscription must not cause duplicates
	for x := range ds.byTopic.Candidates(topic.Name, selected) {
		if len(x.topics) > 1 {
			if seen[x] {
				continue
			}
			seen[x] = true
		}
		if x.acceptsMessage(from, selected) {
			t.queue = x.queue
			targets = append(targets, t)
		}
	}
	return targets
}

// acquire locks a subscription for a client and returns it, or nil if it does not exist yet. A
// client that may not use the subscription never holds the lock, so it cannot block the owner.
// acquire waits for a change that is in progress. Errors: ErrDestination, ErrClosed, and errors
// from [Permissions].
func (ds *durables) acquire(s *Session, id durableID) (*durable, error) {
	for {
		d, changing, err := ds.tryAcquire(s, id)
		if changing == nil {
			return d, err
		}
		if err := awaitChange(s, changing); err != nil {
			return nil, err
		}
	}
}

// tryAcquire is like acquire, but does not wait. During a change, it does not acquire the
// subscription, and returns a channel that is closed when the change ends.
func (ds *durables) tryAcquire(s *Session, id durableID) (d *durable, changing <-chan struct{}, err error) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	d = ds.byID[id]
	if err := s.mayUseDurable(d); err != nil {
		return nil, nil, err
	}
	if change := ds.changes[id]; change != nil {
		return nil, change.done, nil
	}
	if ds.inUse[id] {
		return nil, nil, fmt.Errorf("%w: the durable subscription %q of client %q is in use", ErrDestination, id.name, id.client)
	}
	ds.inUse[id] = true
	return d, nil, nil
}

func (ds *durables) release(id durableID) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	delete(ds.inUse, id)
	if d := ds.byID[id]; d != nil {
		d.idleTimer.restart()
	}
}

// SetClientID sets the client ID under which the session's durable subscriptions are stored.
func (s *Session) SetClientID(client string) { s.user.ClientID = client }

// subscribe creates or resumes a durable subscription and waits for the commit. Errors:
// ErrDestination, ErrClosed, and errors from the Proposer.
func (ds *durables) subscribe(s *Session, o *SubscribeOptions) (queueBinding, error) {
	if err := s.checkDurable(o.Durable); err != nil {
		return queueBinding{}, err
	}
	topics, err := joinTopics(o.From)
	if err != nil {
		return queueBinding{}, err
	}
	want := record.Subscribe{ClientID: s.user.ClientID, Name: o.Durable, Destination: topics, NoLocal: o.NoLocal}
	if o.Selector != nil {
		want.Selector = o.Selector.String()
	}
	id := durableID{s.user.ClientID, o.Durable}
	was, err := ds.acquire(s, id)
	if err != nil {
		return queueBinding{}, err
	}
	if was != nil {
		want.Owner = was.Owner
	} else if !s.user.Anonymous {
		want.Owner = s.user.Login
	}
	// The prefix depends on the protocol and the configuration. Its change must not delete messages.
	if was != nil && strings.TrimPrefix(was.Selector, selector.ConvertPrefix) == strings.TrimPrefix(want.Selector, selector.ConvertPrefix) {
		want.Selector = was.Selector
	}
	name, err := ds.ensureSubscription(s, want)
	if err == nil && (was == nil || was.Subscribe != want) {
		s.auditChange("subscribe", fmt.Sprintf("%s %s to %s", id.client, id.name, destination.Join(o.From)), nil)
	}
	if err != nil {
		ds.release(id)
		return queueBinding{}, err
	}
	return queueBinding{
		open:  func() *dispatcher { return s.b.queues.findOrAdd(name) },
		close: func() { ds.release(id) },
	}, nil
}

// joinTopics returns the stored form of a durable subscription's topics, a comma-separated list of
// names. The list has the length limit of one name, which bounds the memory of a subscription. Error:
// ErrDestination.
func joinTopics(from []destination.Destination) (string, error) {
	var names []string
	for _, d := range from {
		switch {
		case d.Kind != destination.Topic:
			return "", fmt.Errorf("%w: a durable subscription requires topics that are not temporary", ErrDestination)
		case advisory.IsTopic(d):
			return "", fmt.Errorf("%w: a subscription to an advisory topic cannot be durable", ErrDestination)
		}
		names = append(names, d.Name)
	}
	list := strings.Join(names, ",")
	if len(list) > destination.NameMax {
		return "", limit.Errorf(limit.Fixed, "%w: the topic names of a durable subscription total %d bytes, limit %d; use a wildcard or several subscriptions", ErrDestination, len(list), destination.NameMax)
	}
	return list, nil
}

func (s *Session) checkDurable(name string) error {
	if s.user.ClientID == "" {
		return fmt.Errorf("%w: a durable subscription requires a client ID; in STOMP, set the client-id header of CONNECT", ErrDestination)
	}
	if err := destination.CheckIdentity("client ID", s.user.ClientID); err != nil {
		return err
	}
	return destination.CheckIdentity("subscription name", name)
}

// ensureSubscription creates or replaces a subscription unless an identical one exists. It returns
// the queue name after the record is applied.
func (ds *durables) ensureSubscription(s *Session, want record.Subscribe) (queue string, err error) {
	id := durableID{want.ClientID, want.Name}
	for {
		ds.mu.RLock()
		d, change, n := ds.byID[id], ds.changes[id], len(ds.byID)
		ds.mu.RUnlock()
		if d != nil && change != nil { // the change may remove d
			if err := awaitChange(s, change.done); err != nil {
				return "", err
			}
			continue
		}
		if d != nil && d.Subscribe == want {
			return d.queue, nil
		}
		if d == nil && n >= s.b.cfg.Durables {
			return "", limit.Errorf("--max-durable-subscriptions", "%w: the cluster already has the maximum of %d durable subscriptions; remove unused ones with \"baton subscription delete\"", ErrDestination, n)
		}
		if err := ds.proposeRecord(s, id, record.TypeSubscribe, want.AppendTo); err != nil {
			return "", err
		}
	}
}

// DeleteDurable deletes a durable subscription of this client, with its messages. Its consumer must
// be closed first. Errors: ErrDestination, ErrClosed, and errors from the Proposer.
func (s *Session) DeleteDurable(name string) error { return s.b.durables.unsubscribe(s, name) }

func (ds *durables) unsubscribe(s *Session, name string) error {
	if err := s.checkDurable(name); err != nil {
		return err
	}
	id := durableID{s.user.ClientID, name}
	d, err := ds.acquire(s, id)
	if err != nil {
		return err
	}
	defer ds.release(id)
	if d == nil {
		return fmt.Errorf("%w: client %q has no durable subscription %q", ErrDestination, id.client, id.name)
	}
	err = ds.proposeRecord(s, id, record.TypeUnsubscribe, record.Unsubscribe{ClientID: id.client, Name: id.name}.AppendTo)
	if err == nil {
		s.auditChange("unsubscribe", id.client+" "+id.name, nil)
	}
	return err
}

// proposeRecord proposes a subscribe or unsubscribe record after the session's earlier operations,
// and waits until it is applied.
func (ds *durables) proposeRecord(s *Session, id durableID, typ record.Type, encode func([]byte) []byte) error {
	if err := s.Flush(); err != nil {
		return err
	}
	p, got := newBatch(), Outcome{}
	p.Add(typ, encode, 256)
	applied := ds.beginChange(&p.Proposal, id)
	p.Attach(proposal.ResourceFunc(func(o Outcome) { got = o }))
	if err := s.submitProposal(p, nil); err != nil {
		return err
	}
	if err := s.Drain(); err != nil {
		return err
	}
	if got.End != Committed {
		return got.Err()
	}
	return awaitChange(s, applied)
}

// purgeStep is the maximum number of messages that one purge batch removes.
const purgeStep = 1024

// schedulePurge schedules deleteQueue for a queue. It does not block.
func (ds *durables) schedulePurge(queue string) { ds.purges.Add(queue) }

// purgeAbandoned schedules the purges that earlier leaders did not finish.
func (ds *durables) purgeAbandoned() {
	for _, name := range slices.Concat(ds.b.queues.findStored(destination.Internal), ds.b.store.Index().Paused()) {
		if _, abandoned := ds.findByQueue(name); abandoned {
			ds.schedulePurge(name)
		}
	}
}

// runPurges deletes the queues of removed durable subscriptions, one at a time.
func (ds *durables) runPurges() {
	ds.purges.Run(ds.b.term.Context(), math.MaxInt, func(names []string) bool {
		slices.Sort(names)
		return !slices.ContainsFunc(slices.Compact(names), func(name string) bool { return !ds.deleteQueue(name) })
	})
}

// deleteQueue empties and deletes all priority levels of a removed subscription's queue. It returns
// false if the leadership has ended.
func (ds *durables) deleteQueue(queue string) bool {
	if d := ds.b.queues.find(queue); d != nil { // a message that is still in flight must trigger another purge
		d.mu.Lock()
		d.abandoned = true
		d.mu.Unlock()
	}
	if ds.b.store.IsPaused(queue) {
		p := &proposal.Proposal{}
		p.Add(record.TypePause, record.Pause{Queue: queue}.AppendTo, 64+len(queue))
		if ds.b.term.CommitBackground(p).End == Deposed {
			return false
		}
	}
	for priority := range uint8(10) {
		name := destination.Level(queue, priority)
		if _, ok := ds.b.store.Index().Queue(name); !ok {
			continue
		}
		for {
			found, err := ds.b.store.Index().Scan(name, 1, purgeStep)
			if err != nil {
				ds.b.term.Fail(fmt.Errorf("cannot purge queue %q: %w", destination.Label(name), err))
				return true // the next leader retries the purge
			}
			p, size := &proposal.Proposal{}, 64+len(name)+6*len(found)
			if len(found) == 0 {
				p.Add(record.TypeDeleteQueue, record.DeleteQueue{Queue: name}.AppendTo, size)
			} else {
				ack := record.Ack{Queue: name}
				for _, e := range found {
					ack.Sequences = append(ack.Sequences, e.Sequence)
				}
				p.Add(record.TypeAck, ack.AppendTo, size)
			}
			o := ds.b.term.CommitBackground(p)
			if o.End == Deposed {
				return false
			}
			if o.Permanent || o.Stored() && len(found) == 0 {
				break
			}
		}
	}
	return true
}
