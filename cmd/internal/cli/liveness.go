package cli

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"baton/node/pkg/sleep"
)

// probesPerLimit is the number of probe intervals in the limit of a livenessTransport.
const probesPerLimit = 6

// livenessTransport ends a request without a deadline if the node stops responding. A backup or a
// purge may take any amount of time, but must not wait forever for a frozen node.
type livenessTransport struct {
	base  http.RoundTripper
	limit time.Duration // time without a response after which the node counts as frozen
}

// RoundTrip sends the request. If the request has no deadline, RoundTrip probes the node until the
// response body is closed, and cancels the request when a probe times out.
func (t livenessTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if _, hasDeadline := r.Context().Deadline(); hasDeadline {
		return t.base.RoundTrip(r)
	}
	ctx, cancel := context.WithCancelCause(r.Context())
	go func() {
		// One interval and one probe together last at most t.limit.
		interval := t.limit / probesPerLimit
		for sleep.For(ctx, interval) {
			if t.probeTimesOut(ctx, r.URL.Host, t.limit-interval) {
				cancel(Exit(ExitUnreachable, fmt.Errorf("timed out: the node has not responded for %v; see baton status", t.limit)))
			}
		}
	}()
	resp, err := t.base.RoundTrip(r.WithContext(ctx))
	if err != nil {
		cancel(err)
		return nil, err
	}
	resp.Body = cancelOnClose{resp.Body, cancel}
	return resp, nil
}

// probeTimesOut sends a health check, and reports whether the limit expired or ctx ended first. Any
// other failure, such as a refused connection, is not a timeout.
func (t livenessTransport) probeTimesOut(ctx context.Context, address string, limit time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/healthz", nil)
	if err != nil {
		return ctx.Err() != nil
	}
	resp, err := t.base.RoundTrip(r)
	if err == nil {
		resp.Body.Close()
	}
	return ctx.Err() != nil
}

// cancelOnClose is a response body that cancels the context of its request when it is closed.
type cancelOnClose struct {
	io.ReadCloser
	cancel context.CancelCauseFunc
}

func (c cancelOnClose) Close() error {
	defer c.cancel(nil)
	return c.ReadCloser.Close()
}
