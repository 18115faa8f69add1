package playback

import (
	"fmt"
	"time"

	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/style"
)

// Badge returns the playback indicator for the header. It is a single space while the display is live.
func (c *Controller) Badge() string {
	t := c.ctx.Theme
	if s := c.ctx.Snap; s.Playback != nil {
		p := s.Playback
		word := "paused"
		if p.Playing {
			word = formatSpeed(p.Speed)
		}
		if c.replay != nil {
			return "  " + t.Paint(style.WarnBadge, " replay "+word+" ") + " "
		}
		return "  " + t.Paint(style.WarnBadge, fmt.Sprintf(" %s/%s %s ", component.Span(p.At), component.Span(p.Length), word)) + " "
	}
	if c.frozen == nil {
		return " "
	}
	label := "FROZEN"
	if ago := c.ctx.Live.At.Sub(c.frozen.At); ago > time.Second {
		label = component.Span(ago) + " ago"
	}
	text := fmt.Sprintf(" %s +%d ", label, c.ctx.Live.EventsTotal-min(c.ctx.Live.EventsTotal, c.frozen.EventsTotal))
	return "  " + t.Paint(style.WarnBadge, text) + " "
}

// formatSpeed formats a playback speed, such as "x1", "x0.5" or "x1/200".
func formatSpeed(speed float64) string {
	if speed > 0 && speed < 0.2 {
		return fmt.Sprintf("x1/%.0f", 1/speed)
	}
	return fmt.Sprintf("x%.3g", speed)
}

// Caption returns a footer line that describes the current failover phase during slow playback. It
// returns "" at normal speed.
func (c *Controller) Caption() string {
	s, t := c.ctx.Snap, c.ctx.Theme
	if s.Playback == nil || s.Playback.Speed >= 1 {
		return ""
	}
	text, since := describePhase(s)
	if text == "" {
		return ""
	}
	left := t.Paint(style.Accent, " "+t.Glyphs.Cursor+" ") + t.Paint(style.Strong, text)
	right := t.Paint(style.Accent, since) + " "
	keys := t.Paint(style.Dim, "space pause  - slower  + faster  ")
	if c.replay != nil {
		keys += t.Paint(style.Dim, "esc live  ")
	}
	return component.FitSpread(c.ctx.W, [2]string{left, keys + right}, [2]string{left, right}, [2]string{left, ""})
}

// describePhase returns a sentence about the current failover phase, and the time since the fault.
func describePhase(s *data.Snapshot) (text, since string) {
	r := s.LastFailover()
	if r == nil || r.Done() && s.At.Sub(r.FirstReceipt) > replayMargin {
		if s.Leader == "" {
			return "", ""
		}
		return fmt.Sprintf("%s is the leader of epoch %d and confirms sends.", s.Leader, s.Epoch), ""
	}
	old, next := r.LeaderBefore, r.LeaderAfter
	epoch := max(r.Epoch, r.EpochBefore+1)
	switch {
	case r.Done() && s.Ledger.OK && s.Ledger.Lost == 0:
		text = "Sends are confirmed again. No confirmed message was lost."
	case r.Done():
		text = "Sends are confirmed again."
	case !r.Promoted.IsZero():
		text = next + " accepts clients. Producers reconnect and resend."
	case !r.Elected.IsZero():
		text = next + " is elected because it has the newest log. It must now commit a record."
	case !r.Sealed.IsZero():
		text = fmt.Sprintf("A quorum sealed epoch %d, so %s can no longer commit.", epoch, old)
	case !r.Detected.IsZero():
		text = fmt.Sprintf("A follower suspects that %s failed. A quorum must seal epoch %d.", old, epoch)
	default:
		text = r.Cause + ". No follower has detected the fault yet."
	}
	return text, "+" + component.Span(s.At.Sub(r.Fault))
}
