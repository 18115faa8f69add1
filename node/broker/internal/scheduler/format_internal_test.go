package scheduler

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker/deliverytime"
	"baton/store/record"
)

func TestPlanHeaderFormat(t *testing.T) {
	plan := deliverytime.Plan{To: "q"}
	stored := []record.HeaderField{{Name: "\x03plan", Value: `{"to":"q"}`}, {Name: "a", Value: "b"}}
	require.Equal(t, stored, withPlan(plan, stored[1:]))
	decoded, headers, err := splitPlan(&record.Message{Headers: stored})
	require.NoError(t, err)
	require.Equal(t, plan, decoded)
	require.Equal(t, stored[1:], headers)
}
