package clustercmd

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/zkclient/group"
)

// decode returns the JSON body of a request.
func decode[T any](t *testing.T, r *http.Request) (body T) {
	assert.NoError(t, json.NewDecoder(r.Body).Decode(&body))
	return body
}

func TestRecoveryAppliesOnlyTheConfirmedPlan(t *testing.T) {
	n := startNode(t)
	run(t, RecoverCommand(), "--yes"+n.endpoint, cli.ExitFailure)

	var logsChange atomic.Bool
	var logEnd atomic.Int64
	n.proxy.HandleFunc("/v1/recovery/preview", func(w http.ResponseWriter, r *http.Request) {
		if logsChange.Load() {
			logEnd.Add(1)
		}
		logs := []adminapi.RecoveryLog{{Node: "n1", IntactUpTo: fmt.Sprint(logEnd.Load())}}
		lost := decode[adminapi.RecoveryRequest](t, r).Lost
		_ = json.NewEncoder(w).Encode(adminapi.Recovery{Logs: logs, Source: "n1", Version: 7, Lost: lost})
	})
	run(t, RecoverCommand(), "--yes"+n.endpoint, cli.ExitFailure, "cannot start the forced recovery") // the node itself refuses
	started := make(chan string, 10)
	n.proxy.HandleFunc("/v1/recovery", func(w http.ResponseWriter, r *http.Request) {
		request := decode[adminapi.RecoveryRequest](t, r)
		started <- fmt.Sprint(request.Source, " ", request.Version, request.Lost, len(request.Nodes))
		_ = json.NewEncoder(w).Encode(adminapi.Recovery{Epoch: 1})
	})

	requireNoConsent(t, RecoverCommand, n.endpoint, false)
	run(t, RecoverCommand(), "--yes --lost a/b"+n.endpoint, cli.ExitUsage, "--lost")
	run(t, RecoverCommand(), "--yes --lost n1"+n.endpoint, cli.ExitFailure, "n1 is not lost")
	logsChange.Store(true)
	answer(t, "y", RecoverCommand(), n.endpoint, cli.ExitFailure, "the logs changed")
	require.Empty(t, started)

	run(t, RecoverCommand(), "--yes"+n.endpoint, cli.ExitOK, "NODE", "Recovered: n1 is the leader")
	require.Len(t, started, 1)
	require.Equal(t, "n1 7 [] 1", <-started)

	logsChange.Store(false)
	answer(t, "y", RecoverCommand(), "--lost n3,n2,n3"+n.endpoint, cli.ExitOK, "It removes n2, n3,", "the address of n2 is unknown")
	require.Len(t, started, 1)
	require.Equal(t, "n1 7 [n2 n3] 1", <-started)
}

func TestRepeatedRecoveryStartsNoSecondOne(t *testing.T) {
	n := startNode(t)
	state, err := n.admin.Election(t.Context())
	require.NoError(t, err)
	state.Cluster.Removed = []string{"n2"}
	n.proxy.HandleFunc("GET /v1/election", func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(state) })
	n.proxy.HandleFunc("POST /", func(_ http.ResponseWriter, r *http.Request) { t.Errorf("unexpected request for %s", r.URL) })
	run(t, RecoverCommand(), "--lost n2 --dry-run"+n.endpoint, cli.ExitOK, "nothing left to do", "Dry run")
	run(t, RecoverCommand(), "--lost n2"+n.endpoint, cli.ExitOK, "nothing left to do", "n1 is the leader")

	snapshot := group.Snapshot{Connected: true, Cluster: state.Cluster}
	_, applied := findAppliedRemoval(cli.Cluster{Snapshot: snapshot}, []string{"n2"})
	require.False(t, applied, "without a running member, the cluster still has no leader")
}

