// Package durable manages durable subscriptions and the consumer groups of virtual topics.
//
// A durable subscription is a log record. Its queue name includes the position of that record, so a
// recreated subscription starts empty. The old queue is purged in the background. A removal is
// unconditional, so a returning client waits until the record is applied or refused. A record that
// only changes the owner names the position of the first record, and so keeps the queue.
//
// A consumer group is a Subscribe record without a client ID. It has exactly one queue. Each consumer
// of a selector-aware group also has a GroupSelector record. A [Filter] decides on the copies that a
// sender has stored without finishing the evaluation of a selector.
//
// The package owns the subscriptions, their pending changes and the selectors. It needs [Queues], a
// [Directory], the timers of package idle, and a [Session] per connection. It calls them without
// holding a lock, and never holds its two locks together.
package durable

import (
	"cmp"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"baton/node/broker/budget"
	"baton/node/broker/destination"
	"baton/node/broker/internal/access"
	"baton/node/broker/internal/idle"
	"baton/node/broker/internal/term"
	"baton/node/broker/internal/topicindex"
	"baton/node/broker/internal/worklist"
	"baton/node/broker/policy"
	"baton/node/broker/route"
	"baton/node/broker/selector"
	"baton/store/index"
	"baton/store/record"
)

// Queues gives access to the persistent queues of the subscriptions.
type Queues interface {
	// FindStored returns the names of the queues from earlier terms that satisfy a condition. It may
	// omit queues that are loaded.
	FindStored(wanted func(name string) bool) []string
	// CheckRoom returns ErrFull if a queue does not exist and cannot be created.
	CheckRoom(queue string) error
	// Abandon makes each further message in the queue trigger [Table.SchedulePurge].
	Abandon(queue string)
	// HasUnsettled reports whether a prepared transaction, an ack or a dead letter is in progress.
	HasUnsettled(queue string) bool
	// Activity reports whether a queue exists, and whether it or a wildcard that matches it is in use.
	Activity(queue string) (exists, active bool)
}

// A Directory lists the existing topics; see package directory.
type Directory interface {
	AddReference(d destination.Destination, audience *access.Audience)
	RemoveReference(d destination.Destination)
}

// Config configures a table. Only Policies may be nil.
type Config struct {
	Routes    *route.Table
	Policies  policy.Table
	Max       int           // maximum number of subscriptions, including consumer groups
	OnExpired func(Expired) // called when the removal of an offline subscription is applied

	SelectorMemory   *budget.Budget     // counts the stored selectors
	SelectorThrottle *selector.Throttle // limits the expensive evaluations of a Filter
}

// A Table holds the committed subscriptions. It is safe for concurrent use, but only the applier may
// call Subscribed and Unsubscribed.
type Table struct {
	term      *term.Term
	cfg       Config
	queues    Queues
	directory Directory
	timers    *idle.Remover
	selectors *selectorTable
	purges    *worklist.List[string] // names of queues for runPurges
	orphans   *worklist.List[key]    // subscriptions of generated client IDs whose connection has ended

	lastNumber atomic.Uint64 // of a subscription; changed while mu is held

	mu      sync.RWMutex // guards the fields below
	byID    map[key]*subscription
	weight  int                                              // sum of weightOf for byID
	byTopic topicindex.Table[*subscription]                  // excludes consumer groups
	groups  map[*route.Target]*destination.Tree[route.Group] // consumer groups by topic
	inUse   map[key]bool                                     // true while a subscription is consumed or changed
	changes map[key]*pendingChange                           // records that are proposed but not applied
	members map[string]int                                   // number of consumers by consumer group
}

