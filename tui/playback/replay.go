package playback

import (
	"slices"
	"time"

	tea "github.com/charmbracelet/bubbletea"

	"baton/node/adminapi/failover"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/recording"
)

// frames adapts history entries to [recording.Frames].
type frames []entry

func (f frames) Len() int                               { return len(f) }
func (f frames) Start() time.Time                       { return f[0].At }
func (f frames) Time(i int) time.Duration               { return f[i].At.Sub(f[0].At) }
func (f frames) EventCount(i int) uint64                { return f[i].EventsTotal }
func (f frames) Snapshot(i int) (*data.Snapshot, error) { return f[i].Snapshot, nil }

// lastFinishedFailover returns the newest finished failover, or nil. A failover is finished when a send is
// confirmed and the nodes have reported the end of the outage. It also counts as finished one second after the
// promotion of the new leader, because a cluster may have no producers.
func lastFinishedFailover(s *data.Snapshot) *failover.Run {
	for i := len(s.Failovers) - 1; i >= 0; i-- {
		r := &s.Failovers[i]
		settled := !r.Promoted.IsZero() && s.At.Sub(r.Promoted) > time.Second
		e := r.FindElection(s.Outages)
		if settled || (e != nil && e.Done()) {
			return r
		}
	}
	return nil
}

// maxReplayWait is how long a replay that was requested during a failover waits for its end.
const maxReplayWait = 5 * time.Second

// hasNewerFailover reports whether a failover other than finished is in progress. finished must point to the
// last finished failover in s, or be nil.
func hasNewerFailover(s *data.Snapshot, finished *failover.Run) bool {
	last := s.LastFailover()
	return last != finished && (last.Done() || s.ActiveFailover() != nil)
}

// replayLastFailover starts a slow-motion replay of the newest finished failover. If a failover is in
// progress, it defers the replay only if there is no finished failover, or if the one in progress began less
// than maxReplayWait ago. A deferred replay waits for at most maxReplayWait.
func (c *Controller) replayLastFailover() tea.Cmd {
	live := c.ctx.Live
	status := &c.ctx.Status
	run := lastFinishedFailover(live)
	if hasNewerFailover(live, run) {
		justBegun := live.At.Sub(live.LastFailover().Fault) < maxReplayWait
		if run == nil || justBegun {
			c.replayWantedUntil = live.At.Add(maxReplayWait)
			return status.Info("the failover is still in progress")
		}
	}
	isLaterElection := func(o failover.Outage) bool { return o.HasElection() && (run == nil || o.Epoch > run.Epoch) }
	if !hasNewerFailover(live, run) && slices.ContainsFunc(live.Outages, isLaterElection) {
		return c.showOutages()
	}
	if run == nil {
		text := "no failover to replay"
		if c.player != nil && live.Playback != nil && live.Playback.At < live.Playback.Length {
			text += " yet; press ) to skip forward, or } for the next event"
		}
		if c.ctx.OffersAction(data.ActionKill) {
			text += "; select the leader and press x, then k to kill it"
		}
		return status.Info(text)
	}

	return c.startReplay(run)
}

// startReplay replays a finished failover, from the recording that is playing or else from the history. If
// neither is possible, it shows the reason.
func (c *Controller) startReplay(run *failover.Run) tea.Cmd {
	status := &c.ctx.Status
	switch {
	case !c.ctx.Live.History.Covers(run.Fault):
		return c.showOutages()
	case c.player != nil:
		c.nav.BeginReplay()
	case c.ctx.Live.Playback != nil:
		return status.Info("only the presenter can replay this recording")
	default:
		frames := c.framesAround(run)
		if frames == nil {
			return c.showOutages()
		}
		status.Clear()
		if !c.Replaying() { // a running replay has already saved the screen
			c.nav.SaveScreen()
		}
		c.nav.BeginReplay()
		c.following.active = false
		c.replayed = *run
		c.replayFrames = frames
		c.replay = recording.NewPlayback(&c.replayFrames)
	}
	outages := c.ctx.Live.Outages
	return c.adjustPlayback(func(f *recording.Playback) { f.ReplayFailover(*run, outages) })
}

// framesAround returns the snapshots for the replay of a failover, or nil if the data is missing.
func (c *Controller) framesAround(r *failover.Run) []entry {
	frames := slices.Concat(c.history.pinned, c.history.recent)
	frames = slices.DeleteFunc(frames, func(e entry) bool { return !recording.InReplayWindow(r, e.At) })
	coversFault := len(frames) >= 2 && !frames[0].At.After(r.Fault)
	if !coversFault {
		return nil
	}
	return frames
}

// showOutages opens the list of outages instead of a replay.
func (c *Controller) showOutages() tea.Cmd {
	open := c.ctx.Open(page.Link{Screen: page.FailoversScreen})
	return tea.Batch(open, c.ctx.Status.Info("cannot replay: this console did not observe the last failover"))
}

// extendReplay adds a live snapshot to a replay that started before the cluster had settled.
func (c *Controller) extendReplay(s *data.Snapshot) {
	if c.replay == nil || !recording.InReplayWindow(&c.replayed, s.At) {
		return
	}
	last := c.replayFrames[len(c.replayFrames)-1]
	if s.At.After(last.At) && len(c.replayFrames) < maxSnapshots+maxPinned {
		c.replayFrames = append(c.replayFrames, entry{Snapshot: s})
	}
}

// showReplayFrame displays the replay's current frame, and schedules the next one unless it is paused.
func (c *Controller) showReplayFrame() tea.Cmd {
	s, err := c.replay.Current()
	if err == nil { // after an error, the previous frame stays in c.frozen
		c.showSnapshot(s)
	}
	if !c.frozen.Playback.Playing {
		return nil
	}
	generation := c.generation
	return tea.Tick(c.replay.NextUpdate(), func(at time.Time) tea.Msg { return FrameMsg{at, generation} })
}
