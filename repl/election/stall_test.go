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
		"a later leader has been stable": {
			view: threeMemberView(all, stalledFirst, func(v *election.View) {
				v.Members[0].Stall.Epoch = 4
				v.Members[2].Stable = 5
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

func TestLeaderOnlyReportsThatItCannotServe(t *testing.T) {
	p := startLoop(threeMemberView(), self("n1", voters))
	p.followers.Report = stall.Report{Reason: "the disk of n1 is full"}
	for range 60 {
		p.loop.Advance()
		p.now = p.now.Add(time.Second)
	}
	require.Empty(t, p.drain())

	p.loop.SetView(threeMemberView(sealing()))
	p.loop.Advance()
	require.Equal(t, []string{"resign: the disk of n1 is full", "stop leading", "seal 6"}, p.drain())
	require.Equal(t, election.Stall{Epoch: 5, Count: 1}, p.loop.Self.Stall)
}

func TestFollowersReplaceALeaderThatCannotServe(t *testing.T) {
	const never = 0
	inZnode := func(p *fakeHost) { p.loop.View.Members[0].CannotServe = "the disk of n1 is full" }
	noSession := func(p *fakeHost) { p.loop.View.Members = p.loop.View.Members[1:] }
	inHeartbeat := func(p *fakeHost) { p.heartbeat.CannotServe = "the disk of n1 is full" }
	noHeartbeat := func(p *fakeHost) { p.heartbeat.Missing = true }
	lateHeartbeat := func(p *fakeHost) { p.heartbeat.Age = 4 * time.Second }
	twoStalls := func(p *fakeHost) { p.loop.View.Members[2].Stall = election.Stall{Epoch: 4, Count: 2} }
	stable := func(p *fakeHost) { p.loop.View.Members[0].Stable = 5 }
	alone := func(p *fakeHost) { p.loop.View.Members[2].Suspect = 0 }
	unhealthy := func(p *fakeHost) { p.loop.UnhealthyReason = "the disk of n2 hangs" }
	diskFull := func(p *fakeHost) {
		p.loop.UnhealthyReason = "the disk of n2 is full"
		p.loop.DiskFull = true
	}
	unhealthyLeader := func(p *fakeHost) { p.loop.View.Members[0].Unhealthy = true }
	firstSeconds := func(p *fakeHost) bool { return p.now.Sub(t0) <= 3*time.Second }
	busy := func(p *fakeHost) { p.loop.Busy = firstSeconds(p) }
	disconnected := func(p *fakeHost) { p.loop.View.Connected = !firstSeconds(p) }
	paused := func(p *fakeHost) {
		if p.now.Sub(t0) == time.Second {
			p.now = t0.Add(20 * time.Second)
		}
	}
	type changes []func(*fakeHost)
	for name, c := range map[string]struct {
		changes changes
		after   time.Duration
	}{
		"no report":                                {nil, never},
		"report in the znode":                      {changes{inZnode}, 4 * time.Second},
		"report of a leader without ZooKeeper":     {changes{noSession, inHeartbeat}, 4 * time.Second},
		"leader without ZooKeeper":                 {changes{noSession}, never},
		"late heartbeats":                          {changes{lateHeartbeat}, never},
		"late heartbeats without ZooKeeper":        {changes{noSession, lateHeartbeat}, 4 * time.Second},
		"no heartbeats without ZooKeeper":          {changes{noSession, noHeartbeat}, 4 * time.Second},
		"the other follower does not suspect":      {changes{inZnode, alone}, never},
		"this follower has a fault":                {changes{inZnode, unhealthy}, never},
		"only the followers' disks are full":       {changes{inZnode, diskFull}, 4 * time.Second},
		"the leader's disk is full too":            {changes{inZnode, diskFull, unhealthyLeader}, never},
		"the leader's disk is unknown":             {changes{noSession, inHeartbeat, diskFull}, never},
		"this follower was busy":                   {changes{inZnode, busy}, 7 * time.Second},
		"this follower was without ZooKeeper":      {changes{inZnode, disconnected}, 7 * time.Second},
		"this follower was paused":                 {changes{inZnode, paused}, 24 * time.Second},
		"two leaders have stalled before":          {changes{inZnode, twoStalls}, 8 * time.Second},
		"the leader was stable after those stalls": {changes{inZnode, twoStalls, stable}, 4 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			p := startLoop(threeMemberView(), self("n2"))
			for p.now.Before(t0.Add(time.Minute)) {
				p.loop.SetView(threeMemberView(func(v *election.View) { v.Members[2].Suspect = 5 }))
				for _, change := range c.changes {
					change(p)
				}
				p.loop.Advance()
				if len(p.did) > 0 {
					break
				}
				p.now = p.now.Add(time.Second)
			}
			if c.after == never {
				require.Empty(t, p.drain())
				return
			}
			require.Equal(t, c.after, p.now.Sub(t0))
			require.Equal(t, []string{"write start-election"}, p.drain(), "the follower stays connected")
		})
	}
}