func TestRecoveryDoesNotEndWithALeaderOfAnEarlierEpoch(t *testing.T) {
	n := startNode(t)
	status, err := n.admin.Status(t.Context())
	require.NoError(t, err)
	var requests atomic.Int64
	n.proxy.HandleFunc("/v1/status", func(w http.ResponseWriter, _ *http.Request) {
		s := status
		switch requests.Add(1) {
		case 1:
		case 2:
			s.Epoch, s.State = 7, adminapi.StatePromoting
		default:
			s.Epoch = 8
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(s)
	})
	target := cli.Target{Endpoints: strings.Fields(n.endpoint)[1:], Nodes: http.DefaultClient}
	leader, err := awaitRecoveredLeader(t.Context(), target, 7)
	require.NoError(t, err)
	require.EqualValues(t, 8, leader.Epoch)
}

func TestRecoveryWaitsForTheLogOfEachRunningNode(t *testing.T) {
	member := func(session string, err error, surveyed bool) cli.Node {
		n := cli.Node{Member: group.Member{Eid: session, Data: group.MemberData{Node: "n2"}}, Err: err}
		if err == nil {
			n.Status.Node, n.Status.Storage.Surveyed = "n2", surveyed
		}
		return n
	}
	survivor := cli.Node{Member: group.Member{Eid: "1", Data: group.MemberData{Node: "n1"}}, Status: adminapi.Status{Node: "n1"}}
	survivor.Status.Storage.Surveyed = true
	silent := member("2", context.DeadlineExceeded, false)
	starting := member("", &adminapi.Error{Code: adminapi.CodeStarting, Startup: &adminapi.Startup{Node: "n2"}}, false)
	for name, x := range map[string]struct {
		nodes   []cli.Node
		lost    []string
		waited  time.Duration
		canWait bool
		want    string
	}{
		"ready":             {nodes: []cli.Node{member("2", nil, true)}, want: "<nil>"},
		"reading":           {nodes: []cli.Node{member("2", nil, false)}, canWait: true, want: "still reading"},
		"without session":   {nodes: []cli.Node{member("", nil, false)}, canWait: true, want: "still reading"},
		"stopped":           {nodes: []cli.Node{member("", context.DeadlineExceeded, false)}, want: "<nil>"},
		"silent":            {nodes: []cli.Node{silent}, canWait: true, want: "running but unreachable"},
		"silent for long":   {nodes: []cli.Node{silent}, waited: settleTimeout + 1, want: "running but unreachable"},
		"starting":          {nodes: []cli.Node{starting}, canWait: true, want: "n2 is starting"},
		"starting for long": {nodes: []cli.Node{starting}, waited: startTimeout + 1, want: "<nil>"},
		"restarted":         {nodes: []cli.Node{silent, member("3", nil, true)}, want: "<nil>"},
		"lost":              {nodes: []cli.Node{silent}, lost: []string{"n2"}, want: "<nil>"},
		"untrusted":         {nodes: []cli.Node{member("", adminapi.ErrCredentialsWithheld, false)}, want: "not encrypted"},
	} {
		canWait, err := checkRecoveryReady(cli.Cluster{Nodes: append(x.nodes, survivor)}, x.lost, x.waited)
		require.Equal(t, x.canWait, canWait, name)
		require.Contains(t, fmt.Sprint(err), x.want, name)
	}
	require.Len(t, recoveryNodes(cli.Cluster{Nodes: []cli.Node{survivor, silent}}), 1)
}

func TestOnlyALiveConnectionShowsThatANodeIsNotLost(t *testing.T) {
	for _, s := range []adminapi.Status{
		{Followers: []adminapi.Follower{{Node: "n2"}}},
		{Link: &adminapi.Link{Leader: "n2"}},
		{Link: &adminapi.Link{Leader: "n3", Connected: true}},
	} {
		require.False(t, replicatesWith(s, "n2"))
	}
}

func TestPreviewComesFromTheSourceIfThatDatesTheLoss(t *testing.T) {
	n := startNode(t)
	dated := adminapi.Recovery{Source: "n1", LossSince: time.Unix(1e9, 0).UTC()}
	n.proxy.HandleFunc("/v1/recovery/preview", func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(dated) })
	address := strings.Fields(n.endpoint)[1]
	cluster := cli.Cluster{Nodes: []cli.Node{{Member: group.Member{Data: group.MemberData{Node: "n1", Admin: address}}}}}
	preview := recoveryPreview{node: &adminapi.Client{}, report: adminapi.Recovery{Source: "n1"}}
	preview = preview.fromSource(t.Context(), cli.Target{Nodes: http.DefaultClient}, cluster)
	require.Equal(t, dated, preview.report)
	require.Equal(t, address, preview.node.Address, "that node must also record the recovery")
}
