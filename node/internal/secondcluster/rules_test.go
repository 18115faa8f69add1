package secondcluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/zkclient/group"
)

var (
	n2 = adminapi.Peer{Node: "n2", Admin: "mq2:1"}
	n3 = adminapi.Peer{Node: "n3", Admin: "mq3:1"}
)

// answerOf returns the answer of a node with its old disk that neither leads nor follows.
func answerOf(p adminapi.Peer, peers ...adminapi.Peer) answer {
	return answer{asked: p, identity: adminapi.Identity{Node: p.Node, Incarnation: "old", Process: p.Node, ClusterID: "c", Peers: peers}}
}

func leaderOf(p adminapi.Peer, peers ...adminapi.Peer) answer {
	a := followerOf(p, peers...)
	a.serves = true
	return a
}

func followerOf(p adminapi.Peer, peers ...adminapi.Peer) answer {
	a := answerOf(p, peers...)
	a.ready = true
	return a
}

func recoveredView() view {
	cluster := &group.ClusterData{ClusterID: "c", Members: map[string]group.Registration{"n1": {Incarnation: "disk"}}}
	return view{clusterID: "c", snapshot: group.Snapshot{Connected: true, Cluster: cluster}}
}

func TestOnlyRemovedNodesThatServeAreASecondCluster(t *testing.T) {
	const both = "[{n2 mq2:1} {n3 mq3:1}]"
	const ledByN2 = "n2" + both
	register := func(incarnation string) func(*view, *answer) {
		return func(v *view, _ *answer) {
			v.snapshot.Cluster.Members["n2"] = group.Registration{Incarnation: incarnation}
		}
	}
	for name, c := range map[string]struct {
		answers []answer // the default is the leader n2
		edit    func(v *view, first *answer)
		want    string
	}{
		"leader and follower":         {answers: []answer{followerOf(n3, n2), leaderOf(n2, n3)}, want: ledByN2},
		"only the leader responds":    {want: ledByN2},
		"only a follower responds":    {answers: []answer{followerOf(n3, n2)}, want: both},
		"a leader without a quorum":   {answers: []answer{answerOf(n2, n3), followerOf(n3, n2)}},
		"a stale leader":              {answers: []answer{answerOf(n2, n3)}},
		"another cluster":             {edit: func(_ *view, a *answer) { a.identity.ClusterID = "other" }},
		"a member with the old disk":  {edit: register("old")},
		"a learner":                   {edit: register("")},
		"a member has taken over n2":  {edit: register("new"), want: ledByN2},
		"a view that may be outdated": {edit: func(v *view, _ *answer) { v.snapshot.Connected = false }},
		"ZooKeeper has lost its data": {edit: func(v *view, _ *answer) { v.snapshot.Cluster, v.leads = nil, true }},
		"a leader without ZooKeeper":  {edit: func(v *view, _ *answer) { v.snapshot.Connected, v.leads = false, true }, want: ledByN2},
		"a revoked certificate":       {edit: func(v *view, a *answer) { *v, a.revoked = view{clusterID: "c"}, true }, want: ledByN2},
		"a peer with an invalid ID":   {answers: []answer{followerOf(n3, adminapi.Peer{Node: "a b"})}},
		"a process with a member znode": {edit: func(v *view, a *answer) {
			v.snapshot.Members = []group.Member{{Data: group.MemberData{Process: "n2"}}}
			a.revoked = true
		}},
	} {
		v := recoveredView()
		if c.answers == nil {
			c.answers = []answer{leaderOf(n2, n3)}
		}
		if c.edit != nil {
			c.edit(&v, &c.answers[0])
		}
		var tr tracker
		for range roundsMin {
			tr.observe(time.Time{}, v, c.answers)
		}
		got := ""
		if tr.report != nil {
			got = fmt.Sprint(tr.report.Leader, tr.report.Nodes)
		}
		require.Equal(t, c.want, got, name)
	}
}

func TestReportLastsWhileTheSecondClusterServes(t *testing.T) {
	var tr tracker
	v := recoveredView()
	now := time.Unix(1e9, 0)
	round := func(answers ...answer) *adminapi.SecondCluster {
		now = now.Add(checkInterval)
		tr.observe(now, v, answers)
		return tr.report
	}
	require.Nil(t, round(leaderOf(n2)))
	require.Nil(t, round(answerOf(n2)), "the leader was stale")
	require.Nil(t, round(leaderOf(n2)))
	since := now
	require.Equal(t, since, round(leaderOf(n2)).Since)
	require.NotNil(t, round(), "the second cluster fails over")
	require.Equal(t, &adminapi.SecondCluster{Since: since, Nodes: []adminapi.Peer{n3}, Leader: "n3"}, round(leaderOf(n3)))

	v.snapshot.Connected = false
	for range 10 {
		require.NotNil(t, round(leaderOf(n3)), "the process is known")
	}
	round(answerOf(n3))
	round(answerOf(n3))
	require.Nil(t, round(answerOf(n3)))
	round(leaderOf(n3))
	require.Nil(t, round(leaderOf(n3)), "the process may have joined this cluster")
}
