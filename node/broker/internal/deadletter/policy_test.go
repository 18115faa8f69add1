package deadletter_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/broker/failure"
	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/queue"
	"baton/node/broker/jms"
	"baton/node/broker/policy"
	"baton/store/index"
	"baton/store/record"
)

// credit accepts every delivery.
type credit struct{}

func (credit) Reserve(*queue.Consumer, int) bool { return true }
func (credit) Settled(*queue.Consumer, int)      {}

// reject stores a message, lets a consumer reject it, and waits for the mover.
func (m *moverTest) reject(t *testing.T, content record.Message) {
	content.Priority = 4
	m.log.Enqueue(queueName, content)
	entries, err := m.log.Scan(queueName, 1, 1)
	require.NoError(t, err)
	c := &queue.Consumer{Credit: credit{}, Prefetch: 1, AckWindow: 1}
	m.queue.Add(c)
	m.queue.Unblock(c)
	m.queue.Enqueued(4, entries[0], &content)
	m.queue.Next(time.Now().UnixMilli(), &queue.Work{})
	_, err = m.queue.Settle(c, queue.Ref{Tag: 1}, queue.Settlement{Requeue: true, Reject: "bad"}, time.Now())
	require.NoError(t, err)
	m.Notify(m.source)
	synctest.Wait()
}

func TestIndividualDeadLetterQueueDeletesOnlyExpiredLetters(t *testing.T) {
	letter := record.Message{Headers: []record.HeaderField{{Name: failure.HeaderOrigin, Value: "/queue/first"}}}
	for name, test := range map[string]struct {
		message record.Message
		expires bool
		letters int
	}{
		"expired letter":  {letter, true, 0},
		"expired message": {record.Message{}, true, 1},
		"rejected letter": {letter, false, 1},
	} {
		runMoverTest(t, name, func(t *testing.T, m *moverTest) {
			if test.expires {
				m.Expire(m.storeExpired(t, test.message), time.Now())
			} else {
				m.reject(t, test.message)
			}
			require.Equal(t, []int{0, test.letters}, []int{m.log.Depth(queueName), m.log.Depth("DLQ")})
			require.Empty(t, m.queue.TakeDead(1), "a stored removal must not be repeated")
		}, func(p *policy.Policy) {
			p.DeadLetter = policy.DeadLetter{Queue: "{name}.failed", Shared: "DLQ", TTL: time.Hour}
		})
	}
}

// bodyFilter selects the messages whose body is "selected". It needs a minute for the body "slow".
type bodyFilter struct{}

func (bodyFilter) Selects(m *record.Message) (bool, error) {
	if string(m.Body) == "slow" {
		batontest.AdvanceClock(time.Minute)
	}
	return string(m.Body) == "selected", nil
}

func TestUnfilteredCopyIsDiscardedOnlyIfNoConsumerWantsIt(t *testing.T) {
	for name, test := range map[string]struct {
		message record.Message
		letters int
	}{
		"selected":   {record.Message{Body: []byte("selected")}, 1},
		"unselected": {record.Message{}, 0},
		"delivered":  {record.Message{Redeliveries: 1}, 1},
	} {
		runMoverTest(t, name, func(t *testing.T, m *moverTest) {
			test.message.Headers = queue.MarkUnfiltered([]record.HeaderField{{Name: jms.HeaderDestination, Value: "/topic/t"}})
			m.Expire(m.storeExpired(t, test.message), time.Now())
			synctest.Sleep(time.Minute)
			require.Equal(t, []int{0, test.letters}, []int{m.log.Depth(queueName), m.log.Depth("DLQ")})
			require.Equal(t, uint64(test.letters), m.source.Totals().Expired)
		})
	}
}

func TestRemovedMessageGetsNoDeadLetter(t *testing.T) {
	runMoverTest(t, "not in the index", func(t *testing.T, m *moverTest) {
		due := m.storeExpired(t, record.Message{})
		m.Expire([]index.Due{{Queue: queueName, Sequence: 2, Position: due[0].Position + 1, Deadline: 1}}, time.Now())
		require.Zero(t, m.log.Depth("DLQ"))
	})
	runMoverTest(t, "withdrawn while it is parked", func(t *testing.T, m *moverTest) {
		due := m.storeExpired(t, record.Message{})
		m.refusals <- brokererr.ErrFull
		m.Expire(due, time.Now())
		var withdrawn *queue.Message
		m.locked.Update(func(q *queue.Queue) { withdrawn, _ = q.Withdraw(4, due[0].Entry) })
		synctest.Sleep(time.Minute)
		require.Zero(t, m.log.Depth("DLQ"))
		m.locked.Update(func(q *queue.Queue) { q.Return(withdrawn) })
		synctest.Sleep(time.Minute)
		require.Equal(t, 1, m.log.Depth("DLQ"))
	})
}
