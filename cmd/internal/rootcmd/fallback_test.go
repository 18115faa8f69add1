package rootcmd

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/zkclient/group"
)

const deadZooKeeper = "127.0.0.1:1"

// fakeLeader is the admin API of a single-node cluster that has lost ZooKeeper.
type fakeLeader struct {
	address       string
	authorization atomic.Value // Authorization header of the last request
}

func startFakeLeader(t *testing.T, clusterID string) *fakeLeader {
	l := &fakeLeader{}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		l.authorization.Store(r.Header.Get("Authorization"))
		var body any = []adminapi.Queue{{Name: "orders"}}
		switch r.URL.Path {
		case "/v1/election":
			body = adminapi.ElectionState{Node: "n1", Cluster: &group.ClusterData{ClusterID: clusterID}}
		case "/v1/status":
			body = leaderStatus(clusterID)
		}
		require.NoError(t, json.NewEncoder(w).Encode(body))
	}))
	t.Cleanup(s.Close)
	l.address = s.Listener.Addr().String()
	return l
}

// leaderStatus returns the status of a [fakeLeader].
func leaderStatus(clusterID string) adminapi.Status {
	return adminapi.Status{
		Node:      "n1",
		ClusterID: clusterID,
		Role:      adminapi.RoleLeader,
		State:     adminapi.StateServing,
		Leader:    "n1",
		Quorum:    adminapi.Quorum{Replicas: 1, Size: 1, InSync: 1, OK: true},
		ZooKeeper: adminapi.ZooKeeper{Path: "/baton"},
		Storage:   adminapi.Storage{Surveyed: true},
	}
}

func cacheAddress(zk, clusterID, address string) {
	at := cli.Target{Servers: []string{zk}, Path: "/baton"}
	at.CacheAddresses(group.Snapshot{
		Connected: true,
		Cluster:   &group.ClusterData{ClusterID: clusterID},
		Members:   []group.Member{{Data: group.MemberData{Node: "n1", Admin: address}}},
	})
}

func TestCommandsUseCachedAddressesWithoutZooKeeper(t *testing.T) {
	isolate(t)
	frozen, err := net.Listen("tcp", "127.0.0.1:0") // accepts connections, but never responds
	require.NoError(t, err)
	defer frozen.Close()
	leader := startFakeLeader(t, "ours")
	expect(t, "status --zk "+deadZooKeeper, cli.ExitUnreachable, "use --endpoints")
	for _, zk := range []string{deadZooKeeper, frozen.Addr().String()} {
		cacheAddress(zk, "ours", leader.address)
		code, output := run(t, "queue list --zk "+zk)
		require.Zero(t, code, output)
		require.Contains(t, output, "orders")
		require.Equal(t, 1, strings.Count(output, "using the last known node addresses"))
	}
	expect(t, "status --zk "+deadZooKeeper, cli.ExitFailure, "degraded: ZooKeeper is unreachable; failover is unavailable\n")
	expect(t, "member add n2 --zk "+deadZooKeeper, cli.ExitUnreachable, "restore ZooKeeper first")
	expect(t, "cluster recover --zk "+deadZooKeeper, cli.ExitUnreachable, "ZooKeeper is unreachable")
}

// A suggested command with --zk would bypass the context, and would need the ZooKeeper password.
func TestSuggestedCommandKeepsTheContext(t *testing.T) {
	isolate(t)
	saveContext(t, "a", "zk: "+deadZooKeeper+"\ntoken-file: token\n")
	cacheAddress(deadZooKeeper, "ours", startFakeLeader(t, "ours").address)
	for _, flags := range []string{"", " --cluster=a"} {
		expect(t, "status"+flags, cli.ExitFailure, "$ baton node logs --tail 50 n1"+flags+"\n")
	}
}

func TestCachedAddressOfAnotherClusterIsRefused(t *testing.T) {
	isolate(t)
	cacheAddress(deadZooKeeper, "ours", startFakeLeader(t, "theirs").address)
	for _, command := range []string{"status", "queue purge orders --yes", "send orders --body x"} {
		expect(t, command+" --zk "+deadZooKeeper, cli.ExitUnreachable, "belongs to a different cluster")
	}
}

// The address 0.0.0.0 reaches this machine, but it is not a loopback address.
func TestCachedAddressGetsNoCredentials(t *testing.T) {
	isolate(t)
	leader := startFakeLeader(t, "ours")
	token := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(token, []byte("s3cret"), 0o600))
	cacheAddress(deadZooKeeper, "ours", strings.Replace(leader.address, "127.0.0.1", "0.0.0.0", 1))
	expect(t, "queue pause orders --zk "+deadZooKeeper+" --token-file "+token, cli.ExitFailure, "credentials were not sent")
	require.Empty(t, leader.authorization.Load())
}

