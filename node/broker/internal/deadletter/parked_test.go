package deadletter_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker/internal/message"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/queue"
	"baton/node/broker/jms"
	"baton/store/index"
	"baton/store/record"
)

// unfiltered holds the headers of a copy whose selector has not been evaluated.
var unfiltered = queue.MarkUnfiltered([]record.HeaderField{{Name: jms.HeaderDestination, Value: "/topic/t"}})

// storeShared stores expired messages. Each has one copy per element of queues, and the copies share their body. It returns
// the entries of the tested queue.
func (m *moverTest) storeShared(t *testing.T, contents []record.Message, queues ...string) []index.Due {
	p := &proposal.Proposal{}
	for i, content := range contents {
		content.ID, content.Priority, content.Deadline = fmt.Sprint(i), 4, 1
		var copies message.CopyGroup
		for _, name := range queues {
			copies.Add(name, &content)
		}
		copies.Flush(p, 0)
	}
	p.Submit(m.log)
	n := m.log.Depth(queueName)
	m.queue.Load(4, 1, record.Sequence(n+1), false)
	due, err := m.log.DueBefore(2, index.Due{}, n, func(name string) bool { return name == queueName })
	require.NoError(t, err)
	return due
}

func (m *moverTest) requireDepths(t *testing.T, source, letters int) {
	t.Helper()
	require.Equal(t, []int{source, letters}, []int{m.log.Depth(queueName), m.log.Depth("DLQ")})
}

func TestFullStoreDelaysOnlyTheLettersThatNeedSpace(t *testing.T) {
	for name, test := range map[string]struct {
		message record.Message
		waiting int
	}{
		"ordinary copy":   {record.Message{Body: make([]byte, 1000)}, 1},
		"selected copy":   {record.Message{Body: []byte("selected"), Headers: unfiltered}, 1},
		"unselected copy": {record.Message{Body: make([]byte, 1000), Headers: unfiltered}, 0},
	} {
		runMoverTest(t, name, func(t *testing.T, m *moverTest) {
			m.full.Store(true)
			m.Expire(m.storeShared(t, []record.Message{test.message}, queueName, "other"), time.Now())
			synctest.Sleep(time.Second)
			reads := m.log.Reads()
			synctest.Sleep(time.Second)
			m.requireDepths(t, test.waiting, 0)
			require.Equal(t, reads, m.log.Reads(), "a waiting message is not read again")

			m.full.Store(false)
			synctest.Sleep(time.Second)
			m.requireDepths(t, 0, test.waiting)
			require.Equal(t, 1, m.log.Depth("other"))
		})
	}
}

func TestLastCopyOfABodyReleasesAllParkedCopies(t *testing.T) {
	runMoverTest(t, "more than one batch", func(t *testing.T, m *moverTest) {
		const bodies = proposal.BackgroundRecords
		m.full.Store(true)
		var copies [2][]index.Due
		for _, due := range m.storeShared(t, make([]record.Message, bodies), queueName, queueName) {
			copies[due.Sequence%2] = append(copies[due.Sequence%2], due)
		}
		m.Expire(copies[0], time.Now())
		synctest.Sleep(time.Second)
		m.requireDepths(t, 2*bodies, 0)

		before := m.log.Proposed()
		m.Expire(copies[1], time.Now())
		synctest.Sleep(time.Second)
		m.requireDepths(t, 0, 2*bodies)
		require.Equal(t, 2, m.log.Proposed()-before)
	})
}

func TestParkedCopyWaitsForItsSelector(t *testing.T) {
	runMoverTest(t, "the turn ends after each copy", func(t *testing.T, m *moverTest) {
		slow := record.Message{Body: []byte("slow"), Headers: unfiltered}
		m.Expire(m.storeShared(t, []record.Message{slow, slow}, queueName), time.Now())
		synctest.Sleep(3 * time.Minute)
		m.requireDepths(t, 0, 0)
	})
}
