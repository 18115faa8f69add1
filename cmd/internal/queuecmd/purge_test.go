package queuecmd

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
)

// adminServing returns a client of a node that answers every request with the given status and body.
func adminServing(t *testing.T, status int, body string) *adminapi.Client {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		io.WriteString(w, body)
	}))
	t.Cleanup(server.Close)
	return &adminapi.Client{Address: server.Listener.Addr().String()}
}

func TestQueueDeletePurgesOnlyAfterASuccessfulLookup(t *testing.T) {
	failing := adminServing(t, http.StatusInternalServerError, `{"error":"the index is unreadable"}`)
	require.ErrorContains(t, checkDeletable(t.Context(), failing, "orders"), "the index is unreadable")

	working := adminServing(t, http.StatusOK, `[{"name":"orders","declared":true},{"name":"old"}]`)
	require.ErrorContains(t, checkDeletable(t.Context(), working, "orders"), "the configuration declares it")
	require.NoError(t, checkDeletable(t.Context(), working, "old"))
	require.NoError(t, checkDeletable(t.Context(), working, "missing"))
}
