package adminapi_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
)

func TestUnknownEndpointIsUnsupported(t *testing.T) {
	older := httptest.NewServer(http.NotFoundHandler())
	defer older.Close()
	_, _, err := (&adminapi.Client{Address: older.Listener.Addr().String()}).Backup(t.Context())
	require.ErrorContains(t, err, "the same version")
}

func TestNetworkErrorsNameOnlyTheCause(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "100") // the body is missing
	}))
	defer server.Close()
	c := &adminapi.Client{Address: server.Listener.Addr().String()}
	_, err := c.Status(t.Context())
	assert.EqualError(t, err, "cannot read the response from node at "+c.Address+": connection closed")

	expired, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	_, err = c.Status(expired)
	assert.EqualError(t, err, "cannot reach node at "+c.Address+": timed out")
	assert.ErrorIs(t, err, context.DeadlineExceeded)

	server.Close()
	_, err = c.Status(t.Context())
	assert.EqualError(t, err, "cannot reach node at "+c.Address+": connection refused")
	assert.ErrorIs(t, err, syscall.ECONNREFUSED)
}
