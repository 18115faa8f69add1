package management

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"baton/node/adminapi"
	"baton/node/broker/budget"
	"baton/node/broker/destination"
	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/directory"
	"baton/node/broker/internal/durable"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/scheduler"
	"baton/node/broker/internal/storage"
	"baton/node/broker/internal/term"
	"baton/node/broker/internal/topicstats"
	"baton/node/broker/internal/xa"
	"baton/node/broker/policy"
	"baton/node/broker/selector"
	"baton/store/index"
	"baton/store/record"
)

// Features holds the other packages of the broker that an [Admin] operates on.
type Features struct {
	Durables   *durable.Table
	Scheduler  *scheduler.Scheduler
	XA         *xa.Table
	Directory  *directory.Directory
	TopicStats *topicstats.Table
	Monitor    *Monitor

	SelectorMemory   *budget.Budget
	SelectorThrottle *selector.Throttle
}

// Admin carries out operator requests on a broker: listing, browsing, purging, moving, pausing and
// deleting. It does no authorization. It names queues as [destination.Label] does. It is safe for
// concurrent use, and bulk requests do not block each other.
type Admin struct {
	term     *term.Term
	policies policy.Table
	queues   Queues
	topics   Topics
	router   Router
	features Features
	bodyMax  int
	dryRun   bool // see Preview
}

// NewAdmin returns the administration interface of a broker.
func NewAdmin(t *term.Term, cfg AdminConfig) *Admin {
	return &Admin{
		term:     t,
		policies: cfg.Policies,
		queues:   cfg.Queues,
		topics:   cfg.Topics,
		router:   cfg.Router,
		features: cfg.Features,
		bodyMax:  cfg.BodyMax,
	}
}

// Preview returns an Admin whose Remove, Move, DeleteQueue, RemoveDurable, RemoveSchedules and DecidePrepared
// run their checks and return their results, but change nothing. Its other methods are those of a.
func (a *Admin) Preview() *Admin {
	preview := *a
	preview.dryRun = true
	return &preview
}

// storedName returns the name under which the log stores a queue. It differs from the given name
// only for an existing durable subscription.
func (a *Admin) storedName(name string) string {
	if client, subscription, ok := destination.ParseLabel(name); ok {
		return cmp.Or(a.features.Durables.QueueOf(client, subscription), name)
	}
	return name
}

// Publish sends a message to a queue and returns its ID after the commit. Unlike a client's send, it
// fails immediately if the queue or a target of its routes is full. m.DedupID must be the result of
// record.ScopeDedupID. Errors: ErrDestination,
// ErrMessageSize, ErrFull, ErrClosed, and errors from the Proposer and ctx.
func (a *Admin) Publish(ctx context.Context, queue string, m record.Message) (string, error) {
	if err := a.router.CheckQueue(queue); err != nil {
		return "", err
	}
	return a.router.Publish(ctx, queue, m)
}

// AdminConfig holds the parts of the broker that an [Admin] uses.
type AdminConfig struct {
	Policies policy.Table // may be nil
	Queues   Queues
	Topics   Topics
	Router   Router
	Features Features
	BodyMax  int // size in bytes up to which a body is decompressed
}

// Remove removes the selected messages from a queue, except those delivered to consumers. A nil selection
// purges all messages present at the start of the call. The progress callback may be nil. An error does not
// undo earlier batches. Errors: ErrNoQueue, ErrFull, ErrClosed, selector.ErrInvalid, adminapi.ErrRef,
// adminapi.ErrSelection, and errors from the Proposer and ctx.
func (a *Admin) Remove(ctx context.Context, name string, s *adminapi.Selection, report func(adminapi.Progress)) (adminapi.Progress, error) {
	return a.runBulk(ctx, name, s, report, nil)
}

// DurableSubscriptions returns the durable subscriptions, sorted by client ID and name. An entry
// without a client ID is a queue that consumes a virtual topic. The entries have no times.
func (a *Admin) DurableSubscriptions() []adminapi.Subscription { return a.listSubscriptions(false) }

// DurableSubscriptionsWithTimes is like [Admin.DurableSubscriptions], but adds the offline time and the age of the oldest
// message. It may read one index entry per subscription and priority.
func (a *Admin) DurableSubscriptionsWithTimes() []adminapi.Subscription {
	return a.listSubscriptions(true)
}

func (a *Admin) listSubscriptions(withTimes bool) []adminapi.Subscription {
	list := a.term.Store().Index().UnsortedSubscriptions()
	slices.SortFunc(list, func(x, y index.Subscription) int {
		return cmp.Or(cmp.Compare(x.ClientID, y.ClientID), cmp.Compare(x.Name, y.Name))
	})
	rows := make([]adminapi.Subscription, len(list))
	now := a.term.Now() // read once, so that equal times sort stably
	for i, sub := range list {
		queue, topics := a.features.Durables.Describe(sub)
		rows[i] = adminapi.Subscription{
			ClientID:    sub.ClientID,
			Name:        sub.Name,
			Owner:       sub.Owner,
			Selector:    selector.Condition(sub.Selector),
			NoLocal:     sub.NoLocal,
			Generation:  uint64(cmp.Or(sub.Created, sub.Position)),
			Queue:       destination.Label(queue),
			Destination: destination.Join(topics),
		}
		if loaded := a.queues.Find(queue); loaded != nil {
			rows[i].Consumers = countConsumers(loaded)
		}
		levels, _ := a.term.Store().Levels(queue) // the queue does not exist before its first message
		rows[i].Depth = storage.CountMessages(levels)
		if withTimes {
			a.addTimes(&rows[i], queue, now)
		}
	}
	return rows
}

