package e2e

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
)

// TestBenchWithTLS checks that the benchmarks work with TLS and authentication, including mass
// reconnection. It does not check performance.
func TestBenchWithTLS(t *testing.T) {
	batontest.Long(t, "launches clusters")
	t.Parallel()
	base := strconv.Itoa(batontest.ReservePorts(t, 160)) // reserves ports for two clusters
	o := batonWithin(t, 3*patience, nil, "", "bench", "failover", "--clients", "500", "--tls", "--runs", "1", "--base-port", base)
	require.Zero(t, o.code, o.stderr)
	require.Regexp(t, `all clients +\d`, o.stdout)
	o = batonWithin(t, 3*patience, nil, "", "bench", "messages", "--tls", "--workload", "publish-sync-16", "--runs", "1",
		"--for", "200ms", "--base-port", base)
	require.Zero(t, o.code, o.stderr)
	require.Regexp(t, `baton, TLS .* x \d`, o.stdout)
	o = batonWithin(t, 3*patience, nil, "", "bench", "messages", "--openwire", "--tls", "--workload", "consume-4",
		"--runs", "1", "--backlog", "500", "--base-port", base)
	require.Zero(t, o.code, o.stderr)
	require.Regexp(t, `baton, TLS .* x \d`, o.stdout)
}
