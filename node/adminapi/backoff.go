package adminapi

import (
	"bytes"
	"io"
	"net/http"
	"sync"
	"time"
)

// The pause after a rejected request doubles from minRejectionPause to maxRejectionPause. One polled
// route then stays below the number of failed logins per minute at which a node throttles an address.
const (
	minRejectionPause = time.Second
	maxRejectionPause = 10 * time.Second
)

// BackOffWhenRejected returns a transport for callers that poll. After a GET request has failed
// authentication, the transport repeats that result for the same URL without sending a
// request. The pause grows from 1 s to 10 s. The transport is safe for concurrent use.
func BackOffWhenRejected(base http.RoundTripper) http.RoundTripper {
	return &backoffTransport{base: base, rejections: map[string]rejection{}}
}

type backoffTransport struct {
	base http.RoundTripper

	mu         sync.Mutex
	rejections map[string]rejection // by URL
}

// rejection is the result of a request that has failed authentication.
type rejection struct {
	err    error // nil if the node has responded
	status int
	body   []byte
	pause  time.Duration
	until  time.Time
}

// result returns the stored error, or a new response with the stored status and body.
func (r rejection) result() (*http.Response, error) {
	if r.err != nil {
		return nil, r.err
	}
	return &http.Response{StatusCode: r.status, Body: io.NopCloser(bytes.NewReader(r.body))}, nil
}

// RoundTrip sends a request, unless it is a GET request whose URL was rejected recently. In that case it
// repeats the rejection. Each new rejection doubles the pause, and any other response resets it.
func (t *backoffTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method != http.MethodGet {
		return t.base.RoundTrip(r)
	}

	// Repeat a recent rejection.
	key := r.URL.String() // a query parameter can require a higher role
	t.mu.Lock()
	last := t.rejections[key]
	t.mu.Unlock()
	if time.Now().Before(last.until) {
		return last.result()
	}

	// Send the request, and return any result that is not a rejection.
	resp, err := t.base.RoundTrip(r)
	var next rejection
	switch {
	case err != nil && AbsenceOf(err).IsRejection(): // the TLS handshake was rejected
		next.err = err
	case err != nil:
		return nil, err
	case resp.StatusCode == http.StatusUnauthorized, resp.StatusCode == http.StatusForbidden:
		next.status = resp.StatusCode
		next.body, _ = io.ReadAll(io.LimitReader(resp.Body, maxErrorSize)) // the status code suffices
		resp.Body.Close()
	default:
		t.mu.Lock()
		delete(t.rejections, key)
		t.mu.Unlock()
		return resp, nil
	}
	t.recordRejection(key, next, last.pause)
	return next.result()
}

// recordRejection stores the rejection of a URL with twice the previous pause, within the limits.
func (t *backoffTransport) recordRejection(key string, next rejection, previousPause time.Duration) {
	next.pause = min(max(2*previousPause, minRejectionPause), maxRejectionPause)
	next.until = time.Now().Add(next.pause)
	t.mu.Lock()
	t.rejections[key] = next
	t.mu.Unlock()
}
