// Package health judges whether a node that leads can serve, and whether others
// could in its place. It is pure: a Judge is shown what the node sees, every now
// and then, and says what to do. Three things end the service of a node that
// lives: a disk that stands still, a disk that is full, and a network that has cut
// the node off from everybody.
//
// To give way costs clients a failover, so it must help: only a leader that a
// quorum of well members can do without gives way. When all are as bad, nothing
// moves. A disk is not called still because the machine is busy: time counts only
// while the node itself ran, and a call that others outpace gets three times as
// long.
package health

import (
	"time"

	"baton/store/record"
)

// Config of a Judge.
type Config struct {
	// ElectionTimeout is how long clients may be without service before
	// something is done about it.
	ElectionTimeout time.Duration
}

// Sight is what a node sees at one moment. Followers show Call and Full alone.
type Sight struct {
	Call uint64 // number of the call to the disk that is under way for longest, 0 = none
	Full bool   // the disk has no room for messages

	Leads          bool
	Quorum         int  // members that make one
	Succeeded      bool // ZooKeeper shows a later epoch
	Commit, Append record.Position
	Others         []Other   // the other voters
	Confirmed      time.Time // when ZooKeeper last was asked and took a write afterwards
}

// Other is another voter.
type Other struct {
	Node          string
	Fit           bool            // ZooKeeper shows it, with no reason why it had better not lead
	Attached      bool            // to this leader
	Sent, Flushed record.Position // while it is; Flushed is 0 until it has told
}

// Verdict is what to do now.
type Verdict struct {
	Still time.Duration // how long the disk has not finished a call; 0 = it does
	Full  bool          // the disk has been full, and not for a moment

	Resign   bool   // others can serve: stop at once
	HandOver string // the same in good order, to this node; "" = no
	// Ask: find out whether ZooKeeper takes a write. The leader hears no quorum.
	Ask bool
	// Close: others may serve, and nobody could tell this node. Clients must not
	// be kept until a quorum is heard again.
	Close bool
}

// Judge remembers what it saw. It has one owner.
type Judge struct {
	cfg Config
	at  time.Time // of the last look

	call   uint64
	still  spell // the disk does not finish call
	full   spell
	room   spell // the disk has had room again
	isFull bool

	commit  progress            // while this node leads
	flushed map[string]progress // by others, meanwhile
	alone   time.Time           // no quorum is heard since; zero = one is
}

// spell is how long something has been so, as far as the node saw.
type spell struct{ lasts time.Duration }

func (s *spell) add(so bool, d time.Duration) {
	if so {
		s.lasts += d
	} else {
		s.lasts = 0
	}
}

// progress is a position, and for how long it has been the same.
type progress struct {
	at   record.Position
	same spell
}

func (p *progress) see(at record.Position, d time.Duration) {
	p.same.add(at == p.at, d)
	p.at = at
}

// New returns a judge that has seen nothing.
func New(cfg Config) *Judge { return &Judge{cfg: cfg, flushed: map[string]progress{}} }

// Every is how often the judge wants to look.
func (j *Judge) Every() time.Duration { return j.cfg.ElectionTimeout / 8 }

const (
	outpaced   = 3  // times an election timeout that a disk may take while commits go on
	roomProven = 10 // election timeouts for which a disk must have room to count as well again
)

// Look judges what is seen now.
func (j *Judge) Look(now time.Time, s Sight) Verdict {
	passed := j.passed(now)
	same := s.Call != 0 && s.Call == j.call
	j.call = s.Call
	j.still.add(same, passed)
	j.full.add(s.Full, passed)
	j.room.add(!s.Full, passed)
	if j.full.lasts >= j.cfg.ElectionTimeout/2 {
		j.isFull = true
	} else if j.room.lasts >= roomProven*j.cfg.ElectionTimeout {
		j.isFull = false
	}
	v := Verdict{Still: j.still.lasts, Full: j.isFull}
	if !s.Leads {
		j.alone, j.commit, j.flushed = time.Time{}, progress{}, map[string]progress{}
		return v
	}
	j.follow(s, passed)
	j.disk(s, &v)
	j.network(now, s, &v)
	return v
}

// passed is the time since the last look, or as much of it as this process
// surely ran: one that was stopped, or got no processor, cannot say what the disk
// did meanwhile.
func (j *Judge) passed(now time.Time) time.Duration {
	d := now.Sub(j.at)
	if j.at.IsZero() {
		d = 0
	}
	j.at = now
	return min(d, 2*j.Every())
}

// follow sees who moves. All that counts is the last election timeout: what went
// on when the disk began to stand still may have ended because of it.
func (j *Judge) follow(s Sight, passed time.Duration) {
	j.commit.see(s.Commit, passed)
	for _, o := range s.Others {
		p := j.flushed[o.Node]
		if o.Flushed == 0 {
			o.Flushed = p.at
		}
		p.see(o.Flushed, passed)
		j.flushed[o.Node] = p
	}
}

// stands says that a position has not moved for an election timeout.
func (j *Judge) stands(p progress) bool { return p.same.lasts >= j.cfg.ElectionTimeout }

// disk says whether to give way because of the disk.
func (j *Judge) disk(s Sight, v *Verdict) {
	if s.Succeeded && j.still.lasts >= j.cfg.ElectionTimeout {
		v.Resign = true // whoever should end this leadership waits for the disk
		return
	}
	limit := j.cfg.ElectionTimeout
	stuck := j.stands(j.commit)
	well, successor := j.well(s, stuck)
	if well < s.Quorum {
		return
	}
	if !stuck {
		limit *= outpaced
	}
	switch {
	case j.still.lasts >= limit:
		v.Resign = true
	case j.full.lasts >= j.cfg.ElectionTimeout && stuck && s.Append > s.Commit:
		v.Resign = true // it cannot even write what it has accepted
	case j.full.lasts >= j.cfg.ElectionTimeout:
		v.HandOver = successor
	}
}

// well counts the others that could serve without this node, and names one that
// could take over. Their disks have what was sent to them, or get on with it. One
// that is not attached may be so because this node's disk keeps whoever should send
// to it: it counts while nothing is committed anyway.
func (j *Judge) well(s Sight, stuck bool) (count int, successor string) {
	for _, o := range s.Others {
		able := o.Attached && (o.Flushed >= o.Sent || !j.stands(j.flushed[o.Node]))
		if !o.Fit || !able && (o.Attached || !stuck) {
			continue
		}
		count++
		if able && successor == "" {
			successor = o.Node
		}
	}
	return count, successor
}

// network says whether clients have to be let go because others may serve and
// nobody could tell. As long as ZooKeeper takes writes of this node it would hear
// of another leader.
func (j *Judge) network(now time.Time, s Sight, v *Verdict) {
	heard := 1
	for _, o := range s.Others {
		if o.Attached {
			heard++
		}
	}
	if heard >= s.Quorum {
		j.alone = time.Time{}
		return
	}
	if j.alone.IsZero() {
		j.alone = now
	}
	v.Ask = true
	patience := j.cfg.ElectionTimeout / 2
	since := j.alone
	if s.Confirmed.After(since) {
		since = s.Confirmed
		patience += j.cfg.ElectionTimeout // it is asked once in so long
	}
	v.Close = now.Sub(since) >= patience
}
