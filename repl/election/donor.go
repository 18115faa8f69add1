package election

import (
	"slices"
	"time"

	"baton/store/record"
)

// A corrupt log may be newer than every intact log, and still have a readable
// tail. Its node then stands as a candidate once more, as a donor: it leads without
// serving clients until the intact logs have caught up, and resigns. The donor's
// log is complete, so this is as safe as a leader with undetected corruption.

// donorTimeouts is how long a donor leads while no follower makes progress, in
// election timeouts.
const donorTimeouts = 5

// donation tracks the attempts of a node with a corrupt log to pass its tail to other nodes.
type donation struct {
	tried    record.LogEnd   // the newest intact log at the last attempt
	flushed  record.Position // last value of Followers.Flushed, to detect progress
	deadline time.Time
}

// offerTail makes this node a donor if the election in the view is blocked and the node can help.
// It reports whether it did. There is one attempt for each state of the newest intact log.
func (l *Loop) offerTail() bool {
	s, c := &l.Self, l.View.Cluster
	if s.DamagedAt == 0 || s.Donor || s.Loss != (record.Loss{}) || !l.View.Connected || c.Phase != PhaseSealing || s.SealedHere != c.Epoch {
		return false
	}
	voters := l.View.voters()
	sealed := sealedFor(voters, c)
	win, _, ok := c.pickWinner(sealed)
	if ok || win.Node == "" || len(sealed) < len(voters) || win.logEnd().Position < s.DamagedAt || win.logEnd() == l.donation.tried {
		return false
	}
	if !slices.ContainsFunc(sealed, func(m Member) bool { return m.Node == s.Node }) || !win.logEnd().Before(s.logEnd()) {
		return false
	}
	s.Donor, s.Ineligible, l.donation = true, "", donation{tried: win.logEnd()}
	return true
}

// endDonation makes a donor resign when its followers have its whole log, or
// have stopped making progress. It reports whether it did.
func (l *Loop) endDonation() bool {
	s, d, now := &l.Self, &l.donation, l.host.Now()
	if !s.Donor || s.Leading == 0 {
		return false
	}
	if d.deadline.IsZero() || s.Followers.Flushed > d.flushed {
		d.flushed, d.deadline = s.Followers.Flushed, now.Add(donorTimeouts*l.timeout)
	}
	if done := s.Ready && s.Followers.Complete >= l.View.CountVoters(s.Node); !done && now.Before(d.deadline) {
		return false
	}
	l.resignDamaged()
	return true
}
