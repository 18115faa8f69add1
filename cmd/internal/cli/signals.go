package cli

import (
	"context"
	"os"
	"os/signal"
	"syscall"
)

// SignalContext returns a context that ends on SIGINT or SIGTERM. If `endOnHangup` is true, it also
// ends on SIGHUP, except under nohup.
func SignalContext(endOnHangup bool) (context.Context, context.CancelFunc) {
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if endOnHangup && !signal.Ignored(syscall.SIGHUP) {
		signals = append(signals, syscall.SIGHUP)
	}
	return signal.NotifyContext(context.Background(), signals...)
}

// OnHangup calls f for each SIGHUP until ctx ends.
func OnHangup(ctx context.Context, f func()) {
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	go func() {
		for {
			select {
			case <-hangups:
				f()
			case <-ctx.Done():
				return
			}
		}
	}()
}

// IgnoreSIGPIPE makes writes to a closed output pipe fail instead of killing the process.
// Long-running commands call it. Commands that only print keep the default behavior.
func IgnoreSIGPIPE() {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // catching the signal is enough; the channel is never read
}
