package failover_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/adminapi/failover"
)

// Node n2 loses its leader at second 100, and is recovered at second 120.
func TestOutageNamesItsForcedRecovery(t *testing.T) {
	recovery := adminapi.ForcedRecovery{
		Epoch:     2,
		At:        atSecond(120),
		Source:    "n2",
		Lost:      []string{"n1", "n3"},
		Loss:      adminapi.LossKnown,
		LossSince: atSecond(90),
	}
	const want = "forced recovery from the log of n2, without n1, n3: it discarded newer records, " +
		"so messages confirmed between 2001-09-09 01:48:10 and 01:48:41 UTC (31s) may be lost, " +
		"as are any that the removed nodes confirmed later"
	survivor := periods{served(1, 0, 100, adminapi.EndSilent), served(2, 120, 200, adminapi.EndStop), served(3, 210, 300, "")}
	for name, c := range map[string]struct {
		records map[string]periods
		start   float64
	}{
		"the survivor":     {map[string]periods{"n2": survivor}, 100},
		"a second cluster": {map[string]periods{"n2": survivor, "n1": {served(1, 0, 300, "")}, "n3": {served(1, 0, 300, "")}}, 100},
		"a new node":       {map[string]periods{"n2": survivor[1:]}, 120},
	} {
		var h failover.OutageHistory
		for node, list := range c.records {
			s := statusWith(node, list)
			if node == "n2" {
				s.History.Recoveries = []adminapi.ForcedRecovery{recovery}
			}
			h.Observe(s, time.Time{}, time.Time{}, func() (periods, error) { return list, nil })
		}
		ended, _ := h.Outages()
		require.Len(t, ended, 2, name)
		require.Equal(t, want, ended[0].Recovery, name)
		require.Equal(t, atSecond(c.start), ended[0].Start, name)
		require.Empty(t, ended[1].Recovery, name)
	}
}
