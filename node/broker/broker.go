package broker

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"baton/node/broker/advisory"
	"baton/node/broker/budget"
	"baton/node/broker/internal/capacity"
	"baton/node/broker/internal/deadletter"
	"baton/node/broker/internal/directory"
	"baton/node/broker/internal/durable"
	"baton/node/broker/internal/idle"
	"baton/node/broker/internal/logsummary"
	"baton/node/broker/internal/management"
	"baton/node/broker/internal/message"
	"baton/node/broker/internal/queue"
	"baton/node/broker/internal/resends"
	"baton/node/broker/internal/scheduler"
	"baton/node/broker/internal/sendwait"
	"baton/node/broker/internal/spool"
	"baton/node/broker/internal/storage"
	"baton/node/broker/internal/temporary"
	"baton/node/broker/internal/term"
	"baton/node/broker/internal/topicstats"
	"baton/node/broker/internal/worklist"
	"baton/node/broker/internal/xa"
	"baton/node/broker/limit"
	"baton/node/broker/policy"
	"baton/node/broker/selector"
)

// A Broker serves the clients of a leader. Create it with [New] after the epoch's first record is
// committed and applied. Close it when the node steps down.
type Broker struct {
	cfg           Config
	defaultPolicy policy.Policy // policy used when Config.Policies is nil

	term       *term.Term
	store      *storage.Reader
	queues     *queueTable
	queueCount *queueCount
	wildcards  *wildcards
	topics     topics
	branches   sync.Map // maps each open xa.Branch to the *openTransactions that holds it
	// blockedPrepares maps an xa.Branch to its blockedPrepare. Whoever removes an entry decides
	// whether the prepare is canceled.
	blockedPrepares sync.Map
	autoAcks        *worklist.List[*ackSet] // automatic acknowledgements, bounded by Config.AckWindow per consumer

	// The features; see features.go.
	directory   *directory.Directory
	topicStats  *topicstats.Table
	temporaries *temporary.Table
	idle        *idle.Remover
	durables    *durable.Table
	deadLetters *deadletter.Mover
	scheduler   *scheduler.Scheduler
	xa          *xa.Table
	monitor     *management.Monitor
	producers   management.Producers
	admin       *management.Admin

	proposals *budget.Budget
	wideSends *semaphore.Weighted // see wideSendsMax
	resends   resends.Table
	sendWaits sendwait.Meter
	limits    atomic.Pointer[spaceLimits]
	admission *capacity.Admission
	waiting   *budget.Budget // memory of the operations that wait for space
	cloner    message.BodyCloner
	awakened  []*dispatcher // queues that start their dispatch in Applied; only the applier uses the list

	lastTransaction  atomic.Uint64
	lastSubscription atomic.Uint64
	cached           *budget.Budget // cached bodies of undelivered messages
	inMemory         *budget.Budget // bytes held by in-memory queues
	skipped          *budget.Budget // bytes that track expired messages for the expiry scan
	groups           queue.GroupBudget

	selectorMemory   *budget.Budget
	selectorThrottle *selector.Throttle

	evaluations   atomic.Uint64  // selector evaluations
	inTransaction *budget.Budget // bytes held by open transactions
	spool         *spool.Spool   // messages of transactions that inTransaction has no room for
	readFromSpool *budget.Budget // bytes that are read from the spool and not committed yet
	waitingSends  atomic.Int64   // messages that wait for space
	dropped       atomic.Uint64  // messages dropped from in-memory queues
	unrouted      atomic.Uint64  // messages dropped by forward-only routes
	slow          slowSubscribers
	delivered     atomic.Uint64
	consumed      atomic.Uint64
	subscriptions atomic.Int64

	connections *budget.Budget
	throttled   *throttledConsumers

	dropLog, limitLog *logsummary.Summary
	dispatched        chan struct{} // wakes runPeriodicChecks
}

