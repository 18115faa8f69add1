package consolecmd

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
	"baton/node/admin/adminapi"
	"baton/tui/data"
)

func TestAttachAddsPeersOfEndpoints(t *testing.T) {
	serve := func(status adminapi.Status) string {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(status) }))
		t.Cleanup(s.Close)
		return s.Listener.Addr().String()
	}
	leader := serve(adminapi.Status{Node: "n2", Role: adminapi.RoleLeader, Leader: "n2"})
	follower := serve(adminapi.Status{Node: "n1", Role: adminapi.RoleFollower, Leader: "n2", Peers: []adminapi.Peer{{Node: "n2", Admin: leader}}})
	f := attachFlags{Target: cli.Target{Endpoints: []string{follower, "127.0.0.1:1"}}}
	nodes, err := f.selectCluster(t.Context())
	require.NoError(t, err)
	require.Equal(t, []data.Endpoint{{ID: "n1", Admin: follower}, {Admin: "127.0.0.1:1"}, {ID: "n2", Admin: leader}}, nodes)
	require.False(t, f.watchesZooKeeper)
}
