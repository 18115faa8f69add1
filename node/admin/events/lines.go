package events

import (
	"bytes"
	"sync"

	"baton/node/adminapi"
)

const (
	linesMax = 1000
	lineMax  = 4 << 10 // bytes per line; longer lines are truncated
)

// Lines keeps the most recent lines of a node's log for the admin API. The zero value is ready to
// use. It is safe for concurrent use.
type Lines struct {
	mu   sync.Mutex
	kept [linesMax]string // ring buffer; the line with number seq is at index (seq-1) % linesMax
	last uint64
}

// Write stores p, which must consist of whole lines. It never fails.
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

// After returns the retained lines that follow the given sequence number, oldest first. A number
// beyond the last line indicates a restart, so After then returns all lines. A nil Lines is empty.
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
	overwritten := l.last - min(l.last, linesMax)
	// n counts the lines from 0, and sequence numbers start at 1.
	for n := max(seq, overwritten); n < l.last; n++ {
		list = append(list, adminapi.LogLine{Seq: n + 1, Text: l.kept[n%linesMax]})
	}
	return list
}
