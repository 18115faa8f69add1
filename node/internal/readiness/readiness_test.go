package readiness

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/store/record"
)

var start = time.Unix(1e9, 0)

const tick = 100 * time.Millisecond

func followerStatus(now time.Time) *adminapi.Status {
	return &adminapi.Status{Now: now, Role: adminapi.RoleFollower, Link: &adminapi.Link{Connected: true}}
}

// simulation feeds a Tracker with the samples of a leader that commits one byte per millisecond.
type simulation struct {
	Tracker
	now, connected time.Time
	transit        time.Duration // delay of the leader's frames
	noZooKeeper    bool
}

// run simulates ten seconds with a constant lag. It returns the final readiness and how often the
// readiness changed.
func (s *simulation) run(lag time.Duration) (ready bool, changes int) {
	commitAt := func(at time.Time) record.Position { return record.Position(at.Sub(start).Milliseconds() + 1e6) }
	ready = s.Check(followerStatus(s.now), false) == ""
	for range 100 {
		s.now = s.now.Add(tick)
		sent := s.now.Add(-s.transit)
		s.Observe(s.now, Sample{
			Connected:    s.connected,
			LeaderCommit: commitAt(sent),
			LeaderTime:   sent,
			Local:        commitAt(sent.Add(-lag)),
			ZooKeeper:    !s.noZooKeeper,
		})
		if is := s.Check(followerStatus(s.now), false) == ""; is != ready {
			ready = is
			changes++
		}
	}
	return ready, changes
}

func TestFollowerReadinessHasHysteresis(t *testing.T) {
	s := &simulation{now: start, connected: start}
	expect := func(lag time.Duration, ready bool, changes int, why string) {
		t.Helper()
		is, n := s.run(lag)
		require.Equal(t, []any{ready, changes}, []any{is, n}, why)
	}
	expect(time.Minute, false, 0, "far behind")
	expect(1500*time.Millisecond, false, 0, "not close enough to become ready")
	expect(300*time.Millisecond, true, 1, "caught up under load")
	expect(1500*time.Millisecond, true, 0, "close enough to stay ready")
	expect(6*time.Second, false, 1, "fell behind")
	expect(0, true, 1, "caught up again")
	s.connected = s.now
	expect(1500*time.Millisecond, false, 1, "a new connection must catch up first")
	s.transit = 5 * time.Second
	expect(0, false, 0, "has everything that arrived, but the frames are old")
	s.transit = 0
	expect(0, true, 1, "the link has drained")
	s.noZooKeeper = true
	s.Observe(s.now.Add(tick), Sample{Connected: s.connected, LeaderTime: s.now})
	require.Empty(t, s.Check(followerStatus(s.now.Add(tick)), false), "a brief ZooKeeper outage")
	expect(0, false, 1, "cannot vote")
	s.noZooKeeper, s.connected = false, time.Time{}
	expect(0, false, 0, "not connected")
}

// The leader suddenly commits faster than the follower can receive.
func TestOverloadedFollowerBecomesUnready(t *testing.T) {
	for _, c := range []struct {
		name             string
		commits, flushes record.Position // bytes per tick
		within           time.Duration
	}{
		{"large backlog", 2 << 20, 100 << 10, readyLag + 2*tick},
		{"small backlog", 1000, 0, 2*time.Second + 2*tick},
		{"half the rate", 1000, 500, 4*time.Second + 2*tick},
	} {
		var tracker Tracker
		s := Sample{Connected: start, LeaderTime: start, ZooKeeper: true}
		for tracker.Observe(start, s); tracker.Check(followerStatus(s.LeaderTime), false) == ""; tracker.Observe(s.LeaderTime, s) {
			require.Less(t, s.LeaderTime.Sub(start), c.within, c.name)
			s.LeaderTime = s.LeaderTime.Add(tick)
			s.LeaderCommit += c.commits
			s.Local += c.flushes
		}
		require.Greater(t, s.LeaderTime.Sub(start), readyLag, c.name)
	}
}

func TestStalledFollowerUsesBoundedMemory(t *testing.T) {
	var tracker Tracker
	s := Sample{Connected: start, LeaderTime: start}
	for range 100_000 { // each status request adds a sample
		s.LeaderTime = s.LeaderTime.Add(time.Millisecond)
		s.LeaderCommit++
		tracker.Observe(s.LeaderTime, s)
		require.Less(t, len(tracker.pending), 100)
	}
}

func TestCheckNamesReason(t *testing.T) {
	var caughtUp Tracker
	caughtUp.Observe(start, Sample{Connected: start, LeaderTime: start, ZooKeeper: true})
	require.Empty(t, caughtUp.Check(followerStatus(start), false))
	require.Contains(t, caughtUp.Check(followerStatus(start), true), "disk")
	for want, edit := range map[string]func(*adminapi.Status){
		"shutting down": func(s *adminapi.Status) {
			s.Role = adminapi.RoleLeader
			s.State = adminapi.StateServing
			s.Stopping = true
		},
		"halted": func(s *adminapi.Status) { s.Halt = &adminapi.Halt{} },
		"no quorum": func(s *adminapi.Status) {
			s.Role = adminapi.RoleLeader
			s.State = adminapi.StateNoQuorum
		},
		"learner":     func(s *adminapi.Status) { s.Role = adminapi.RoleLearner },
		"not allowed": func(s *adminapi.Status) { s.Role = adminapi.RoleRefused },
		"no leader":   func(s *adminapi.Status) { s.Role = adminapi.RoleElecting },
		"snapshot":    func(s *adminapi.Status) { s.Link.Connected = false },
		"repaired":    func(s *adminapi.Status) { s.Storage.LostEnd.Position = 1 },
	} {
		s := followerStatus(start)
		edit(s)
		require.Contains(t, caughtUp.Check(s, false), want)
	}
	require.Empty(t, new(Tracker).Check(&adminapi.Status{
		Role:  adminapi.RoleLeader,
		State: adminapi.StateServing,
	}, false), "a leader serves without ZooKeeper")
}
