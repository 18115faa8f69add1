package cli

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
)

func TestLostNodeIsQueriedAtTheAddressThatASurvivorKnows(t *testing.T) {
	peer := func(id string) adminapi.Peer {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(adminapi.Status{Node: id})
		}))
		t.Cleanup(server.Close)
		return adminapi.Peer{Node: id, Admin: server.Listener.Addr().String()}
	}
	n2, n3 := peer("n2"), peer("n3")
	survivor := nodeAt("n1", "")
	survivor.Status.Peers = []adminapi.Peer{n2, peer("n5")}
	survivor.Status.AbsentPeers = []adminapi.Peer{n2, n3, {Node: "n4"}}

	var responding []string
	for _, n := range (Cluster{Nodes: []Node{survivor}}).QueryLastAddresses(t.Context(), Target{}, []string{"n2", "n3", "n4"}) {
		require.NoError(t, n.Err)
		responding = append(responding, n.Status.Node)
	}
	require.ElementsMatch(t, []string{"n2", "n3"}, responding)
}