// addTimes adds the offline time and the age of the oldest message to a subscription with the given queue.
func (a *Admin) addTimes(row *adminapi.Subscription, queue string, now time.Time) {
	awaitsQueue := row.ClientID == "" && a.queues.HasWildcardConsumer(queue) // it attaches with the first message
	if row.Consumers == 0 && !awaitsQueue {
		since, orEarlier := a.features.Durables.OfflineSince(row.ClientID, row.Name)
		row.OfflineMS = new(max(now.Sub(since).Milliseconds(), 0))
		row.OfflineAtLeast = orEarlier
	}
	loaded := a.queues.Find(queue)
	if loaded == nil || row.Depth == 0 {
		return
	}
	if stored := loaded.Status().Oldest; stored > 0 {
		row.OldestMS = new(max(now.UnixMilli()-stored, 0))
	}
}

// PauseQueue pauses or resumes delivery from a queue and waits for the commit. The state survives a
// failover. Producers and messages already delivered are not affected. Errors: ErrDestination,
// ErrNoQueue, ErrClosed, and errors from the Proposer and ctx.
func (a *Admin) PauseQueue(ctx context.Context, name string, paused bool) error {
	if _, _, durable := destination.ParseLabel(name); !durable {
		if err := a.router.CheckQueue(name); err != nil {
			return err
		}
	}
	a.term.Store().CatchUp()
	stored := a.storedName(name)
	if a.term.Store().IsPaused(stored) == paused {
		return nil
	}
	// Only an existing queue can be paused, but a paused name can always be resumed.
	_, err := a.indexLevels(stored)
	pausesMissingQueue := paused && err != nil && a.queues.Find(stored) == nil
	if pausesMissingQueue {
		return err
	}
	p := &proposal.Proposal{}
	const recordBytes = 64 // estimate
	sizeHint := recordBytes + len(stored)
	p.Add(record.TypePause, record.Pause{Queue: stored, Paused: paused}.AppendTo, sizeHint)
	if err := a.term.Commit(ctx, p).Err(); err != nil {
		return fmt.Errorf("queue %s: %w", destination.QuoteQueue(name), err)
	}
	return nil
}

// checkUndeclared returns ErrInUse if a queue is declared.
func (a *Admin) checkUndeclared(name string) error {
	if a.queues.IsDeclared(name) {
		return fmt.Errorf("%w: queue %s is declared; remove it from \"declare\" in the configuration of all nodes first",
			brokererr.ErrInUse, destination.QuoteQueue(name))
	}
	return nil
}

// indexLevels is like storage.Reader.Levels, but also accepts a declared queue or a durable
// subscription that has never had a message.
func (a *Admin) indexLevels(name string) ([]storage.Level, error) {
	levels, err := a.term.Store().Levels(name)
	isSubscriptionQueue := a.features.Durables.TopicOf(name) != ""
	if isSubscriptionQueue || a.queues.IsDeclared(name) {
		return levels, nil // the only error is ErrNoQueue
	}
	return levels, err
}

// RemoveDurable deletes a durable subscription that has no consumer, and waits for the commit. Its
// messages are purged in the background. The client "-" selects a virtual topic subscription, whose
// queue is kept. Errors: ErrNoSubscription, ErrInUse, ErrClosed, and errors from the Proposer and
// ctx.
// A generation other than 0 must equal adminapi.Subscription.Generation, unless the call is a preview.
func (a *Admin) RemoveDurable(ctx context.Context, client, name string, generation uint64) error {
	exists := func(clientID string) bool { return a.features.Durables.QueueOf(clientID, name) != "" }
	clientID := client
	isGroup := client == "-" && !exists(client) // a real client ID "-" takes precedence
	if isGroup {
		clientID = "" // a consumer group has no client ID, and is named after its queue
		queue, err := destination.ParseQueue(name)
		if err == nil {
			name = queue
		}
	}
	if client == "" || !exists(clientID) {
		return fmt.Errorf("%w: %q of client %q (see: baton subscription list)", brokererr.ErrNoSubscription, name, client)
	}
	if isGroup {
		if err := a.checkUndeclared(name); err != nil {
			return err
		}
	}
	if a.dryRun {
		return a.features.Durables.CheckRemoval(clientID, name)
	}
	return a.features.Durables.Remove(ctx, clientID, name, record.Position(generation))
}

// DecidePrepared commits or rolls back any prepared transaction, for use when its coordinator is
// lost. It waits for the outcome. Errors: ErrTransaction, ErrClosed, and errors from the Proposer
// and ctx.
func (a *Admin) DecidePrepared(ctx context.Context, id string, commit bool) error {
	branch, err := a.features.XA.Resolve(id)
	if err != nil || a.dryRun {
		return err
	}
	return a.router.Decide(ctx, branch, commit)
}

// Prepared returns the prepared XA transactions that await a decision, oldest first.
func (a *Admin) Prepared() []adminapi.Transaction {
	list := []adminapi.Transaction{}
	for _, x := range a.features.XA.List() {
		list = append(list, adminapi.Transaction{
			ID:       x.ID,
			Login:    x.Login,
			Prepared: adminapi.UnixMilli(x.Prepared),
			Sends:    x.Sends,
			Acks:     x.Acks,
		})
	}
	return list
}
