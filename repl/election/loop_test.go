package election_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/repl/election"
	"baton/store/record"
)

// fakeHost records the calls of a loop. Slow operations complete when the test calls later.
type fakeHost struct {
	history     election.Membership
	now         time.Time
	did         []string
	later       func(ok bool)
	wrote       func(error)
	step        election.Step // last step passed to Write
	sealed      record.Epoch
	end, commit record.Position
	disk        string
	loss        record.Loss
	followers   election.Followers
	heartbeat   election.Heartbeat
	noPort      error // error that Lead returns
	loop        *election.Loop
}

func startLoop(v election.View, s election.Self) *fakeHost {
	p := &fakeHost{now: t0, sealed: s.Sealed, end: 100, disk: s.Incarnation, loss: s.Loss}
	p.loop = election.NewLoop(election.Config{}, p, s)
	p.loop.SetView(v)
	return p
}

func (p *fakeHost) note(format string, args ...any) {
	p.did = append(p.did, fmt.Sprintf(format, args...))
}

// drain returns the calls recorded since the last drain.
func (p *fakeHost) drain() []string {
	did := p.did
	p.did = nil
	return did
}

func (p *fakeHost) Now() time.Time               { return p.now }
func (p *fakeHost) ReportResignation(why string) { p.note("resign: %s", why) }
func (p *fakeHost) Seal(e record.Epoch, then func(bool)) {
	p.note("seal %d", e)
	p.later = then
}
func (p *fakeHost) SealedEpoch() record.Epoch { return p.sealed }
func (p *fakeHost) Flush(end record.Position, then func(bool)) {
	p.note("flush up to %d", end)
	p.later = then
}
func (p *fakeHost) Log() (record.Epoch, record.Position) { return 5, p.end }
func (p *fakeHost) LoggedMembership() (election.Membership, bool) {
	return p.history, p.history.Replicas > 0
}
func (p *fakeHost) SetClusterID(string) bool        { return true }
func (p *fakeHost) Identity() (string, record.Loss) { return p.disk, p.loss }
func (p *fakeHost) Commit() record.Position         { return p.commit }
func (p *fakeHost) Salvage() bool {
	p.note("salvage")
	p.end = p.loop.View.Cluster.Forced.End.Position
	return true
}
func (p *fakeHost) ClearLoss(then func(bool)) {
	p.note("clear loss")
	p.loss = record.Loss{}
	then(true)
}
func (p *fakeHost) Quarantine(_ string, newDisk bool) bool {
	p.note("quarantine, new disk: %v", newDisk)
	p.end = 0
	if newDisk {
		p.disk = "new"
	}
	return true
}
func (p *fakeHost) Lead(e record.Epoch, _ election.Membership) error {
	p.note("lead %d", e)
	return p.noPort
}
func (p *fakeHost) StopLeading(string)            { p.note("stop leading") }
func (p *fakeHost) Followers() election.Followers { return p.followers }
func (p *fakeHost) SetMembership(changed map[string]string, r election.Membership) bool {
	p.note("count %v of %v", changed, r.AllNodes())
	return true
}
func (p *fakeHost) Follow(s election.Step) bool {
	p.note("follow %s", s.Leader)
	return true
}
func (p *fakeHost) LastHeartbeat() election.Heartbeat { return p.heartbeat }
func (p *fakeHost) StopFollowing() {
	p.note("stop following")
	p.end += 20
}
func (p *fakeHost) Write(s election.Step, then func(error)) {
	p.note("write %s", s.Kind)
	p.wrote, p.step = then, s
}
func (p *fakeHost) Publish(election.Decision) {
	if at, ballot := p.loop.Self.Candidacy(); at >= 0 {
		p.note("publish %d for %s", at, ballot)
	}
}

// The log's end is published only after the roles have stopped and the log is flushed.
func TestSealStepOrder(t *testing.T) {
	p := startLoop(threeMemberView(sealing()), self("n2"))
	p.loop.Advance()
	require.Equal(t, []string{"seal 6"}, p.drain())
	p.loop.Advance()
	require.True(t, p.loop.WaitingForDisk())
	require.Empty(t, p.drain())
	p.sealed = 6
	p.later(true)
	require.Equal(t, []string{"stop following", "flush up to 120"}, p.drain(), "what came while the link was being stopped counts")
	p.loop.Advance()
	require.True(t, p.loop.WaitingForDisk())
	require.Empty(t, p.drain())
	p.later(true)
	p.loop.Advance()
	require.Equal(t, []string{"publish 120 for b6"}, p.drain())
	require.False(t, p.loop.WaitingForDisk())
}

