package election_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/repl/election"
	"baton/store/record"
)

func newDisk(i int) func(*election.View) {
	return func(v *election.View) {
		v.Members[i].Incarnation = "new" + v.Members[i].Node
		v.Members[i].Address = ""
	}
}

func withoutFirst(v *election.View) { v.Members = v.Members[1:] }

func TestDiagnose(t *testing.T) {
	restored := threeMemberView(newDisk(1), newDisk(2), withoutFirst)
	restored.RefusedRestore = "n1"
	for _, c := range []struct {
		name     string
		view     election.View
		says     string
		forcible bool
	}{
		{"healthy", threeMemberView(), "", false},
		{"one new disk", threeMemberView(newDisk(2)), "", false},
		{"one node down", threeMemberView(withoutFirst), "", false},
		{
			"two nodes down",
			threeMemberView(withoutFirst, withoutFirst),
			"1 of 3 members have a ZooKeeper session, 2 required; start or reconnect n1 or n2",
			false,
		},
		{"both followers have new disks", threeMemberView(newDisk(1), newDisk(2)), "n2 and n3 cannot vote", true},
		{"one node down and one new disk", threeMemberView(newDisk(2), withoutFirst), "start n1, which may have the data; check", true},
		{"a restored backup waits at the old path", restored, "give all nodes an unused ZooKeeper path", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			o := election.Diagnose(c.view)
			require.Contains(t, o.String(), c.says)
			require.Equal(t, c.says == "", o.String() == "", o.String())
			require.Equal(t, c.forcible, o.Forcible)
		})
	}
}

func TestMissingNodeIsNotAdvisedToReplaceItsDisk(t *testing.T) {
	onlyN3 := func(m election.Member) bool { return m.Node == "n3" }
	for _, tt := range []struct {
		view election.View
		want string
	}{
		{
			view: threeMemberView(),
			want: "check that this host can resolve and reach n1 and n2, which ZooKeeper lists as running; do not delete any data",
		},
		{
			view: threeMemberView(withoutFirst),
			want: "check that this host can resolve and reach n2, which ZooKeeper lists as running, or start n1; do not delete any data",
		},
		{
			view: threeMemberView(withoutFirst, withoutFirst),
			want: "start or reconnect n1 or n2",
		},
	} {
		require.Equal(t, tt.want, election.DiagnoseResponding(tt.view, onlyN3).Remedy)
	}
}

func TestForceRegistersQuorumIncludingNewestLog(t *testing.T) {
	offers := map[string]election.Offer{"n1": {End: end5(50)}, "n3": {End: end5(90), Salvage: true}}
	c, chosen, err := election.Force(threeMemberView(newDisk(0), newDisk(1)), offers, "", "b")
	require.NoError(t, err)
	require.Equal(t, "n3", chosen)
	require.Equal(t, map[string]string{"n1": "newn1", "n2": "", "n3": "i3"}, c.Members)
	require.Equal(t, election.Forced{Epoch: 6, Incarnation: "i3", End: end5(90), Salvage: true}, c.Forced)
	require.Equal(t, election.PhaseSealing, c.Phase)

	_, _, err = election.Force(threeMemberView(withoutFirst, withoutFirst), offers, "", "b")
	require.ErrorIs(t, err, election.ErrTooFewNodes)
}

func TestForceUsesEpochAboveAllLogs(t *testing.T) {
	v := election.View{Members: []election.Member{{Node: "n1", Incarnation: "i1", Replicas: 1}}}
	c, _, err := election.Force(v, map[string]election.Offer{"n1": {End: end5(90), Salvage: true}}, "c", "b")
	require.NoError(t, err)
	require.Greater(t, c.Epoch, record.Epoch(5))
}

func TestForceDuringMembershipChangeKeepsTheNewestLog(t *testing.T) {
	v := threeMemberView(func(v *election.View) {
		v.Cluster.Outgoing = election.Configuration{Replicas: 3, Members: v.Cluster.Members}
		v.Cluster.Members = map[string]string{"n2": "i2", "n3": "i3", "n4": "i4"}
		v.Cluster.MembershipVersion = 7
	})
	c, chosen, err := election.Force(v, map[string]election.Offer{"n1": {End: end5(90)}}, "", "b")
	require.NoError(t, err)
	require.Equal(t, "n1", chosen)
	require.Zero(t, c.Outgoing)
	require.Greater(t, c.MembershipVersion, uint64(7))
}

// The node n2 has a log that ends at position 100 of epoch 5.
func TestNodesApplyForcedRecoveryBeforeSealing(t *testing.T) {
	const quarantine, clear, seal = "quarantine, new disk: false", "clear loss", "seal 6"
	for _, c := range []struct {
		name   string
		forced election.Forced
		want   []string
	}{
		{"the chosen node keeps its intact log", election.Forced{Incarnation: "i2", End: end5(100)}, []string{clear, seal}},
		{
			"the chosen node salvages its quarantined log",
			election.Forced{Incarnation: "i2", End: end5(200), Salvage: true},
			[]string{quarantine, "salvage", clear, seal},
		},
		{"a prefix of the chosen log is kept", election.Forced{Incarnation: "i3", End: end5(100)}, []string{clear, seal}},
		{
			"a log longer than the chosen log is quarantined",
			election.Forced{Incarnation: "i3", End: end5(99)},
			[]string{quarantine, clear, seal},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.forced.Epoch = 6
			p := startLoop(threeMemberView(sealing(), func(v *election.View) { v.Cluster.Forced = c.forced }),
				self("n2", func(s *election.Self) {
					s.Following, s.LinkUp, s.Loss = 0, false, record.Loss{Possible: end5(300)}
				}))
			p.loop.Advance()
			require.Equal(t, c.want, p.drain())
		})
	}
}
