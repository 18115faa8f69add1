package failover_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/adminapi/failover"
)

var t0 = time.Date(2024, 5, 1, 12, 0, 0, 0, time.UTC)

func at(ms int) time.Time { return t0.Add(time.Duration(ms) * time.Millisecond) }

func ev(ms int, node, kind string, epoch uint64, fields ...string) adminapi.Event {
	e := adminapi.Event{At: at(ms), Node: node, Kind: kind, Epoch: epoch, Fields: map[string]string{}}
	for i := 0; i+1 < len(fields); i += 2 {
		e.Fields[fields[i]] = fields[i+1]
	}
	return e
}

// serving returns a tracker of a cluster that n1 leads in epoch 1.
func serving() *failover.Tracker {
	t := &failover.Tracker{}
	t.Observe(ev(-900, "n2", adminapi.KindQuorumSealed, 1))
	t.Observe(ev(-800, "n2", adminapi.KindElected, 1, "leader", "n1"))
	t.Observe(ev(-700, "n1", adminapi.KindServing, 1))
	t.Observe(ev(-600, "n1", adminapi.KindFirstReceipt, 1))
	return t
}

// failoverEvents returns the events of a failover from n1 to n2 in epoch 2, after a fault at base.
func failoverEvents(base int) []adminapi.Event {
	return []adminapi.Event{
		ev(base+3, "n2", adminapi.KindSuspected, 1),
		ev(base+4, "n3", adminapi.KindSuspected, 1),
		ev(base+20, "n2", adminapi.KindQuorumSealed, 2),
		ev(base+25, "n2", adminapi.KindElected, 2, "leader", "n2"),
		ev(base+40, "n2", adminapi.KindServing, 2),
	}
}

func millis(r failover.Run) (out []int) {
	for _, p := range r.SinceFault().Phases() {
		if p.At < 0 {
			out = append(out, -1)
		} else {
			out = append(out, int(p.At.Milliseconds()))
		}
	}
	return out
}

func TestColdStartIsNotAFailover(t *testing.T) {
	tr := serving()
	tr.Receipt(at(-590), at(-580))
	require.Empty(t, tr.Runs())
	leader, epoch := tr.Leader()
	require.Equal(t, "n1", leader)
	require.Equal(t, uint64(1), epoch)
}

func TestFailoverAfterKill(t *testing.T) {
	tr := serving()
	tr.Fault(at(0), "kill", "kill n1", "n1")
	for _, e := range failoverEvents(0) {
		tr.Observe(e)
	}
	tr.Receipt(at(-500), at(45)) // a receipt on the old connection is not from the new leader
	require.False(t, tr.Runs()[0].Done())
	tr.Observe(ev(49, "n2", adminapi.KindFirstReceipt, 2))
	tr.Receipt(at(46), at(51))
	tr.Receipt(at(46), at(50)) // another producer was sooner
	runs := tr.Runs()
	require.Len(t, runs, 1)
	r := runs[0]
	require.True(t, r.Done())
	require.Equal(t, []int{3, 20, 25, 40, 49}, millis(r))
	require.Equal(t, []any{1, "kill n1", "n1", "n2", uint64(1), uint64(2)}, []any{
		r.ID,
		r.Cause,
		r.LeaderBefore,
		r.LeaderAfter,
		r.EpochBefore,
		r.Epoch,
	})
}

func TestFollowerFaultIsNotAFailover(t *testing.T) {
	tr := serving()
	tr.Fault(at(0), "kill", "kill n3", "n3")
	require.Empty(t, tr.Runs())
}

