package broker

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"baton/node/broker/destination"
	"baton/node/broker/policy"
	"baton/node/broker/queue"
)

// Broker serves the clients of a leader. Create it with New when the epoch's
// first record is committed and applied; Close it at demotion.
type Broker struct {
	cfg      Config
	standard policy.Policy // where there are no policies

	store       *storeReader
	queues      *queueTable
	topics      topics
	durables    *durables
	scheduler   *scheduler
	xa          *xaTable
	maintenance *maintenance
	admin       *Admin

	life struct { // guards that run begins nothing after Close
		sync.Mutex
		wg sync.WaitGroup
	}
	began  time.Time
	ctx    context.Context // ends with Close
	cancel context.CancelFunc

	proposals proposalMemory
	storage   storage

	lastID          atomic.Uint64
	lastTransaction atomic.Uint64
	cached          queue.Budget // bodies that wait for delivery
	inMemory        queue.Budget // messages that are not in the log

	inTransaction atomic.Int64 // bytes held by open transactions
	waiting       atomic.Int64 // bytes that wait for room in queues
	losses        losses
	slow          slowSubscribers
	delivered     atomic.Uint64
	subscriptions atomic.Int64
}

// New returns a broker over the queues of the index. The applier must call
// Enqueued, Acked and Moved for everything that it applies after New began.
func New(cfg Config) (*Broker, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	b := &Broker{cfg: cfg.WithDefaults(), standard: policy.Default()}
	b.ctx, b.cancel = context.WithCancel(context.Background())
	b.began = b.cfg.Now()
	b.store = &storeReader{index: cfg.Index, messages: cfg.Messages}
	b.queues = &queueTable{b: b, byName: map[string]*dispatcher{}}
	b.topics.init()
	b.durables, b.scheduler, b.xa, b.maintenance = loadDurables(b), newScheduler(b), newXATable(b), newMaintenance(b)
	b.admin = &Admin{b: b, store: b.store, queues: b.queues}
	b.proposals.init(b.cfg.ProposalBytes)
	b.cached.Max, b.inMemory.Max = b.cfg.CacheBytes, b.cfg.MemoryBytes
	for _, info := range b.cfg.Index.Queues() {
		if !destination.Consumable(info.Name) {
			continue
		}
		name, priority := destination.SplitLevel(info.Name)
		b.queues.findOrAdd(name).queue.Load(priority, info.FirstSequence, info.NextSequence, info.Depth == 0)
	}
	if err := b.xa.recoverAll(); err != nil {
		return nil, fmt.Errorf("broker: load the prepared transactions: %w", err)
	}
	b.run(b.maintenance.runAcks)
	b.run(b.maintenance.runChores)
	b.run(b.durables.runPurges)
	b.run(b.scheduler.run)
	return b, nil
}

// Close ends the goroutines of the broker and waits for them. Callbacks of
// proposals may still arrive and are ignored. The clients' connections are the
// server's to close, before this.
func (b *Broker) Close() {
	b.life.Lock()
	b.cancel()
	b.life.Unlock()
	b.life.wg.Wait()
	for _, d := range b.queues.sorted() {
		d.stopTimer()
	}
	b.losses.end(b)
}

// run starts a goroutine that Close waits for; false if the broker is closed.
func (b *Broker) run(f func()) bool {
	b.life.Lock()
	defer b.life.Unlock()
	if b.closed() {
		return false
	}
	b.life.wg.Go(f)
	return true
}

func (b *Broker) closed() bool { return b.ctx.Err() != nil }

func (b *Broker) nextID(scratch []byte) string {
	return string(strconv.AppendUint(append(scratch[:0], b.cfg.IDPrefix...), b.lastID.Add(1), 10))
}

func (b *Broker) fail(err error) { b.cfg.OnFailure(err) }

// Stats are counters of a broker's life.
type Stats struct {
	Delivered     uint64
	Subscriptions int
	CachedBytes   int64  // of bodies that wait for delivery
	MemoryBytes   int64  // of messages that are not in the log: of topics and temporary queues
	Dropped       uint64 // messages of those that nobody will get; see losses

	BlockedBySubscribers int    // senders that wait for a slow topic subscriber
	EvictedSubscribers   uint64 // slow topic subscribers that were disconnected

	ProposalBytes    int64  // of proposals that await their commit
	BlockedProposals int    // sessions that wait until there are fewer
	TransactionBytes int64  // in open transactions
	WaitingBytes     int64  // of what waits for room in queues
	StoreFull        string // why producers wait for room in the store; "" = none does
}

// Stats returns the counters.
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
		Dropped:       b.losses.total.Load(),

		BlockedBySubscribers: int(b.slow.blocked.Load()),
		EvictedSubscribers:   b.slow.evicted.Load(),
	}
}
