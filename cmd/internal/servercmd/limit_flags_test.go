package servercmd

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"baton/node"
)

func TestEffectiveLimits(t *testing.T) {
	const gib = 1 << 30
	for _, c := range []struct {
		like       string
		memory     int64
		args, want string
	}{
		{"", 4 * gib, "", "max-body=16MiB max-transaction-size=64MiB transaction-timeout=10m0s max-subscriptions=1000"},
		{"", 4 * gib, "--transaction-timeout=0", "transaction-timeout=0"},
		{
			"activemq",
			8 * gib,
			"",
			"max-body=100MiB max-transaction-size=131008KiB transaction-timeout=0 max-subscriptions=100000 max-temporary-destinations=100000",
		},
		{
			"activemq",
			4 * gib,
			"--transaction-timeout=10m --max-body=16MiB --max-subscriptions=1000",
			"max-body=16MiB transaction-timeout=10m0s max-subscriptions=1000",
		},
		{"", 2 * gib, "", "memory=2GiB max-connections=1330 max-queues=16380 max-consumers=32760 max-durable-subscriptions=4090"},
		{"", 64 * gib, "--memory=2GiB --max-queues=7", "max-body=16MiB max-transaction-size=32MiB max-connections=1330 max-queues=7"},
		{"", 64 * gib, "--memory=0", "memory=64GiB max-connections=10000 max-queues=120000 max-durable-subscriptions=10000"},
		{"", 0, "", "memory=4GiB"},
		{"activemq", 2 * gib, "", "max-body=25MiB max-transaction-size=32MiB max-durable-subscriptions=4090"},
		{"activemq", gib / 4, "", "max-body=3MiB max-transaction-size=4MiB transaction-timeout=0"},
	} {
		f := addLimitFlags(pflag.NewFlagSet("", pflag.ContinueOnError), new(node.Limits))
		require.NoError(t, f.Parse(strings.Fields(c.args)))
		f.applyDefaults(c.like, c.memory)
		for setting := range strings.FieldsSeq(c.want) {
			name, want, _ := strings.Cut(setting, "=")
			require.Equal(t, want, f.Lookup(name).Value.String(), "%s in %+v", name, c)
		}
	}
}

func TestChangedLimitsAreDescribed(t *testing.T) {
	f := addLimitFlags(pflag.NewFlagSet("", pflag.ContinueOnError), new(node.Limits))
	f.applyDefaults("", 8<<30)
	require.Contains(t, f.describeChanges(), "  memory: 8GiB\n")
	require.NotContains(t, f.describeChanges(), "transaction-timeout")
	f.applyDefaults("activemq", 8<<30)
	require.Contains(t, f.describeChanges(), "  max-body: 100MiB\n")
	require.Contains(t, f.describeChanges(), "  transaction-timeout: 0 (no limit)\n")
}

func TestHiddenLimitsHaveValues(t *testing.T) {
	f := addLimitFlags(pflag.NewFlagSet("", pflag.ContinueOnError), new(node.Limits))
	f.Lookup("memory").Hidden = true // as in "config check"
	f.applyDefaults("", 8<<30)
	require.Equal(t, "8GiB", f.values()["memory"])
}
