package playback

import (
	"slices"
	"time"

	tea "github.com/charmbracelet/bubbletea"

	"baton/node/admin/failover"
	"baton/tui/data"
	"baton/tui/record"
)

// replayMargin is the time before and after a failover that its replay includes.
const replayMargin = time.Second

// frames adapts history entries to [record.Frames].
type frames []entry

func (f frames) Len() int                               { return len(f) }
func (f frames) Start() time.Time                       { return f[0].At }
func (f frames) Time(i int) time.Duration               { return f[i].At.Sub(f[0].At) }
func (f frames) EventCount(i int) uint64                { return f[i].EventsTotal }
func (f frames) Snapshot(i int) (*data.Snapshot, error) { return f[i].Snapshot, nil }

// lastFinishedFailover returns the newest finished failover, or nil. If there are no producers, a
// failover ends a short time (replayMargin) after the new leader is promoted.
func lastFinishedFailover(s *data.Snapshot) *failover.Run {
	for i := len(s.Failovers) - 1; i >= 0; i-- {
		if r := &s.Failovers[i]; r.Done() || !r.Promoted.IsZero() && s.At.Sub(r.Promoted) > replayMargin {
			return r
		}
	}
	return nil
}

// inReplayWindow reports whether the given time falls within the replay of a failover.
func inReplayWindow(r *failover.Run, at time.Time) bool {
	end := r.Promoted
	if r.Done() {
		end = r.FirstReceipt
	}
	return at.After(r.Fault.Add(-replayMargin)) && (end.IsZero() || at.Before(end.Add(replayMargin)))
}

// replayLastFailover starts a slow-motion replay of the newest finished failover.
func (c *Controller) replayLastFailover() tea.Cmd {
	live, status := c.ctx.Live, &c.ctx.Status
	r := lastFinishedFailover(live)
	switch {
	case r == nil && live.ActiveFailover() != nil:
		return status.Info("the failover is still in progress")
	case r == nil:
		return status.Info("no failover to replay; select the leader and press x, then k to kill it")
	case c.player != nil:
		c.nav.BeginReplay(false)
	case live.Playback != nil:
		return status.Info("only the presenter can replay this recording")
	default:
		seen := slices.DeleteFunc(slices.Concat(c.history.pinned, c.history.recent), func(e entry) bool { return !inReplayWindow(r, e.At) })
		if len(seen) < 2 || seen[0].At.After(r.Fault) {
			// The console started after the fault. Reconstruct the earlier state from the nodes' events.
			before := record.ReconstructBefore(live, *r)
			if before == nil {
				return status.Info("cannot replay: this console has no data from that failover")
			}
			seen = []entry{{Snapshot: before}, {Snapshot: live}}
		}
		status.Clear()
		c.nav.BeginReplay(c.replay == nil)
		c.replay = record.NewPlayback(frames(seen))
	}
	return c.adjustPlayback(func(f *record.Playback) { f.ReplayFailover(*r) })
}

// showReplayFrame displays the replay's current frame, and schedules the next one unless it is paused.
func (c *Controller) showReplayFrame() tea.Cmd {
	if s, err := c.replay.Current(); err == nil {
		c.showSnapshot(s)
	}
	if !c.frozen.Playback.Playing {
		return nil
	}
	generation := c.generation
	return tea.Tick(c.replay.NextUpdate(), func(at time.Time) tea.Msg { return FrameMsg{at, generation} })
}
