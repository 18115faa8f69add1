package cli

import (
	"context"
	"os"
	"os/signal"
	"syscall"
)

// SignalContext returns a context that ends on SIGINT or SIGTERM. With endOnHangup it also ends on
// SIGHUP, unless the process started with that signal ignored, as under nohup.
func SignalContext(endOnHangup bool) (context.Context, context.CancelFunc) {
	ending := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if endOnHangup && !signal.Ignored(syscall.SIGHUP) {
		ending = append(ending, syscall.SIGHUP)
	}
	return signal.NotifyContext(context.Background(), ending...)
}

// OnHangup calls f for each SIGHUP until ctx ends, as services do that read their
// files again then.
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

// IgnoreSIGPIPE lets the process go on when whatever reads its output has gone:
// writing then fails, and nothing more. Commands that serve call it. All others
// are ended by SIGPIPE, for they have nothing to do but to write.
func IgnoreSIGPIPE() {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // nobody listens: it is enough that it is caught
}
