// Package playback decides which snapshot the console displays. The user can freeze the display, step
// through recent snapshots, replay the last failover in slow motion, or control a recording.
package playback

import (
	"slices"
	"time"

	tea "github.com/charmbracelet/bubbletea"

	"baton/node/adminapi/failover"
	"baton/tui/data"
	"baton/tui/keymap"
	"baton/tui/page"
	"baton/tui/recording"
)

// The keys that replay the last failover, and that return to the live view.
const (
	replayKey = "A"
	liveKey   = "L"
)

// tickInterval is how often the failover stopwatch advances between snapshots.
const tickInterval = 100 * time.Millisecond

// TickMsg advances the failover stopwatch.
type TickMsg struct{ At time.Time }

// FrameMsg advances the replay of a failover.
type FrameMsg struct {
	At         time.Time
	Generation int // identifies the replay timer, starting at 1; messages from older timers are ignored
}

// Navigator switches screens at the start and end of a replay.
type Navigator interface {
	// SaveScreen saves the current screen for EndReplay.
	SaveScreen()
	// BeginReplay shows the overview.
	BeginReplay()
	// EndReplay returns to the saved screen, unless the user has left the overview.
	EndReplay()
}

// Controller holds the playback state and updates the displayed snapshot in the [page.Context].
type Controller struct {
	ctx    *page.Context
	nav    Navigator
	player *recording.Player // player of the recording; nil for a live cluster

	history     history
	demoHistory history        // history of the demo while the console presents a lesson's own cluster
	frozen      *data.Snapshot // snapshot that replaces the live one on screen; nil if the display is live
	receivedAt  time.Time      // local time at which the live snapshot arrived
	now         time.Time      // current stopwatch time, derived from the live snapshot's timestamp
	ticking     bool           // a TickMsg is pending

	replayWantedUntil time.Time // a failover that ends before this time is replayed at once

	replay       *recording.Playback // replay of a failover of the live cluster; nil if none is active
	replayed     failover.Run        // failover that the replay shows
	replayFrames frames              // snapshots that the replay plays
	advancedAt   time.Time           // time of the last FrameMsg
	generation   int                 // generation of the pending FrameMsg

	following    following
	servesLesson bool // a lesson waits for a replay, and this controller has tried to start it
}

// New returns a controller that displays the live snapshot. The player is nil for a live cluster.
func New(ctx *page.Context, nav Navigator, player *recording.Player) *Controller {
	return &Controller{ctx: ctx, nav: nav, player: player}
}

// Receive stores a new live snapshot and the local time of its arrival.
// It also starts a replay that the user requested during a failover, once that failover has ended.
func (c *Controller) Receive(s *data.Snapshot, at time.Time) tea.Cmd {
	previous := c.ctx.Live
	c.ctx.Live = s
	if previous != nil && s.Playback == nil && !s.SameCluster(previous) {
		c.switchCluster(previous)
	}
	c.receivedAt = at
	c.now = s.At
	c.history.addSnapshot(s)
	if frame := c.following.early; frame != nil {
		return c.Follow(frame)
	}
	c.extendReplay(s)
	if c.ReplayRequested() && !hasNewerFailover(s, lastFinishedFailover(s)) {
		c.replayWantedUntil = time.Time{}
		return tea.Batch(c.showSnapshot(c.frozen), c.replayLastFailover())
	}
	return c.showSnapshot(c.frozen)
}

// switchCluster ends a freeze or a replay of the cluster that previous shows, and selects the history of the
// live cluster. It keeps the history of the demo, and drops that of a lesson's own cluster.
func (c *Controller) switchCluster(previous *data.Snapshot) {
	if !previous.OfLessonCluster() {
		c.demoHistory = c.history
	}
	c.history = history{}
	if !c.ctx.Live.OfLessonCluster() {
		c.history, c.demoHistory = c.demoHistory, history{}
	}
	c.endPlayback()
}

// Update handles [TickMsg] and [FrameMsg].
func (c *Controller) Update(msg tea.Msg) tea.Cmd {
	switch msg := msg.(type) {
	case TickMsg:
		c.ticking = false
		snapshotAge := max(0, msg.At.Sub(c.receivedAt))
		c.now = c.ctx.Live.At.Add(snapshotAge)
		return c.showSnapshot(c.frozen)
	case FrameMsg:
		outdated := c.replay == nil || msg.Generation != c.generation
		if outdated {
			return nil
		}
		if !c.advancedAt.IsZero() {
			c.replay.Advance(msg.At.Sub(c.advancedAt))
		}
		c.advancedAt = msg.At
		cmd := c.showReplayFrame()
		if c.servesLesson && !c.frozen.Playback.Playing { // the lesson continues with its explanation
			return c.GoLive()
		}
		return cmd
	}
	return nil
}

