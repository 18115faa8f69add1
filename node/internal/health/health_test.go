package health_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/internal/health"
	"baton/store/record"
)

const timeout = time.Second

// watcher passes observations to an evaluator repeatedly.
type watcher struct {
	*health.Evaluator
	now time.Time
}

func watch() *watcher {
	return &watcher{health.New(timeout), time.Unix(1, 0)}
}

// until returns the time after which want accepts the verdict, and that verdict. The time is 0 if
// that does not happen within a minute.
func (w *watcher) until(want func(health.Verdict) bool, see func(passed time.Duration) health.Observation) (time.Duration, health.Verdict) {
	began := w.now
	for passed := time.Duration(0); passed < time.Minute; passed = w.now.Sub(began) {
		if v := w.Evaluate(w.now, see(passed)); want(v) {
			return passed, v
		}
		w.now = w.now.Add(w.Interval())
	}
	return 0, health.Verdict{}
}

func resigns(v health.Verdict) bool   { return v.Resign }
func transfers(v health.Verdict) bool { return v.TransferTo != "" }
func suspends(v health.Verdict) bool  { return v.Suspend }

func always(s health.Observation) func(time.Duration) health.Observation {
	return func(time.Duration) health.Observation { return s }
}

// leading returns the observation of a leader with two caught-up followers.
func leading() health.Observation {
	return health.Observation{
		Leads:  true,
		Quorum: 2,
		Commit: 100,
		Append: 100,
		Peers:  []health.Peer{attached("n2", 100, 100), attached("n3", 100, 100)},
	}
}

func attached(node string, sent, flushed record.Position) health.Peer {
	return health.Peer{Node: node, Healthy: true, Attached: true, Sent: sent, Flushed: flushed}
}

func TestStalledDisk(t *testing.T) {
	call := leading()
	call.Call = 7
	call.Append = 1 << 20
	for _, row := range []struct {
		name   string
		see    func(passed time.Duration) health.Observation
		within time.Duration // 0 means never
	}{
		{"no pending disk operation", always(leading()), 0},
		{"disk operation hangs", always(call), timeout + timeout/8},
		{"disk operations complete", func(passed time.Duration) health.Observation {
			s := call
			s.Call = uint64(passed / (timeout * 3 / 4))
			return s
		}, 0},
		{"commits advance despite the stall", func(passed time.Duration) health.Observation {
			s := call
			s.Commit += record.Position(passed / time.Millisecond)
			return s
		}, 10*timeout + timeout/8},
		{"no commit waits for the disk", func(time.Duration) health.Observation {
			s := call
			s.Append = s.Commit
			return s
		}, 10*timeout + timeout/8},
		{"a busy disk takes 12 s for each large message", func(passed time.Duration) health.Observation {
			s := call
			s.Call = 1 + uint64(passed/(12*time.Second))
			s.Unflushed = 50e6
			return s
		}, 0},
		{"the disk hangs during a large message", func(time.Duration) health.Observation {
			s := call
			s.Unflushed = 50e6
			return s
		}, 14 * time.Second},
		{"one follower is down", func(time.Duration) health.Observation {
			s := call
			s.Peers = s.Peers[:1]
			return s
		}, 0},
		{"follower disk is also stalled", func(time.Duration) health.Observation {
			s := call
			s.Peers = []health.Peer{s.Peers[0], attached("n3", 100, 50)}
			return s
		}, 0},
		{"follower is catching up", func(passed time.Duration) health.Observation {
			s := call
			s.Peers = []health.Peer{s.Peers[0], attached("n3", 1<<20, record.Position(passed/time.Millisecond))}
			return s
		}, timeout + timeout/8},
		{"follower is unhealthy", func(time.Duration) health.Observation {
			s := call
			s.Peers = []health.Peer{s.Peers[0], {Node: "n3", Attached: true, Sent: 100, Flushed: 100}}
			return s
		}, 0},
		{"stall disconnects a follower", func(time.Duration) health.Observation {
			s := call
			s.Peers = []health.Peer{s.Peers[0], {Node: "n3", Healthy: true}}
			return s
		}, timeout + timeout/8},
		{"stall disconnects a follower after further commits", func(passed time.Duration) health.Observation {
			s := call
			s.Commit += record.Position(min(passed, timeout/2) / time.Millisecond)
			if passed > timeout/2 {
				s.Peers = []health.Peer{s.Peers[0], {Node: "n3", Healthy: true}}
			}
			return s
		}, timeout*3/2 + timeout/8},
		{"follower disk stalls shortly afterwards", func(passed time.Duration) health.Observation {
			s := call
			flushed := record.Position(min(passed, timeout/2) / time.Millisecond)
			s.Commit += flushed
			s.Peers = []health.Peer{s.Peers[0], attached("n3", 1000, flushed)}
			return s
		}, 0},
		{"followers with stalled disks reconnect repeatedly", func(passed time.Duration) health.Observation {
			s, flushed := call, record.Position(50)
			if passed/(timeout/2)%2 == 1 {
				flushed = 0 // the follower has not acknowledged yet
			}
			s.Peers = []health.Peer{s.Peers[0], attached("n3", 100, flushed)}
			return s
		}, 0},
		{"leader is superseded and has no followers", func(time.Duration) health.Observation {
			s := call
			s.Peers, s.Superseded = nil, true
			return s
		}, timeout + timeout/8},
		{"node is not the leader", always(health.Observation{Call: 7}), 0},
	} {
		t.Run(row.name, func(t *testing.T) {
			took, _ := watch().until(resigns, row.see)
			require.Equal(t, row.within > 0, took > 0, "after %v", took)
			require.LessOrEqual(t, took, row.within)
		})
	}
}

