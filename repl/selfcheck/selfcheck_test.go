package selfcheck_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/repl/selfcheck"
	"baton/repl/stall"
)

const (
	timeout = time.Second
	// never is the result of watcher.until if no verdict is accepted within a minute.
	never = time.Duration(-1)
)

// watcher passes observations to an evaluator repeatedly.
type watcher struct {
	*selfcheck.Evaluator
	now time.Time
}

func watch() *watcher { return &watcher{selfcheck.New(timeout), time.Unix(1, 0)} }

// until returns the time after which want accepts the verdict.
func (w *watcher) until(want func(selfcheck.Verdict) bool, see func(passed time.Duration) selfcheck.Observation) time.Duration {
	began := w.now
	for passed := time.Duration(0); passed < time.Minute; passed = w.now.Sub(began) {
		if want(w.Evaluate(w.now, see(passed))) {
			return passed
		}
		w.now = w.now.Add(stall.Interval(timeout))
	}
	return never
}

func unresponsive(v selfcheck.Verdict) bool { return v.Unresponsive }
func full(v selfcheck.Verdict) bool         { return v.Full }
func isolated(v selfcheck.Verdict) bool     { return v.Isolated }
func healthy(v selfcheck.Verdict) bool      { return v == selfcheck.Verdict{} }

func always(o selfcheck.Observation) func(time.Duration) selfcheck.Observation {
	return func(time.Duration) selfcheck.Observation { return o }
}

// calls returns the observations of a disk whose calls each take the given time.
func calls(each time.Duration, o selfcheck.Observation) func(time.Duration) selfcheck.Observation {
	return func(passed time.Duration) selfcheck.Observation {
		o.Call = 1 + uint64(passed/each)
		return o
	}
}

func TestUnresponsiveDisk(t *testing.T) {
	large := selfcheck.Observation{Unflushed: 48 << 20}
	for name, c := range map[string]struct {
		see   func(time.Duration) selfcheck.Observation
		after time.Duration
	}{
		"no call is pending":                    {always(selfcheck.Observation{}), never},
		"a call hangs":                          {calls(time.Hour, selfcheck.Observation{}), timeout},
		"calls complete":                        {calls(timeout*3/4, selfcheck.Observation{}), never},
		"each large message takes 12 s":         {calls(12*time.Second, large), never},
		"the disk hangs during a large message": {calls(time.Hour, large), 13 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, c.after, watch().until(unresponsive, c.see))
		})
	}
}

// A process that was stopped finds an old pending operation when it resumes. That is no evidence of
// an unresponsive disk.
func TestProcessPauseIsNotADiskFault(t *testing.T) {
	w := watch()
	for range 4 {
		require.False(t, w.Evaluate(w.now, selfcheck.Observation{Call: 7}).Unresponsive)
		w.now = w.now.Add(time.Hour)
	}
}

// Without this rule, the status would alternate while every call is slow, and leadership would alternate
// between two nearly full disks.
func TestDiskFindingsOutlastTheFault(t *testing.T) {
	w := watch()
	slow := calls(2*timeout, selfcheck.Observation{})
	require.Equal(t, timeout, w.until(unresponsive, slow))
	require.Equal(t, never, w.until(func(v selfcheck.Verdict) bool { return !v.Unresponsive }, slow))

	w = watch()
	require.Equal(t, timeout/2, w.until(full, always(selfcheck.Observation{Full: true})))
	require.Equal(t, 10*time.Second, w.until(healthy, always(selfcheck.Observation{})))
}

func TestIsolatedLeader(t *testing.T) {
	require.Equal(t, never, watch().until(isolated, always(selfcheck.Observation{})))
	require.Equal(t, timeout/2, watch().until(isolated, always(selfcheck.Observation{LacksQuorum: true})))

	// ZooKeeper accepts writes, so this node would learn of a new leader.
	w := watch()
	require.Equal(t, never, w.until(isolated, func(time.Duration) selfcheck.Observation {
		return selfcheck.Observation{LacksQuorum: true, Confirmed: w.now.Add(-timeout / 4)}
	}))

	// Then the leader also loses ZooKeeper.
	require.Equal(t, 3*timeout/2, w.until(isolated, always(selfcheck.Observation{LacksQuorum: true, Confirmed: w.now})))
}

// The watchdog starts its first probe when it sees the quorum lost, so both times can be equal.
func TestProbeAtTheTimeOfTheQuorumLossCounts(t *testing.T) {
	e := selfcheck.New(timeout)
	lost := time.Unix(1000, 0)
	e.Evaluate(lost, selfcheck.Observation{LacksQuorum: true})
	verdict := e.Evaluate(lost.Add(timeout/2), selfcheck.Observation{LacksQuorum: true, Confirmed: lost})
	require.False(t, verdict.Isolated)
}