// showSnapshot freezes the screen at the given snapshot. If the snapshot is nil, it shows live data
// and runs the stopwatch during a failover.
func (c *Controller) showSnapshot(frozen *data.Snapshot) tea.Cmd {
	live := c.ctx.Live
	c.frozen = frozen
	c.ctx.Snap = live
	c.ctx.Now = c.now
	c.ctx.Past = ""
	if frozen != nil {
		c.ctx.Past = "the screen shows the past; press " + c.returnKey() + " to return to the live view"
		c.ctx.Snap = frozen
		c.ctx.Now = frozen.At
	}
	c.ctx.Replay = explainReplay(c.ctx.Snap)
	c.ctx.Hints.Replay = ""
	if c.ctx.Snap.Playback == nil {
		c.ctx.Hints.Replay = replayKey
	}

	showsLive := frozen == nil && live.Playback == nil
	if !showsLive || c.ticking || live.ActiveFailover() == nil {
		return nil
	}
	c.ticking = true
	return tea.Tick(tickInterval, func(at time.Time) tea.Msg { return TickMsg{at} })
}

// Frozen reports whether the screen shows an earlier snapshot instead of live data.
func (c *Controller) Frozen() bool { return c.frozen != nil }

// Replaying reports whether a failover of the live cluster is being replayed.
func (c *Controller) Replaying() bool { return c.replay != nil || c.following.active }

// ReplayRequested reports whether a replay waits for the end of a failover.
func (c *Controller) ReplayRequested() bool {
	return c.ctx.Live != nil && c.ctx.Live.At.Before(c.replayWantedUntil)
}

// returnKey returns the key that the screen names as the way back to the live view.
func (c *Controller) returnKey() string {
	if c.Replaying() {
		return "esc"
	}
	return liveKey
}

// GoLive ends a replay or a freeze, cancels a requested replay, and displays the live snapshot.
func (c *Controller) GoLive() tea.Cmd {
	c.endPlayback()
	return c.showSnapshot(nil)
}

// Rewind freezes the display, or pauses the recording, at the first snapshot of a period. The period includes both
// bounds. If no such snapshot remains, Rewind reports false and changes nothing.
func (c *Controller) Rewind(from, to time.Time) (found bool) {
	if c.player != nil {
		c.player.Control(func(p *recording.Playback) { found = p.PauseWithin(from, to) })
		return found
	}
	for _, e := range slices.Concat(c.history.pinned, c.history.recent) {
		if !e.At.Before(from) && !e.At.After(to) {
			c.endPlayback()
			c.showSnapshot(e.Snapshot) // a frozen display needs no timer
			return true
		}
	}
	return false
}

// endPlayback discards the state of a replay or a freeze. The caller must then call showSnapshot.
func (c *Controller) endPlayback() {
	if c.Replaying() {
		c.nav.EndReplay()
	}
	c.following.active = false
	c.replayWantedUntil = time.Time{}
	c.replay = nil
	c.replayFrames = nil
	c.frozen = nil
}

