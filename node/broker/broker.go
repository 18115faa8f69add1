package broker

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"baton/node/broker/advisory"
	"baton/node/broker/policy"
	"baton/node/broker/queue"
)

// A Broker serves the clients of a leader. Create it with [New] after the epoch's first record is
// committed and applied. Close it when the node steps down.
type Broker struct {
	cfg           Config
	defaultPolicy policy.Policy // policy used when Config.Policies is nil

	store       *storeReader
	queues      *queueTable
	topics      topics
	directory   directory
	producers   producerTable
	durables    *durables
	claims      *claimTable
	selectors   *selectorTable
	scheduler   *scheduler
	xa          *xaTable
	maintenance *maintenance
	admin       *Admin
	idle        worklist[*idleTimer] // timers whose owners runIdleRemovals must check

	life struct { // prevents startGoroutine from running after Close
		sync.Mutex
		wg sync.WaitGroup
	}
	began  time.Time
	ctx    context.Context // canceled by Close
	cancel context.CancelFunc

	proposals proposalMemory
	wideSends *semaphore.Weighted // see wideSendsMax
	resends   resendTable
	storage   storeUsage
	cloner    bodyCloner
	awakened  []*dispatcher // queues that start their dispatch in Applied; only the applier uses the list

	lastID           atomic.Uint64
	lastTransaction  atomic.Uint64
	lastSubscription atomic.Uint64
	cached           queue.Budget // cached bodies of undelivered messages
	inMemory         queue.Budget // bytes held by in-memory queues
	indexed          queue.Budget // bytes of selector indexes
	skipped          queue.Budget // bytes that track expired messages for the expiry scan
	groups           queue.GroupBudget

	evaluations   atomic.Uint64 // selector evaluations
	inTransaction atomic.Int64  // bytes held by open transactions
	waiting       atomic.Int64  // bytes held by blocked sends
	dropped       atomic.Uint64 // messages dropped from in-memory queues
	unrouted      atomic.Uint64 // messages dropped by forward-only routes
	slow          slowSubscribers
	delivered     atomic.Uint64
	subscriptions atomic.Int64

	dropLog, deadLetterLog logSummary
	removalLog             logSummary
	limitLog               logSummary
	dispatched             chan struct{} // wakes runStallChecks
	workload               workloadRecord
}

// New returns a broker for the queues in the index. From the start of this call, the applier must
// report every applied record through Enqueued, Acked or Moved.
func New(cfg Config) (*Broker, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	b := &Broker{cfg: cfg.WithDefaults(), defaultPolicy: policy.Default(), dispatched: make(chan struct{}, 1)}
	b.ctx, b.cancel = context.WithCancel(context.Background())
	b.began = b.cfg.Now()
	b.dropLog = logSummary{field: "destination", log: func(fields ...any) { b.cfg.Logger.Warn("messages dropped", fields...) }}
	b.deadLetterLog = logSummary{field: "destination", log: func(fields ...any) { b.cfg.Logger.Warn("messages dead-lettered", fields...) }}
	b.removalLog = logSummary{field: "destination", log: func(fields ...any) { b.cfg.Logger.Info("inactive queues removed", fields...) }}
	b.idle = newWorklist[*idleTimer]()
	b.limitLog = logSummary{field: "setting", log: func(fields ...any) { b.cfg.Logger.Warn("client exceeded a limit", fields...) }}
	b.store = &storeReader{index: cfg.Index, messages: cfg.Messages}
	b.queues = newQueueTable(b)
	b.directory.init()
	b.topics.init(b.cfg.Now, &b.directory)
	subscriptions := b.cfg.Index().UnsortedSubscriptions()
	b.claims, b.selectors = loadClaims(b), loadSelectors(b, subscriptions)
	b.durables, b.scheduler, b.xa, b.maintenance = loadDurables(b, subscriptions), newScheduler(b), newXATable(b), newMaintenance(b)
	b.admin = &Admin{b: b, store: b.store, queues: b.queues}
	b.wideSends = semaphore.NewWeighted(wideSendsMax)
	b.proposals.init(b.cfg.ProposalBytes)
	b.skipped.Max = skippedBytes
	b.cached.Max, b.inMemory.Max, b.indexed.Max = b.cfg.CacheBytes, b.cfg.MemoryBytes, b.cfg.SelectorBytes
	b.groups.Max = b.cfg.IdleGroups
	if err := b.xa.recoverAll(); err != nil {
		b.Close()
		return nil, fmt.Errorf("cannot load the prepared transactions: %w", err)
	}
	b.createDeclared()
	b.startGoroutine(b.maintenance.runAutoAcks)
	b.startGoroutine(b.maintenance.runQueueUpkeep)
	b.startGoroutine(b.durables.purgeAbandoned)
	b.startGoroutine(b.durables.runPurges)
	b.startGoroutine(b.selectors.runWrites)
	b.startGoroutine(b.selectors.expireInherited)
	b.startGoroutine(b.scheduler.runExpiries)
	b.startGoroutine(b.scheduler.runDeliveries)
	b.startGoroutine(b.runStallChecks)
	b.startGoroutine(b.runIdleRemovals)
	return b, nil
}

