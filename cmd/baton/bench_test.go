package main_test

import (
	"encoding/json"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/longtest"
	"baton/demo/bench/growth"
	"baton/zkclient/porttest"
)

// TestBenchWithTLS checks that the benchmarks work with TLS and authentication, including mass
// reconnection. It does not check performance.
func TestBenchWithTLS(t *testing.T) {
	longtest.Skip(t, "launches clusters")
	t.Parallel()
	base := strconv.Itoa(porttest.Base(t, 160)) // reserves ports for two clusters
	o := batonWithin(t, 3*patience, nil, "", "bench", "failover", "--clients", "500", "--tls", "--runs", "1", "--base-port", base)
	require.Zero(t, o.code, o.stderr)
	require.Regexp(t, `all clients +\d`, o.stdout)
	o = batonWithin(t, 3*patience, nil, "", "bench", "messages", "--tls", "--workload", "publish-sync-16", "--rounds", "1", "--for", "200ms", "--base-port", base)
	require.Zero(t, o.code, o.stderr)
	require.Regexp(t, `baton, TLS .* x \d`, o.stdout)
	o = batonWithin(t, 3*patience, nil, "", "bench", "messages", "--openwire", "--tls", "--workload", "consume-4", "--rounds", "1", "--backlog", "500", "--base-port", base)
	require.Zero(t, o.code, o.stderr)
	require.Regexp(t, `baton, TLS .* x \d`, o.stdout)
}

// TestBenchGrowth checks the report of one workload. It does not check performance.
func TestBenchGrowth(t *testing.T) {
	longtest.Skip(t, "launches clusters")
	t.Parallel()
	baton(t, "", "bench", "growth", "fanin").refused(t, exitUsage, `unknown workload "fanin"`, "fanout")
	baton(t, "", "bench", "growth", "--activemq", t.TempDir()).refused(t, exitUsage, "ActiveMQ is not installed")
	o := batonWithin(t, 3*patience, nil, "", "bench", "growth", "selectors", "--warm-up", "0", "--for", "300ms", "--json", "--base-port", strconv.Itoa(porttest.Base(t, 60)))
	require.Zero(t, o.code, o.stderr)
	var r growth.Report
	require.NoError(t, json.Unmarshal([]byte(o.stdout), &r))
	require.Len(t, r.Rows, 1)
	require.Len(t, r.Rows[0].Results, 1)
	x := r.Rows[0].Results[0]
	require.Positive(t, x.Small)
	require.InEpsilon(t, x.Large/x.Small, x.Ratio, 1e-9)
}
