package adminapi_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/admin/adminapi"
)

func TestUnknownEndpointIsUnsupported(t *testing.T) {
	older := httptest.NewServer(http.NotFoundHandler())
	defer older.Close()
	_, err := (&adminapi.Client{Address: older.Listener.Addr().String()}).Backup(t.Context())
	require.ErrorContains(t, err, "the same version")
}
