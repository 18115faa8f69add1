package cli

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/pkg/sleep"
)

// slowNode answers /healthz at once and other requests after an hour, unless it is frozen.
type slowNode struct{ frozen bool }

func (n slowNode) RoundTrip(r *http.Request) (*http.Response, error) {
	if (n.frozen || r.URL.Path != "/healthz") && !sleep.For(r.Context(), time.Hour) {
		return nil, r.Context().Err()
	}
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(""))}, nil
}

func TestUnlimitedRequestEndsOnlyIfTheNodeIsFrozen(t *testing.T) {
	for frozen, want := range map[bool]time.Duration{false: time.Hour, true: DefaultTimeout} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			resp, err := (&http.Client{Transport: livenessTransport{slowNode{frozen}, DefaultTimeout}}).Get("http://n1/v1/backup")
			require.Equal(t, want, time.Since(began))
			require.Equal(t, frozen, err != nil)
			if err == nil {
				require.NoError(t, resp.Body.Close())
			}
		})
	}
}