// New returns a broker for the queues in the index. From the start of this call, the applier must
// report every applied record through Enqueued, Acked or Moved.
func New(cfg Config) (*Broker, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	b := &Broker{cfg: cfg.WithDefaults(), defaultPolicy: policy.Default(), dispatched: make(chan struct{}, 1)}
	b.limits.Store(newSpaceLimits(b.cfg.StoreBytes, b.cfg.Policies))
	b.store = storage.NewReader(cfg.Index, cfg.Messages, b.cfg.CatchUp)
	b.term = term.New(term.Config{
		Proposer:  cfg.Proposer,
		Store:     b.store,
		IDPrefix:  cfg.IDPrefix,
		OnFailure: b.cfg.OnFailure,
		Now:       b.cfg.Now,
		Logger:    b.cfg.Logger,
	})
	b.dropLog = logsummary.New("destination", func(fields ...any) { b.cfg.Logger.Warn("messages dropped", fields...) })
	b.limitLog = logsummary.New("setting", func(fields ...any) {
		b.cfg.Logger.Warn("client exceeded a limit", fields...)
	})

	b.createBudgets()
	b.selectorThrottle = newSelectorThrottle()
	b.queueCount = newQueueCount(b)
	b.queues = newQueueTable(b)
	b.wildcards = newWildcards(b)
	b.autoAcks = worklist.New[*ackSet]()
	b.createFeatures()

	if err := b.xa.Recover(); err != nil {
		b.Close()
		return nil, fmt.Errorf("cannot load the prepared transactions: %w", err)
	}
	b.createDeclared()
	b.startBackgroundWork()
	return b, nil
}

// startBackgroundWork starts the goroutines of the broker and of its features.
func (b *Broker) startBackgroundWork() {
	b.term.Go(b.runAutoAcks)
	b.term.Go(func() { b.admission.Run(b.term.Context()) })
	b.term.Go(b.queueCount.runReleases)
	b.term.Go(b.wildcards.runTasks)
	b.term.Go(b.runPeriodicChecks)
	b.startFeatures()
}

// createBudgets sets up the limits on the store, on memory and on message groups that all sessions share.
func (b *Broker) createBudgets() {
	b.admission = capacity.NewAdmission(indexAdapter{b.store}, b.cfg.StoreBytes)
	b.waiting = budget.New("waiting", b.cfg.WaitingBytes)
	b.wideSends = semaphore.NewWeighted(wideSendsMax)
	b.proposals = budget.New("proposals", b.cfg.ProposalBytes)
	b.connections = budget.New("connections", b.cfg.ConnectionBytes)
	b.throttled = newThrottledConsumers(b.term, b.cfg.BatchReserve)
	b.inTransaction = budget.New("transactions", b.cfg.TransactionMemory)
	b.spool = spool.New(b.cfg.SpoolFS, b.cfg.SpoolDir, spoolTransactions*b.cfg.TransactionBytes)
	b.readFromSpool = budget.New("transactions", b.cfg.TransactionBytes)
	b.selectorMemory = budget.New("selectors", b.cfg.SelectorBytes)
	b.skipped = budget.New("expiry", skippedBytes)
	b.cached = budget.New("cache", b.cfg.CacheBytes)
	b.inMemory = budget.New("topics", b.cfg.MemoryBytes)
	b.groups.Max = b.cfg.IdleGroups
}

// Close stops the broker's goroutines and waits for them. The caller must close the client
// connections first. Proposal callbacks that arrive later are harmless.
func (b *Broker) Close() {
	b.term.Close()
	b.queues.releaseSnapshot()
	for _, d := range b.queues.loadedQueues() {
		d.stopTimer()
		d.idleTimer.Stop()
	}
	b.closeFeatures()
	b.spool.Close()
	b.dropLog.Flush()
	b.limitLog.Flush()
}

// Origin returns the broker's identity in advisory messages.
func (b *Broker) Origin() advisory.Origin { return b.cfg.Origin }

