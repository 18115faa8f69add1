package tui

import (
	"fmt"
	"time"

	tea "github.com/charmbracelet/bubbletea"

	"baton/node/admin/failover"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/record"
	"baton/tui/style"
)

// moments are what a live console remembers, as the frames of a film.
type moments []moment

// Len implements record.Frames.
func (ms moments) Len() int { return len(ms) }

// Begin implements record.Frames.
func (ms moments) Begin() time.Time { return ms[0].At }

// Time implements record.Frames.
func (ms moments) Time(i int) time.Duration { return ms[i].At.Sub(ms[0].At) }

// EventsBy implements record.Frames.
func (ms moments) EventsBy(i int) uint64 { return ms[i].EventsAll }

// Snapshot implements record.Frames.
func (ms moments) Snapshot(i int) (*data.Snapshot, error) { return ms[i].Snapshot, nil }

// lastRun is the newest failover that is over, nil if there is none. One after
// which no producer sent anything ends when the new leader serves.
func lastRun(s *data.Snapshot) *failover.Run {
	for i := len(s.Failovers) - 1; i >= 0; i-- {
		if r := &s.Failovers[i]; r.Done() || !r.Promoted.IsZero() && s.At.Sub(r.Promoted) > filmAfter {
			return r
		}
	}
	return nil
}

// Around a failover a console remembers so much, to play it again.
const (
	filmBefore = time.Second
	filmAfter  = time.Second
	keptMost   = 200
)

// filmed says that a moment belongs to the film of a failover.
func filmed(r *failover.Run, at time.Time) bool {
	end := r.Promoted
	if r.Done() {
		end = r.FirstReceipt
	}
	return at.After(r.Fault.Add(-filmBefore)) && (end.IsZero() || at.Before(end.Add(filmAfter)))
}

// keepRun keeps those moments of the last failover that leave the history.
func (m *Model) keepRun(gone []moment) {
	r := lastRun(m.live)
	if r == nil {
		return
	}
	if len(m.kept) > 0 && !filmed(r, m.kept[0].At) {
		m.kept = nil // an older one
	}
	for _, x := range gone {
		if filmed(r, x.At) && len(m.kept) < keptMost {
			m.kept = append(m.kept, x)
		}
	}
}

// again plays the last failover again, slowly.
func (m *Model) again() {
	r := lastRun(m.live)
	switch {
	case r == nil && m.live.FailoverNow() != nil:
		m.say("the failover is still under way", false)
		return
	case r == nil:
		m.say("there was no failover yet: on the leader's card, x and k cause one", false)
		return
	case m.cfg.Player != nil:
		m.showName("overview")
		m.cfg.Player.Change(func(f *record.Film) { f.Again(*r) })
		return
	case m.live.Player != nil:
		m.say("whoever plays this recording can play it again", false)
		return
	}
	var frames moments
	for _, all := range [][]moment{m.kept, m.history} {
		for _, x := range all {
			if filmed(r, x.At) {
				frames = append(frames, x)
			}
		}
	}
	if len(frames) < 2 || frames[0].At.After(r.Fault) { // the nodes tell what this console has not seen
		before := record.Before(m.live, *r)
		if before == nil {
			m.say("this console was not there yet when it happened, and the nodes do not tell any more; a recording can show it: baton replay", false)
			return
		}
		frames = moments{{Snapshot: before}, {Snapshot: m.live}}
	}
	if m.film == nil {
		m.filmFrom = m.shown
	}
	m.flash = flash{until: m.flash.until}
	m.film = record.NewFilm(frames)
	m.film.Again(*r)
	m.showName("overview")
	m.showFilm()
}

// showFilm shows where the film stands, and comes back when that changes.
func (m *Model) showFilm() {
	m.filmTurn++
	m.filmAt = time.Time{}
	m.nextFrame()
}

func (m *Model) nextFrame() {
	if s, err := m.film.Show(); err == nil {
		m.frozen = s
	}
	if m.frozen.Player.Playing {
		turn := m.filmTurn
		m.cmds = append(m.cmds, tea.Tick(m.film.Wait(), func(at time.Time) tea.Msg { return filmMsg{at, turn} }))
	}
}

// roll goes on with the film.
func (m *Model) roll(msg filmMsg) {
	if m.film == nil || msg.turn != m.filmTurn {
		return
	}
	if !m.filmAt.IsZero() {
		m.film.Advance(msg.at.Sub(m.filmAt))
	}
	m.filmAt = msg.at
	m.nextFrame()
}

// speedText writes a speed as people say it: x1, x0.5, x1/200.
func speedText(speed float64) string {
	if speed > 0 && speed < 0.2 {
		return fmt.Sprintf("x1/%.0f", 1/speed)
	}
	return fmt.Sprintf("x%.3g", speed)
}

// captionLine tells, while a run is played slowly, what happens in it now.
func (m *Model) captionLine() string {
	s, t := m.snap(), m.cfg.Theme
	if s.Player == nil || s.Player.Speed >= 1 {
		return ""
	}
	text, since := caption(s)
	if text == "" {
		return ""
	}
	left := t.Paint(style.Accent, " "+t.Glyphs.Cursor+" ") + t.Paint(style.Strong, text)
	right := t.Paint(style.Accent, since) + " "
	keys := t.Paint(style.Dim, "space hold  - slower  + faster  ")
	if m.film != nil {
		keys += t.Paint(style.Dim, "esc now  ")
	}
	return component.FitSpread(m.w, [2]string{left, keys + right}, [2]string{left, right}, [2]string{left, ""})
}

// caption is one sentence on the phase that a failover is in, and how long ago
// it began.
func caption(s *data.Snapshot) (text, since string) {
	r := s.LastFailover()
	if r == nil || r.Done() && s.At.Sub(r.FirstReceipt) > filmAfter {
		if s.Leader == "" {
			return "", ""
		}
		return fmt.Sprintf("%s leads epoch %d, and producers hear success.", s.Leader, s.Epoch), ""
	}
	old, next := r.LeaderBefore, r.LeaderAfter
	epoch := max(r.Epoch, r.EpochBefore+1)
	switch {
	case r.Done() && s.Ledger.OK && s.Ledger.Lost == 0:
		text = "A producer hears success again. Nothing that was receipted is lost."
	case r.Done():
		text = "A producer hears success again."
	case !r.Promoted.IsZero():
		text = next + " serves clients. Producers find it and send again."
	case !r.Elected.IsZero():
		text = next + " is elected: no log is newer. It commits its first record."
	case !r.Sealed.IsZero():
		text = fmt.Sprintf("A quorum sealed epoch %d: %s can commit nothing any more.", epoch, old)
	case !r.Detected.IsZero():
		text = fmt.Sprintf("A follower lost %s for good. Now a quorum must seal epoch %d.", old, epoch)
	default:
		text = r.Cause + ": nobody has noticed yet."
	}
	return text, "+" + component.Span(s.At.Sub(r.Fault))
}
