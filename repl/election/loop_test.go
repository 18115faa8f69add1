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

// parts notes what a loop does. What may take long waits in later.
type parts struct {
	history     election.Roster
	now         time.Time
	did         []string
	later       func(ok bool)
	wrote       func(error)
	step        election.Step // that was written
	sealed      record.Epoch
	end, commit record.Position
	disk        string
	loss        record.Loss
	followers   election.Followers
	noPort      error // why it cannot lead
	loop        *election.Loop
}

func begin(v election.View, s election.Self) *parts {
	p := &parts{now: t0, sealed: s.Sealed, end: 100, disk: s.Incarnation, loss: s.Loss}
	p.loop = election.NewLoop(election.Config{}, p, s)
	p.loop.See(v)
	return p
}

func (p *parts) note(format string, args ...any) { p.did = append(p.did, fmt.Sprintf(format, args...)) }

// drain returns what was done since it was last called.
func (p *parts) drain() []string {
	did := p.did
	p.did = nil
	return did
}

func (p *parts) Now() time.Time     { return p.now }
func (p *parts) Resigns(why string) { p.note("resign: %s", why) }
func (p *parts) Seal(e record.Epoch, then func(bool)) {
	p.note("seal %d", e)
	p.later = then
}
func (p *parts) SealedEpoch() record.Epoch { return p.sealed }
func (p *parts) Flush(end record.Position, then func(bool)) {
	p.note("flush up to %d", end)
	p.later = then
}
func (p *parts) Log() (record.Epoch, record.Position) { return 5, p.end }
func (p *parts) History() (election.Roster, bool)     { return p.history, p.history.Replicas > 0 }
func (p *parts) Belong(string) bool                   { return true }
func (p *parts) Identity() (string, record.Loss)      { return p.disk, p.loss }
func (p *parts) Commit() record.Position              { return p.commit }
func (p *parts) Salvage() bool {
	p.note("salvage")
	p.end = p.loop.View.Cluster.Forced.End.Position
	return true
}
func (p *parts) ClearLoss(then func(bool)) {
	p.note("clear loss")
	p.loss = record.Loss{}
	then(true)
}
func (p *parts) Quarantine(_ string, newDisk bool) bool {
	p.note("quarantine, new disk: %v", newDisk)
	if p.end = 0; newDisk {
		p.disk = "new"
	}
	return true
}
func (p *parts) Lead(e record.Epoch, _ election.Roster) error {
	p.note("lead %d", e)
	return p.noPort
}
func (p *parts) StopLeading(string)            { p.note("stop leading") }
func (p *parts) Followers() election.Followers { return p.followers }
func (p *parts) Count(changed map[string]string, r election.Roster) bool {
	p.note("count %v of %v", changed, r.Served())
	return true
}
func (p *parts) Follow(s election.Step) bool { p.note("follow %s", s.Leader); return true }
func (p *parts) StopFollowing()              { p.note("stop following"); p.end += 20 }
func (p *parts) Write(s election.Step, then func(error)) {
	p.note("write %s", s.Kind)
	p.wrote, p.step = then, s
}
func (p *parts) Publish(election.Decision) {
	if at, ballot := p.loop.Self.Candidacy(); at >= 0 {
		p.note("publish %d for %s", at, ballot)
	}
}

// The end that is published is that of a log to which nothing comes any more,
// and nothing else is done before it is on disk.
func TestSealingKeepsItsOrder(t *testing.T) {
	p := begin(three(sealing()), self("n2"))
	p.loop.Turn()
	require.Equal(t, []string{"seal 6"}, p.drain())
	p.loop.Turn()
	require.True(t, p.loop.Waits())
	require.Empty(t, p.drain())
	p.sealed = 6
	p.later(true)
	require.Equal(t, []string{"stop following", "flush up to 120"}, p.drain(), "what came while the link was being stopped counts")
	p.loop.Turn()
	require.True(t, p.loop.Waits())
	require.Empty(t, p.drain())
	p.later(true)
	p.loop.Turn()
	require.Equal(t, []string{"publish 120 for b6"}, p.drain())
	require.False(t, p.loop.Waits())
}

