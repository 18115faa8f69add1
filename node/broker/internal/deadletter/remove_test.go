package deadletter_test

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker/brokertest"
	"baton/node/broker/budget"
	"baton/node/broker/failure"
	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/deadletter"
	"baton/node/broker/internal/logsummary"
	"baton/node/broker/internal/message"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/queue"
	"baton/node/broker/internal/storage"
	"baton/node/broker/policy"
	"baton/store/index"
	"baton/store/record"
)

// refusingQueues can refuse dead letters.
type refusingQueues struct {
	queues
	refusals chan error // each element refuses one attempt
	store    *storage.Reader
	full     *atomic.Bool // the store is full
}

func (q refusingQueues) IsStoreFull() bool { return q.full.Load() }

func (q refusingQueues) AddMoved(p *proposal.Proposal, copies *message.CopyGroup, from []storage.Key) error {
	if q.IsStoreFull() && !q.store.FreesBody(from) {
		*copies = message.CopyGroup{}
		return brokererr.ErrFull
	}
	select {
	case err := <-q.refusals:
		*copies = message.CopyGroup{}
		return err
	default:
		return q.queues.AddMoved(p, copies, from)
	}
}

func (q refusingQueues) AddNew(p *proposal.Proposal, copies *message.CopyGroup) error {
	return q.AddMoved(p, copies, nil)
}

func (refusingQueues) NewFilter(string) deadletter.Filter { return bodyFilter{} }

// A lockedQueue lets a test change a queue while the mover polls it.
type lockedQueue struct {
	storedQueue
	mu sync.Mutex
}

func (l *lockedQueue) View(f func(*queue.Queue)) { l.Update(f) }

func (l *lockedQueue) Update(f func(*queue.Queue)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f(l.q)
}

const queueName = "q.failed"

// A moverTest has a mover for one queue.
type moverTest struct {
	*deadletter.Mover
	log      *brokertest.Log
	policy   *policy.Policy
	queue    *queue.Queue
	locked   *lockedQueue
	source   *deadletter.Source
	memory   *budget.Budget
	refusals chan error
	full     atomic.Bool
}

// runMoverTest runs a test in a synctest bubble. The optional rule applies to all queues in Config.Policies.
func runMoverTest(t *testing.T, name string, test func(*testing.T, *moverTest), rule ...func(*policy.Policy)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			m := &moverTest{
				log:      brokertest.NewLog(),
				policy:   new(policy.Default()),
				memory:   budget.New("test", 1<<20),
				refusals: make(chan error, 1),
			}
			var policies policy.Table
			for _, change := range rule {
				policies = brokertest.Policies(change)
			}
			tm := m.log.Term(t)
			m.queue = queue.New(queue.Config{Name: queueName, Policy: m.policy, Window: 16, Cache: m.memory, CacheMax: 1 << 10})
			m.locked = &lockedQueue{q: m.queue}
			m.source = deadletter.NewSource(m.locked, queueName, m.policy)
			m.Mover = deadletter.NewMover(tm, deadletter.Config{
				Policies: policies,
				DropLog:  logsummary.New("destination", func(...any) {}),
				Memory:   m.memory,
				OnLoss:   func(string, string, queue.Cause) {},
			}, refusingQueues{queues{m.source}, m.refusals, tm.Store(), &m.full})
			tm.Go(m.Run)
			tm.Go(m.RunParked)
			tm.Go(m.RunTemporary)
			test(t, m)
		})
	})
}

// storeExpired stores an expired message, and returns its entry.
func (m *moverTest) storeExpired(t *testing.T, content record.Message) []index.Due {
	content.Priority, content.Deadline = 4, 1
	m.log.Enqueue(queueName, content)
	m.queue.Load(4, 1, 2, false)
	due, err := m.log.DueBefore(2, index.Due{}, 1, func(string) bool { return true })
	require.NoError(t, err)
	return due
}

