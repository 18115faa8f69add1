package adminapi_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
)

func TestElectionOfAnEarlierBuildClaimsNoEqualLogs(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(w, `data: {"kind":"election.elected","fields":{"leader":"n2","rule":"join_order"},`+
			`"text":"n2 elected leader for epoch 2: the logs are equal and it joined first"}`)
	}))
	defer server.Close()
	client := &adminapi.Client{Address: server.Listener.Addr().String()}
	var text string
	require.ErrorIs(t, client.Events(t.Context(), 0, func(e adminapi.Event) { text = e.Text }), io.ErrUnexpectedEOF)
	require.Equal(t, "n2 elected leader for epoch 2: it joined first of the nodes with the newest log", text)
}
