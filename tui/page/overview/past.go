package overview

import (
	"slices"
	"strings"
	"time"

	"baton/node/adminapi/history"
	"baton/node/pkg/textfmt"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/style"
)

// zoom is the time that the timeline covers.
type zoom int

const (
	zoomMinute zoom = iota
	zoomHour
	zoomAll
)

// next returns the level that follows z. It skips the hour if that would show the whole history.
func (z zoom) next(s *data.Snapshot) zoom {
	if z != zoomMinute {
		return (z + 1) % (zoomAll + 1)
	}
	return zoomFor(s, s.At)
}

// zoomFor returns the hour if it includes the given time and the history is longer, and else the whole history.
func zoomFor(s *data.Snapshot, at time.Time) zoom {
	start := s.At
	switch {
	case s.HasPast():
		start = s.PastStart()
	case len(s.History) > 0:
		start = time.UnixMilli(s.History[0].From)
	}
	if s.At.Sub(at) < time.Hour && s.At.Sub(start) > time.Hour {
		return zoomHour
	}
	return zoomAll
}

// pastLine counts the outages and the problems of the last hour, if one of them preceded the console's start. It names
// the keys that show them, and says whether the record of a leader is missing. A zoomed timeline has the missing record
// in this line instead.
func (p *Page) pastLine(f page.Frame) string {
	s, t := f.Snap, f.Theme
	if !s.HasPast() || s.ProblemLog == nil {
		return ""
	}
	if gap := s.DescribeLongestGap(); gap != "" && p.zoom != zoomMinute {
		short := gap
		if len(gap) >= f.W {
			short = strings.Replace(gap, " of problems", "", 1)
		}
		return t.Paint(style.Dim, component.Cut(" "+short, f.W, t.Glyphs.Ellipsis))
	}
	hourAgo := s.At.Add(-time.Hour)
	var starts []time.Time
	for _, o := range s.Outages {
		if o.Ongoing || o.End().After(hourAgo) {
			starts = append(starts, o.Start)
		}
	}
	outages := len(starts)
	for _, e := range s.ProblemLog.Episodes {
		if e.Start.After(hourAgo) || e.End.After(hourAgo) {
			starts = append(starts, e.Start)
		}
	}
	if len(starts) == 0 {
		return ""
	}
	first := slices.MinFunc(starts, time.Time.Compare)
	if !first.Before(s.ProblemLog.Since) {
		return ""
	}

	key := func(k string) string { return t.Paint(style.Badge, " "+k+" ") }
	var counts []string
	keys := key("z") + " timeline"
	if outages > 0 {
		counts = append(counts, textfmt.Count(outages, "outage"))
	}
	if problems := len(starts) - outages; problems > 0 {
		counts = append(counts, textfmt.Count(problems, "problem"))
		keys += " " + key("!") + " list"
	}
	head := "Last hour:"
	since := ", starting " + component.FormatTime(s.At, first)
	if slices.ContainsFunc(s.Past.Gaps, func(g history.Gap) bool { return g.Leader != "" && g.To > hourAgo.UnixMilli() }) {
		head = "Last hour (incomplete):"
		since = "" // the missing record may have an earlier problem
	}
	text := " " + t.Paint(style.Focus, head) + " " + strings.Join(counts, " and ")
	return component.Cut(component.Fit(f.W, text+since+". "+keys, text+". "+keys), f.W, t.Glyphs.Ellipsis)
}