func TestExpiredMessageIsDiscardedOnlyByPolicy(t *testing.T) {
	letter := deadletter.Build(&policy.DeadLetter{}, "/queue/first", &record.Message{}, 0, queue.Cause{Kind: failure.Nack}, time.Now())
	for name, test := range map[string]struct {
		policy  policy.DeadLetter
		message record.Message
		letters int
	}{
		"persistent":                      {policy.DeadLetter{Queue: "DLQ", Expired: true}, record.Message{}, 1},
		"dead letter in another queue":    {policy.DeadLetter{Queue: "DLQ", Expired: true}, letter, 1},
		"non-persistent":                  {policy.DeadLetter{Queue: "DLQ", Expired: true}, record.Message{NonPersistent: true}, 0},
		"policy without expired messages": {policy.DeadLetter{Queue: "DLQ"}, record.Message{}, 0},
		"in its own dead-letter queue":    {policy.DeadLetter{Queue: queueName, Expired: true}, record.Message{}, 0},
	} {
		runMoverTest(t, name, func(t *testing.T, m *moverTest) {
			m.policy.DeadLetter = test.policy
			require.True(t, m.Expire(m.storeExpired(t, test.message), time.Now()))
			require.Equal(t, []int{0, test.letters}, []int{m.log.Depth(queueName), m.log.Depth("DLQ")})
			require.Equal(t, deadletter.Totals{Expired: 1, Discarded: uint64(1 - test.letters)}, m.source.Totals())
		})
	}
}

func TestMessageStaysUnlessItsDeadLetterIsStored(t *testing.T) {
	for name, test := range map[string]struct {
		fail            func(*moverTest)
		parked, retried int
	}{
		"full store":       {func(m *moverTest) { m.refusals <- brokererr.ErrFull }, 1, 0},
		"invalid letter":   {func(m *moverTest) { m.refusals <- errors.New("invalid") }, 0, 0},
		"refused proposal": {func(m *moverTest) { m.log.FailProposals(brokererr.ErrBusy) }, 0, 1},
	} {
		runMoverTest(t, name, func(t *testing.T, m *moverTest) {
			due := m.storeExpired(t, record.Message{})
			test.fail(m)
			require.True(t, m.Expire(due, time.Now()))
			require.Equal(t, []int{1, 0}, []int{m.log.Depth(queueName), m.log.Depth("DLQ")})
			require.Equal(t, []int{test.parked, test.retried}, []int{len(m.queue.Parked()), len(m.queue.TakeDead(9))})
			require.Zero(t, m.source.Totals())
		})
	}
}

func TestWhichMessagesOfATemporaryQueueAreKept(t *testing.T) {
	for name, test := range map[string]struct {
		kind                                    failure.Kind
		private, requested, nonPersistent, kept bool
	}{
		"rejected":            {kind: failure.Nack, kept: true},
		"private":             {kind: failure.Nack, private: true},
		"expired":             {kind: failure.Expired},
		"requested by policy": {kind: failure.Expired, private: true, requested: true, kept: true},
		"without a cause":     {requested: true},
		"non-persistent":      {kind: failure.Expired, requested: true, nonPersistent: true},
	} {
		runMoverTest(t, name, func(t *testing.T, m *moverTest) {
			m.policy.DeadLetterTemporary = test.requested
			drop := queue.Drop{Content: &record.Message{NonPersistent: test.nonPersistent}, Cause: queue.Cause{Kind: test.kind}}
			require.Equal(t, test.kept, m.AddTemporary("/temp-queue/t", m.policy, drop, test.private))
			synctest.Wait()
			require.Equal(t, test.kept, m.log.Depth("DLQ") == 1)
		})
	}
}

func TestLetterOfATemporaryQueueSurvivesARefusal(t *testing.T) {
	for name, test := range map[string]struct {
		fail    func(*moverTest)
		letters int
	}{
		"full store":       {func(m *moverTest) { m.refusals <- brokererr.ErrFull }, 1},
		"refused proposal": {func(m *moverTest) { m.log.FailProposals(brokererr.ErrBusy) }, 1},
		"invalid letter":   {func(m *moverTest) { m.refusals <- errors.New("invalid") }, 0},
	} {
		runMoverTest(t, name, func(t *testing.T, m *moverTest) {
			test.fail(m)
			drop := queue.Drop{Content: &record.Message{Body: make([]byte, m.memory.Limit()/2)}, Cause: queue.Cause{Kind: failure.Nack}}
			require.True(t, m.AddTemporary("/temp-queue/t", m.policy, drop, false))
			synctest.Wait()
			if test.letters > 0 {
				require.False(t, m.AddTemporary("/temp-queue/t", m.policy, drop, false), "the waiting letter has half of the memory")
			}
			m.log.FailProposals(nil)
			synctest.Sleep(time.Minute)
			require.Equal(t, test.letters, m.log.Depth("DLQ"))
			require.Zero(t, m.memory.Used())
		})
	}
}
