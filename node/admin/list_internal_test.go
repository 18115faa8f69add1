package admin

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
)

func TestLongListIsCompressedOnRequest(t *testing.T) {
	queues := make([]adminapi.Queue, 6000)
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { writeList(w, r, queues, nil) })
	sizeWith := func(encoding string) int {
		request := httptest.NewRequest(http.MethodGet, "/v1/queues", nil)
		request.Header.Set("Accept-Encoding", encoding)
		response := httptest.NewRecorder()
		handler.ServeHTTP(response, request)
		return response.Body.Len()
	}
	require.Less(t, sizeWith("gzip"), sizeWith("identity")/10)

	server := httptest.NewServer(handler)
	defer server.Close()
	client := adminapi.Client{Address: server.Listener.Addr().String()}
	got, err := client.Queues(t.Context())
	require.NoError(t, err)
	require.Equal(t, queues, got)
}
