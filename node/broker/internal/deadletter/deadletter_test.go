package deadletter_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker/brokertest"
	"baton/node/broker/budget"
	"baton/node/broker/destination"
	"baton/node/broker/failure"
	"baton/node/broker/internal/deadletter"
	"baton/node/broker/internal/message"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/queue"
	"baton/node/broker/internal/storage"
	"baton/node/broker/policy"
	"baton/store/index"
	"baton/store/record"
)

// storedQueue is the queue "q" without a dispatcher.
type storedQueue struct{ q *queue.Queue }

func (s storedQueue) View(f func(*queue.Queue))   { f(s.q) }
func (s storedQueue) Update(f func(*queue.Queue)) { f(s.q) }
func (s storedQueue) Stop(err error)              { panic(err) }

func (s storedQueue) WithdrawAll(take func(*queue.Queue) []*queue.Message) []*queue.Message {
	return take(s.q)
}

type queues struct{ source *deadletter.Source }

func (q queues) FindSource(string) *deadletter.Source { return q.source }
func (queues) Level(name string, _ uint8) string      { return name }
func (queues) IsStoreFull() bool                      { return false }

func (queues) NewFilter(string) deadletter.Filter { return nil }

func (queues) AddMoved(p *proposal.Proposal, copies *message.CopyGroup, _ []storage.Key) error {
	copies.Flush(p, 0)
	return nil
}

func (q queues) AddNew(p *proposal.Proposal, copies *message.CopyGroup) error {
	return q.AddMoved(p, copies, nil)
}

func TestExpiredMessageMovesInOneBatch(t *testing.T) {
	log := brokertest.NewLog()
	p := policy.Default()
	tm := log.Term(t)
	log.Enqueue("q", record.Message{ID: "m", Priority: destination.PriorityNormal, Deadline: 1})
	q := queue.New(queue.Config{
		Name:        "q",
		Policy:      &p,
		Window:      16,
		Cache:       budget.New("test", 0),
		IndexBudget: budget.New("test", 0),
		SkipBudget:  budget.New("test", 0),
		GroupBudget: &queue.GroupBudget{},
	})
	q.Load(destination.PriorityNormal, 1, 2, false)
	source := deadletter.NewSource(storedQueue{q}, "q", &p)
	lost := ""
	mv := deadletter.NewMover(tm, deadletter.Config{OnLoss: func(_, target string, _ queue.Cause) { lost = target }}, queues{source})
	defer mv.Close()
	due, err := log.DueBefore(2, index.Due{}, 1, func(string) bool { return true })
	require.NoError(t, err)

	before := log.Proposed()
	require.True(t, mv.Expire(append(due, due...), time.Now()))
	require.Equal(t, []int{1, 0, 1}, []int{log.Proposed() - before, log.Depth("q"), log.Depth(p.DeadLetter.Queue)})
	require.Equal(t, p.DeadLetter.Queue, lost)
	require.Equal(t, deadletter.Totals{Expired: 1}, source.Totals())
}

func TestLetterIsPersistentAndNamesItsOrigin(t *testing.T) {
	m := record.Message{ID: "m", NonPersistent: true, Deadline: 7, DedupID: "d"}
	letter := deadletter.Build(&policy.DeadLetter{TTL: time.Second}, "/queue/q", &m, 3, queue.Cause{Kind: failure.Nack},
		time.UnixMilli(1000))
	require.Equal(t, record.HeaderField{Name: failure.HeaderOrigin, Value: "/queue/q"}, letter.Headers[0])
	letter.Headers = nil
	require.Equal(t, record.Message{ID: "m", Deadline: 2000}, letter)
}

func TestLetterCountsTheRedeliveriesOfAJMSClient(t *testing.T) {
	cause := queue.Cause{
		Kind: failure.Poison,
		Text: "Delivery[3] exceeds redelivery policy limit:RedeliveryPolicy {destination = null, maximumRedeliveries = 2}",
	}
	letter := deadletter.Build(&policy.DeadLetter{}, "/queue/q", &record.Message{}, 1, cause, time.Now())
	require.Contains(t, letter.Headers, record.HeaderField{Name: "dead-letter-redeliveries", Value: "3"})
}
