package broker

import (
	"errors"
	"fmt"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"baton/node/broker/advisory"
	"baton/node/broker/limit"
	"baton/node/broker/logsummary"
	"baton/node/broker/message"
	"baton/node/broker/policy"
	"baton/node/broker/proposal"
	"baton/node/broker/queue"
	"baton/node/broker/resends"
	"baton/node/broker/storage"
	"baton/node/broker/term"
	"baton/node/broker/worklist"
)

// A Broker serves the clients of a leader. Create it with [New] after the epoch's first record is
// committed and applied. Close it when the node steps down.
type Broker struct {
	cfg           Config
	defaultPolicy policy.Policy // policy used when Config.Policies is nil

	term        *term.Term
	store       *storage.Reader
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
	idle        *worklist.List[*idleTimer] // timers whose owners runIdleRemovals must check

	proposals *proposal.Memory
	wideSends *semaphore.Weighted // see wideSendsMax
	resends   resends.Table
	storage   storeUsage
	cloner    message.BodyCloner
	awakened  []*dispatcher // queues that start their dispatch in Applied; only the applier uses the list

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

	dropLog, deadLetterLog *logsummary.Summary
	removalLog             *logsummary.Summary
	limitLog               *logsummary.Summary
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
	b.store = storage.NewReader(cfg.Index, cfg.Messages, b.cfg.CatchUp)
	b.term = term.New(term.Config{Proposer: cfg.Proposer, Store: b.store, IDPrefix: cfg.IDPrefix, OnFailure: b.cfg.OnFailure, Now: b.cfg.Now, Logger: b.cfg.Logger})
	b.dropLog = logsummary.New("destination", func(fields ...any) { b.cfg.Logger.Warn("messages dropped", fields...) })
	b.deadLetterLog = logsummary.New("destination", func(fields ...any) { b.cfg.Logger.Warn("messages dead-lettered", fields...) })
	b.removalLog = logsummary.New("destination", func(fields ...any) { b.cfg.Logger.Info("inactive queues removed", fields...) })
	b.idle = worklist.New[*idleTimer]()
	b.limitLog = logsummary.New("setting", func(fields ...any) { b.cfg.Logger.Warn("client exceeded a limit", fields...) })
	b.queues = newQueueTable(b)
	b.directory.init()
	b.topics.init(b.cfg.Now, &b.directory)
	subscriptions := b.store.Index().UnsortedSubscriptions()
	b.claims, b.selectors = loadClaims(b), loadSelectors(b, subscriptions)
	b.durables, b.scheduler, b.xa, b.maintenance = loadDurables(b, subscriptions), newScheduler(b), newXATable(b), newMaintenance(b)
	b.admin = &Admin{b: b, store: b.store, queues: b.queues}
	b.wideSends = semaphore.NewWeighted(wideSendsMax)
	b.proposals = proposal.NewMemory(b.cfg.ProposalBytes)
	b.skipped.Max = skippedBytes
	b.cached.Max, b.inMemory.Max, b.indexed.Max = b.cfg.CacheBytes, b.cfg.MemoryBytes, b.cfg.SelectorBytes
	b.groups.Max = b.cfg.IdleGroups
	if err := b.xa.recoverAll(); err != nil {
		b.Close()
		return nil, fmt.Errorf("cannot load the prepared transactions: %w", err)
	}
	b.createDeclared()
	b.term.Go(b.maintenance.runAutoAcks)
	b.term.Go(b.maintenance.runQueueUpkeep)
	b.term.Go(b.durables.purgeAbandoned)
	b.term.Go(b.durables.runPurges)
	b.term.Go(b.selectors.runWrites)
	b.term.Go(b.selectors.expireInherited)
	b.term.Go(b.scheduler.runExpiries)
	b.term.Go(b.scheduler.runDeliveries)
	b.term.Go(b.runStallChecks)
	b.term.Go(b.runIdleRemovals)
	return b, nil
}

// Close stops the broker's goroutines and waits for them. The caller must close the client
// connections first. Proposal callbacks that arrive later are harmless.
func (b *Broker) Close() {
	b.term.Close()
	b.queues.releaseSnapshot()
	for _, d := range b.queues.loadedQueues() {
		d.stopTimer()
		d.idleTimer.stop()
	}
	b.durables.stopTimers()
	b.removalLog.Flush()
	b.dropLog.Flush()
	b.limitLog.Flush()
	b.deadLetterLog.Flush()
}

// Origin returns the broker's identity in advisory messages.
func (b *Broker) Origin() advisory.Origin { return b.cfg.Origin }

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
	proposed, blocked := b.proposals.Usage()
	return Stats{
		ProposalBytes: proposed, BlockedProposals: blocked, TransactionBytes: b.inTransaction.Load(), StoreFull: full,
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

// LogLimit logs err as a rate-limited warning if it wraps a [*limit.Error], and ignores it otherwise.
// client identifies the client in the log. LogLimit is safe for concurrent use.
func (b *Broker) LogLimit(client string, err error) {
	if e, ok := errors.AsType[*limit.Error](err); ok {
		b.limitLog.Add(e.Setting, client+": "+e.Err.Error())
	}
}