// Stats holds the counters and gauges of one broker. Counters start at zero in each leadership
// term.
type Stats struct {
	Delivered     uint64
	Consumed      uint64 // messages that consumers have acknowledged, in persistent queues
	Subscriptions int
	CachedBytes   int64  // cached bodies of undelivered messages
	MemoryBytes   int64  // bytes held for non-durable subscribers and temporary queues
	Dropped       uint64 // non-persistent messages that were dropped undelivered
	Unrouted      uint64 // messages that matched no target of a forward-only route

	SelectorBytes       int64  // memory held by compiled selectors and selector indexes
	SelectorEvaluations uint64 // evaluations of a subscription's selector on a message

	TopicBlockedProducers   int    // senders that wait for a slow topic subscriber
	DisconnectedSubscribers uint64 // slow topic subscribers that were disconnected

	ProposalBytes    int64  // size of uncommitted proposals
	BlockedProposals int    // sessions that wait for proposal memory
	TransactionBytes int64  // memory held by open transactions
	SpoolBytes       int64  // disk space held by open and prepared transactions
	WaitingSends     int    // messages that wait for space, including those of commits and of closed connections
	WaitingBytes     int64  // memory held by waiting operations
	ConnectionBytes  int64  // memory that connections keep between frames
	BatchReserve     int64  // memory that throttled consumers have borrowed to complete their batches
	StoreFull        string // explanation if the store limit blocks producers; otherwise ""
}

// Stats returns the current counters and gauges.
func (b *Broker) Stats() Stats {
	return Stats{
		ProposalBytes:    b.proposals.Used(),
		BlockedProposals: b.proposals.Waiting(),
		TransactionBytes: b.inTransaction.Used() + b.readFromSpool.Used(),
		SpoolBytes:       b.spool.Used(),
		StoreFull:        b.admission.BlockedByStore(),
		WaitingSends:     int(b.waitingSends.Load()),
		WaitingBytes:     b.waiting.Used(),
		Delivered:        b.delivered.Load(),
		Consumed:         b.consumed.Load(),
		Subscriptions:    int(b.subscriptions.Load()),
		CachedBytes:      b.cached.Used(),
		MemoryBytes:      b.inMemory.Used(),
		Dropped:          b.dropped.Load(),
		Unrouted:         b.unrouted.Load(),

		SelectorBytes:       b.selectorMemory.Used(),
		SelectorEvaluations: b.evaluations.Load(),

		ConnectionBytes: b.connections.Used(),
		BatchReserve:    b.throttled.reserve.Used(),

		TopicBlockedProducers:   int(b.slow.blocked.Load()),
		DisconnectedSubscribers: b.slow.evicted.Load(),
	}
}

// WaitingSends returns the value of Stats.WaitingSends. It returns at once, even if the broker is stuck.
func (b *Broker) WaitingSends() int { return int(b.waitingSends.Load()) }

// SendWaits reports how long accepted sends wait for their receipts. It measures the routing of each send,
// and each batch of a client from its proposal to its outcome. A send that flow control blocks is not
// accepted yet. SendWaits returns at once, even if the broker is stuck.
func (b *Broker) SendWaits() sendwait.Stats { return b.sendWaits.Stats(b.cfg.Now()) }

// Limits returns the broker's limits, with their defaults applied.
func (b *Broker) Limits() Limits { return b.cfg.Limits }

// LogLimit logs err as a rate-limited warning if it wraps a [*limit.Error], and ignores it otherwise.
// client identifies the client in the log. LogLimit is safe for concurrent use.
func (b *Broker) LogLimit(client string, err error) {
	if e, ok := errors.AsType[*limit.Error](err); ok {
		b.limitLog.Add(e.Setting, client+": "+e.Err.Error())
	}
}

// skippedBytes limits the memory for expired messages that consumers have passed before the expiry scan.
// At the limit, each queue dead-letters its own copies, so that delivery never waits for the scan.
const skippedBytes = 48 << 20
