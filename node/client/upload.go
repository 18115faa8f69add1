package client

import (
	"context"
	"sync"
	"time"
)

// uploadConnectionsMax is the number of new connections whose uploads extend one timeout. It ends the attempts
// on a link that always breaks before a message has passed.
const uploadConnectionsMax = 3

// WithTimeout is like [context.WithTimeout], but does not count the time in which the client uploads data.
// A large message on a slow link therefore causes no timeout. A write that never completes is no upload.
// The result reports no deadline of its own.
func (c *Client) WithTimeout(parent context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	uploaded := c.uploadTime.Load()
	connections := c.Connections()

	var mu sync.Mutex // guards timer and uploaded
	var timer *time.Timer
	mu.Lock()
	defer mu.Unlock()
	timer = time.AfterFunc(timeout, func() {
		mu.Lock()
		defer mu.Unlock()
		extension := c.uploadTime.Load() - uploaded
		uploaded += extension
		if extension > 0 && ctx.Err() == nil && c.Connections()-connections <= uploadConnectionsMax {
			timer.Reset(time.Duration(extension))
		} else {
			cancel(context.DeadlineExceeded)
		}
	})
	return timeoutContext{ctx}, func() {
		cancel(nil)
		timer.Stop()
	}
}

// timeoutContext reports the cause [context.DeadlineExceeded] as its error.
type timeoutContext struct{ context.Context }

// Err implements [context.Context].
func (c timeoutContext) Err() error {
	if context.Cause(c.Context) == context.DeadlineExceeded {
		return context.DeadlineExceeded
	}
	return c.Context.Err()
}
