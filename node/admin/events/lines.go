package events

import (
	"bytes"
	"sync"

	"baton/node/admin/adminapi"
)

// Bounds of what Lines keeps.
const (
	linesMax = 1000
	lineMax  = 4 << 10 // bytes of one line; what is longer is cut
)

// Lines keeps the newest lines of a node's log, for those who look from afar. The
// zero value is ready. Write never waits.
type Lines struct {
	mu   sync.Mutex
	kept [linesMax]string // kept[(seq-1) % linesMax] has the line of that number
	last uint64
}

// Write takes whole lines. It never fails.
func (l *Lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for line := range bytes.Lines(p) {
		line = bytes.TrimRight(line, "\n")
		l.kept[l.last%linesMax] = string(line[:min(len(line), lineMax)])
		l.last++
	}
	return len(p), nil
}

// After returns the lines with a number above seq that are still there, oldest
// first. A number that was not given yet is one of an earlier process: all are
// returned then. nil has none.
func (l *Lines) After(seq uint64) []adminapi.LogLine {
	if l == nil {
		return []adminapi.LogLine{}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if seq > l.last {
		seq = 0
	}
	list := []adminapi.LogLine{}
	for n := max(seq, l.last-min(l.last, linesMax)); n < l.last; n++ {
		list = append(list, adminapi.LogLine{Seq: n + 1, Text: l.kept[n%linesMax]})
	}
	return list
}
