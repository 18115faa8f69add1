package election_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/repl/election"
	"baton/repl/stall"
)

// stalledFirst makes n1 the stalled leader of epoch 5, with the longest log.
func stalledFirst(v *election.View) {
	v.Members[0].Stall = election.Stall{Epoch: 5, Count: 1}
	v.Members[0].Position = 900
}

func TestStalledNodeSitsOut(t *testing.T) {
	all := sealing("n1", "n2", "n3")
	for name, c := range map[string]struct {
		view   election.View
		winner string
		rule   election.Rule
		after  time.Duration
	}{
		"the others have sealed": {
			view:   threeMemberView(all, stalledFirst),
			winner: "n2",
			rule:   election.RuleSitOut,
		},
		"another node does not seal": {
			view:   threeMemberView(sealing("n1", "n2"), stalledFirst),
			winner: "n1",
			rule:   election.RuleLongestLog,
			after:  2 * time.Second,
		},
		"another node is down": {
			view:   threeMemberView(all, stalledFirst, func(v *election.View) { v.Members = v.Members[:2] }),
			winner: "n1",
			rule:   election.RuleLongestLog,
		},
		"the stalled node is the target of a transfer": {
			view:   threeMemberView(all, stalledFirst, func(v *election.View) { v.Cluster.Prefer = "n1" }),
			winner: "n1",
			rule:   election.RuleLongestLog,
		},
		"a later leader has confirmed a send": {
			view: threeMemberView(all, stalledFirst, func(v *election.View) {
				v.Members[0].Stall.Epoch = 4
				v.Members[2].Confirmed = 5
			}),
			winner: "n1",
			rule:   election.RuleLongestLog,
		},
	} {
		t.Run(name, func(t *testing.T) {
			e := connectedElector()
			s := self("n1", func(s *election.Self) {
				s.Leading = 0
				s.Sealed = 6
				s.SealedHere = 6
			})
			d := e.Decide(t0, c.view, s)
			require.Equal(t, c.after, d.Wake)
			d = e.Decide(t0.Add(d.Wake), c.view, s)
			require.Equal(t, election.Elect, d.Kind)
			require.Equal(t, c.winner, d.Cluster.Leader)
			require.Equal(t, c.rule, d.Rule)
		})
	}
}

func TestStalledLeaderStartsAnElection(t *testing.T) {
	connected := []stall.Follower{{Node: "n2"}, {Node: "n3"}}
	for name, c := range map[string]struct {
		view      election.View
		ready     bool
		followers []stall.Follower
		after     time.Duration // 0 means never
	}{
		"the followers are connected":          {threeMemberView(), true, connected, 4 * time.Second},
		"no follower connects to a new leader": {threeMemberView(), false, nil, 4 * time.Second},
		"the followers may have died just now": {threeMemberView(), true, nil, 32 * time.Second},
		"a follower waits for its index": {
			threeMemberView(),
			true,
			[]stall.Follower{{Node: "n2"}, {Node: "n3", Backlogged: true}},
			0,
		},
		"a follower reports a fault": {
			threeMemberView(func(v *election.View) { v.Members[2].Unhealthy = true }),
			true,
			connected,
			0,
		},
		"ZooKeeper is unreachable": {threeMemberView(func(v *election.View) { v.Connected = false }), true, connected, 0},
		"two leaders have stalled before": {
			threeMemberView(func(v *election.View) { v.Members[2].Stall = election.Stall{Epoch: 4, Count: 2} }),
			true,
			connected,
			8 * time.Second,
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := startLoop(c.view, self("n1", voters))
			p.followers.Ready = c.ready
			p.followers.Progress = stall.Observation{
				Commit:    50,
				Flush:     100,
				Append:    100,
				Required:  1,
				Followers: c.followers,
			}
			for p.loop.Advance(); len(p.did) == 0 && p.now.Before(t0.Add(time.Minute)); p.loop.Advance() {
				p.now = p.now.Add(time.Second)
			}
			if c.after == 0 {
				require.Empty(t, p.drain())
				return
			}
			require.Equal(t, c.after, p.now.Sub(t0))
			require.Equal(t, []string{"write start-election"}, p.drain(), "the node leads until ZooKeeper has the new epoch")

			p.wrote(nil)
			p.loop.Advance()
			require.Contains(t, p.did[0], "resign: n1 has made no progress for "+c.after.String())
			require.Equal(t, "stop leading", p.did[1])
			require.EqualValues(t, 5, p.loop.Self.Stall.Epoch)
		})
	}
}
