// Package sleep provides a sleep that a context can cancel.
package sleep

import (
	"context"
	"time"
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

// Wake signals the goroutine that waits on c, and never blocks. The channel must have capacity 1, so
// that repeated signals collapse into one.
func Wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