// The link seals its leader's epoch while the loop is about to seal an older one.
func TestSealHandlesConcurrentHigherSeal(t *testing.T) {
	p := startLoop(threeMemberView(sealing()), self("n2"))
	p.loop.Advance()
	p.sealed = 7
	p.later(false)
	require.EqualValues(t, 7, p.loop.Self.Sealed, "the next decision sees it")
	require.Equal(t, []string{"seal 6"}, p.drain(), "and every role goes on")
}

func voters(s *election.Self) {
	s.Voters = map[string]string{"n1": "i1", "n2": "i2", "n3": "i3"}
}

// A learner votes only after ZooKeeper has stored its promotion, and only in the same epoch.
func TestPromoteLearner(t *testing.T) {
	for name, c := range map[string]struct {
		before func(*fakeHost)
		err    error
		want   []string
	}{
		"written": {want: []string{"write promote-learner", "count map[n3:new] of map[n1:i1 n2:i2 n3:new]"}},
		"the ZooKeeper write has a version conflict": {
			err:  election.ErrVersionConflict,
			want: []string{"write promote-learner"},
		},
		"the node no longer leads": {
			before: func(p *fakeHost) { p.loop.StepDown("") },
			want:   []string{"write promote-learner", "stop leading"},
		},
		"no quorum would remain": {
			before: func(p *fakeHost) { p.followers.InSync = []string{"n3"} },
			want:   nil,
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := startLoop(threeMemberView(), self("n1", voters))
			p.followers = election.Followers{Ready: true, InSync: []string{"n2", "n3"}}
			if c.want == nil {
				c.before(p)
			}
			p.loop.PromoteLearner("n3", "new")
			if c.want != nil {
				if c.before != nil {
					c.before(p)
				}
				p.wrote(c.err)
			}
			require.Equal(t, c.want, p.drain())
		})
	}
}

func TestCountVotersIgnoresDuplicateZnodes(t *testing.T) {
	v := election.View{Cluster: election.Cluster{Members: map[string]string{"n1": "a", "n2": "b", "n3": "c"}},
		Members: []election.Member{
			{Node: "n1", Incarnation: "a"},
			{Node: "n2", Incarnation: "b"},
			{Node: "n2", Incarnation: "b", Sequence: 1},
			{Node: "n3", Incarnation: "wiped"},
			{Node: "n4", Incarnation: "d"},
		}}
	require.Equal(t, 2, v.CountVoters(""))
	require.Equal(t, 1, v.CountVoters("n1"))
	require.Equal(t, 1, v.CountVoters("n2"))
}

// sealedFollower returns a follower that has sealed epoch 6 and published its log end.
func sealedFollower(s election.Self) *fakeHost {
	p := startLoop(threeMemberView(sealing()), s)
	p.loop.Advance()
	p.sealed = 6
	p.later(true)
	p.later(true)
	p.loop.Advance()
	return p
}

func elected(leader string) func(*election.View) {
	return func(v *election.View) {
		sealing("n2", "n3")(v)
		v.Cluster.Phase = election.PhaseElected
		v.Cluster.Leader = leader
		v.Members[0].Address, v.Members[2].Address = "", "n3:1"
	}
}

// Following or leading ends the candidacy.
func TestCandidacyEndsOnRoleChange(t *testing.T) {
	for name, c := range map[string]struct {
		view   election.View
		noPort error
		did    string
	}{
		"the node starts following": {view: threeMemberView(elected("n3")), did: "follow n3"},
		"the node starts leading":   {view: threeMemberView(elected("n2")), did: "lead 6"},
		"the node fails to start leading": {
			view:   threeMemberView(elected("n2")),
			noPort: errors.New("the port is taken"),
			did:    "resign: n2 cannot lead: the port is taken",
		},
		"the node seals a newer epoch": {
			view: threeMemberView(elected("n3"), func(v *election.View) { v.Cluster.Epoch = 7 }),
			did:  "seal 7",
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := sealedFollower(self("n2"))
			require.Contains(t, p.drain(), "publish 120 for b6")
			p.noPort = c.noPort
			p.loop.SetView(c.view)
			p.loop.Advance()
			require.Contains(t, p.drain(), c.did)
			if p.loop.WaitingForDisk() {
				p.later(true)
			}
			at, ballot := p.loop.Self.Candidacy()
			require.EqualValues(t, -1, at)
			require.Empty(t, ballot)
		})
	}
}

