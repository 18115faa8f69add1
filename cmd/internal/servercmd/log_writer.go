package servercmd

import (
	"bytes"
	"io"
	"sync"
	"time"

	"baton/cmd/internal/cli"
)

// maxLogBuffer is the maximum size of unwritten log output, in bytes.
const maxLogBuffer = 1 << 20

var newline = []byte{'\n'}

// logWriter writes log lines asynchronously, so that a stalled terminal, pipe or disk never blocks
// the program. If its buffer is full, it drops lines and reports their number in a later line.
type logWriter struct {
	to         io.Writer
	dropNotice func(dropped uint64) []byte // formats the notice about dropped lines
	wake       chan struct{}               // wakes writeLoop; the capacity is 1
	done       chan struct{}               // closed when writeLoop has returned

	mu struct {
		sync.Mutex
		waiting    []byte // complete lines that are not yet written
		spare      []byte // buffer that is reused for the next batch
		unreported uint64 // lines dropped since the last notice
		dropped    uint64 // total number of dropped lines
		closed     bool
	}
}

// newLogWriter starts a goroutine that writes to the stream. The caller must close the result.
func newLogWriter(to io.Writer, dropNotice func(dropped uint64) []byte) *logWriter {
	l := &logWriter{to: to, dropNotice: dropNotice, wake: make(chan struct{}, 1), done: make(chan struct{})}
	go l.writeLoop()
	return l
}

// Write buffers p, which must consist of complete lines. It never blocks or fails.
// It drops p if the buffer is full or the writer is closed.
func (l *logWriter) Write(p []byte) (int, error) {
	l.mu.Lock()
	overflows := len(l.mu.waiting)+len(p) > maxLogBuffer
	if l.mu.closed || overflows {
		l.countDropped(bytes.Count(p, newline))
	} else {
		l.mu.waiting = append(l.mu.waiting, p...)
	}
	l.mu.Unlock()
	l.wakeWriter()
	return len(p), nil
}

// countDropped records n dropped lines. The caller must hold l.mu.
func (l *logWriter) countDropped(n int) {
	l.mu.unreported += uint64(n)
	l.mu.dropped += uint64(n)
}

func (l *logWriter) wakeWriter() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// Dropped returns the total number of dropped lines.
func (l *logWriter) Dropped() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.dropped
}

// writeLoop writes buffered lines until the writer is closed. Only this goroutine blocks on the
// stream.
func (l *logWriter) writeLoop() {
	defer close(l.done)
	for range l.wake {
		for {
			batch, droppedInNotice, closed := l.takeBatch()
			if len(batch) == 0 && closed {
				return
			}
			if len(batch) == 0 {
				break
			}
			written, err := l.to.Write(batch)
			if err != nil {
				l.recordShortWrite(batch, written, droppedInNotice)
			}
		}
	}
}

// takeBatch removes and returns the buffered lines, followed by a notice if lines were dropped. It
// also returns the number of dropped lines, and reports whether the writer is closed.
func (l *logWriter) takeBatch() (batch []byte, droppedInNotice uint64, closed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	batch = l.mu.waiting
	if len(batch) == 0 {
		return nil, 0, l.mu.closed
	}
	droppedInNotice = l.mu.unreported
	if droppedInNotice > 0 {
		batch = append(batch, l.dropNotice(droppedInNotice)...)
		l.mu.unreported = 0
	}
	l.mu.waiting = l.mu.spare[:0]
	l.mu.spare = batch // reused only by the next call, after writeLoop has written it
	return batch, droppedInNotice, l.mu.closed
}

// recordShortWrite counts the unwritten lines of a batch as dropped, for example on a full disk.
// The next batch reports their number. If droppedInNotice is not 0, the batch ends with a notice about
// that many earlier dropped lines. That notice was not written completely, so they are reported again.
func (l *logWriter) recordShortWrite(batch []byte, written int, droppedInNotice uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	unwrittenLines := bytes.Count(batch[written:], newline)
	if droppedInNotice > 0 {
		l.mu.unreported += droppedInNotice
		unwrittenLines-- // the notice itself is not a dropped line
	}
	l.countDropped(unwrittenLines)
}

// Close flushes the buffered lines. It waits at most [cli.FlushTimeout].
func (l *logWriter) Close() {
	l.mu.Lock()
	l.mu.closed = true
	l.mu.Unlock()
	l.wakeWriter()
	select {
	case <-l.done:
	case <-time.After(cli.FlushTimeout):
	}
}
