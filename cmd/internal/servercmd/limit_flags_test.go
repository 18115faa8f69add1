package servercmd

import (
	"strings"
	"testing"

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
			4 * gib,
			"",
			"max-body=100MiB max-transaction-size=131008KiB transaction-timeout=0 max-subscriptions=100000 max-temporary-destinations=100000",
		},
		{
			"activemq",
			4 * gib,
			"--transaction-timeout=10m --max-body=16MiB --max-subscriptions=1000",
			"max-body=16MiB transaction-timeout=10m0s max-subscriptions=1000",
		},
		{"activemq", 4 * gib, "--body-memory=64MiB --transaction-memory=64MiB", "max-body=32MiB max-transaction-size=64MiB"},
		{"activemq", 2*gib - 80<<20, "", "max-body=48MiB max-transaction-size=112MiB body-memory=123MiB"},
		{"activemq", gib / 4, "", "max-body=16MiB max-transaction-size=32MiB transaction-timeout=0"},
	} {
		f := newLimitFlags(new(node.DefaultLimits().Within(c.memory)))
		require.NoError(t, f.Parse(strings.Fields(c.args)))
		f.applyDefaults(c.like)
		for setting := range strings.FieldsSeq(c.want) {
			name, want, _ := strings.Cut(setting, "=")
			require.Equal(t, want, f.Lookup(name).Value.String(), "%s in %+v", name, c)
		}
	}
}

func TestChangedLimitsAreDescribed(t *testing.T) {
	f := newLimitFlags(new(node.DefaultLimits()))
	require.Empty(t, f.describeChanges())
	f.applyDefaults("activemq")
	require.Contains(t, f.describeChanges(), "  max-body: 100MiB\n")
	require.Contains(t, f.describeChanges(), "  transaction-timeout: 0 (no limit)\n")
}