// A node with a corrupt log seals, but is not a candidate until its log is replaced. An ineligible
// node is not a candidate either.
func TestIneligibleNodeIsNotCandidate(t *testing.T) {
	for name, why := range map[string]func(*election.Self){
		"damaged":    func(s *election.Self) { s.Damaged = "its log is corrupt" },
		"ineligible": func(s *election.Self) { s.Ineligible = "the port is taken" },
	} {
		t.Run(name, func(t *testing.T) {
			p := startLoop(threeMemberView(sealing()), self("n2"))
			p.loop.SuspendCandidacy("")
			why(&p.loop.Self)
			p.loop.Advance()
			p.sealed = 6
			p.later(true)
			p.later(true)
			require.EqualValues(t, 6, p.loop.Self.Sealed)
			at, _ := p.loop.Self.Candidacy()
			require.EqualValues(t, -1, at)
		})
	}
	p := sealedFollower(self("n2")) // it was a candidate before the damage was found
	p.loop.MarkCorrupt("bytes", 0)
	p.loop.SetView(threeMemberView(elected("n2")))
	p.drain()
	p.loop.Advance()
	require.NotContains(t, p.drain(), "lead 6")
	require.Zero(t, p.loop.Self.Leading)
}

// A snapshot is not installed after a higher epoch was sealed, because the end of the old log may
// have been published.
func TestInstallSnapshot(t *testing.T) {
	p := startLoop(threeMemberView(), self("n2"))
	p.loop.MarkCorrupt("bytes", 0)
	p.sealed = 6
	require.False(t, p.loop.InstallSnapshot(5, func() bool {
		t.Error("installed")
		return true
	}))
	require.NotEmpty(t, p.loop.Self.Damaged)
	require.True(t, p.loop.InstallSnapshot(6, func() bool { return true }))
	require.Empty(t, p.loop.Self.Damaged+p.loop.Self.Ineligible, "a candidate like any other")
}

// Two of three nodes held the election, and one of them lost its disk before the first commit. The
// third node must vote as soon as it registers.
func TestFirstRegistrationVotesImmediately(t *testing.T) {
	for name, c := range map[string]struct {
		view  election.View
		known map[string]string
		want  []string
	}{
		"new": {
			view:  threeMemberView(),
			known: map[string]string{"n1": "i1", "n3": "i3"},
			want:  []string{"count map[n2:i2] of map[n1:i1 n2:i2 n3:i3]"},
		},
		"a previously registered node must catch up before voting": {
			view:  threeMemberView(),
			known: map[string]string{"n1": "i1", "n2": "", "n3": "i3"},
		},
		"the node registered in another epoch": {
			view:  threeMemberView(func(v *election.View) { v.Cluster.Epoch = 6 }),
			known: map[string]string{"n1": "i1"},
		},
		"another node leads the same epoch": {
			view:  threeMemberView(func(v *election.View) { v.Cluster.Leader = "n2" }),
			known: map[string]string{"n1": "i1"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, c.want, startLoop(c.view, self("n1", func(s *election.Self) { s.Voters = c.known })).drain())
		})
	}
}

// A successful write updates the view, unless the watch was faster or the client reconnected.
func TestSuccessfulWriteUpdatesView(t *testing.T) {
	v := threeMemberView()
	v.Reads = 3
	next := election.Step{Kind: election.StartElection, Cluster: election.NextElection(v.Cluster, 5, "", "b")}
	w := v
	w.ApplyWrite(next, 7, 3)
	require.EqualValues(t, 8, w.Version)
	require.EqualValues(t, 6, w.Cluster.Epoch)
	w = v
	w.ApplyWrite(next, 7, 2)
	require.Equal(t, v, w, "of another connection")
	w.Version = 9
	w.ApplyWrite(next, 7, 3)
	require.EqualValues(t, 9, w.Version, "the watch was faster")
	var empty election.View
	empty.ApplyWrite(election.Step{Kind: election.CreateCluster, Cluster: v.Cluster}, -1, 0)
	require.True(t, empty.Exists)
	require.Zero(t, empty.Version)
	require.True(t, election.StartElection.AtMostOnce() && election.Elect.AtMostOnce())
	require.False(t, election.Register.AtMostOnce() || election.CreateCluster.AtMostOnce())
}

// A node that has resigned must lose the next tie. Otherwise it is elected again whenever the quorum needs its seal.
func TestResignationCountsAsStall(t *testing.T) {
	for name, leadError := range map[string]error{"while leading": nil, "before leading": errors.New("the port is taken")} {
		t.Run(name, func(t *testing.T) {
			p := sealedFollower(self("n2"))
			p.noPort = leadError
			p.loop.SetView(threeMemberView(elected("n2")))
			p.loop.Advance()
			if leadError == nil {
				p.loop.Resign("the port is taken")
			}
			p.now = p.now.Add(time.Minute)
			p.loop.Advance()
			require.Empty(t, p.loop.Self.Ineligible)
			require.Equal(t, election.Stall{Epoch: 6, Count: 1}, p.loop.Self.Stall)
		})
	}
}
