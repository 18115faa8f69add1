package cluster

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPortRangesSufficeForAWorkshop(t *testing.T) {
	const seats = 50
	bases := otherBasePorts(DefaultBasePort)
	require.Equal(t, DefaultBasePort+portsStep, bases[0])
	require.NotContains(t, bases, DefaultBasePort)
	require.LessOrEqual(t, slices.Max(bases), basePortMax)
	slices.Sort(bases)
	require.Greater(t, len(slices.Compact(bases)), seats)
}

func TestPortIsNotReportedInUseAfterAnotherListenError(t *testing.T) {
	// Listen fails for these ports on every machine, unlike for privileged ports.
	_, _, err := Config{BasePort: 100000}.reservePorts()
	require.ErrorContains(t, err, "invalid port")
	require.NotErrorIs(t, err, ErrPortTaken)
	require.NotContains(t, err.Error(), "another cluster")
}
