package elections

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/repl/election"
	"baton/store/record"
	"baton/zkclient/group"
)

// Node n1 has the only log. The disks of n2 and n3 were replaced.
func TestRecoveryRefusesIncompleteOrStaleRequest(t *testing.T) {
	snap := group.Snapshot{
		Connected:      true,
		ClusterVersion: 7,
		Cluster: &group.ClusterData{
			ClusterID: "c",
			Replicas:  3,
			Epoch:     1,
			Members: map[string]group.Registration{
				"n1": {Incarnation: "n1"},
				"n2": {Incarnation: "lost"},
				"n3": {Incarnation: "lost"},
			},
		},
	}
	var nodes []adminapi.RecoveryNode
	for _, id := range []string{"n1", "n2", "n3"} {
		snap.Members = append(snap.Members, group.Member{Eid: id, Data: group.MemberData{Node: id, Incarnation: id}})
		nodes = append(nodes, adminapi.RecoveryNode{
			Node:        id,
			Incarnation: id,
			Storage:     &adminapi.Storage{Surveyed: true},
		})
	}
	nodes[0].Storage.End = adminapi.LogEnd{Epoch: 1, Position: 100}

	_, err := planRecovery(snap, group.ProgressData{}, adminapi.RecoveryRequest{Nodes: nodes[1:]}, election.Membership{})
	require.ErrorContains(t, err, "n1 is running, but the request lacks its status")

	r, err := planRecovery(snap, group.ProgressData{}, adminapi.RecoveryRequest{Nodes: nodes}, election.Membership{})
	require.NoError(t, err)
	require.NoError(t, r.checkPreview(adminapi.RecoveryRequest{Source: "n1", Version: 7}))
	for _, stale := range []adminapi.RecoveryRequest{{Source: "n2", Version: 7}, {Source: "n1", Version: 6}, {}} {
		require.ErrorContains(t, r.checkPreview(stale), "changed after the preview")
	}
}

// Node n1 is a leader whose followers are gone.
func TestRecoveryWithoutLostNodes(t *testing.T) {
	plan := func(sessions []string, lost ...string) (*recovery, error) {
		snap := group.Snapshot{Connected: true, Cluster: &group.ClusterData{
			ClusterID: "c",
			Replicas:  3,
			Epoch:     1,
			Members:   map[string]group.Registration{"n1": {Incarnation: "n1"}, "n2": {Incarnation: "n2"}, "n3": {Incarnation: "n3"}},
		}}
		request := adminapi.RecoveryRequest{Lost: lost}
		for _, id := range sessions {
			snap.Members = append(snap.Members, group.Member{Eid: id, Data: group.MemberData{Node: id, Incarnation: id}})
			storage := &adminapi.Storage{Surveyed: true, End: adminapi.LogEnd{Epoch: 1, Position: 100}}
			if id != "n3" { // n3 never responds
				request.Nodes = append(request.Nodes, adminapi.RecoveryNode{Node: id, Incarnation: id, Storage: storage})
			}
		}
		request.Nodes[0].Role = adminapi.RoleLeader
		return planRecovery(snap, group.ProgressData{}, request, election.Membership{})
	}
	for refusal, c := range map[string]struct{ sessions, lost []string }{
		"name them with --lost":       {[]string{"n1"}, nil},
		"n1 is running":               {[]string{"n1"}, []string{"n1", "n2", "n3"}},
		"n3 has a ZooKeeper session":  {[]string{"n1", "n3"}, []string{"n2", "n3"}},
		"running nodes have a quorum": {[]string{"n1", "n2"}, []string{"n3"}},
	} {
		_, err := plan(c.sessions, c.lost...)
		require.ErrorContains(t, err, refusal)
	}

	r, err := plan([]string{"n1"}, "n3", "n2", "n3")
	require.NoError(t, err)
	report, _ := r.report()
	require.Equal(t, []string{"n2", "n3"}, report.Lost)
	require.Equal(t, []string{"n1"}, report.Members)
	require.Contains(t, report.Loss, "would be LOST", "the lost nodes may have replaced the leader")
}

func TestLossIsDatedWhereTheLogsAllowIt(t *testing.T) {
	at := time.Date(2026, 5, 14, 23, 59, 0, 0, time.UTC)
	end := record.LogEnd{Epoch: 1, Position: 100}
	quarantined := adminapi.LogCopy{IntactUpTo: recoveryLogEnd(end), CommitTime: at.Add(-time.Hour)}
	for name, c := range map[string]struct {
		planner       string
		salvage, weak bool
		want          string
	}{
		"the source":        {planner: "n1", want: "confirmed between 2026-05-14 23:58:00 and 23:59:01 UTC (1m01s)."},
		"a quarantined log": {planner: "n2", salvage: true, want: "between 2026-05-14 22:59:00 and"},
		"another node":      {planner: "n2", want: "(50 bytes of log).\nMessages acknowledged"},
		"a weak sync mode":  {planner: "n1", weak: true, want: "(50 bytes of log).\nMessages acknowledged"},
	} {
		e := Elections{
			Node:              c.planner,
			CommitTime:        func(context.Context) (time.Time, error) { return at.Add(-time.Minute), nil },
			CommitsNeedQuorum: func() bool { return !c.weak },
		}
		r := &recovery{
			at:      at,
			chosen:  "n1",
			offers:  map[string]election.Offer{"n1": {End: end, Salvage: c.salvage}},
			running: map[string]adminapi.RecoveryNode{"n1": {Storage: &adminapi.Storage{Logs: []adminapi.LogCopy{quarantined}}}},
		}
		r.lossSince = e.findLossStart(t.Context(), r)
		newest := record.LogEnd{Epoch: 1, Position: 150}
		require.Contains(t, describeLoss(r.summarize(newest), newest, nil), c.want, name)
	}
}
