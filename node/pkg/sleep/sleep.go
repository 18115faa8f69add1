// Package sleep provides a sleep that a context can cancel.
package sleep

import (
	"context"
	"time"

	"baton/repl/tick"
)

// For sleeps for the given duration and returns true. It returns false as soon as ctx ends.
func For(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// UntilTick is like [For], but sleeps until the next multiple of period on the wall clock. A loop that
// runs in an idle process uses it to share its wake-ups with other loops. See package tick.
func UntilTick(ctx context.Context, period time.Duration) bool {
	return For(ctx, tick.Next(period))
}

// Wake signals the goroutine that waits on c, and never blocks. The channel must have capacity 1, so
// that repeated signals collapse into one.
func Wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
