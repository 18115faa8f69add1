package adminapi_test

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
)

// fixedResponder responds to every request with one status code.
type fixedResponder struct {
	status   int
	requests int
}

func (f *fixedResponder) RoundTrip(*http.Request) (*http.Response, error) {
	f.requests++
	var value any = adminapi.Error{Message: "wrong password"}
	if f.status == http.StatusOK {
		value = adminapi.Status{Node: "n1"}
	}
	body, err := json.Marshal(value)
	if err != nil {
		return nil, err
	}
	return &http.Response{StatusCode: f.status, Body: io.NopCloser(bytes.NewReader(body))}, nil
}

func TestRejectedPollerBacksOffAndRecovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := &fixedResponder{status: http.StatusUnauthorized}
		client := adminapi.Client{
			Address: "n1:1",
			HTTP:    &http.Client{Transport: adminapi.BackOffWhenRejected(node)},
		}
		for range 240 {
			_, err := client.Status(t.Context())
			require.ErrorIs(t, err, adminapi.ErrDenied)
			require.ErrorContains(t, err, "wrong password")
			synctest.Sleep(250 * time.Millisecond)
		}
		require.Less(t, node.requests, 10, "requests in one minute")

		node.status = http.StatusOK
		synctest.Sleep(10 * time.Second)
		_, err := client.Status(t.Context())
		require.NoError(t, err)
	})
}
