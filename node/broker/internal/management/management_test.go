package management_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/broker/brokertest"
	"baton/node/broker/destination"
	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/durable"
	"baton/node/broker/internal/management"
	"baton/node/broker/internal/scheduler"
	"baton/node/broker/route"
	"baton/store/record"
)

// unloadedQueues is a broker in which no client has used a queue.
type unloadedQueues struct{ management.Queues }

func (unloadedQueues) Find(string) management.Queue { return nil }
func (unloadedQueues) IsDeclared(string) bool       { return false }

func TestBrowseRemoveAndDeleteQueue(t *testing.T) {
	log := brokertest.NewLog()
	tm := log.Term(t)
	features := management.Features{
		Durables:  durable.Load(tm, durable.Config{Routes: route.Default()}, nil, nil, nil),
		Scheduler: scheduler.New(tm, nil, nil, nil, scheduler.Config{}),
	}
	a := management.NewAdmin(tm, management.AdminConfig{Queues: unloadedQueues{}, Features: features, BodyMax: 1 << 20})
	for _, id := range []string{"a", "b"} {
		log.Enqueue("q", record.Message{ID: id, Priority: destination.PriorityNormal})
	}
	page, err := a.Browse("q", adminapi.Browse{Limit: 1})
	require.NoError(t, err)
	require.Equal(t, []string{"a", "4-1"}, []string{page.Messages[0].ID, page.Next})

	progress, err := a.Remove(t.Context(), "q", &adminapi.Selection{Refs: []string{"4-1", "4-9"}}, nil)
	require.NoError(t, err)
	require.Equal(t, []uint64{1, 1}, []uint64{progress.Done, progress.Kept})
	require.ErrorIs(t, a.DeleteQueue(t.Context(), "q"), brokererr.ErrInUse)

	_, err = a.Remove(t.Context(), "q", nil, nil)
	require.NoError(t, err)
	require.NoError(t, a.DeleteQueue(t.Context(), "q"))
	require.Empty(t, management.QueueRows(log))
}