func TestNodeConfigSelectsTheClusterAndTheToken(t *testing.T) {
	isolate(t)
	leader := startFakeLeader(t, "ours")
	dir := t.TempDir()
	file := filepath.Join(dir, "node.yaml")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "admin"), []byte("s3cret"), 0o600))
	require.NoError(t, os.WriteFile(file, fmt.Appendf(nil,
		"id: n1\nzk: %s\nlisten-admin: %q\nadmin-token-file: admin\ntoken-file: replication\ndestinations:\n  - match: /queue/a\n",
		deadZooKeeper, strings.TrimPrefix(leader.address, "127.0.0.1")), 0o600))
	t.Setenv("BATON_ENDPOINTS", "127.0.0.1:2")
	expect(t, "queue list --config "+file, cli.ExitOK, "orders")
	require.Equal(t, "Bearer s3cret", leader.authorization.Load())
	expect(t, "status --cluster a --config "+file, cli.ExitUsage, "cannot be used together")
	expect(t, "status --config "+file+"x", cli.ExitUsage, "no such file")
	t.Setenv("BATON_CONFIG", file)
	expect(t, "status --zk 127.0.0.1:3", cli.ExitUnreachable, "127.0.0.1:3")
}

func TestInitWritesTheNodeAddresses(t *testing.T) {
	isolate(t)
	expect(t, "cluster init prod --nodes n1=127.0.0.201,n2=127.0.0.202 --zk "+deadZooKeeper, cli.ExitOK, "prod")
	for _, flags := range []string{"--cluster prod", "--config prod/n1/baton.yaml"} {
		expect(t, "status "+flags, cli.ExitUnreachable, "127.0.0.202:61611")
	}
}

func TestMissingInputFileIsAUsageError(t *testing.T) {
	isolate(t)
	for _, command := range []string{
		"backup verify none", "backup restore none --data-dir d", "store verify none",
		"recording report none",
		"user list --users none", "user remove a --users none --yes",
		"user remove a --users none --dry-run", "user passwd a --users none",
		"config check none",
	} {
		expect(t, command, cli.ExitUsage, "none")
	}
}

// The context lists one dead node and one follower. Only the follower knows the leader's address.
func TestContextDiscoversNodesWithoutZooKeeper(t *testing.T) {
	isolate(t)
	leader := startFakeLeader(t, "ours")
	follower := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/election" {
			http.NotFound(w, r)
			return
		}
		require.NoError(t, json.NewEncoder(w).Encode(adminapi.ElectionState{
			Node:      "n2",
			Connected: true,
			Cluster:   &group.ClusterData{ClusterID: "ours"},
			Members:   []group.Member{{Data: group.MemberData{Node: "n1", Admin: leader.address}}},
		}))
	}))
	dir, err := cli.ClustersDir()
	require.NoError(t, err)
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "prod"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "prod", cli.SettingsName),
		fmt.Appendf(nil, "endpoints: 127.0.0.1:1,%s\n", follower.Listener.Addr()), 0o600))
	expect(t, "queue list --cluster prod", cli.ExitOK, "orders")
	follower.Close()
	expect(t, "queue list --cluster prod", cli.ExitOK, "orders") // the leader's address is cached
}

// A node with an empty data directory has no cluster ID yet. A forced recovery needs its status.
func TestEndpointsDiscoverPeerWithEmptyDisk(t *testing.T) {
	isolate(t)
	serve := func(s adminapi.Status) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/v1/status" {
				http.NotFound(w, r)
				return
			}
			require.NoError(t, json.NewEncoder(w).Encode(s))
		}))
		t.Cleanup(server.Close)
		return server.Listener.Addr().String()
	}
	empty := serve(adminapi.Status{Node: "n2", Role: adminapi.RoleElecting})
	survivor := serve(adminapi.Status{
		Node:      "n1",
		ClusterID: "ours",
		Role:      adminapi.RoleElecting,
		Peers:     []adminapi.Peer{{Node: "n2", Admin: empty}},
	})
	_, output := run(t, "status --endpoints "+survivor)
	require.Regexp(t, `n2 +electing`, output)
}

// This host cannot reach ZooKeeper, but the node can. The leader's status does not list n2.
func TestNodesSupplyTheElectionState(t *testing.T) {
	isolate(t)
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body any = adminapi.Status{
			Node:      "n1",
			ClusterID: "ours",
			Role:      adminapi.RoleLeader,
			ZooKeeper: adminapi.ZooKeeper{Connected: true},
		}
		if r.URL.Path == "/v1/election" {
			body = adminapi.ElectionState{
				Node:      "n1",
				Connected: true,
				Cluster: &group.ClusterData{
					ClusterID: "ours",
					Members:   map[string]group.Registration{"n1": {}, "n2": {}},
				},
				Members: []group.Member{{Eid: "1", Data: group.MemberData{Node: "n1", Admin: r.Host}}},
			}
		}
		require.NoError(t, json.NewEncoder(w).Encode(body))
	}))
	defer node.Close()
	address := node.Listener.Addr().String()
	cacheAddress(deadZooKeeper, "ours", address)
	for _, flags := range []string{"--zk " + deadZooKeeper, "--endpoints " + address} {
		expect(t, "member add n3 --dry-run "+flags, cli.ExitOK, "from n1, n2 to n1, n2, n3")
	}
}
