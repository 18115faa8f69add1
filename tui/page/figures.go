package page

import (
	"time"

	"baton/node/textfmt"
	"baton/tui/data"
)

// OldestText formats the age of the oldest of count waiting messages, which leave at the given rate per
// second. It gives no fractions of a second, because they change with every message.
func OldestText(count uint64, rate float64, oldestMS int64) string {
	switch {
	case count == 0 && !data.InTransit(rate, oldestMS):
		return "–"
	case oldestMS < time.Second.Milliseconds():
		return "<1s"
	}
	return textfmt.CoarseDuration(time.Duration(oldestMS) * time.Millisecond)
}
