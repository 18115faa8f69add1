package browse_test

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"baton/node/broker/brokertest"
	"baton/node/broker/internal/browse"
	"baton/node/broker/internal/queue"
	"baton/store/index"
	"baton/store/record"
)

type client chan *record.Message

func (client) Reserve(int) bool                                               { return true }
func (client) Release(int)                                                    {}
func (client) ViewQueue(string, func(*queue.Queue))                           {}
func (c client) Deliver(_ string, m *record.Message, _ index.Entry, _ uint64) { c <- m }

func TestBrowserWaitsForAcks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		c := make(client, 3)
		w := browse.New(log.Term(t), c, nil, 1)
		log.Enqueue("q", record.Message{ID: "a"})
		log.Enqueue("q", record.Message{ID: "b"})
		w.Resume(func() bool { return w.DeliverQueues([]string{"missing", "q"}) })
		require.Equal(t, "a", (<-c).ID)
		synctest.Wait()
		require.Empty(t, c)
		w.Ack(1)
		require.Equal(t, "b", (<-c).ID)
		require.Nil(t, <-c, "the end marker")
		require.Equal(t, 2, log.Depth("q"))
	})
}
