package supervisor

import (
	"bytes"
	"sync"
	"time"

	"baton/node/adminapi"
)

// logRing keeps the latest output lines of a process in memory and appends them to a file. It
// limits the line length, the output rate and the file size. Writes never fail, and block only
// after setBlocked(true).
type logRing struct {
	lineMax int
	fileMax int64
	rate    float64 // output rate limit in bytes per second
	now     func() time.Time

	mu       sync.Mutex
	lines    []adminapi.LogLine // ring buffer of the latest output lines
	next     int
	seq      uint64
	dropped  uint64
	tokens   float64
	refilled time.Time
	file     *LogFile      // nil if the output stays in memory
	blocked  chan struct{} // non-nil while writers are blocked; closed to release them
}

// rateBurstSeconds is the capacity of the token bucket, in seconds of output at the rate limit.
const rateBurstSeconds = 4

// newLogRing returns a ring that keeps the given number of lines. lineMax and fileMax are in bytes, and
// rate is in bytes per second.
func newLogRing(lines, lineMax int, rate float64, fileMax int64) *logRing {
	return &logRing{
		lineMax: lineMax,
		fileMax: fileMax,
		rate:    rate,
		now:     time.Now,
		lines:   make([]adminapi.LogLine, 0, lines),
		tokens:  rate * rateBurstSeconds,
	}
}

// openFile appends all further lines to the file at path.
func (r *logRing) openFile(path string) error {
	f, err := OpenLogFile(path, r.fileMax)
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.file = f
	return nil
}

// close closes the log file, if there is one. Later lines stay in memory only.
func (r *logRing) close() error {
	r.mu.Lock()
	f := r.file
	r.file = nil
	r.mu.Unlock()
	if f == nil {
		return nil
	}
	return f.Close()
}

// addLine keeps a line in memory and appends it to the file. It drops the line if the output exceeds the
// rate limit, which is a token bucket with one token per byte.
func (r *logRing) addLine(text string) {
	r.mu.Lock()
	now := r.now()
	if !r.takeTokens(now, len(text)+len("\n")) {
		r.dropped++
		r.mu.Unlock()
		return
	}
	r.seq++
	line := adminapi.LogLine{Seq: r.seq, At: now, Text: text}
	if len(r.lines) < cap(r.lines) {
		r.lines = append(r.lines, line)
	} else {
		r.lines[r.next] = line
		r.next = (r.next + 1) % len(r.lines)
	}
	f := r.file
	r.mu.Unlock()
	if f != nil { // write errors must not affect the child, and the line is still in memory
		_, _ = f.Write([]byte(text + "\n"))
	}
}

// takeTokens refills the token bucket, and takes size tokens from it. It reports false if the bucket has
// too few. The caller must hold r.mu.
func (r *logRing) takeTokens(now time.Time, size int) bool {
	if !r.refilled.IsZero() {
		refill := now.Sub(r.refilled).Seconds() * r.rate
		r.tokens = min(r.rate*rateBurstSeconds, r.tokens+refill)
	}
	r.refilled = now
	cost := float64(size)
	if cost > r.tokens {
		return false
	}
	r.tokens -= cost
	return true
}

// setBlocked blocks or releases the goroutines that copy the output of the process.
func (r *logRing) setBlocked(on bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case on && r.blocked == nil:
		r.blocked = make(chan struct{})
	case !on && r.blocked != nil:
		close(r.blocked)
		r.blocked = nil
	}
}

func (r *logRing) isBlocked() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.blocked != nil
}

// waitUnblocked waits while setBlocked has blocked the output.
func (r *logRing) waitUnblocked() {
	r.mu.Lock()
	blocked := r.blocked
	r.mu.Unlock()
	if blocked != nil {
		<-blocked
	}
}

// linesAfter returns the retained lines that follow the given sequence number, oldest first.
func (r *logRing) linesAfter(after uint64) (lines []adminapi.LogLine, dropped uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range r.lines {
		line := r.lines[(r.next+i)%len(r.lines)] // the oldest line is at r.next
		if line.Seq > after {
			lines = append(lines, line)
		}
	}
	return lines, r.dropped
}

// lineWriter splits one output stream of a child into lines.
type lineWriter struct {
	ring *logRing

	mu        sync.Mutex // mu guards the fields below
	buf       []byte
	truncated bool // the current line exceeded the length limit
}

// Write records each complete line, truncated to the length limit. It blocks while the output is blocked.
func (w *lineWriter) Write(p []byte) (int, error) {
	w.ring.waitUnblocked()
	w.mu.Lock()
	defer w.mu.Unlock()
	n := len(p)
	for len(p) > 0 {
		part, rest, complete := bytes.Cut(p, []byte{'\n'})
		if room := w.ring.lineMax - len(w.buf); len(part) > room {
			part = part[:room]
			w.truncated = true
		}
		w.buf = append(w.buf, part...)
		if complete {
			w.flushLocked()
		}
		p = rest
	}
	return n, nil
}

// flushPartialLine records any buffered output that lacks a final newline.
func (w *lineWriter) flushPartialLine() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.buf) > 0 {
		w.flushLocked()
	}
}

// flushLocked records the buffered line. The caller must hold w.mu.
func (w *lineWriter) flushLocked() {
	text := string(bytes.TrimSuffix(w.buf, []byte{'\r'}))
	if w.truncated {
		text += " [truncated]"
	}
	w.buf = w.buf[:0]
	w.truncated = false
	w.ring.addLine(text)
}
