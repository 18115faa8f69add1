package adminapi_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/admin/adminapi"
)

// The reason must list every problem.
func TestClusterHealthAssessment(t *testing.T) {
	const serves = adminapi.StateServing
	for name, c := range map[string]struct {
		change func(n []adminapi.NodeReport)
		want   adminapi.Condition
		reason string
	}{
		"healthy cluster": {func([]adminapi.NodeReport) {}, adminapi.Healthy, ""},
		"the leader has lost ZooKeeper": {func(n []adminapi.NodeReport) { n[0].Status.ZooKeeper.Connected = false }, adminapi.NoSession,
			"leader n1 has no ZooKeeper session; it serves clients but cannot transfer leadership"},
		"two nodes have lost ZooKeeper": {func(n []adminapi.NodeReport) {
			n[0].Status.ZooKeeper.Connected, n[2].Status.ZooKeeper.Connected = false, false
		}, adminapi.NoSession,
			"n1 and n3 cannot vote: no ZooKeeper session"},
		"ZooKeeper is down": {func(n []adminapi.NodeReport) {
			for i := range n {
				n[i].Status.ZooKeeper.Connected = false
			}
		}, adminapi.NoSession, "no node can reach ZooKeeper; failover is not possible"},
		"one node is down and another has lost ZooKeeper": {func(n []adminapi.NodeReport) {
			n[0].Status.Quorum.Have, n[1].Status.ZooKeeper.Connected = 2, false
			n[2].Status, n[2].Unreachable = nil, "is down"
		}, adminapi.Degraded, "2 of 3 replicas are in sync: n3 is down; n2 cannot vote: no ZooKeeper session"},
		"node is down on purpose": {func(n []adminapi.NodeReport) { n[0].Status.Quorum.Have, n[2].ExpectedDown = 2, true }, adminapi.Healthy, ""},
		"non-member node": {func(n []adminapi.NodeReport) {
			n[2].Node, n[2].Status.Role, n[2].Status.State = "n4", adminapi.RoleRefused, adminapi.StateWaiting
		}, adminapi.Healthy, ""},
		"members have never started": {func(n []adminapi.NodeReport) { n[0].Status.Quorum.Replicas = 5 }, adminapi.Degraded, "3 of 5 replicas are in sync"},
		"leader is being promoted":   {func(n []adminapi.NodeReport) { n[0].Status.State = adminapi.StatePromoting }, adminapi.Promoting, "n1 was elected and is waiting for a quorum of followers"},
		"leader has no quorum": {func(n []adminapi.NodeReport) { n[0].Status.Quorum = adminapi.Quorum{Replicas: 3, Size: 2, Have: 1} }, adminapi.NoQuorum,
			"leader n1 has no quorum (1 of 3 replicas in sync, 2 required); sends are blocked"},
		"leader is halted": {func(n []adminapi.NodeReport) {
			n[1].Status.Halt = &adminapi.Halt{Position: 7, Epoch: 2, Error: "type-99"}
		}, adminapi.Degraded,
			"n2 " + (&adminapi.Halt{Position: 7, Epoch: 2, Error: "type-99"}).String()},
		"leader is down": {func(n []adminapi.NodeReport) { n[0].Status, n[0].Unreachable = nil, "is down" }, adminapi.NoLeader,
			"no reachable node is the leader; n1 is down"},
		"two nodes claim leadership": {func(n []adminapi.NodeReport) {
			n[1].Status.Role, n[1].Status.State, n[1].Status.Leader, n[1].Status.Epoch, n[2].Status.Leader, n[2].Status.Epoch = adminapi.RoleLeader, serves, "n2", 4, "n2", 4
		}, adminapi.Degraded, "n1 is a stale leader of epoch 3"},
	} {
		t.Run(name, func(t *testing.T) {
			var n []adminapi.NodeReport
			for _, id := range []string{"n1", "n2", "n3"} {
				s := adminapi.Status{Node: id, Role: adminapi.RoleFollower, State: adminapi.StateInSync, Leader: "n1", Epoch: 3,
					Quorum: adminapi.Quorum{Replicas: 3, Size: 2, Have: 3, OK: true}, ZooKeeper: adminapi.ZooKeeper{Connected: true}}
				if id == "n1" {
					s.Role, s.State = adminapi.RoleLeader, serves
				}
				n = append(n, adminapi.NodeReport{Node: id, Status: &s})
			}
			c.change(n)
			h := adminapi.AssessHealth([]string{"n1", "n2", "n3"}, n)
			require.Equal(t, c.reason, h.Reason)
			require.Equal(t, c.want, h.Condition)
			require.Equal(t, c.want == adminapi.Healthy || c.want == adminapi.NoSession || c.want == adminapi.Degraded, h.Condition.Serves())
		})
	}
}