func TestEventsOfNodesInAnyOrder(t *testing.T) {
	// Each node's own events stay in order; n3's may come at any time.
	n2 := []adminapi.Event{
		failoverEvents(0)[0],
		failoverEvents(0)[2],
		failoverEvents(0)[3],
		failoverEvents(0)[4],
		ev(49, "n2", adminapi.KindFirstReceipt, 2),
	}
	n3 := []adminapi.Event{ev(2, "n3", adminapi.KindSuspected, 1), ev(60, "n3", adminapi.KindFollowing, 2, "leader", "n2")}
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 1))
		tr := serving()
		tr.Fault(at(0), "kill", "kill n1", "n1")
		a, b := n2, n3
		for len(a)+len(b) > 0 {
			if len(b) == 0 || len(a) > 0 && r.IntN(2) == 0 {
				tr.Observe(a[0])
				a = a[1:]
			} else {
				tr.Observe(b[0])
				b = b[1:]
			}
		}
		runs := tr.Runs()
		require.Len(t, runs, 1, "seed %d", seed)
		require.Equal(t, []int{2, 20, 25, 40, 49}, millis(runs[0]), "seed %d", seed)
	}
}

// An observer that starts late sees no events from the dead leader.
func TestFailoverFromSurvivorEventsOnly(t *testing.T) {
	following := func(node string) adminapi.Event {
		return ev(-900, node, adminapi.KindFollowing, 1, "leader", "n1")
	}
	n2 := []adminapi.Event{
		following("n2"),
		ev(3, "n2", adminapi.KindSuspected, 1),
		ev(20, "n2", adminapi.KindQuorumSealed, 2),
		ev(25, "n2", adminapi.KindElected, 2, "leader", "n2"),
		ev(40, "n2", adminapi.KindServing, 2),
		ev(49, "n2", adminapi.KindFirstReceipt, 2),
	}
	n3 := []adminapi.Event{following("n3"), ev(2, "n3", adminapi.KindSuspected, 1), ev(60, "n3", adminapi.KindFollowing, 2, "leader", "n2")}
	for _, events := range [][]adminapi.Event{append(slices.Clone(n2), n3...), append(slices.Clone(n3), n2...)} {
		var tr failover.Tracker
		for _, e := range events {
			tr.Observe(e)
		}
		runs := tr.Runs()
		require.Len(t, runs, 1)
		require.Equal(t, []any{"n1", "n2", uint64(1), uint64(2), true}, []any{
			runs[0].LeaderBefore,
			runs[0].LeaderAfter,
			runs[0].EpochBefore,
			runs[0].Epoch,
			runs[0].Done(),
		})
	}
}

func TestFailedElectionStaysInSameRun(t *testing.T) {
	tr := serving()
	tr.Fault(at(0), "kill", "kill n1", "n1")
	for _, e := range failoverEvents(0)[:4] {
		tr.Observe(e)
	}
	tr.Fault(at(30), "kill", "kill n2", "n2") // elected, never served
	tr.Observe(ev(90, "n3", adminapi.KindQuorumSealed, 3))
	tr.Observe(ev(95, "n3", adminapi.KindElected, 3, "leader", "n3"))
	tr.Observe(ev(110, "n3", adminapi.KindServing, 3))
	runs := tr.Runs()
	require.Len(t, runs, 1)
	require.Equal(t, []any{"kill n1, kill n2", "kill", true}, []any{runs[0].Cause, runs[0].Action, runs[0].Compound})
	require.Equal(t, "n3", runs[0].LeaderAfter)
	require.Equal(t, []int{3, 90, 95, 110, -1}, millis(runs[0]))
}

func TestSecondFailoverStartsNewRun(t *testing.T) {
	for _, receipt := range []bool{true, false} { // false: no load
		tr := serving()
		tr.Fault(at(0), "kill", "kill n1", "n1")
		for _, e := range failoverEvents(0) {
			tr.Observe(e)
		}
		if receipt {
			tr.Receipt(at(45), at(50))
		}
		tr.Fault(at(1000), "kill", "kill n2", "n2")
		tr.Observe(ev(1005, "n3", adminapi.KindSuspected, 2))
		tr.Observe(ev(1030, "n3", adminapi.KindServing, 3))
		runs := tr.Runs()
		require.Len(t, runs, 2)
		require.Equal(t, "kill n2", runs[1].Cause)
		require.Equal(t, []int{5, -1, -1, 30, -1}, millis(runs[1]))
	}
}

