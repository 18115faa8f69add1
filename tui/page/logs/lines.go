package logs

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"baton/node/admin/adminapi"
	"baton/tui/component"
	"baton/tui/data"
)

// line is a log line, an event, or a separator that marks the end of a failover.
type line struct {
	at     time.Time
	seq    uint64
	source string
	level  string
	text   string
	ruler  bool
}

// lineCache holds the merged lines, and identifies the snapshot that they were built from.
type merged struct {
	first        *data.LogLine
	logs, events uint64
	runs         int
	lines        []line
}

// allLines returns the log lines, events and separators sorted by time. It reuses the result until
// one of them changes.
func (p *Page) all(s *data.Snapshot) []line {
	now := merged{logs: s.LogsAll, events: s.EventsAll}
	if len(s.Logs) > 0 {
		now.first = &s.Logs[0]
	}
	for i := range s.Failovers {
		if s.Failovers[i].Served() {
			now.runs += i + 1
		}
	}
	if m := &p.merged; m.lines == nil || m.first != now.first || m.logs != now.logs || m.events != now.events || m.runs != now.runs {
		now.lines = merge(s)
		p.merged = now
	}
	return p.merged.lines
}

func merge(s *data.Snapshot) []line {
	out := make([]line, 0, len(s.Logs)+16)
	for _, l := range s.Logs {
		out = append(out, line{at: l.At, seq: l.Seq, source: l.Source, level: l.Level, text: l.Text})
	}
	for i, e := range s.Events {
		if len(s.Logs) > 0 && e.Kind != data.KindConsole {
			continue // the nodes' logs already contain their events
		}
		text := e.Text
		if twin := e.Fields[data.FieldCommand]; twin != "" {
			text += "   (" + twin + ")"
		}
		out = append(out, line{at: e.At, seq: uint64(i), source: cmp.Or(e.Node, "console"), level: levelOf(e.Kind), text: text})
	}
	for _, r := range s.Failovers {
		if r.Served() {
			out = append(out, line{at: r.Fault.Add(r.Outage()), ruler: true, text: fmt.Sprintf("failover #%d (%s) complete, %s", r.ID, r.Cause, component.Span(r.Outage()))})
		}
	}
	slices.SortStableFunc(out, func(a, b line) int { return a.at.Compare(b.at) })
	return out
}

func levelOf(kind string) string {
	switch kind {
	case adminapi.KindFailed, adminapi.KindRefused, adminapi.KindNoQuorum:
		return data.LevelError
	case adminapi.KindSuspected, adminapi.KindLinkLost, adminapi.KindDetached, adminapi.KindZKLost, adminapi.KindZKExpired, adminapi.KindFenced, data.KindConsole:
		return data.LevelWarn
	}
	return data.LevelInfo
}

// passesFilters reports whether l passes the source, level and text filters.
func (p *Page) passes(l line) bool {
	if l.ruler {
		return p.filter == ""
	}
	if p.only != "" && l.source != p.only {
		return false
	}
	if i := slices.Index(levels, l.level); i >= 0 && i < p.least {
		return false
	}
	return p.filter == "" || p.among || p.matches(l)
}

func (p *Page) matches(l line) bool {
	return p.filter != "" && !l.ruler && strings.Contains(strings.ToLower(l.source+" "+l.text), strings.ToLower(p.filter))
}

// visibleLines returns the lines that pass the filters, up to the paused position, and the number
// of lines filtered out.
func (p *Page) shown(s *data.Snapshot) (lines []line, hidden int) {
	for _, l := range p.all(s) {
		if p.held && (l.at.After(p.at) || l.at.Equal(p.at) && l.seq > p.seq) {
			break
		}
		if p.passes(l) {
			lines = append(lines, l)
		} else {
			hidden++
		}
	}
	return lines, hidden
}

// filteredLines returns all lines that pass the filters, including those after the paused position.
func (p *Page) passing(s *data.Snapshot) []line {
	var out []line
	for _, l := range p.all(s) {
		if p.passes(l) {
			out = append(out, l)
		}
	}
	return out
}
