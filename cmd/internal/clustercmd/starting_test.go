package clustercmd

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/zkclient/group"
)

// serveStartingNode returns the admin address of a node that rebuilds its index.
func serveStartingNode(t *testing.T, id string, replicas int) string {
	startup := &adminapi.Startup{Node: id, Replicas: replicas, RebuildPercent: new(43)}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
		_ = json.NewEncoder(w).Encode(adminapi.Error{Code: adminapi.CodeStarting, Message: startup.String(), Startup: startup})
	}))
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func TestCommandsNameAStartingNode(t *testing.T) {
	const activity = "rebuilding its index (43%)"
	endpoint := " --endpoints " + serveStartingNode(t, "n1", 1)
	out := run(t, StatusCommand(), endpoint, cli.ExitNoLeader, "Wait until n1 has started.")
	require.Regexp(t, `n1 +starting +rebuilding its index \(43%\)\n`, out)
	run(t, StatusCommand(), "-o json"+endpoint, cli.ExitNoLeader, `"unreachable": "starting"`, `"rebuild_percent": 43`)
	run(t, ReadyCommand(), "n1"+endpoint, cli.ExitFailure, activity)
	run(t, RollingRestartCommand(), "--yes"+endpoint, cli.ExitUnreachable, "no leader (n1 is starting: "+activity)
	run(t, RecoverCommand(), "--yes --lost n1"+endpoint, cli.ExitFailure, "n1 is not lost", activity)
	run(t, RecoverCommand(), "--yes"+endpoint, cli.ExitFailure, "its log may have the newest messages")
}

func TestAddressThatAcceptsConnectionsIsNotLost(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	address := ln.Addr().String()
	check := func(id string) error {
		silent := cli.Node{Member: group.Member{Data: group.MemberData{Node: id, Admin: address}}, Err: context.DeadlineExceeded}
		_, err := checkLostNodes(t.Context(), cli.Target{}, cli.Cluster{Absent: []cli.Node{silent}}, []string{"n2"})
		return err
	}

	err = check("n2")
	require.ErrorContains(t, err, "n2 may be running: "+address+" accepts connections")
	require.ErrorContains(t, err, "if a proxy")
	require.Equal(t, adminapi.CodeRefused, adminapi.CodeOf(err))
	require.ErrorContains(t, check(address), "accepts connections", "an endpoint without a node ID may be n2")
	require.NoError(t, check("n3"))
	ln.Close()
	require.NoError(t, check("n2"))
}