func TestFailoverWithoutReportedFault(t *testing.T) {
	tr := serving()
	for _, e := range failoverEvents(0) {
		tr.Observe(e)
	}
	tr.Receipt(at(41), at(44))
	runs := tr.Runs()
	require.Len(t, runs, 1)
	require.Equal(t, "suspected", runs[0].Cause)
	require.Equal(t, []int{0, 17, 22, 37, 41}, millis(runs[0]))
}

func TestFalseAlarm(t *testing.T) {
	t.Run("suspicion alone is not a failover", func(t *testing.T) {
		tr := serving()
		tr.Observe(ev(0, "n3", adminapi.KindSuspected, 1))
		tr.Receipt(at(10), at(20)) // a client that happened to connect then
		require.Len(t, tr.Runs(), 1)
		require.True(t, tr.Runs()[0].FalseAlarm())
		require.False(t, tr.Runs()[0].Done())
	})
	t.Run("false alarm does not affect the timing of a later kill", func(t *testing.T) {
		tr := serving()
		tr.Observe(ev(-300, "n3", adminapi.KindSuspected, 1))
		tr.Fault(at(0), "kill", "kill n1", "n1")
		for _, e := range failoverEvents(0) {
			tr.Observe(e)
		}
		runs := tr.Runs()
		require.Len(t, runs, 1)
		require.Equal(t, "kill n1", runs[0].Cause)
		require.False(t, runs[0].FalseAlarm())
		require.Equal(t, []int{3, 20, 25, 40, -1}, millis(runs[0]))
	})
	t.Run("false alarm does not affect the timing of a later election", func(t *testing.T) {
		tr := serving()
		tr.Observe(ev(-60_000, "n3", adminapi.KindSuspected, 1))
		for _, e := range failoverEvents(0) {
			tr.Observe(e)
		}
		require.Equal(t, []int{0, 17, 22, 37, -1}, millis(tr.Runs()[0]))
	})
	t.Run("follower fault is not recorded as the cause", func(t *testing.T) {
		tr := serving()
		tr.Observe(ev(0, "n3", adminapi.KindSuspected, 1))
		tr.Fault(at(5), "kill", "kill n3", "n3")
		require.Equal(t, "suspected", tr.Runs()[0].Cause)
	})
}

func TestTransferHasNoSuspicion(t *testing.T) {
	tr := serving()
	tr.Fault(at(0), "transfer", "transfer", "n1")
	tr.Receipt(at(2), at(3)) // the old leader still serves
	tr.Observe(ev(10, "n2", adminapi.KindQuorumSealed, 2))
	tr.Observe(ev(12, "n2", adminapi.KindElected, 2, "leader", "n2"))
	tr.Observe(ev(20, "n2", adminapi.KindServing, 2))
	tr.Receipt(at(21), at(23))
	require.Equal(t, []int{-1, 10, 12, 20, 23}, millis(tr.Runs()[0]))
}

