package election

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"baton/repl/quorum"
	"baton/store/record"
)

// Parts are what a Loop moves. The loop alone calls them. A function that is
// given as then is called once, in the loop: before the call returns, or later.
type Parts interface {
	Disk
	Repairer
	Leader
	Link
	ZooKeeper

	Now() time.Time
	// Resigns tells why this node gives up leading, or cannot begin to.
	Resigns(why string)
}

// Disk holds the node's seal and its log. While then is awaited the loop
// takes no other step.
type Disk interface {
	// Seal refuses every frame of a lower epoch from now on, whatever happens
	// to this process. It fails if more was sealed, as a link may do.
	Seal(epoch record.Epoch, then func(ok bool))
	SealedEpoch() record.Epoch
	// Flush waits, however long it takes, until the log is on disk up to a position.
	Flush(end record.Position, then func(ok bool))
	// Log is the epoch of the last record, and where the log ends.
	Log() (last record.Epoch, end record.Position)
	// History is who the newest epoch-start record names, applied or not; false if there is none.
	History() (Roster, bool)
	// Belong writes down the cluster that this disk is of.
	Belong(clusterID string) (ok bool)
}

// Leader is this node while it leads.
type Leader interface {
	// Lead begins to lead, with the roster as the first record of the epoch.
	Lead(epoch record.Epoch, r Roster) error
	// StopLeading returns when nothing of that leadership writes any more.
	StopLeading(why string)
	Followers() Followers
	// Count commits by a roster from now on, in which some disks have changed, and serves
	// nobody else. Then it puts the roster into the log, so that a wiped ZooKeeper can be
	// told of it; false if the log has no room. It does not wait for a quorum.
	Count(changed map[string]string, r Roster) (logged bool)
}

// Followers is what a leader knows of the voters besides itself.
type Followers struct {
	Ready    bool              // the first record of the epoch is committed
	Attached int               // how many have a link
	InSync   []string          // which of these hold what the leader writes
	Learners map[string]string // the disks that hold it too and do not count, by node id
	Complete int               // how many have flushed the whole log
	Flushed  record.Position   // the sum of their flush positions
	Agreed   bool              // the newest roster is on the disks of a quorum
}

// Link is this node while it follows.
type Link interface {
	Follow(Step) (ok bool)
	// StopFollowing returns when the link writes no more.
	StopFollowing()
}

// ZooKeeper is what the members share.
type ZooKeeper interface {
	// Publish tells the others what this node is: Loop.Self, and d.Suspect.
	Publish(d Decision)
	// Write writes the cluster node of a step that was decided on the loop's view.
	Write(s Step, then func(error))
}

// ErrOutdone is the outcome of a write that somebody else was faster than.
var ErrOutdone = errors.New("election: the cluster node has changed")

const (
	// stepsMax bounds how many steps one turn takes; two or three are usual.
	stepsMax = 100
	// retryWrite is the pause after a write that failed. If somebody was faster it is
	// a tenth, for the watch tells what they wrote.
	retryWrite = 200 * time.Millisecond
	// Times in which others get their turn, in election timeouts.
	unfitTimeouts = 5 // a node that could not serve stands back in elections
	aloneTimeouts = 3 // an elected node waits for members that are there to attach
)

// Loop carries out what an Elector decides, in the order that the package comment
// gives. It is used by one goroutine, which calls Turn after everything that it
// told the loop.
type Loop struct {
	Self Self
	View View // the newest, or what this node wrote since
	// Trouble is why this node had better not lead, "" if it may.
	Trouble string

	parts   Parts
	elector *Elector
	timeout time.Duration
	name    func() string

	forced   record.Epoch // of the forced recovery that this process has applied
	inSync   bool         // the log holds all that the followed leader had when the link came up
	donation donation
	baseline baseline
	clearAt  time.Time // no further ClearLoss before this, after one failed

	unlogged   bool      // the roster that this node leads by is not in its log yet
	waits      bool      // for the disk
	changed    bool      // by the last step, so that the next decision may differ
	writing    bool      // a write to the cluster node is under way
	retryAt    time.Time // no further write before this, after one failed
	unfitUntil time.Time // Self.Unfit is cleared then
	aloneUntil time.Time // a leader that too few attach to resigns then; zero = enough do
}

