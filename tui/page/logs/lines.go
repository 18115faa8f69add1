package logs

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"baton/node/adminapi"
	"baton/node/adminapi/failover"
	"baton/tui/data"
)

// line is a log line, an event, or a separator that marks the end of a failover.
type line struct {
	at        time.Time
	seq       uint64
	source    string
	level     string
	text      string
	separator bool
}

// lineCache caches the merged log lines of one snapshot.
type lineCache struct {
	key   cacheKey
	lines []line
}

// cacheKey changes whenever the merged lines of a snapshot change.
type cacheKey struct {
	first        *data.LogLine
	logs, events uint64
	lastOutage   *failover.Outage // identifies the list of outages, which snapshots share
}

// allLines returns the log lines, events and separators, sorted by time. The result is cached.
func (p *Page) allLines(s *data.Snapshot) []line {
	key := cacheKey{logs: s.LogsTotal, events: s.EventsTotal, lastOutage: s.LastOutage()}
	if len(s.Logs) > 0 {
		key.first = &s.Logs[0]
	}
	if p.cache.lines == nil || p.cache.key != key {
		p.cache = lineCache{key: key, lines: mergeLines(s)}
	}
	return p.cache.lines
}

// mergeLines returns the log lines, the events that the logs lack, and one separator per finished outage,
// sorted by time.
func mergeLines(s *data.Snapshot) []line {
	out := make([]line, 0, len(s.Logs)+16)
	out = appendLogLines(out, s)
	out = appendEventLines(out, s)
	out = appendOutageSeparators(out, s)
	slices.SortStableFunc(out, func(a, b line) int { return a.at.Compare(b.at) })
	return out
}

// appendLogLines appends the log lines of s to out.
func appendLogLines(out []line, s *data.Snapshot) []line {
	for _, l := range s.Logs {
		out = append(out, line{
			at:     l.At,
			seq:    l.Seq,
			source: l.Source,
			level:  l.Level,
			text:   l.Text,
		})
	}
	return out
}

// appendEventLines appends one line for each event that the logs of s lack.
func appendEventLines(out []line, s *data.Snapshot) []line {
	for i, e := range s.Events {
		fromNode := e.Kind != data.KindConsole && !strings.HasPrefix(e.Kind, "demo.")
		if fromNode && len(s.Logs) > 0 {
			continue // the nodes' logs already contain their events
		}
		text := e.Text
		if command := e.Fields[data.FieldCommand]; command != "" {
			text += "   (" + command + ")"
		}
		out = append(out, line{
			at:     e.At,
			seq:    uint64(i),
			source: cmp.Or(e.Node, "console"),
			level:  levelOf(e.Kind),
			text:   text,
		})
	}
	return out
}

// appendOutageSeparators appends a separator for the end of each outage, unless it precedes all lines.
func appendOutageSeparators(out []line, s *data.Snapshot) []line {
	if len(out) == 0 {
		return out
	}
	oldest := slices.MinFunc(out, func(a, b line) int { return a.at.Compare(b.at) })
	for _, o := range s.Outages {
		if !o.Ongoing && o.End().After(oldest.at) {
			out = append(out, line{at: o.End(), separator: true, text: o.Label(s.At) + " ended (" + o.Cause + ")"})
		}
	}
	return out
}

// levelOf returns the log level under which an event of the given kind is listed.
func levelOf(kind string) string {
	switch kind {
	case adminapi.KindFailed, adminapi.KindRefused, adminapi.KindNoQuorum:
		return data.LevelError
	case adminapi.KindSuspected, adminapi.KindLinkLost, adminapi.KindDetached,
		adminapi.KindZKLost, adminapi.KindZKExpired, adminapi.KindFenced:
		return data.LevelWarn
	}
	return data.LevelInfo
}

// passesFilters reports whether l passes the source, level and text filters.
// A separator passes unless there is a text filter. With showContext, the text filter hides no other line.
func (p *Page) passesFilters(l line) bool {
	if l.separator {
		return p.filter.String() == ""
	}
	if p.logSource != "" && l.source != p.logSource {
		return false
	}
	level := slices.Index(levels, l.level)
	if level >= 0 && level < p.minLevel { // a line with an unknown level passes
		return false
	}
	return p.filter.String() == "" || p.showContext || p.matchesText(l)
}

// matchesText reports whether a text filter is set and matches l, with or without its source.
func (p *Page) matchesText(l line) bool {
	if p.filter.String() == "" || l.separator {
		return false
	}
	return p.filter.Match(l.text) || p.filter.Match(l.source+" "+l.text)
}

// visibleLines returns the lines that pass the filters and the number of hidden lines. While the
// view is paused, it omits newer lines.
func (p *Page) visibleLines(s *data.Snapshot) (lines []line, hidden int) {
	for _, l := range p.allLines(s) {
		if p.paused && l.isAfter(p.pausedAt, p.pausedSeq) {
			break
		}
		if p.passesFilters(l) {
			lines = append(lines, l)
		} else {
			hidden++
		}
	}
	return lines, hidden
}

// isAfter reports whether l follows the line with the given time and sequence number.
func (l line) isAfter(at time.Time, seq uint64) bool {
	if l.at.Equal(at) {
		return l.seq > seq
	}
	return l.at.After(at)
}

// filteredLines is like visibleLines, but includes lines that arrived during a pause.
func (p *Page) filteredLines(s *data.Snapshot) []line {
	return slices.DeleteFunc(slices.Clone(p.allLines(s)), func(l line) bool { return !p.passesFilters(l) })
}
