package consolecmd

import (
	"testing"

	"github.com/stretchr/testify/require"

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