// NewLoop begins with what the disk says of this node.
func NewLoop(cfg Config, parts Parts, self Self) *Loop {
	cfg = cfg.withDefaults()
	l := &Loop{Self: self, parts: parts, elector: New(cfg), timeout: cfg.ElectionTimeout, name: cfg.Name}
	l.refresh()
	return l
}

// See takes a new picture of ZooKeeper.
func (l *Loop) See(v View) {
	l.View = v
	l.adopt()
}

// Replicas is the size of the cluster, as far as this node knows.
func (l *Loop) Replicas() int {
	size := l.Self.Replicas
	if c := l.View.Cluster; l.Self.Outdates(c) {
		size = l.Self.History.Replicas
	} else if c.Changed > 0 || c.wants(l.Self.Node) || l.Self.registered(c) {
		size = c.Replicas
	}
	return cmp.Or(l.Self.Size, size)
}

// Waits says that the loop waits for the disk: nothing may be told to it until
// then.
func (l *Loop) Waits() bool { return l.waits }

// Turn does what is to be done until there is nothing more, or the disk has to be
// waited for, and says after how long to look again. It is false if there was
// always more to do, which must not be.
func (l *Loop) Turn() (wake time.Duration, idle bool) {
	for range stepsMax {
		if l.waits {
			return time.Second, true
		}
		l.adopt()
		if l.Self.Followers = (Followers{}); l.Self.Leading != 0 {
			l.Self.Followers = l.parts.Followers()
		}
		l.Self.Ready = l.Self.Followers.Ready
		l.checkFitness(l.parts.Now())
		if last, end := l.parts.Log(); last != l.Self.LastEpoch {
			l.refresh() // a link has brought the records of another epoch
		} else {
			l.Self.End = end
		}
		var d Decision
		if l.changed = false; !l.repair() {
			d = l.elector.Decide(l.parts.Now(), l.View, l.Self)
			l.parts.Publish(d)
			l.do(d.Step)
		}
		if !l.changed && !l.waits {
			return l.pause(l.parts.Now(), d.Wake), true
		}
	}
	return l.timeout / 10, false
}

// pause is how long nothing has to be done: until the elector wants to look
// again, a write may be tried again, or a time about fitness is over.
func (l *Loop) pause(now time.Time, wake time.Duration) time.Duration {
	d := time.Second
	if wake > 0 {
		d = min(d, wake)
	}
	for _, at := range []time.Time{l.retryAt, l.unfitUntil, l.aloneUntil} {
		if left := at.Sub(now); left > 0 {
			d = min(d, left)
		}
	}
	if l.Self.Donor {
		d = min(d, l.timeout/20) // no event reports that its followers have caught up
	}
	return d + time.Millisecond
}

// do carries out one step.
func (l *Loop) do(s Step) {
	switch s.Kind {
	case Seal:
		c := l.View.Cluster
		l.sealDisk(s.Epoch, func() { l.seal(s, c) })
	case SealLate: // not there when the epoch was prepared, so no candidate in it
		l.sealDisk(s.Epoch, func() {
			l.Self.Sealed = s.Epoch
			l.useUp()
		})
	case Promote:
		l.promote(s.Epoch)
	case Follow:
		l.follow(s)
	case Unfollow:
		l.unfollow()
		l.changed = true
	case StepDown:
		l.StepDown(s.Reason)
		l.changed = true
	case Refuse:
		l.changed = l.Self.Leading != 0 || l.Self.Following != 0
		l.GiveUp(s.Reason)
	case Form, Register, StartElection, Elect, Change:
		l.write(s)
	}
}