// Close stops the broker's goroutines and waits for them. The caller must close the client
// connections first. Proposal callbacks that arrive later are harmless.
func (b *Broker) Close() {
	b.life.Lock()
	b.cancel()
	b.life.Unlock()
	b.life.wg.Wait()
	b.queues.releaseSnapshot()
	for _, d := range b.queues.loadedQueues() {
		d.stopTimer()
		d.idleTimer.stop()
	}
	b.durables.stopTimers()
	b.removalLog.flush()
	b.dropLog.flush()
	b.limitLog.flush()
	b.deadLetterLog.flush()
}

// startGoroutine runs f in a goroutine that Close waits for. It returns false if the broker is
// closed.
func (b *Broker) startGoroutine(f func()) bool {
	b.life.Lock()
	defer b.life.Unlock()
	if b.isClosed() {
		return false
	}
	b.life.wg.Go(f)
	return true
}

// Origin returns the broker's identity in advisory messages.
func (b *Broker) Origin() advisory.Origin { return b.cfg.Origin }

func (b *Broker) isClosed() bool { return b.ctx.Err() != nil }

func (b *Broker) nextID(scratch []byte) string {
	return string(strconv.AppendUint(append(scratch[:0], b.cfg.IDPrefix...), b.lastID.Add(1), 10))
}

func (b *Broker) reportFailure(err error) { b.cfg.OnFailure(err) }

// Stats holds the counters and gauges of one broker. Counters start at zero in each leadership
// term.
type Stats struct {
	Delivered     uint64
	Subscriptions int
	CachedBytes   int64  // cached bodies of undelivered messages
	MemoryBytes   int64  // bytes held for non-durable subscribers and temporary queues
	Dropped       uint64 // non-persistent messages that were dropped undelivered
	Unrouted      uint64 // messages that matched no target of a forward-only route

	SelectorBytes       int64  // memory held by selector indexes
	SelectorEvaluations uint64 // evaluations of a subscription's selector on a message

	BlockedBySubscribers int    // senders that wait for a slow topic subscriber
	EvictedSubscribers   uint64 // slow topic subscribers that were disconnected

	ProposalBytes    int64  // size of uncommitted proposals
	BlockedProposals int    // sessions that wait for proposal memory
	TransactionBytes int64  // memory held by open transactions
	WaitingBytes     int64  // memory held by blocked sends
	StoreFull        string // explanation if the store limit blocks producers; otherwise ""
}

// Stats returns the current counters and gauges.
func (b *Broker) Stats() Stats {
	b.storage.Lock()
	full := b.storage.why
	b.storage.Unlock()
	return Stats{
		ProposalBytes: b.proposals.used.Load(), BlockedProposals: int(b.proposals.waiting.Load()), TransactionBytes: b.inTransaction.Load(), StoreFull: full,
		WaitingBytes:  b.waiting.Load(),
		Delivered:     b.delivered.Load(),
		Subscriptions: int(b.subscriptions.Load()),
		CachedBytes:   b.cached.Used(),
		MemoryBytes:   b.inMemory.Used(),
		Dropped:       b.dropped.Load(),
		Unrouted:      b.unrouted.Load(),

		SelectorBytes: b.indexed.Used(), SelectorEvaluations: b.evaluations.Load(),

		BlockedBySubscribers: int(b.slow.blocked.Load()),
		EvictedSubscribers:   b.slow.evicted.Load(),
	}
}

// Limits returns the broker's limits, with their defaults applied.
func (b *Broker) Limits() Limits { return b.cfg.Limits }
