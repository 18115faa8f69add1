package servercmd

import (
	"bytes"
	"io"
	"sync"
	"time"

	"baton/cmd/internal/cli"
)

const (
	// linesMax is how much of a log waits to be written, in bytes.
	linesMax = 1 << 20
)

var newline = []byte{'\n'}

// lines writes a log and never makes the program wait: not for a terminal that
// was stopped, a pipe that nobody reads, nor a disk that stands still. What finds no
// room is dropped and counted, and the log says so when it can be written again.
type lines struct {
	to   io.Writer
	gap  func(dropped uint64) []byte // the line that stands for those that were dropped
	wake chan struct{}               // capacity 1
	done chan struct{}               // closed when runWrite has ended

	mu struct {
		sync.Mutex
		waiting []byte // whole lines
		spare   []byte // memory for the next ones
		untold  uint64 // lines dropped since the last gap
		dropped uint64 // ever
		closed  bool
	}
}

// newLines begins to write to a stream. The caller closes it.
func newLines(to io.Writer, gap func(dropped uint64) []byte) *lines {
	l := &lines{to: to, gap: gap, wake: make(chan struct{}, 1), done: make(chan struct{})}
	go l.runWrite()
	return l
}

// Write takes whole lines. It never fails.
func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	if l.mu.closed || len(l.mu.waiting)+len(p) > linesMax {
		l.drop(bytes.Count(p, newline))
	} else {
		l.mu.waiting = append(l.mu.waiting, p...)
	}
	l.mu.Unlock()
	l.kick()
	return len(p), nil
}

// drop counts lines that are not written. l.mu is held.
func (l *lines) drop(n int) {
	l.mu.untold += uint64(n)
	l.mu.dropped += uint64(n)
}

func (l *lines) kick() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// Dropped is how many lines were not written.
func (l *lines) Dropped() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.dropped
}

// runWrite is the only one that waits for the stream.
func (l *lines) runWrite() {
	defer close(l.done)
	for range l.wake {
		for {
			p, told, last := l.drain()
			if len(p) == 0 && last {
				return
			}
			if len(p) == 0 {
				break
			}
			if n, err := l.to.Write(p); err != nil {
				l.lost(p, n, told)
			}
		}
	}
}

// drain returns what is to be written now, with a line at its end that stands
// for told others; last says that nothing comes after it.
func (l *lines) drain() (p []byte, told uint64, last bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if p = l.mu.waiting; len(p) == 0 {
		return nil, 0, l.mu.closed
	}
	if told = l.mu.untold; told > 0 {
		p = append(p, l.gap(told)...)
		l.mu.untold = 0
	}
	l.mu.waiting, l.mu.spare = l.mu.spare[:0], p
	return p, told, l.mu.closed
}

// lost notes that only n bytes of what take returned could be written, as on a
// full disk. They are not tried again. The next line that is written tells of
// them; until one comes there is no reason to think that it would go better.
func (l *lines) lost(p []byte, n int, told uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	count := bytes.Count(p[n:], newline)
	if told > 0 {
		l.mu.untold += told
		count-- // the line that told of them
	}
	l.drop(count)
}

// Close writes what waits, for as long as lastWords lasts.
func (l *lines) Close() {
	l.mu.Lock()
	l.mu.closed = true
	l.mu.Unlock()
	l.kick()
	select {
	case <-l.done:
	case <-time.After(cli.FlushTimeout):
	}
}
