package election

import (
	"strings"
	"testing"

	rules "baton/repl/election"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/page/pagetest"
	"baton/zkclient/group"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestGolden(t *testing.T) {
	pagetest.GoldenSizes(t, Screen, "healthy", "healthy")
	pagetest.GoldenSizes(t, Screen, "two-failovers", "two-failovers")
	pagetest.GoldenSizes(t, Screen, "failover", "failover")
	pagetest.GoldenSizes(t, Screen, "no-quorum", "no-quorum")
	pagetest.GoldenSizes(t, Screen, "zk-down", "zk-down")
	pagetest.GoldenSizes(t, Screen, "ensemble", "ensemble")
	pagetest.GoldenSizes(t, Screen, "activemq", "activemq")
}

func TestTreeShowsEveryZnode(t *testing.T) {
	d := pagetest.New(t, Screen, "two-failovers", 80, 24).Send("v")
	require.Contains(t, d.View(), `"epoch": 8`, "a recording without znodes still has the members")

	s := d.Context.Snap
	view := group.Snapshot{
		Cluster: &group.ClusterData{ClusterID: "c1", Epoch: 8, Leader: "n2"},
		Members: []group.Member{{Eid: s.Tree.Members[0].Eid, Session: 0xabc, Data: group.MemberData{Node: "n2"}}},
	}
	s.Znodes = &data.Znodes{Election: view.Znodes(), Others: []group.Znode{{Name: "revocations", Bytes: 300}}, OthersAt: s.At}
	d.Golden("tree")
	d.RequireScrolls(page.Down, page.Up)
	require.Contains(t, d.Send(page.Bottom).View(), "/revocations  persistent, version 0, 300 bytes not shown, read at 12:")
}

func TestChecklistAndServerAddressAreNotTruncated(t *testing.T) {
	for _, size := range [][2]int{{80, 24}, {100, 30}, {140, 40}} {
		for _, state := range []string{"healthy", "two-failovers", "failover", "no-quorum", "zk-down", "catching-up", "five-nodes"} {
			d := pagetest.New(t, Screen, state, size[0], size[1])
			screen := d.View()
			for _, line := range page.CheckLines(d.Context.Theme, d.Context.Snap.Checklist(), size[0]*3/5-4) {
				require.Contains(t, screen, strings.TrimSpace(line), "%s at %v", state, size)
			}
			require.Regexp(t, `127.0.0.1:61610 +standalone`, screen, "%s at %v", state, size)
		}
	}
}

func TestPaneAnswersItsTitleFirst(t *testing.T) {
	for state, want := range map[string]string{
		"healthy":       `why is n1 the leader\?.*\n│ n1 won epoch 7 because`,
		"two-failovers": `why is n2 the leader\?.*\n│ n2 won epoch 8 because it has the longest log`,
		"zk-down":       `why is n1 the leader\?.*\n│ n1 won epoch 7 because`,
		"failover":      `why is there no leader\?.*\n│ A quorum must store the first record`,
		"no-quorum":     `why is n1 not serving\?.*\n│ n1 remains leader but cannot commit`,
	} {
		assert.Regexp(t, want, pagetest.New(t, Screen, state, 140, 40).View())
	}
}

func TestTieNamesTheDecidingRuleOnce(t *testing.T) {
	for _, rule := range []string{"join_order", "weight", "transfer"} {
		d := pagetest.New(t, Screen, "two-failovers", 200, 55)
		for _, e := range d.Context.Snap.Events {
			if e.Fields["rule"] != "" {
				e.Fields["rule"] = rule
			}
		}
		assert.Equal(t, 1, strings.Count(d.View(), rules.Rule(rule).Explain()), rule)
		assert.NotContains(t, d.View(), "rule:", rule)
		assert.NotContains(t, strings.Replace(d.View(), rules.Rule(rule).Explain(), "", 1), "newest log", rule)
	}
}

func TestSessionTimeoutIsThatOfTheNodes(t *testing.T) {
	d := pagetest.New(t, Screen, "healthy", 80, 24)
	s := d.Context.Snap
	s.Tree.SessionMS = 4000
	viewWith := func(timeoutsMS ...int) string {
		for i, ms := range timeoutsMS {
			s.Nodes[i].Status.ZooKeeper.TimeoutMS = ms
		}
		return d.View()
	}
	assert.Contains(t, viewWith(12000, 0, 12000), "session timeout 12.0 s")
	assert.Contains(t, viewWith(12000, 6000, 8000), "session timeout 6.0 to 12.0 s")
	assert.NotContains(t, viewWith(0, 0, 0), "session timeout", "no node has reported its timeout")
}

func TestEpochIsUnknownIfZooKeeperWasNeverReached(t *testing.T) {
	d := pagetest.New(t, Screen, "zk-down", 140, 40)
	s := d.Context.Snap
	s.Tree = data.Tree{Error: s.Tree.Error}
	s.Events = nil
	s.Derive()
	require.Contains(t, d.View(), "epoch unknown")
	require.NotContains(t, d.View(), "epoch 0")
}