// sealDisk writes a seal to the disk. If a link has sealed more since the last
// decision, it is for the next one to see that.
func (l *Loop) sealDisk(epoch record.Epoch, then func()) {
	l.waits = true
	l.parts.Seal(epoch, func(ok bool) {
		l.waits = false
		if sealed := l.parts.SealedEpoch(); !ok && sealed > epoch {
			l.Self.Sealed, l.changed = sealed, true
		}
		if ok {
			l.changed = true
			then()
		}
	})
}

// seal ends every role once the disk has sealed, and remembers the log's durable end. The
// seal came first, so that a link which is being stopped tells its leader of
// it; the end is read last, when nothing can move it. A node that stands back
// takes no part unless it is a witness; nor does one whose link has just brought a later roster than c has.
func (l *Loop) seal(s Step, c Cluster) {
	l.GiveUp(fmt.Sprintf("epoch %d is being prepared", s.Epoch))
	_, end := l.parts.Log()
	l.waits = true
	// However long the disk takes: the others elect without this node meanwhile.
	l.parts.Flush(end, func(ok bool) {
		l.waits, l.changed = false, ok
		if !ok {
			return
		}
		l.useUp()
		l.Self.Sealed, l.Self.LinkDead = s.Epoch, 0
		l.refresh()
		if (l.Self.Unfit == "" || l.Self.witness()) && !l.Self.Outdates(c) {
			l.Self.SealedHere, l.Self.SealedFor, l.Self.SealedEnd = s.Epoch, s.Ballot, end
		}
	})
}

// useUp makes this node no candidate any more: what it sealed and published for
// an election counts once, also if it then could not begin to lead.
func (l *Loop) useUp() { l.Self.SealedHere, l.Self.SealedFor = 0, "" }

// write begins a write to the cluster node, one at a time.
func (l *Loop) write(s Step) {
	if l.writing || l.parts.Now().Before(l.retryAt) {
		return
	}
	l.writing = true
	if s.Kind == Form && s.Cluster.ID == "" {
		s.Cluster.ID = l.name()
	}
	version, reads := l.View.Version, l.View.Reads
	l.parts.Write(s, func(err error) {
		l.writing = false
		switch {
		case errors.Is(err, ErrOutdone):
			l.retryAt = l.parts.Now().Add(retryWrite / 10)
		case err != nil:
			l.retryAt = l.parts.Now().Add(retryWrite)
		default:
			l.View.Wrote(s, version, reads)
		}
	})
}

// promote begins to lead.
func (l *Loop) promote(epoch record.Epoch) {
	l.unfollow()
	if !l.belong() {
		return
	}
	l.changed = true
	err := l.parts.Lead(epoch, l.View.Cluster.Roster())
	l.useUp()
	if err != nil {
		l.Resign(fmt.Sprintf("%s cannot lead: %v", l.Self.Node, err))
		return
	}
	l.Self.Leading, l.unlogged = epoch, false
	l.Self.countBy(l.View.Cluster.Roster())
	l.refresh()
}

// follow replaces the link to a leader.
func (l *Loop) follow(s Step) {
	l.GiveUp("another node leads")
	if l.belong() {
		l.useUp()
		l.Self.Donor = false
		l.Self.Following, l.Self.FollowingAt, l.Self.LinkUp, l.Self.LinkDead = s.Epoch, s.Address, false, 0
		l.changed = l.parts.Follow(s)
	}
}

// belong writes the cluster's id down before this node takes part for the first
// time.
func (l *Loop) belong() bool {
	if l.Self.ClusterID == "" {
		if !l.parts.Belong(l.View.Cluster.ID) {
			return false
		}
		l.Self.ClusterID = l.View.Cluster.ID
	}
	return true
}

// GiveUp leaves every role.
func (l *Loop) GiveUp(why string) {
	l.StepDown(why)
	l.unfollow()
}

// StepDown ends a leadership, if there is one.
func (l *Loop) StepDown(why string) {
	if l.Self.Leading == 0 {
		return
	}
	if l.unreached() {
		l.StandBack(fmt.Sprintf("%s was elected for epoch %d and the others could not attach to it", l.Self.Node, l.Self.Leading))
	}
	l.parts.StopLeading(why)
	l.Self.Leading, l.Self.Donor = 0, false
	l.Self.countBy(Roster{})
	l.refresh()
}

