package adminapi

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/zkclient/resolver"
)

// slowCluster is a fakeCluster in which n2 needs five minutes to open its store.
type slowCluster struct {
	*fakeCluster
	resolver.Network
	meanwhile string // "rebuilds", "accepts", "is silent" or "fails repeatedly"
}

func (s slowCluster) RoundTrip(r *http.Request) (*http.Response, error) {
	at, restarted := s.restartedAt["n2"]
	if r.URL.Hostname() != "n2" || !restarted || time.Since(at) > 5*time.Minute {
		return s.fakeCluster.RoundTrip(r)
	}
	switch {
	case s.meanwhile == "accepts", s.meanwhile == "is silent":
		<-r.Context().Done()
		return nil, r.Context().Err()
	case s.meanwhile == "fails repeatedly" && time.Since(at)%(1300*time.Millisecond) > 200*time.Millisecond:
		return nil, errors.New("connection refused")
	}
	w := httptest.NewRecorder()
	w.WriteHeader(http.StatusServiceUnavailable)
	startup := &Startup{Node: "n2", RebuildPercent: new(43)}
	_ = json.NewEncoder(w).Encode(Error{Code: CodeStarting, Message: startup.String(), Startup: startup})
	return w.Result(), nil
}

func (s slowCluster) Dial(context.Context, string, string) (net.Conn, error) {
	if s.meanwhile == "is silent" {
		return nil, context.DeadlineExceeded
	}
	conn, _ := net.Pipe()
	return conn, nil
}

func TestRestartWaitsForANodeThatOpensItsStore(t *testing.T) {
	for meanwhile, want := range map[string]struct{ notice, err string }{
		"rebuilds":         {notice: "n2 is starting: rebuilding its index (43%); waited "},
		"accepts":          {notice: "it may be opening its store, or be frozen"},
		"is silent":        {err: "n2 did not return within 1m0s"},
		"fails repeatedly": {err: "n2 did not return within 1m0s"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f, c := newFakeCluster(nil)
			slow := slowCluster{fakeCluster: f, meanwhile: meanwhile}
			c.HTTP.Transport = slow
			c.Network = slow
			var lines []string
			c.Progress = func(_, text string) { lines = append(lines, text) }

			_, err := c.Restart(t.Context(), "n2")
			if want.err != "" {
				require.ErrorContains(t, err, want.err, meanwhile)
				return
			}
			require.NoError(t, err, meanwhile)
			notices := lines[1 : len(lines)-1]
			require.Len(t, notices, 5, "one line per minute")
			for _, line := range notices {
				require.Contains(t, line, want.notice)
			}
		})
	}
}
