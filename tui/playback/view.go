package playback

import (
	"fmt"
	"math"
	"time"

	"baton/node/pkg/textfmt"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/recording"
	"baton/tui/style"
)

// Badge returns the playback indicator for the header, in a long and a short form. Both are "" while the display
// is live. Otherwise both name the key that returns to the live view, unless a recording is playing.
func (c *Controller) Badge() (long, short string) {
	p := c.ctx.Snap.Playback
	wayBack := ": " + c.returnKey() + " live"
	switch {
	case c.Replaying() && p != nil:
		long = "replay " + describeSpeed(p) + wayBack
		short = "replay" + wayBack
	case c.frozen != nil:
		short = "FROZEN" + wayBack
		long = short
		age := c.ctx.Live.At.Sub(c.frozen.At)
		if age > time.Second {
			long = "FROZEN " + textfmt.CoarseDuration(age) + " ago" + wayBack
		}
	case p != nil:
		long = textfmt.Duration(p.At) + "/" + textfmt.Duration(p.Length) + " " + describeSpeed(p)
		short = "recording"
	default:
		return "", ""
	}
	t := c.ctx.Theme
	return t.Paint(style.AccentBadge, " "+long+" "), t.Paint(style.AccentBadge, " "+short+" ")
}

// describeSpeed returns "paused", or the speed of the playback.
func describeSpeed(p *data.PlaybackStatus) string {
	switch {
	case !p.Playing:
		return "paused"
	case p.PerPhase: // a figure would change with every phase
		return "in slow motion"
	}
	return formatSpeed(p.Speed)
}

// formatSpeed formats a playback speed as a round figure, such as "real time" or "200x slower".
func formatSpeed(speed float64) string {
	factor, direction := speed, "faster"
	if speed > 0 && speed < 1 {
		factor, direction = 1/speed, "slower"
	}
	switch {
	case factor < 1.5:
		return "real time"
	case factor >= 100:
		factor = math.Round(factor/100) * 100
	}
	return fmt.Sprintf("%.0fx %s", factor, direction)
}

// Caption returns a footer line that describes the current phase of a replayed failover. It returns
// "" outside a replay.
func (c *Controller) Caption() string {
	s := c.ctx.Snap
	t := c.ctx.Theme
	steps := c.ctx.Replay
	if len(steps) == 0 {
		return ""
	}
	text := steps[len(steps)-1].Text
	since := ""
	afterFault := len(steps) > 1 // the first step describes the state before the fault
	e := s.LastElection()
	if afterFault && e != nil {
		since = "+" + textfmt.Duration(e.Elapsed(s.At))
	}
	left := t.Paint(style.Accent, " "+t.Glyphs.Cursor+" ") + t.Paint(style.Strong, text)
	right := t.Paint(style.Accent, since) + " "
	keys := t.Paint(style.Dim, "space pause/play  - slower  + faster  ")
	if c.replay != nil {
		keys += t.Paint(style.Dim, "esc live  ")
	}
	return component.FitSpread(c.ctx.W, [2]string{left, keys + right}, [2]string{left, right}, [2]string{left, ""})
}

// explainReplay returns one explanation for the state before the fault, and one for each phase that
// the failover has reached. It returns nil unless a failover is replayed or played in slow motion.
func explainReplay(s *data.Snapshot) []page.ReplayStep {
	p := s.Playback
	if p == nil {
		return nil
	}
	atFullSpeed := p.Speed >= 1
	if !p.Failover && atFullSpeed {
		return nil
	}
	r := s.LastFailover()
	justEnded := r != nil && r.Served() && recording.InReplayWindow(r, s.At)
	if justEnded || s.ActiveFailover() != nil {
		return explainPhases(s, r)
	}
	if p.Failover && s.Leader != "" {
		return []page.ReplayStep{leaderStep(s.Leader, s.Epoch)}
	}
	return nil
}

// leaderStep describes the state before a fault.
func leaderStep(leader string, epoch uint64) page.ReplayStep {
	return page.ReplayStep{Text: fmt.Sprintf("%s is the leader of epoch %d.", leader, epoch)}
}