// A transfer event may arrive in any order. The run is not a suspicion, although the followers lose
// their links. It ends when the next leader serves.
func TestTransferKnownOnlyFromEvents(t *testing.T) {
	hands := ev(0, "n1", adminapi.KindTransfer, 1, "to", "n2")
	lost := ev(9, "n3", adminapi.KindSuspected, 1)
	rest := []adminapi.Event{
		ev(10, "n2", adminapi.KindQuorumSealed, 2),
		ev(12, "n2", adminapi.KindElected, 2, "leader", "n2"),
		ev(15, "n2", adminapi.KindServing, 2),
	}
	for i := range len(rest) + 1 {
		tr := serving()
		for j, e := range append(rest, adminapi.Event{}) {
			if i == j {
				tr.Observe(hands)
				tr.Observe(lost)
			}
			tr.Observe(e)
		}
		require.Len(t, tr.Runs(), 1, i)
		r := tr.Runs()[0]
		require.Equal(t, "transfer to n2", r.Cause, i)
		require.Equal(t, []int{-1, 10, 12, 15, -1}, millis(r), i)
		require.Equal(t, []any{true, false, 15 * time.Millisecond}, []any{r.Served(), r.Done(), r.Duration()}, i)
		tr.Observe(ev(322_000, "n2", adminapi.KindFirstReceipt, 2)) // no producer was sending
		require.Equal(t, 15*time.Millisecond, tr.Runs()[0].Duration())
	}
	tr := serving() // a transfer that led to no election
	tr.Observe(hands)
	require.True(t, tr.Runs()[0].FalseAlarm())
	tr.Fault(at(60_000), "kill", "kill n1", "n1")
	for _, e := range failoverEvents(60_000) {
		tr.Observe(e)
	}
	require.Len(t, tr.Runs(), 1)
	require.Equal(t, []int{3, 20, 25, 40, -1}, millis(tr.Runs()[0]))
	tr = serving()
	tr.Observe(ev(-1, "n1", adminapi.KindStopping, 0))
	tr.Observe(hands)
	for _, e := range rest {
		tr.Observe(e)
	}
	require.Equal(t, "stop n1", tr.Runs()[0].Cause)
}

// The tracker keeps the most recent runs, and returns the same slice while nothing changes.
func TestRunsAreBounded(t *testing.T) {
	var tr failover.Tracker
	at := time.Unix(1_700_000_000, 0)
	lead := func(epoch uint64) {
		for _, kind := range []string{adminapi.KindElected, adminapi.KindServing, adminapi.KindFirstReceipt} {
			tr.Observe(adminapi.Event{
				Kind:   kind,
				Node:   "n1",
				Epoch:  epoch,
				At:     at,
				Fields: map[string]string{"leader": "n1"},
			})
		}
	}
	lead(1)
	for i := range 1200 {
		at = at.Add(time.Minute)
		tr.Fault(at, "kill", "kill n1", "n1")
		for range 500 {
			tr.Fault(at, "again", "again", "n2") // during the outage
		}
		lead(uint64(i) + 2)
	}
	runs := tr.Runs()
	require.Len(t, runs, 500)
	require.Equal(t, []int{701, 1200}, []int{runs[0].ID, runs[499].ID})
	require.True(t, runs[499].Done())
	require.Less(t, len(runs[499].Cause), 300)
	tr.Receipt(at.Add(time.Second), at.Add(2*time.Second))
	runs = tr.Runs()
	tr.Receipt(at.Add(time.Second), at.Add(3*time.Second)) // not the first
	require.Same(t, &runs[0], &tr.Runs()[0])
	tr.Fault(at.Add(time.Minute), "kill", "kill n1", "n1")
	require.Equal(t, 1201, tr.Runs()[499].ID)
	require.Equal(t, 1200, runs[499].ID, "what was given stays")
}

func TestRunningPhase(t *testing.T) {
	require.Equal(t, 0, failover.Run{}.Running())
	require.Equal(t, 1, failover.Run{Planned: true}.Running())
	require.Equal(t, 2, failover.Run{Sealed: t0}.Running(), "a phase that was passed over is not waited for")
	require.Equal(t, -1, failover.Run{Promoted: t0}.Running())
}

func TestWaitedForOperator(t *testing.T) {
	observed := func(ms int, kind string) func(*failover.Tracker) {
		return func(tr *failover.Tracker) { tr.Observe(ev(ms, "n3", kind, 0)) }
	}
	repaired := func(ms int) func(*failover.Tracker) { return func(tr *failover.Tracker) { tr.Repair(at(ms)) } }
	for name, c := range map[string]struct {
		during   func(*failover.Tracker)
		election int // start of the election, in milliseconds after the fault
		want     bool
	}{
		"repair before the election":   {repaired(500), 600, true},
		"repair after the promotion":   {repaired(500), 0, false},
		"node returns after seconds":   {observed(8000, adminapi.KindStarted), 8100, false},
		"node reconnects to ZooKeeper": {observed(8000, adminapi.KindZKConnected), 8100, false},
	} {
		t.Run(name, func(t *testing.T) {
			tr := serving()
			tr.Fault(at(0), "kill", "kill n1", "n1")
			c.during(tr)
			for _, e := range failoverEvents(c.election) {
				tr.Observe(e)
			}
			require.Equal(t, c.want, tr.Runs()[0].WaitedForOperator())
			require.Equal(t, !c.want, tr.Runs()[0].Automatic())
		})
	}
}