// Load builds the table from the stored subscriptions. It schedules the removal of those with a generated
// client ID, whose connections have ended. It must run before queues are loaded, because the policy of a
// subscription's queue depends on its topic. The caller must call Start.
func Load(t *term.Term, cfg Config, queues Queues, dir Directory, timers *idle.Remover) *Table {
	stored := t.Store().Index().UnsortedSubscriptions()
	ds := &Table{
		term:      t,
		cfg:       cfg,
		queues:    queues,
		directory: dir,
		timers:    timers,
		purges:    worklist.New[string](),
		orphans:   worklist.New[key](),
		byID:      make(map[key]*subscription, len(stored)),
		inUse:     map[key]bool{},
		changes:   map[key]*pendingChange{},
		members:   map[string]int{},
		groups:    map[*route.Target]*destination.Tree[route.Group]{},
	}
	for _, target := range cfg.Routes.GroupTargets() {
		ds.groups[target] = &destination.Tree[route.Group]{}
	}

	loader := &selectorLoader{budget: cfg.SelectorMemory}
	for _, s := range stored {
		sub := ds.newSubscription(s)
		sub.compiled = loader.compile(sub.Selector, len(sub.topics))
		id := key{client: sub.ClientID, name: sub.Name}
		ds.swapSubscription(id, sub)
		if isGenerated(sub.ClientID) {
			ds.orphans.Add(id)
		}
	}
	ds.selectors = loadSelectors(t, cfg.Routes, stored, loader)
	loader.warnSkipped(t)
	ds.warnUnroutedGroups()
	return ds
}

// Start starts the goroutines that purge queues and store selectors.
func (ds *Table) Start() {
	ds.term.Go(ds.purgeAbandoned)
	ds.term.Go(ds.runPurges)
	ds.term.Go(ds.runOrphanRemovals)
	ds.term.Go(ds.selectors.runWrites)
	ds.term.Go(ds.selectors.expireInherited)
}

type key struct{ client, name string }

// A subscription is a committed durable subscription. Its queue collects the topic's messages even while
// the client is disconnected. A subscription without a client ID represents a consumer group of a
// virtual topic. It is named after the group's queue.
type subscription struct {
	record.Subscribe
	created   record.Position // position of the record that created the queue
	number    uint64          // rises with each new subscription; see View
	queue     string
	topics    []destination.Destination // the parts of Destination
	groups    []route.Group             // the topics and route targets of a consumer group
	idleTimer *idle.Timer               // nil unless an offline or inactive timeout applies
	// offlineSince is the time at which a consumer last left, or else at which this leader created the subscription. It is
	// zero if neither has happened in this term. Table.mu guards it.
	offlineSince time.Time
	// compiled is empty if Selector is empty or did not fit into the budget. The selector does not change
	// once the subscription is in the table. Table.mu guards the memory.
	compiled compiledSelector
}

// isGroupRecord reports whether a record describes a consumer group, which has no client ID.
func isGroupRecord(s *record.Subscribe) bool { return s.ClientID == "" }

// isGroup reports whether d is a consumer group of a virtual topic.
func (d *subscription) isGroup() bool { return isGroupRecord(&d.Subscribe) }

// queueName returns the name of the queue for a subscription that was created at this position. A consumer
// group is named after its queue.
func queueName(s *record.Subscribe, at record.Position) string {
	if isGroupRecord(s) {
		return s.Name
	}
	return destination.Durable(s.ClientID, s.Name, uint64(at))
}

// weightOf returns how often a subscription to a comma-separated list of topics counts against Config.Max.
// It counts once for every 16 levels, because each level of a name needs about 512 bytes in the topic index.
func weightOf(topics string) int {
	const levelsEach = 16
	separators := strings.Count(topics, ".") + strings.Count(topics, ",")
	return 1 + separators/levelsEach
}

// newSubscription returns the in-memory form of a stored subscription, without its compiled selector and idle
// timer.
func (ds *Table) newSubscription(stored index.Subscription) *subscription {
	created := cmp.Or(stored.Created, stored.Position)
	sub := &subscription{Subscribe: stored.Subscribe, created: created, queue: queueName(&stored.Subscribe, created)}
	for name := range strings.SplitSeq(stored.Destination, ",") {
		sub.topics = append(sub.topics, destination.TopicNamed(name))
	}
	if sub.isGroup() {
		sub.groups = ds.cfg.Routes.Groups(stored.Name)
	}
	return sub
}

// isUncompiled reports whether the subscription has a selector that senders cannot evaluate.
func (d *subscription) isUncompiled() bool { return d.Selector != "" && d.compiled.selector == nil }

