package data

import (
	"context"
	"errors"
	"slices"
	"time"

	"baton/node/adminapi"
)

// Limits for collecting process output.
const (
	logsMax    = 5000
	logLineMax = 2000 // maximum line length in bytes
)

// logBuffer holds the merged output of all processes.
type logBuffer struct {
	lines   []LogLine // append-only, because snapshots share the array
	total   uint64
	seen    map[string]uint64 // last sequence number read, by process name
	dropped map[string]uint64
}

// runLocalEvents collects the node events and fault events of a launched cluster until ctx is done.
func (s *Source) runLocalEvents(ctx context.Context) {
	after := uint64(0)
	for {
		added := s.cfg.Local.EventAdded()
		var events []adminapi.Event
		events, after = s.cfg.Local.Events(after)
		for _, e := range events {
			s.appendEvent(Sanitized(e))
		}
		select {
		case <-ctx.Done():
			return
		case <-added:
		}
	}
}

// remoteLogsInterval is the polling interval for the logs of an attached cluster.
const remoteLogsInterval = time.Second

// runLogs collects the node's log through the admin API until ctx is done. After the node has
// denied a request, runLogs sends no more until the node restarts, because a node may audit every
// denial.
func (p *poller) runLogs(ctx context.Context) {
	s := p.source
	var cursor adminapi.LogCursor
	var deniedProcessStart *time.Time // start time of the process that denied a request
	runEvery(ctx, remoteLogsInterval, func() {
		s.mu.Lock()
		n := p.nodeState(s.cfg.Now())
		s.mu.Unlock()
		denied := deniedProcessStart != nil && deniedProcessStart.Equal(n.Status.StartedAt)
		if n.Fresh != Fresh || denied {
			return
		}
		callCtx, cancel := context.WithTimeout(ctx, ListTimeout)
		defer cancel()
		lines, err := cursor.Next(callCtx, &p.client)
		if errors.Is(err, adminapi.ErrDenied) {
			deniedProcessStart = &n.Status.StartedAt
		}
		if !p.isDuplicate() {
			s.addRemoteLogs(n.ID, lines)
		}
	})
}

// addRemoteLogs parses and stores the log lines that the admin API of a node returned. It converts their times to the
// console's clock, as those of the events and outages are.
func (s *Source) addRemoteLogs(node string, lines []adminapi.LogLine) {
	offset := s.outages.ClockOffset(node)
	parsed := make([]LogLine, len(lines))
	for i, l := range lines {
		parsed[i] = LogLine{At: s.cfg.Now().Add(offset), Source: node, Text: l.Text}
		parseLog(&parsed[i])
		parsed[i].At = parsed[i].At.Add(-offset)
	}
	s.addLogs(parsed, 0) // no lines were dropped
}

// collectLogs adds the new output of the launched processes to the log buffer.
func (s *Source) collectLogs() {
	var newLines []LogLine
	var newlyDropped uint64
	for _, p := range s.cfg.Local.Processes() {
		s.mu.Lock()
		lastSeq := s.mu.logs.seen[p.Name]
		droppedBefore := s.mu.logs.dropped[p.Name]
		s.mu.Unlock()
		lines, droppedTotal := s.cfg.Local.ProcessLogs(p.Name, lastSeq)
		newlyDropped += droppedTotal - min(droppedTotal, droppedBefore)
		for i := range lines {
			lastSeq = max(lastSeq, lines[i].Seq)
			lines[i].Source = p.Name
			parseLog(&lines[i])
		}
		s.mu.Lock()
		s.mu.logs.seen[p.Name] = lastSeq
		s.mu.logs.dropped[p.Name] = droppedTotal
		s.mu.Unlock()
		newLines = append(newLines, lines...)
	}
	s.addLogs(newLines, newlyDropped)
}

// addLogs sorts new lines by time, numbers them and appends them to the log buffer.
// The dropped argument is the number of lost lines, which leave a gap in the numbers.
func (s *Source) addLogs(fresh []LogLine, dropped uint64) {
	if len(fresh) == 0 && dropped == 0 {
		return
	}
	slices.SortStableFunc(fresh, func(a, b LogLine) int { return a.At.Compare(b.At) })
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.logs.total += dropped
	for _, l := range fresh {
		s.mu.logs.total++
		l.Seq = s.mu.logs.total
		s.mu.logs.add(l)
	}
}

func (b *logBuffer) add(l LogLine) {
	if len(b.lines) >= 2*logsMax { // trim rarely, because trimming copies the slice
		b.lines = slices.Clone(b.list())
	}
	b.lines = append(b.lines, l)
}

func (b *logBuffer) list() []LogLine { return b.lines[max(0, len(b.lines)-logsMax):] }
