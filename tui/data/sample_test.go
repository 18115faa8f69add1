package data_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/adminapi/history"
	"baton/tui/data"
	"baton/tui/tuitest"
)

func TestSampleHasTheBacklogsOfManyQueues(t *testing.T) {
	s := tuitest.Healthy()
	s.Queues = nil
	for i := range 5000 {
		s.Queues = append(s.Queues, data.QueueRow{Queue: adminapi.Queue{Name: fmt.Sprint(i), Consumers: 1, Paused: i < 100}})
	}
	s.Queues[4000].Depth = 40
	s.Derive()
	queues := data.NewSample(nil, s).Queues
	require.Len(t, queues, history.QueuesMax)
	require.Equal(t, []history.QueueSample{{Name: "4000", Depth: 40, Low: 40}, {Name: "0"}}, queues[:2])
}