// verdictFor reports whether the subscription receives a message from a sender, which may be nil. The verdict
// is Undecided if the consumer must evaluate the selector.
func (d *subscription) verdictFor(from *access.Identity, selection *topicindex.Selection) selector.Verdict {
	if d.NoLocal && d.belongsTo(from) {
		return selector.NoMatch
	}
	if d.isUncompiled() {
		return selector.Undecided
	}
	return selection.Evaluate(d.compiled.selector)
}

// belongsTo reports whether a client, which may be nil, is the subscriber.
func (d *subscription) belongsTo(client *access.Identity) bool {
	if client == nil || client.DurableID() != d.ClientID {
		return false
	}
	hasNoOwner := d.Owner == "" // created anonymously or without authentication
	return hasNoOwner || d.Owner == client.Login
}

// Subscribed applies a committed subscription. It replaces any with the same client ID and name. It schedules
// the purge of the replaced queue.
func (ds *Table) Subscribed(stored index.Subscription) {
	sub := ds.newSubscription(stored)
	sub.offlineSince = ds.term.Now()
	old, _ := ds.swapSubscription(key{client: sub.ClientID, name: sub.Name}, sub)
	if old != nil && old.queue != sub.queue {
		ds.SchedulePurge(old.queue)
	}
}

// Unsubscribed drops a subscription whose deletion is committed, and schedules the purge of its queue. The
// queue of a consumer group is kept.
func (ds *Table) Unsubscribed(client, name string) {
	id := key{client, name}
	old, cause := ds.swapSubscription(id, nil)
	if old == nil {
		return
	}
	if cause == byTimeout {
		ds.reportExpiry(old)
	}
	if destination.Internal(old.queue) {
		ds.SchedulePurge(old.queue)
	}
}

// Close stops the timers of the subscriptions. Call it after the term.
func (ds *Table) Close() {
	ds.mu.RLock()
	defer ds.mu.RUnlock()
	for _, d := range ds.byID {
		d.idleTimer.Stop()
	}
}

func (ds *Table) findByID(id key) *subscription {
	ds.mu.RLock()
	defer ds.mu.RUnlock()
	return ds.byID[id]
}

// findByQueue returns the subscription that owns a queue, or nil. It also reports whether the queue
// belonged to a subscription that was deleted or replaced.
func (ds *Table) findByQueue(queue string) (sub *subscription, abandoned bool) {
	client, name, _, ok := destination.SplitDurable(queue)
	if !ok {
		return nil, false
	}
	sub = ds.findByID(key{client, name})
	if sub != nil && sub.queue == queue {
		return sub, false
	}
	return nil, true
}

// release ends the use of an acquired subscription, and restarts its idle timer.
func (ds *Table) release(id key) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	delete(ds.inUse, id)
	if d := ds.byID[id]; d != nil {
		d.idleTimer.Restart()
	}
}

// indexSubscription makes a subscription receive messages. The caller holds ds.mu.
func (ds *Table) indexSubscription(sub *subscription) {
	if !sub.isGroup() {
		for _, topic := range sub.topics {
			ds.byTopic.Add(topic.Name, sub, sub.compiled.selector)
		}
	}
	for _, g := range sub.groups {
		ds.groups[g.Target].Add(g.Topic, g)
	}
}

// unindexSubscription reverses indexSubscription.
func (ds *Table) unindexSubscription(sub *subscription) {
	if !sub.isGroup() {
		for _, topic := range sub.topics {
			ds.byTopic.Remove(topic.Name, sub, sub.compiled.selector)
		}
	}
	for _, g := range sub.groups {
		ds.groups[g.Target].Remove(g.Topic, g)
	}
}

