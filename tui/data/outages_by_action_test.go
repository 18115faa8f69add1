package data_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi/failover"
	"baton/tui/data"
)

func TestEarlierOutageIsNotChargedToAnAction(t *testing.T) {
	fault := time.Unix(1000, 0)
	for earlier, want := range map[time.Duration]int{0: 1, 8 * time.Second: 0} {
		s := data.Snapshot{
			Failovers: []failover.Run{{
				Action:      failover.ActionTransfer,
				Fault:       fault,
				Promoted:    fault.Add(time.Second),
				EpochBefore: 1,
				Epoch:       2,
			}},
			Outages: []failover.Outage{{
				Start:       fault.Add(-earlier),
				Duration:    earlier + time.Second,
				Accuracy:    failover.Exact,
				EpochBefore: 1,
				Epoch:       2,
			}},
		}
		require.Len(t, s.OutagesByAction(), want, "the outage began %v before the transfer", earlier)
	}
}
