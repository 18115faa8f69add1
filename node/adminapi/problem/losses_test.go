package problem_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/adminapi/problem"
)

func TestDeadLettersAreAProblemUntilTheyAreRemoved(t *testing.T) {
	symptomsWith := func(q adminapi.Queue) []adminapi.Symptom {
		var tracker problem.WorkloadTracker
		losses := []problem.Loss{{Kind: problem.DeadLettering, Name: "orders", Target: "DLQ", Messages: 1}}
		return tracker.Observe(time.Unix(0, 0), problem.Workload{Queues: []adminapi.Queue{q}, Losses: losses}).Symptoms
	}
	require.Len(t, symptomsWith(adminapi.Queue{Name: "DLQ", Depth: 1}), 1)
	require.Len(t, symptomsWith(adminapi.Queue{Name: "DLQ", Consumers: 1}), 1)
	require.Empty(t, symptomsWith(adminapi.Queue{Name: "DLQ"}))
}
