package consolecmd

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/node/listener"
	"baton/tui/data"
	"baton/zkclient"
	"baton/zkclient/devserver"
	"baton/zkclient/group"
)

func TestAttachAddsPeersOfEndpoints(t *testing.T) {
	serve := func(status adminapi.Status) string {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_ = json.NewEncoder(w).Encode(status)
		}))
		t.Cleanup(s.Close)
		return s.Listener.Addr().String()
	}
	leader := serve(adminapi.Status{Node: "n2", Role: adminapi.RoleLeader, Leader: "n2"})
	follower := serve(adminapi.Status{
		Node:   "n1",
		Role:   adminapi.RoleFollower,
		Leader: "n2",
		Peers:  []adminapi.Peer{{Node: "n2", Admin: leader}},
	})
	f := attachFlags{Target: cli.Target{Endpoints: []string{follower, "127.0.0.1:1"}}}
	nodes, err := f.selectCluster(t.Context())
	require.NoError(t, err)
	require.Equal(t, []data.Endpoint{
		{ID: "n1", Admin: follower, Pinned: true},
		{Admin: "127.0.0.1:1", Pinned: true},
		{ID: "n2", Admin: leader},
	}, nodes)
	require.False(t, f.watchesZooKeeper)
}

func TestAttachReadsTheElectionStateThroughATunnelThatOpensLater(t *testing.T) {
	f := attachFlags{Target: cli.Target{Endpoints: []string{"127.0.0.1:1"}}}
	_, err := f.selectCluster(t.Context())
	require.NoError(t, err)
	require.NotNil(t, f.served)
}

func TestAttachPollsMembersWithoutASession(t *testing.T) {
	server, err := devserver.Start(devserver.Config{Listen: "127.0.0.1:0"})
	require.NoError(t, err)
	defer server.Close()
	f := attachFlags{Target: cli.Target{Servers: []string{server.Addr()}, Path: "/baton"}}
	client, err := cli.ConnectZooKeeper(t.Context(), zkclient.Config{Servers: f.Servers})
	require.NoError(t, err)
	defer client.Close()
	g := group.New(group.Config{Client: client, Path: f.Path})
	defer g.Close()
	record := group.ClusterData{ClusterID: "ours", Replicas: 2, Members: map[string]group.Registration{"n1": {}, "n2": {}}}
	require.NoError(t, g.CreateCluster(t.Context(), record))

	running := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(adminapi.Status{Node: "n1", ClusterID: "ours"})
	}))
	defer running.Close()
	want := []data.Endpoint{{ID: "n1", Admin: running.Listener.Addr().String()}, {ID: "n2", Admin: "127.0.0.1:1"}}
	published, err := json.Marshal(map[string]string{"n1": want[0].Admin, "n2": want[1].Admin})
	require.NoError(t, err)
	_, err = client.Create(t.Context(), "/baton/endpoints", published, zkclient.Persistent)
	require.NoError(t, err)

	nodes, err := f.selectCluster(t.Context())
	require.NoError(t, err)
	require.Equal(t, want, nodes)
	require.True(t, f.watchesZooKeeper)
}

func TestClustersWithTheDefaultPathHaveDistinctNames(t *testing.T) {
	for _, c := range []struct{ path, admin, id, want string }{
		{"/baton", "baton-0.mq.svc:8161", "K3X9QA77", "mq-k3x9qa"},
		{"/baton", "baton-0.billing.svc.cluster.local:8161", "K3X9QA77", "billing-k3x9qa"},
		{"/baton", "10.0.0.1:8161", "P2M4ZZ11", "baton-p2m4zz"},
		{"/baton", "", "", "/baton"},
		{"/brokers/eu", "baton-0.mq.svc:8161", "K3X9QA77", "/brokers/eu"},
	} {
		member := adminapi.Status{ClusterID: c.id}
		member.ZooKeeper.Path = c.path
		member.Addresses[listener.Admin] = c.admin
		require.Equal(t, c.want, nameWithoutContext(c.path, &member))
	}
}
