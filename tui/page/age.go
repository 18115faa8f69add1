package page

import (
	"time"

	"baton/node/pkg/textfmt"
	"baton/tui/data"
	"baton/tui/style"
)

// slowInterval is the longest time between two requests for which a screen omits the age of a list.
const slowInterval = 2 * time.Second

// AgeNote returns the age of a list, such as "12s old", or "" for a current list. A list that is rarely
// requested always has a note, so that the note does not appear and disappear with each response.
func AgeNote(t style.Theme, now, loadedAt time.Time, interval time.Duration, stale bool) string {
	switch {
	case loadedAt.IsZero():
		return ""
	case stale:
		return t.Paint(style.Warn, textfmt.Seconds(max(0, now.Sub(loadedAt).Seconds()))+" old")
	case interval > slowInterval:
		return t.Paint(style.Dim, textfmt.Age(now, loadedAt)+" old")
	}
	return ""
}

// QueuesAgeNote returns the [AgeNote] of the queues in the frame's snapshot.
func QueuesAgeNote(f Frame) string {
	s := f.Snap
	return AgeNote(f.Theme, f.Now, s.QueuesAt, s.QueuesInterval, s.QueuesStale)
}

// StatusAgeNote returns the [AgeNote] of a node's status.
func StatusAgeNote(f Frame, n *data.Node) string {
	return AgeNote(f.Theme, f.Now, n.SeenAt, n.Latency, n.Fresh != data.Fresh)
}
