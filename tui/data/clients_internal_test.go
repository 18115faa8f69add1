package data

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
)

func TestClientsArePolledOnlyAfterChanges(t *testing.T) {
	status := adminapi.Status{Role: adminapi.RoleLeader, State: adminapi.StateServing}
	requests := make(chan string, 1)
	replies := make(chan any, 1)
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests <- r.URL.RequestURI()
		_ = json.NewEncoder(w).Encode(<-replies)
	}))
	defer node.Close()
	now := time.Unix(1e9, 0)
	endpoint := Endpoint{Admin: strings.TrimPrefix(node.URL, "http://")}
	source, err := New(Config{Nodes: []Endpoint{endpoint}, Timeout: time.Minute, Now: func() time.Time { return now }})
	require.NoError(t, err)
	p := newPoller(source, endpoint)
	for _, step := range []struct {
		name            string
		after           time.Duration
		epoch, revision uint64
		clients         int
		want            string
	}{
		{"first list", 0, 1, 10, 5000, "/v1/clients/changes?after=0"},
		{"a long list delays the next request", time.Second, 1, 11, 0, ""},
		{"change", 5 * time.Second, 1, 11, 0, "/v1/clients/changes?after=10"},
		{"no change", time.Hour, 1, 11, 0, ""},
		{"new epoch", 0, 2, 11, 0, "/v1/clients/changes?after=0"},
		{"no client service", 0, 3, 0, 0, ""},
	} {
		now = now.Add(step.after)
		status.Epoch = step.epoch
		status.Clients.Revision = step.revision
		replies <- adminapi.ConnectionChanges{
			Epoch:       step.epoch,
			Revision:    step.revision,
			Connections: make([]adminapi.Connection, step.clients),
		}
		p.pollClients(t.Context(), status)
		select {
		case got := <-requests:
			require.Equal(t, step.want, got, step.name)
		case <-replies:
			require.Empty(t, step.want, step.name)
		}
	}
}