// swapSubscription replaces a subscription and returns the previous one. Either may be nil. It ends the
// subscription's pending change and returns its cause. Without a pending change, the cause is onRequest. It
// also updates the idle timers and the topic references in the directory.
func (ds *Table) swapSubscription(id key, sub *subscription) (old *subscription, cause changeCause) {
	if sub != nil {
		sub.idleTimer = ds.newOfflineTimer(sub)
		for _, topic := range sub.topics {
			ds.directory.AddReference(topic, nil)
		}
	}

	ds.mu.Lock()
	change := ds.changes[id]
	delete(ds.changes, id)
	if change != nil {
		change.passSelector(sub)
	}
	old = ds.replaceLocked(id, sub)
	ds.mu.Unlock()

	if old != nil { // must follow AddReference, so that a replacement does not remove the topic
		old.idleTimer.Stop()
		for _, topic := range old.topics {
			ds.directory.RemoveReference(topic)
		}
	}
	if change == nil {
		return old, onRequest
	}
	close(change.done)
	return old, change.cause
}

// replaceLocked replaces a subscription in the indexes and in the total weight, and returns the previous one.
// Either may be nil. It releases the selector memory of the previous one. The caller holds ds.mu.
func (ds *Table) replaceLocked(id key, sub *subscription) (old *subscription) {
	old = ds.byID[id]
	if old != nil {
		ds.unindexSubscription(old)
		old.compiled.memory.Release()
		delete(ds.byID, id)
		ds.weight -= weightOf(old.Destination)
	}
	if sub != nil {
		if old != nil && old.queue == sub.queue {
			sub.number = old.number
			sub.offlineSince = old.offlineSince
		} else {
			sub.number = ds.lastNumber.Add(1)
		}
		ds.byID[id] = sub
		ds.weight += weightOf(sub.Destination)
		ds.indexSubscription(sub)
	}
	return old
}

// Used returns the count that Config.Max limits.
func (ds *Table) Used() int {
	ds.mu.RLock()
	defer ds.mu.RUnlock()
	return ds.weight
}

// QueueOf returns the name of a subscription's queue, or "" if the subscription does not exist. A
// consumer group has an empty client ID.
func (ds *Table) QueueOf(client, name string) string {
	if d := ds.findByID(key{client, name}); d != nil {
		return d.queue
	}
	return ""
}

// TopicOf returns the first topic of the subscription that owns a queue, or "".
func (ds *Table) TopicOf(queue string) string {
	if d, _ := ds.findByQueue(queue); d != nil {
		return d.topics[0].Name
	}
	return ""
}

// IsAbandoned reports whether a queue belonged to a subscription that was deleted or replaced.
func (ds *Table) IsAbandoned(queue string) bool {
	_, abandoned := ds.findByQueue(queue)
	return abandoned
}

// HasSubscription reports whether any durable subscription matches a topic. It ignores consumer groups.
func (ds *Table) HasSubscription(topic string) bool {
	ds.mu.RLock()
	defer ds.mu.RUnlock()
	return ds.byTopic.HasSubscription(topic)
}

// Describe returns the queue and the topics of a stored subscription.
func (ds *Table) Describe(stored index.Subscription) (queue string, topics []destination.Destination) {
	d := ds.newSubscription(stored)
	return d.queue, d.topics
}

// candidateLists holds the reusable buffers of EachQueue.
var candidateLists = sync.Pool{New: func() any { return new([]*subscription) }}

// EachQueue calls f with the queue of each durable subscription that receives a message from a topic. The
// verdict is Match or Undecided. from is the sender, or nil if the broker sends. view may be nil. EachQueue
// holds no lock while it evaluates selectors or calls f.
func (ds *Table) EachQueue(
	view *View, from *access.Identity, topic string, selection *topicindex.Selection, f func(queue string, v selector.Verdict),
) {
	buffer := candidateLists.Get().(*[]*subscription)
	ds.byTopic.Prepare(selection)
	ds.mu.RLock()
	candidates := ds.byTopic.AppendCandidates(*buffer, topic, selection)
	ds.mu.RUnlock()
	seen := map[*subscription]bool{} // overlapping patterns of one subscription must not cause duplicates
	for _, sub := range candidates {
		if !view.includes(sub) {
			continue
		}
		if len(sub.topics) > 1 {
			if seen[sub] {
				continue
			}
			seen[sub] = true
		}
		verdict := sub.verdictFor(from, selection)
		if verdict != selector.NoMatch {
			f(sub.queue, verdict)
		}
	}
	clear(candidates)
	*buffer = candidates[:0]
	candidateLists.Put(buffer)
}
