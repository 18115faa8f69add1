package recording_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/adminapi/failover"
	"baton/tui/data"
	"baton/tui/recording"
	"baton/tui/tuitest"
)

// fakeFrames implements Frames with a slice.
type fakeFrames []*data.Snapshot

func (r fakeFrames) Len() int                               { return len(r) }
func (r fakeFrames) Start() time.Time                       { return r[0].At }
func (r fakeFrames) Time(i int) time.Duration               { return r[i].At.Sub(r[0].At) }
func (r fakeFrames) EventCount(i int) uint64                { return r[i].EventsTotal }
func (r fakeFrames) Snapshot(i int) (*data.Snapshot, error) { return r[i], nil }

// failedOver returns a failover of 93 ms that falls between two snapshots.
func failedOver() (fakeFrames, failover.Run) {
	after := tuitest.FailedOver()
	r := after.Failovers[len(after.Failovers)-1]
	before := tuitest.Healthy()
	before.At = r.Fault.Add(-100 * time.Millisecond)
	for i := range before.Nodes {
		before.Nodes[i].SeenAt = before.At
	}
	before.Failovers = after.Failovers[:1]
	before.Events = nil
	before.EventsTotal = 0
	after.Events, after.EventsTotal = nil, 0
	tell := func(at time.Time, node, kind string, epoch uint64, fields map[string]string) {
		after.EventsTotal++
		after.Events = append(after.Events, adminapi.Event{
			Seq:    after.EventsTotal,
			At:     at,
			Node:   node,
			Kind:   kind,
			Epoch:  epoch,
			Fields: fields,
		})
	}
	tell(r.Fault, "n1", data.KindConsole, 0, nil)
	tell(r.Detected, "n2", adminapi.KindSuspected, 7, nil)
	tell(r.Detected, "n3", adminapi.KindSuspected, 7, nil)
	tell(r.Sealed, "n2", adminapi.KindSealed, 8, map[string]string{"position": "1048210"})
	tell(r.Sealed, "n3", adminapi.KindSealed, 8, map[string]string{"position": "1048210"})
	tell(r.Elected, "n2", adminapi.KindElected, 8, map[string]string{"leader": "n2"})
	tell(r.Promoted, "n2", adminapi.KindServing, 8, nil)
	tell(r.Promoted, "n3", adminapi.KindFollowing, 8, map[string]string{"leader": "n2"})
	tell(r.FirstReceipt, "n3", adminapi.KindInSync, 8, map[string]string{"leader": "n2"})
	return fakeFrames{before, after}, r
}

// The replay of a failover between two snapshots takes ten seconds, shows each phase long enough to
// read, and shows the correct node states.
func TestReplayFailoverShowsEveryPhase(t *testing.T) {
	frames, r := failedOver()
	f := recording.NewPlayback(frames)
	f.ReplayFailover(r, nil)
	states := map[string]time.Duration{} // screen time of each state
	var order []string
	took := time.Duration(0)
	for ; took < time.Minute; took += 20 * time.Millisecond {
		s, err := f.Current()
		require.NoError(t, err)
		now := s.NodeByID("n1").State.Label() + " " + s.NodeByID("n2").State.Label() + " " + s.NodeByID("n3").State.Label()
		if states[now] == 0 {
			order = append(order, now)
		}
		states[now] += 20 * time.Millisecond
		if !s.Playback.Playing {
			require.True(t, s.At.After(r.FirstReceipt), "the replay pauses after the first confirmed send")
			require.True(t, s.LastFailover().Done())
			break
		}
		f.Advance(20 * time.Millisecond)
	}
	require.InDelta(t, 10, took.Seconds(), 0.3)
	require.Equal(t, []string{"LEADER FOLLOWER FOLLOWER", "DOWN FOLLOWER FOLLOWER", "DOWN ELECTING ELECTING", "DOWN VOTED VOTED",
		"DOWN ELECTED VOTED", "DOWN LEADER FOLLOWER"}, order)
	for _, s := range order {
		require.Greater(t, states[s], time.Second, s)
	}
}

// Interpolate must not modify its arguments, because snapshots are shared.
func TestInterpolateDoesNotModifyFrames(t *testing.T) {
	frames, r := failedOver()
	for _, at := range []time.Time{r.Fault, r.Sealed, r.Promoted} {
		recording.Interpolate(frames[0], frames[1], at)
	}
	again, _ := failedOver()
	require.Equal(t, again[0].Nodes[1].Status, frames[0].Nodes[1].Status)
	require.Equal(t, again[0].Tree.Members, frames[0].Tree.Members)
	require.Equal(t, again[1].Failovers, frames[1].Failovers)
}

// In an attached cluster, only the followers' events show that the leader has failed.
func TestInterpolateMarksSuspectedLeaderUnreachable(t *testing.T) {
	frames, r := failedOver()
	for _, s := range frames {
		s.Processes = nil
	}
	frames[0].Nodes[1].SeenAt = r.Sealed // polled again before the next snapshot
	s := recording.Interpolate(frames[0], frames[1], r.Detected)
	require.Equal(t, data.StateUnknown, s.NodeByID("n1").State)
	require.Empty(t, s.Leader)
}

func TestPlaybackSpeeds(t *testing.T) {
	frames, _ := failedOver()
	f := recording.NewPlayback(frames)
	speed := func() float64 {
		s, err := f.Current()
		require.NoError(t, err)
		return s.Playback.Speed
	}
	for range 20 {
		f.StepSpeed(-1)
	}
	require.Equal(t, recording.MinSpeed, speed())
	f.Advance(10 * time.Second)
	s, err := f.Current()
	require.NoError(t, err)
	require.Equal(t, 10*time.Millisecond, s.At.Sub(frames[0].At), "a thousandth of the real speed")
	f.SetSpeed(0.03)
	f.StepSpeed(1)
	require.Equal(t, 0.05, speed())
	f.StepSpeed(-1)
	f.StepSpeed(-1)
	require.Equal(t, 0.01, speed())
	for range 20 {
		f.StepSpeed(1)
	}
	require.EqualValues(t, recording.MaxSpeed, speed())
}