func TestMedian(t *testing.T) {
	require.Equal(t, 2.0, failover.Median([]float64{1, 2, 9}))
	require.Equal(t, 5.5, failover.Median([]float64{2, 9}))
	require.Equal(t, time.Second, failover.Median([]time.Duration{time.Second}))
}

func TestAnnouncedKillIsTheCause(t *testing.T) {
	at := time.Unix(100, 0)
	runs := failover.FromEvents([]adminapi.Event{
		{At: at, Node: "n1", Kind: adminapi.KindServing, Epoch: 1},
		{
			At:     at.Add(time.Second),
			Node:   "n1",
			Kind:   adminapi.KindStopping,
			Fields: map[string]string{"reason": adminapi.CauseKill},
		},
		{At: at.Add(2 * time.Second), Node: "n2", Kind: adminapi.KindSuspected, Epoch: 1},
		{At: at.Add(3 * time.Second), Node: "n2", Kind: adminapi.KindServing, Epoch: 2},
	})
	require.Len(t, runs, 1)
	require.Equal(t, []string{"kill", "kill n1"}, []string{runs[0].Action, runs[0].Cause})
	require.Equal(t, 2*time.Second, runs[0].Duration())
}

func TestDismissedFaultIsNotPartOfTheNextOutage(t *testing.T) {
	tr := serving()
	tr.Fault(at(0), "pause", "pause n1", "n1")
	tr.Dismiss(at(200))
	require.True(t, tr.Runs()[0].FalseAlarm())

	tr.Fault(at(5000), "kill", "kill n1", "n1")
	for _, e := range failoverEvents(5000) {
		tr.Observe(e)
	}
	runs := tr.Runs()
	require.Len(t, runs, 1)
	require.Equal(t, "kill n1", runs[0].Cause)
	require.Equal(t, 40*time.Millisecond, runs[0].Duration())
	require.True(t, runs[0].Automatic())
}

func TestElectionRightAfterADismissalKeepsTheFault(t *testing.T) {
	tr := serving()
	tr.Fault(at(0), "pause", "pause n1", "n1")
	tr.Dismiss(at(60_000))
	for _, e := range failoverEvents(60_001) {
		tr.Observe(e)
	}
	run := tr.Runs()[0]
	require.Equal(t, "pause n1", run.Cause)
	require.Equal(t, 60_041*time.Millisecond, run.Duration())
	require.True(t, run.WaitedForOperator())
}

func TestFalseAlarmBeforeFirstReceipt(t *testing.T) {
	tr := serving()
	tr.Fault(at(0), "kill", "kill n1", "n1")
	tr.Observe(ev(40, "n2", adminapi.KindServing, 2))
	tr.Observe(ev(45, "n1", adminapi.KindSuspected, 2))

	tr.Observe(ev(20, "n3", adminapi.KindQuorumSealed, 2))
	tr.Observe(ev(25, "n3", adminapi.KindElected, 2, "leader", "n2"))
	tr.Observe(ev(60, "n2", adminapi.KindFirstReceipt, 2))
	assert.Equal(t, []int{-1, 20, 25, 40, 60}, millis(tr.Runs()[0]))

	tr.Receipt(at(42), at(61))
	assert.True(t, tr.Runs()[0].Heard)
	assert.True(t, tr.Runs()[1].FalseAlarm())
	assert.False(t, tr.Runs()[1].Done())
}
