package health_test

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/health"
)

func TestLimitNearThreshold(t *testing.T) {
	symptoms := func(used, limit int) []adminapi.Symptom {
		var tracker health.WorkloadTracker
		count := health.Count{Setting: health.SettingQueues, Used: used, Limit: limit}
		return tracker.Observe(time.Now(), health.Workload{Counts: []health.Count{count}}).Symptoms
	}
	for limit, threshold := range map[int]int{1: 1, 2: 1, 4: 3, 5: 4, 7: 6, 20: 16, 4090: 3272} {
		require.Empty(t, symptoms(threshold-1, limit), "limit %d", limit)
		require.Len(t, symptoms(threshold, limit), 1, "limit %d", limit)
		require.Len(t, symptoms(limit+1, limit), 1, "limit %d", limit)
	}
	require.Empty(t, symptoms(1000, 0))
	require.Empty(t, symptoms(1000, math.MaxInt))
}

func TestRefusalsReplaceLimitNear(t *testing.T) {
	for operation, want := range map[health.Operation]int{health.Connections: 1, health.Sends: 2} {
		var tracker health.WorkloadTracker
		refusal := adminapi.Symptom{
			Kind:      string(health.ClientsRefused),
			Operation: string(operation),
			Setting:   health.SettingConnections,
		}
		found := tracker.Observe(time.Now(), health.Workload{
			Clients: []adminapi.Symptom{refusal},
			Counts:  []health.Count{{Setting: health.SettingConnections, Used: 5, Limit: 5}},
		})
		require.Len(t, found.Symptoms, want, operation)
	}
}
