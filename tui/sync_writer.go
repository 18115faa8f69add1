package tui

import (
	"os"
	"slices"
)

// syncWriter wraps each frame in synchronized output sequences (DEC mode 2026), so that supporting
// terminals never show a partial frame. It caches the file descriptor, because a Bubble Tea
// goroutine may call Fd after the file is closed.
type syncWriter struct {
	*os.File
	fd uintptr
}

// Fd returns the file descriptor, which Bubble Tea uses to detect a terminal.
func (o syncWriter) Fd() uintptr { return o.fd }

// minFrameBytes is the minimum size of a frame. Shorter writes are treated as control sequences.
const minFrameBytes = 64

// Write implements [io.Writer]. It passes short writes through unchanged. It wraps the others in the escape
// sequences for synchronized output, so that the terminal draws each one at once.
func (o syncWriter) Write(b []byte) (int, error) {
	if len(b) < minFrameBytes {
		return o.File.Write(b)
	}
	const beginUpdate, endUpdate = "\x1b[?2026h", "\x1b[?2026l"
	framed := slices.Concat([]byte(beginUpdate), b, []byte(endUpdate))
	if _, err := o.File.Write(framed); err != nil {
		return 0, err
	}
	return len(b), nil
}