func (l *Loop) unfollow() {
	if l.Self.Following == 0 {
		return
	}
	l.parts.StopFollowing()
	l.Self.Following, l.Self.FollowingAt, l.Self.LinkUp, l.inSync = 0, "", false, false
	l.Self.Sealed = l.parts.SealedEpoch() // the link may have sealed its leader's epoch
	l.refresh()
}

// LinkIsUp is told by the link: the leader has said where the log goes on.
func (l *Loop) LinkIsUp() {
	l.Self.LinkUp, l.Self.LinkDead, l.Self.Sealed = true, 0, l.parts.SealedEpoch()
}

// LinkIsLost is told by the link, which tries again. Without a leader it matters
// what this log has got meanwhile: if ZooKeeper was wiped too, the newest log says
// who the voters are.
func (l *Loop) LinkIsLost() {
	l.Self.LinkUp = false
	l.refresh()
}

// LinkIsDead is told by the link: its leader cannot be reached, or its epoch is
// over.
func (l *Loop) LinkIsDead() {
	l.Self.LinkUp, l.Self.LinkDead = false, l.Self.Following
	l.refresh()
}

// Replace ends the link, and lets put exchange the log.
func (l *Loop) Replace(put func() (ok bool)) {
	l.unfollow()
	if put() {
		l.refresh()
	}
}

// Install is Replace by the log that the link has received. It is false if that
// must not be, since more was sealed: the end of the old log may have been
// published with it.
func (l *Loop) Install(epoch record.Epoch, put func() (ok bool)) (may bool) {
	l.Replace(func() bool {
		may = l.parts.SealedEpoch() == epoch
		if !may || !put() {
			return false
		}
		l.clearDamage()
		return true
	})
	return may
}

// refresh copies what the elector needs to know about the log.
func (l *Loop) refresh() {
	l.Self.LastEpoch, l.Self.End = l.parts.Log()
	l.Self.Incarnation, l.Self.Loss = l.parts.Identity()
	if h, ok := l.parts.History(); ok {
		l.Self.History = h
	}
}

// Resign gives up leading, and says why.
func (l *Loop) Resign(why string) {
	l.parts.Resigns(why)
	l.StandBack(why)
	l.StepDown(why)
}

// StandBack keeps this node from being a candidate for a while.
func (l *Loop) StandBack(why string) {
	l.Self.Unfit, l.unfitUntil = why, l.parts.Now().Add(unfitTimeouts*l.timeout)
}

// checkFitness ends the time of standing back, unless there is a reason for it
// still, and a leadership that cannot begin: members are there and do not attach,
// as when this node alone has another token, or nobody reaches its replication
// port.
func (l *Loop) checkFitness(now time.Time) {
	switch {
	case l.Self.Unfit == "" || now.Before(l.unfitUntil):
	case l.Trouble != "" && l.Self.Leading == 0:
		l.StandBack(l.Trouble)
	default:
		l.Self.Unfit, l.unfitUntil = "", time.Time{}
	}
	switch {
	case !l.unreached():
		l.aloneUntil = time.Time{}
	case l.aloneUntil.IsZero():
		l.aloneUntil = now.Add(aloneTimeouts * l.timeout)
	case now.After(l.aloneUntil):
		l.aloneUntil = time.Time{}
		l.Resign(fmt.Sprintf("%s cannot lead: the other members are there and do not attach to it", l.Self.Node))
	}
}

// unreached says that this node leads an epoch whose first record is not
// committed because too few voters are attached, while enough others are there
// to do without it. Where they are not, standing back would help nobody.
func (l *Loop) unreached() bool {
	if l.Self.Leading == 0 || !l.View.Connected {
		return false
	}
	f, need := l.parts.Followers(), quorum.Size(l.Replicas())
	return !f.Ready && 1+f.Attached < need && l.View.Present(l.Self.Node) >= need
}
