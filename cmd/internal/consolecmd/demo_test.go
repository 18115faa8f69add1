package consolecmd

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/demo/control"
	"baton/demo/fault"
	"baton/node/broker/destination"
	"baton/node/broker/policy"
)

func TestDemoRemovesOnlyQueuesOfBrowserExample(t *testing.T) {
	table, err := policy.Parse([]byte(fault.DemoPolicies), policy.Default())
	require.NoError(t, err)
	require.Positive(t, table.Lookup(destination.Queue, "browser.1x2y3z").IdleTimeout)
	require.Zero(t, table.Lookup(destination.Queue, fault.SmallQueue).IdleTimeout)
}

// An action without a forecast, such as start-all or poison, still affects the cluster.
func TestChaosPrintsOnlyTheResultWithoutAForecast(t *testing.T) {
	var out strings.Builder
	printChaosResponse(&out, control.Response{Verb: "start-all", Target: "all", Done: true, TookMS: 9}, "")
	require.Equal(t, "start-all: done in 9 ms\n", out.String())
}
