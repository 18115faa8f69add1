package election

import (
	"slices"
	"time"

	"baton/store/record"
)

// A corrupt log may be newer than every intact log and still have a readable tail. The node with
// that log may then be elected as a donor. A donor leads without serving clients, and resigns when
// the intact logs have caught up. Its log is complete, so this is as safe as a leader with
// undetected corruption.

// donorTimeouts is the number of election timeouts after which a donor resigns if no follower makes
// progress.
const donorTimeouts = 5

// donation tracks a node's attempts to replicate the readable tail of its corrupt log.
type donation struct {
	tried    record.LogEnd   // the newest intact log at the last attempt
	flushed  record.Position // last value of Followers.Flushed, to detect progress
	deadline time.Time
}

// tryBecomeDonor makes this node a donor if its corrupt log can unblock the election, and reports
// whether it did. It tries again only after the newest intact log has changed.
func (l *Loop) tryBecomeDonor() bool {
	s := &l.Self
	c := l.View.Cluster
	onlyCorrupt := s.DamagedAt != 0 && s.Loss == (record.Loss{})
	if !onlyCorrupt || s.Donor {
		return false
	}
	inElection := l.View.Connected && c.Phase == PhaseSealing && s.SealedHere == c.Epoch
	if !inElection {
		return false
	}

	intactEnd, blocked := l.View.blockedElection(s.Node)
	if !blocked {
		return false
	}
	if intactEnd == l.donation.tried {
		return false
	}
	// The other nodes need only the records after intactEnd, so the corruption must start before it.
	tailReadable := intactEnd.Position >= s.DamagedAt
	hasNewerLog := intactEnd.Before(s.logEnd())
	if !tailReadable || !hasNewerLog {
		return false
	}

	s.Donor = true
	s.Ineligible = ""
	l.donation = donation{tried: intactEnd}
	return true
}

// blockedElection reports whether the election has an intact log but no safe winner, although all running
// voters have sealed, including the node self. If so, it returns the end of the newest intact log.
func (v View) blockedElection(self string) (intactEnd record.LogEnd, blocked bool) {
	voters := v.voters()
	sealed := sealedFor(voters, v.Cluster)
	best, _, electable := v.pickWinner(sealed) // also returns a best candidate that is not safe to elect
	hasIntactLog := best.Node != ""
	if electable || !hasIntactLog {
		return record.LogEnd{}, false
	}
	allSealed := len(sealed) >= len(voters)
	selfSealed := slices.ContainsFunc(sealed, func(m Member) bool { return m.Node == self })
	if !allSealed || !selfSealed {
		return record.LogEnd{}, false
	}
	return best.logEnd(), true
}

// endDonation makes a donor resign when its followers have its whole log, or
// have stopped making progress. It reports whether it did.
func (l *Loop) endDonation() bool {
	s := &l.Self
	d := &l.donation
	now := l.host.Now()
	if !s.Donor || !s.isLeading() {
		return false
	}
	justStarted := d.deadline.IsZero()
	madeProgress := s.Followers.Flushed > d.flushed
	if justStarted || madeProgress {
		d.flushed = s.Followers.Flushed
		d.deadline = now.Add(donorTimeouts * l.timeout)
	}
	logCopied := s.Ready && s.Followers.Complete >= l.View.CountVoters(s.Node)
	if !logCopied && now.Before(d.deadline) {
		return false
	}
	l.resignDamaged()
	return true
}
