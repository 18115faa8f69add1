package broker

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"baton/node/broker/destination"
	"baton/node/broker/policy"
	"baton/node/broker/queue"
	"baton/store/record"
)

// Broker serves the clients of a leader. Create it with New when the epoch's
// first record is committed and applied; Close it at demotion.
type Broker struct {
	cfg      Config
	standard policy.Policy // where there are no policies

	queues struct {
		sync.RWMutex
		byName   map[string]*dispatcher
		names    destination.Tree[*dispatcher] // but for internal ones
		patterns destination.Tree[*composite]  // who wants queues that come later
	}
	topics topics
	life   struct { // guards that run begins nothing after Close
		sync.Mutex
		wg sync.WaitGroup
	}
	began  time.Time
	ctx    context.Context // ends with Close
	cancel context.CancelFunc

	autos  worklist[*acked]      // acks of mode Auto, bounded by the ack windows of the consumers
	chores worklist[*dispatcher] // that have something to be proposed: see doChores
	purges worklist[string]      // queues to be emptied and deleted: see remove

	deadlines deadlines
	postponed postponements // owned by runDue
	schedule  chan struct{} // a token, while nobody removes messages from the schedule: see awaitRemoval
	proposals proposalMemory
	storage   storage
	prepared  prepared
	branches  sync.Map // of each branch the *openTransactions that has it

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
	b.queues.byName = map[string]*dispatcher{}
	b.topics.init()
	b.began = b.cfg.Now()
	b.autos.wake, b.chores.wake, b.purges.wake = make(chan struct{}, 1), make(chan struct{}, 1), make(chan struct{}, 1)
	b.prepared.byID = map[string]*preparation{}
	b.loadDurables()
	b.deadlines.init()
	b.postponed = postponements{}
	b.schedule = make(chan struct{}, 1)
	b.schedule <- struct{}{}
	b.proposals.init(b.cfg.ProposalBytes)
	b.cached.Max, b.inMemory.Max = b.cfg.CacheBytes, b.cfg.MemoryBytes
	for _, info := range b.cfg.Index.Queues() {
		if !destination.Consumable(info.Name) {
			continue
		}
		name, priority := destination.SplitLevel(info.Name)
		b.findOrAdd(name).queue.Load(priority, info.FirstSequence, info.NextSequence, info.Depth == 0)
	}
	if err := b.loadPrepared(); err != nil {
		return nil, fmt.Errorf("broker: load the prepared transactions: %w", err)
	}
	b.run(b.runAcks)
	b.run(b.runChores)
	b.run(b.runPurges)
	b.run(b.runDue)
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
	for _, d := range b.sortedQueues() {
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

// Enqueued tells that a message is committed and in the index. The applier
// calls it in log order. e may be nil; its body is not kept.
func (b *Broker) Enqueued(name string, seq record.Sequence, at record.Position, size int, e *record.Enqueue) {
	switch name {
	case destination.Schedule:
	case destination.Prepared:
		b.stored(Entry{Sequence: seq, Position: at, Size: size}, e)
	default:
		name, priority := destination.SplitLevel(name)
		for !b.findOrAdd(name).enqueued(priority, seq, at, size, e) {
		}
	}
	b.noteDeadline(e) // who is told of it looks for the queue
}

// Acked tells that the removal of messages is committed and in the index. The
// applier calls it in log order. Sequences that are gone already are ignored.
func (b *Broker) Acked(name string, seqs []record.Sequence) {
	if !destination.Consumable(name) {
		return
	}
	name, priority := destination.SplitLevel(name)
	if d := b.find(name); d != nil {
		d.acked(priority, seqs)
	}
}

// Moved tells that the record of a message is at another position of the log
// now, and in the index. The old one may soon be gone.
func (b *Broker) Moved(name string, seq record.Sequence, at record.Position, size int) {
	name, priority := destination.SplitLevel(name)
	if d := b.find(name); d != nil {
		d.change(func(q *queue.Queue) { q.Moved(priority, seq, at) })
	}
}

func (b *Broker) find(name string) *dispatcher {
	b.queues.RLock()
	defer b.queues.RUnlock()
	return b.queues.byName[name]
}

func (b *Broker) findOrAdd(name string) *dispatcher {
	if d := b.find(name); d != nil {
		return d
	}
	b.queues.Lock()
	defer b.queues.Unlock()
	return b.addLocked(name)
}

// findOrOutline is find for a message that may yet be refused: a queue that is
// not in the table is not added, and counts as dropped from it.
func (b *Broker) findOrOutline(name string) *dispatcher {
	d := b.find(name)
	if d == nil {
		d = newDispatcher(b, name, b.policyOf(name), nil)
		d.dropped = true
	}
	return d
}

// addLocked is findOrAdd for a caller that holds Broker.queues.
func (b *Broker) addLocked(name string) *dispatcher {
	d := b.queues.byName[name]
	if d != nil {
		return d
	}
	d = newDispatcher(b, name, b.policyOf(name), nil)
	b.queues.byName[name] = d
	if _, abandoned := b.durableOf(name); abandoned {
		b.purges.add(name)
	}
	if !destination.Internal(name) {
		b.queues.names.Add(name, d)
		for n := range b.queues.patterns.StandingFor(name) {
			n.add(d, compositeSource{destination.Destination{Kind: destination.Queue, Pattern: true}, place{filters: true}})
		}
	}
	return d
}

// forgetUnused drops a queue for which there is no reason any more.
func (b *Broker) forgetUnused(d *dispatcher) {
	d.mu.Lock()
	unused := !d.inMemory && d.unused()
	d.mu.Unlock()
	if unused {
		b.forget(d)
	}
}

// forget drops a queue that never had a message and has no consumers any more.
func (b *Broker) forget(d *dispatcher) {
	b.queues.Lock()
	defer b.queues.Unlock()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.dropped || !d.unused() {
		return
	}
	d.dropped = true
	for _, c := range slices.Clone(d.queue.Consumers()) { // parts for patterns
		d.queue.Remove(c, queue.Left, queue.All, b.cfg.Now())
		b.subscriptions.Add(-1)
		c.Data.(*part).of.removed(d)
	}
	delete(b.queues.byName, d.name)
	b.queues.names.Remove(d.name, d)
}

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

func (b *Broker) sortedQueues() []*dispatcher {
	b.queues.RLock()
	defer b.queues.RUnlock()
	all := make([]*dispatcher, 0, len(b.queues.byName))
	for _, d := range b.queues.byName {
		all = append(all, d)
	}
	slices.SortFunc(all, func(x, y *dispatcher) int { return strings.Compare(x.name, y.name) })
	return all
}