// A process that was stopped finds an old pending operation when it resumes. That is no evidence of
// a stalled disk.
func TestProcessPauseIsNotADiskStall(t *testing.T) {
	w, s := watch(), leading()
	s.Call = 7
	w.Evaluate(w.now, s)
	for range 3 {
		w.now = w.now.Add(time.Hour)
		require.False(t, w.Evaluate(w.now, s).Resign)
	}
}

func TestFullDisk(t *testing.T) {
	full := leading()
	full.Full = true
	took, v := watch().until(transfers, always(full))
	require.Equal(t, timeout+timeout/8, took+timeout/8)
	require.Equal(t, "n2", v.TransferTo)
	require.False(t, v.Resign)

	full.Peers[0].Healthy = false
	took, _ = watch().until(transfers, always(full))
	require.Zero(t, took, "one with room is no quorum")

	stuck := leading()
	stuck.Full, stuck.Append = true, 200
	took, _ = watch().until(resigns, always(stuck))
	require.Equal(t, timeout, took, "what it has accepted cannot be written, so it cannot be handed over")

	took, _ = watch().until(resigns, func(passed time.Duration) health.Observation {
		s := stuck
		s.Commit += record.Position(min(passed, timeout/2) / (timeout / 8))
		return s
	})
	require.Equal(t, timeout*3/2, took, "a part of it could be written")
}

// A disk counts as full long after it briefly had space. Otherwise leadership would alternate
// between two nearly full disks.
func TestBriefFreeSpaceStillCountsAsFull(t *testing.T) {
	w := watch()
	see := func(full bool) health.Verdict {
		w.now = w.now.Add(w.Interval())
		return w.Evaluate(w.now, health.Observation{Full: full})
	}
	for range 5 {
		require.False(t, see(true).Full && w.now.Before(time.Unix(1, 0).Add(timeout/2)))
	}
	require.True(t, see(true).Full)
	for range 5 {
		for range 79 {
			require.True(t, see(false).Full)
		}
		require.True(t, see(true).Full)
	}
	for range 80 {
		see(false)
	}
	require.False(t, see(false).Full)
}

func TestPartitionedLeaderSuspends(t *testing.T) {
	alone := leading()
	alone.Peers = nil
	took, v := watch().until(suspends, always(alone))
	require.Equal(t, timeout/2, took)
	require.True(t, v.ProbeZooKeeper)

	// ZooKeeper accepts writes, so this node would learn of a new leader.
	w := watch()
	took, _ = w.until(suspends, func(passed time.Duration) health.Observation {
		s := alone
		s.Confirmed = w.now.Add(-timeout / 4)
		return s
	})
	require.Zero(t, took)

	// Then the leader also loses ZooKeeper.
	last := w.now
	took, _ = w.until(suspends, func(time.Duration) health.Observation {
		s := alone
		s.Confirmed = last
		return s
	})
	require.Equal(t, 3*timeout/2, took)

	one := leading()
	one.Peers = one.Peers[:1]
	took, v = watch().until(suspends, always(one))
	require.Zero(t, took)
	require.False(t, v.ProbeZooKeeper, "it hears a quorum")
}