// KeyMap returns the playback key bindings.
func (c *Controller) KeyMap() keymap.Map {
	noData := c.ctx.NoSnapshotReason()
	isLive := !c.Frozen() && !c.hasPlayback()
	noPlayback := keymap.Unless(c.hasPlayback(), "available only in a recording or a failover replay (A)")
	if c.following.active {
		noPlayback = "the presenter controls this replay; press esc to leave it"
	}
	inFooter := c.player != nil && len(c.ctx.Replay) == 0 // a replay names its own keys
	return keymap.Map{
		{
			Keys:     []string{replayKey},
			Label:    "replay",
			Help:     "replay the last failover in slow motion",
			Unlisted: noData != "" || c.ctx.Live.LastFailover() == nil,
			Disabled: noData,
			Run:      c.replayLastFailover,
		},
		{
			Keys:        []string{" "},
			Label:       "freeze",
			Help:        "freeze the screen or pause playback",
			InFooter:    inFooter,
			FooterLabel: "pause/play",
			Disabled:    noData,
			Run:         c.toggleFreeze,
		},
		{
			Keys:     []string{"["},
			Label:    "step back",
			Help:     "show the previous snapshot",
			Disabled: noData,
			Run:      func() tea.Cmd { return c.stepSnapshot(-1) },
		},
		{
			Keys:     []string{"]"},
			Label:    "step forward",
			Help:     "show the next snapshot",
			Unlisted: isLive,
			Disabled: noData,
			Run:      func() tea.Cmd { return c.stepSnapshot(1) },
		},
		{
			Keys:     []string{"{"},
			Label:    "previous event",
			Help:     "jump to the previous event",
			Disabled: noData,
			Run:      func() tea.Cmd { return c.stepEvent(-1) },
		},
		{
			Keys:     []string{"}"},
			Label:    "next event",
			Help:     "jump to the next event",
			Unlisted: isLive,
			Disabled: noData,
			Run:      func() tea.Cmd { return c.stepEvent(1) },
		},
		{
			Keys:     []string{liveKey},
			Label:    "live",
			Help:     "return to the live view",
			Unlisted: !c.Frozen(),
			Disabled: noData,
			Run:      c.GoLive,
		},
		{
			Keys:        []string{"("},
			Label:       "10 s back",
			Help:        "skip back 10 seconds",
			InFooter:    inFooter,
			FooterLabel: "back",
			Disabled:    noPlayback,
			Run:         func() tea.Cmd { return c.skip(-10 * time.Second) },
		},
		{
			Keys:        []string{")"},
			Label:       "10 s forward",
			Help:        "skip forward 10 seconds",
			InFooter:    inFooter,
			FooterLabel: "forward",
			Disabled:    noPlayback,
			Run:         func() tea.Cmd { return c.skip(10 * time.Second) },
		},
		{
			Keys:     []string{"-"},
			Label:    "slower",
			Help:     "play slower, down to 1/1000 speed",
			InFooter: inFooter,
			Disabled: noPlayback,
			Run:      func() tea.Cmd { return c.stepSpeed(-1) },
		},
		{
			Keys:     []string{"+"},
			Label:    "faster",
			Help:     "play faster",
			InFooter: inFooter,
			Disabled: noPlayback,
			Run:      func() tea.Cmd { return c.stepSpeed(1) },
		},
	}
}

// hasPlayback reports whether this console controls a replay or a recording.
func (c *Controller) hasPlayback() bool { return c.replay != nil || c.player != nil }

// adjustPlayback calls a function on the active replay or recording. hasPlayback must be true.
func (c *Controller) adjustPlayback(change func(*recording.Playback)) tea.Cmd {
	if c.replay == nil {
		c.player.Control(change)
		return nil
	}
	change(c.replay)
	c.generation++ // ignore the pending FrameMsg
	c.advancedAt = time.Time{}
	return c.showReplayFrame()
}

// stepSnapshot moves the display by step snapshots, in the replay or else in the recent history.
func (c *Controller) stepSnapshot(step int) tea.Cmd {
	c.following.active = false
	if c.hasPlayback() {
		return c.adjustPlayback(func(f *recording.Playback) { f.Step(step) })
	}
	recent := c.history.recent
	if len(recent) == 0 {
		return nil
	}
	i := c.history.indexOf(c.frozen) + step
	i = max(0, min(i, len(recent)-1))
	return c.showSnapshot(recent[i].Snapshot)
}

// skip moves the playback by d, which is negative for a move back.
func (c *Controller) skip(d time.Duration) tea.Cmd {
	return c.adjustPlayback(func(f *recording.Playback) { f.Skip(d) })
}

// stepSpeed selects the next faster (step 1) or slower (step -1) playback speed.
func (c *Controller) stepSpeed(step int) tea.Cmd {
	return c.adjustPlayback(func(f *recording.Playback) { f.StepSpeed(step) })
}

// stepEvent moves the display to the next (step 1) or previous (step -1) snapshot that has a new event.
func (c *Controller) stepEvent(step int) tea.Cmd {
	c.following.active = false
	if c.hasPlayback() {
		return c.adjustPlayback(func(f *recording.Playback) { f.StepEvent(step) })
	}
	recent := c.history.recent
	current := c.history.indexOf(c.frozen)
	// The loop excludes index 0, which has no predecessor to compare with.
	for i := current + step; i > 0 && i < len(recent); i += step {
		if recent[i].EventsTotal > recent[i-1].EventsTotal {
			return c.showSnapshot(recent[i].Snapshot)
		}
	}
	return nil
}

// toggleFreeze pauses or resumes a replay or a recording. Otherwise it freezes or unfreezes the display.
func (c *Controller) toggleFreeze() tea.Cmd {
	switch {
	case c.hasPlayback():
		return c.adjustPlayback((*recording.Playback).Toggle)
	case c.frozen != nil:
		return c.GoLive()
	}
	return c.showSnapshot(c.ctx.Live)
}
