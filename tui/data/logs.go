package data

import (
	"context"
	"slices"
	"time"

	"baton/node/admin/adminapi"
)

// Limits of what is kept of the processes' output.
const (
	logsMax   = 5000
	logsEvery = 200 * time.Millisecond
	logText   = 2000 // bytes of one line
)

// logBook is the merged output of all processes.
type logBook struct {
	lines []LogLine // only ever appended to: snapshots hold parts of it
	all   uint64
	seen  map[string]uint64 // by process
	lost  map[string]uint64
}

// runLogs collects the output of the processes until ctx ends.
func (s *Source) runLogs(ctx context.Context) {
	every(ctx, logsEvery, s.collectLogs)
}

// runWatched takes over what a launched cluster heard of its nodes, and what was
// done to them.
func (s *Source) runWatched(ctx context.Context) {
	after := uint64(0)
	every(ctx, logsEvery/4, func() {
		var events []adminapi.Event
		events, after = s.cfg.Local.Events(after)
		for _, e := range events {
			s.addNote(Cleaned(e))
		}
	})
}

// remoteLogsEvery is how often the nodes of somebody else's cluster are asked for
// their logs, and remoteLogsRetry how long one that refuses is left alone.
const (
	remoteLogsEvery = time.Second
	remoteLogsRetry = 15 * time.Second
)

// runRemoteLogs collects the logs of nodes that are not ours, until ctx ends.
func (s *Source) runRemoteLogs(ctx context.Context) {
	after, refused := map[string]uint64{}, map[string]time.Time{}
	every(ctx, remoteLogsEvery, func() {
		var fresh []LogLine
		for _, n := range s.Snapshot().Nodes {
			if n.Fresh != Fresh || s.cfg.Now().Sub(refused[n.ID]) < remoteLogsRetry {
				continue
			}
			call, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
			lines, err := s.clientOf(n.ID).Log(call, after[n.ID])
			cancel()
			if err != nil {
				refused[n.ID] = s.cfg.Now()
				continue
			}
			for _, l := range lines {
				after[n.ID] = l.Seq
				x := LogLine{At: s.cfg.Now(), Source: n.ID, Text: l.Text}
				parseLog(&x)
				fresh = append(fresh, x)
			}
		}
		s.addLogs(fresh, 0)
	})
}

func (s *Source) collectLogs() {
	var fresh []LogLine
	var dropped uint64
	for _, p := range s.cfg.Local.Processes() {
		s.mu.Lock()
		after, lost := s.mu.logs.seen[p.Name], s.mu.logs.lost[p.Name]
		s.mu.Unlock()
		lines, gone := s.cfg.Local.ProcessLogs(p.Name, after)
		dropped += gone - min(gone, lost)
		for i := range lines {
			after = max(after, lines[i].Seq)
			lines[i].Source = p.Name
			parseLog(&lines[i])
		}
		s.mu.Lock()
		s.mu.logs.seen[p.Name], s.mu.logs.lost[p.Name] = after, gone
		s.mu.Unlock()
		fresh = append(fresh, lines...)
	}
	s.addLogs(fresh, dropped)
}

// addLogs merges new lines into the book.
func (s *Source) addLogs(fresh []LogLine, dropped uint64) {
	if len(fresh)+int(dropped) == 0 {
		return
	}
	slices.SortStableFunc(fresh, func(a, b LogLine) int { return a.At.Compare(b.At) })
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.logs.all += dropped
	for _, l := range fresh {
		s.mu.logs.all++
		l.Seq = s.mu.logs.all
		s.mu.logs.add(l)
	}
}

func (b *logBook) add(l LogLine) {
	if len(b.lines) >= 2*logsMax { // trim seldom: every trim is a copy
		b.lines = slices.Clone(b.list())
	}
	b.lines = append(b.lines, l)
}

func (b *logBook) list() []LogLine { return b.lines[max(0, len(b.lines)-logsMax):] }
