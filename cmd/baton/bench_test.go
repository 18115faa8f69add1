package main_test

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/longtest"
	"baton/zkclient/porttest"
)

// TestBenchWithTLS measures little. What it shows is that clients with logins are served
// over TLS when many come back at once, and beside those without.
func TestBenchWithTLS(t *testing.T) {
	longtest.Skip(t, "launches clusters")
	t.Parallel()
	base := strconv.Itoa(porttest.Base(t, 160)) // for two clusters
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
