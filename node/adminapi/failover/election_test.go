package failover_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/adminapi"
	"baton/node/adminapi/failover"
)

func TestPhasesAgreeWithTheOutageDespiteWrongClocks(t *testing.T) {
	rng := rand.New(rand.NewPCG(batontest.Seed(t), 0))
	for range 1000 {
		r := failoverAfter(1)
		o := failover.Outage{Duration: time.Duration(rng.Int64N(2e9)), Accuracy: failover.About, EpochBefore: 1, Epoch: 2}
		for _, at := range []*time.Time{&o.Start, &r.Fault, &r.Detected, &r.Sealed, &r.Elected, &r.Promoted, &r.FirstReceipt} {
			*at = second(rng.Float64())
		}
		phases := o.FindElection([]failover.Run{r}).Phases()
		require.Equal(t, failover.Phase{Name: "promoted", At: o.Duration, Text: o.DurationText()}, phases[failover.PhasePromoted])
		var previous time.Duration
		for _, p := range phases {
			require.GreaterOrEqual(t, p.At, previous, p.Name)
			previous = p.At
		}
	}
}

// A leader without a quorum closes its connections long before an election begins.
func TestImpactCountsFromTheStartOfTheOutage(t *testing.T) {
	var h failover.ClientHistory
	runs := replayTerms(&h, []adminapi.Connection{connection(1, "id=a closed=85")}, []adminapi.Connection{connection(101, "id=a")})
	o := failover.Outage{Start: second(80), Duration: 20050 * time.Millisecond, EpochBefore: 1, Epoch: 2}
	impact := o.FindElection(h.Annotate(runs, []failover.Outage{o})).Impact()
	require.Equal(t, "1 of 1 returned, slowest after 21.0 s", impact.Summary())
	require.Equal(t, "21.0 s", impact.Clients[0].Reconnect())
}