// A link seals its leader's epoch while the loop decides on an older one.
func TestSealThatALinkHasOvertaken(t *testing.T) {
	p := begin(three(sealing()), self("n2"))
	p.loop.Turn()
	p.sealed = 7
	p.later(false)
	require.EqualValues(t, 7, p.loop.Self.Sealed, "the next decision sees it")
	require.Equal(t, []string{"seal 6"}, p.drain(), "and every role goes on")
}

func voters(s *election.Self) {
	s.Voters = map[string]string{"n1": "i1", "n2": "i2", "n3": "i3"}
}

// A disk counts when ZooKeeper says so, and only in the epoch that it was to
// count in.
func TestEnlist(t *testing.T) {
	for name, c := range map[string]struct {
		before func(*parts)
		err    error
		want   []string
	}{
		"written":                {want: []string{"write enlist", "count map[n3:new] of map[n1:i1 n2:i2 n3:new]"}},
		"somebody was faster":    {err: election.ErrOutdone, want: []string{"write enlist"}},
		"it leads no more":       {before: func(p *parts) { p.loop.StepDown("") }, want: []string{"write enlist", "stop leading"}},
		"no quorum would remain": {before: func(p *parts) { p.followers.InSync = []string{"n3"} }, want: nil},
	} {
		t.Run(name, func(t *testing.T) {
			p := begin(three(), self("n1", voters))
			p.followers = election.Followers{Ready: true, Attached: 2, InSync: []string{"n2", "n3"}}
			if c.want == nil {
				c.before(p)
			}
			p.loop.Enlist("n3", "new")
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

// Members that are there and do not attach get another leader.
func TestLeaderWithoutFollowersResigns(t *testing.T) {
	p := begin(three(), self("n1", voters))
	p.loop.Turn()
	require.Empty(t, p.drain())
	p.now = t0.Add(3*time.Second + time.Millisecond)
	p.loop.Turn()
	require.Len(t, p.did, 2)
	require.Contains(t, p.did[0], "do not attach")
	require.Equal(t, "stop leading", p.did[1])
	require.NotEmpty(t, p.loop.Self.Unfit)
	p.now = p.now.Add(5 * time.Second)
	p.loop.Turn()
	require.Empty(t, p.loop.Self.Unfit, "others had their turn")
}

func TestPresentVotersCountOnce(t *testing.T) {
	v := election.View{Cluster: election.Cluster{Members: map[string]string{"n1": "a", "n2": "b", "n3": "c"}},
		Members: []election.Member{{Node: "n1", Incarnation: "a"}, {Node: "n2", Incarnation: "b"}, {Node: "n2", Incarnation: "b", Sequence: 1},
			{Node: "n3", Incarnation: "wiped"}, {Node: "n4", Incarnation: "d"}}}
	require.Equal(t, 2, v.Present(""))
	require.Equal(t, 1, v.Present("n1"))
	require.Equal(t, 1, v.Present("n2"))
}

// seal lets a follower seal epoch 6 and publish its end.
func seal(s election.Self) *parts {
	p := begin(three(sealing()), s)
	p.loop.Turn()
	p.sealed = 6
	p.later(true)
	p.later(true)
	p.loop.Turn()
	return p
}

func elected(leader string) func(*election.View) {
	return func(v *election.View) {
		sealing("n2", "n3")(v)
		v.Cluster.Phase, v.Cluster.Leader = election.PhaseElected, leader
		v.Members[0].Address, v.Members[2].Address = "", "n3:1"
	}
}

// A seal is used up by following and by leading.
func TestSealIsUsedUp(t *testing.T) {
	for name, c := range map[string]struct {
		view   election.View
		noPort error
		did    string
	}{
		"following":       {view: three(elected("n3")), did: "follow n3"},
		"leading":         {view: three(elected("n2")), did: "lead 6"},
		"failing to lead": {view: three(elected("n2")), noPort: errors.New("the port is taken"), did: "resign: n2 cannot lead: the port is taken"},
		"a later seal":    {view: three(elected("n3"), func(v *election.View) { v.Cluster.Epoch = 7 }), did: "seal 7"},
	} {
		t.Run(name, func(t *testing.T) {
			p := seal(self("n2"))
			require.Contains(t, p.drain(), "publish 120 for b6")
			p.noPort = c.noPort
			p.loop.See(c.view)
			p.loop.Turn()
			require.Contains(t, p.drain(), c.did)
			if p.loop.Waits() {
				p.later(true)
			}
			at, ballot := p.loop.Self.Candidacy()
			require.EqualValues(t, -1, at)
			require.Empty(t, ballot)
		})
	}
}

// A node with a damaged log seals like any other, but must not be elected on
// it, however long it takes until the log is replaced. Nor is one that stands back.
func TestUnfitNodeIsNoCandidate(t *testing.T) {
	for name, why := range map[string]func(*election.Self){
		"damaged":       func(s *election.Self) { s.Damaged = "its log is damaged" },
		"standing back": func(s *election.Self) { s.Unfit = "the port is taken" },
	} {
		t.Run(name, func(t *testing.T) {
			p := begin(three(sealing()), self("n2"))
			p.loop.StandBack("")
			why(&p.loop.Self)
			p.loop.Turn()
			p.sealed = 6
			p.later(true)
			p.later(true)
			require.EqualValues(t, 6, p.loop.Self.Sealed)
			at, _ := p.loop.Self.Candidacy()
			require.EqualValues(t, -1, at)
		})
	}
	p := seal(self("n2")) // it was a candidate before the damage was found
	p.loop.Damage("bytes", 0)
	p.loop.See(three(elected("n2")))
	p.drain()
	p.loop.Turn()
	require.NotContains(t, p.drain(), "lead 6")
	require.Zero(t, p.loop.Self.Leading)
}

// A log that was received takes the place of the own one unless more was sealed
// meanwhile: the end of the old log may have been published.
func TestInstall(t *testing.T) {
	p := begin(three(), self("n2"))
	p.loop.Damage("bytes", 0)
	p.sealed = 6
	require.False(t, p.loop.Install(5, func() bool { t.Error("installed"); return true }))
	require.NotEmpty(t, p.loop.Self.Damaged)
	require.True(t, p.loop.Install(6, func() bool { return true }))
	require.Empty(t, p.loop.Self.Damaged+p.loop.Self.Unfit, "a candidate like any other")
}

// Of three, two were there for the election and one of these lost its disk
// before anything was committed: the third counts as soon as it registered.
// Seed 1977836693753145.
func TestNewcomersCount(t *testing.T) {
	for name, c := range map[string]struct {
		view  election.View
		known map[string]string
		want  []string
	}{
		"new":                             {view: three(), known: map[string]string{"n1": "i1", "n3": "i3"}, want: []string{"count map[n2:i2] of map[n1:i1 n2:i2 n3:i3]"}},
		"known, and brought up first":     {view: three(), known: map[string]string{"n1": "i1", "n2": "", "n3": "i3"}},
		"registered in another epoch":     {view: three(func(v *election.View) { v.Cluster.Epoch = 6 }), known: map[string]string{"n1": "i1"}},
		"another leads what this one led": {view: three(func(v *election.View) { v.Cluster.Leader = "n2" }), known: map[string]string{"n1": "i1"}},
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, c.want, begin(c.view, self("n1", func(s *election.Self) { s.Voters = c.known })).drain())
		})
	}
}

// What was written is the view until the watch brings it, unless the watch was
// faster or another connection came between.
func TestOwnWriteIsSeenAtOnce(t *testing.T) {
	v := three()
	v.Reads = 3
	next := election.Step{Kind: election.StartElection, Cluster: election.Next(v.Cluster, 5, "", "b")}
	w := v
	w.Wrote(next, 7, 3)
	require.EqualValues(t, 8, w.Version)
	require.EqualValues(t, 6, w.Cluster.Epoch)
	w = v
	w.Wrote(next, 7, 2)
	require.Equal(t, v, w, "of another connection")
	w.Version = 9
	w.Wrote(next, 7, 3)
	require.EqualValues(t, 9, w.Version, "the watch was faster")
	var empty election.View
	empty.Wrote(election.Step{Kind: election.Form, Cluster: v.Cluster}, -1, 0)
	require.True(t, empty.Exists)
	require.Zero(t, empty.Version)
	require.True(t, election.StartElection.Once() && election.Elect.Once())
	require.False(t, election.Register.Once() || election.Form.Once())
}
