package rootcmd

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/zkclient"
	"baton/zkclient/devserver"
	"baton/zkclient/group"
)

// startZooKeeperWithoutSessions returns the address of a server with a cluster whose only member, n1, has no session.
// If admin is not empty, the endpoints znode lists it as the address of n1.
func startZooKeeperWithoutSessions(t *testing.T, admin string) string {
	server, err := devserver.Start(devserver.Config{Listen: "127.0.0.1:0"})
	require.NoError(t, err)
	t.Cleanup(func() { server.Close() })
	client, err := cli.ConnectZooKeeper(t.Context(), zkclient.Config{Servers: []string{server.Addr()}})
	require.NoError(t, err)
	defer client.Close()
	g := group.New(group.Config{Client: client, Path: "/baton"})
	defer g.Close()
	record := group.ClusterData{ClusterID: "ours", Replicas: 1, Members: map[string]group.Registration{"n1": {}}}
	require.NoError(t, g.CreateCluster(t.Context(), record))
	if admin != "" {
		_, err = client.Create(t.Context(), "/baton/endpoints", fmt.Appendf(nil, `{"n1":%q}`, admin), zkclient.Persistent)
		require.NoError(t, err)
	}
	return server.Addr()
}

func TestStatusWithoutAnySession(t *testing.T) {
	for name, test := range map[string]struct {
		published string
		code      int
		text      string
	}{
		"the node serves":          {startFakeLeader(t, "ours").address, cli.ExitFailure, "degraded: "},
		"the address is unknown":   {"", cli.ExitUnreachable, "may still serve clients"},
		"another cluster responds": {startFakeLeader(t, "theirs").address, cli.ExitUnreachable, "may still serve clients"},
		"the port is closed":       {"127.0.0.1:1", cli.ExitNoLeader, "0 of 1 members have a ZooKeeper session"},
	} {
		t.Run(name, func(t *testing.T) {
			isolate(t)
			expect(t, "status --zk "+startZooKeeperWithoutSessions(t, test.published), test.code, test.text)
		})
	}
}

// startElectingNode returns the admin address of n2, which is one of three members and knows no other address.
func startElectingNode(t *testing.T, hasSession bool) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body any = adminapi.Status{
			Node:      "n2",
			ClusterID: "ours",
			Role:      adminapi.RoleElecting,
			Quorum:    adminapi.Quorum{Replicas: 3, Size: 2},
			ZooKeeper: adminapi.ZooKeeper{Connected: hasSession},
		}
		if r.URL.Path == "/v1/election" {
			members := map[string]group.Registration{"n1": {}, "n2": {}, "n3": {}}
			body = adminapi.ElectionState{
				Node:      "n2",
				Connected: hasSession,
				Cluster:   &group.ClusterData{ClusterID: "ours", Replicas: 3, Members: members},
				Members:   []group.Member{{Eid: "1", Data: group.MemberData{Node: "n2", Admin: r.Host}}},
			}
		}
		_ = json.NewEncoder(w).Encode(body) // the command may have canceled the request
	}))
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func TestStatusOfAMinorityIsUnknownUntilTheOthersAreQueried(t *testing.T) {
	for _, hasSession := range []bool{false, true} {
		t.Run(fmt.Sprint("session=", hasSession), func(t *testing.T) {
			isolate(t)
			node := startElectingNode(t, hasSession)
			code, output := run(t, "status --endpoints "+node)
			require.Equal(t, cli.ExitUnreachable, code, output)
			require.Contains(t, output, "unknown: the status of 2 of 3 members is missing")
			require.NotContains(t, output, "failover is unavailable")

			all := node + ",127.0.0.1:1,127.0.0.1:2"
			expect(t, "status --endpoints "+all, cli.ExitNoLeader, "no quorum")
			saveContext(t, "a", "endpoints: "+all+"\n")
			expect(t, "status --cluster a", cli.ExitNoLeader, "no quorum")
		})
	}
}

func TestStatusWaitEndsWithTheLastStatus(t *testing.T) {
	batontest.Long(t, "waits for two timeouts")
	isolate(t)
	noQuorum := "--endpoints " + startElectingNode(t, true) + ",127.0.0.1:1,127.0.0.1:2"
	code, output := run(t, "status --wait --timeout 1200ms "+noQuorum)
	require.Equal(t, cli.ExitNoLeader, code, output)
	require.Equal(t, 1, strings.Count(output, "waiting for a healthy cluster"), output)
	require.Equal(t, 1, strings.Count(output, "NODE"), output)

	expect(t, "status --wait --timeout 700ms --zk 127.0.0.1:1", cli.ExitUnreachable, "timed out after 700ms: ZooKeeper is unreachable")
	expect(t, "status --wait --timeout 0 --zk 127.0.0.1:1 --zk-password-file absent", cli.ExitUsage, "absent")
	expect(t, "status --wait --watch --zk 127.0.0.1:1", cli.ExitUsage, "cannot be used together")
}

func TestStatusWaitsForANodeThatStarts(t *testing.T) {
	isolate(t)
	var queries atomic.Int32
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/status" || queries.Add(1) == 1 {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		status := leaderStatus("ours")
		status.ZooKeeper.Connected = queries.Load() > 2
		_ = json.NewEncoder(w).Encode(status) // the command may have canceled the request
	}))
	defer node.Close()
	expect(t, "status --wait --timeout 10s --endpoints "+node.Listener.Addr().String(), cli.ExitOK,
		"waiting for a healthy cluster: no node", "waiting for a healthy cluster: degraded", "\nhealthy")
}
