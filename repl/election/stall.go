package election

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"baton/repl/stall"
	"baton/store/record"
)

// This file holds the rules of the section "Stalled leaders" in the package comment.

// sitOutTimeouts is how long, in election timeouts, an election waits for the seals that it needs to
// exclude a stalled node.
const sitOutTimeouts = 2

// Stall records that a node has lost its leadership while it made no progress. The zero value means
// that it has not.
type Stall struct {
	Epoch record.Epoch // epoch that the node led
	Count int          // leaders that had stalled since the last confirmed send, including this one
}

// isCurrent reports whether no later leader has confirmed a send. confirmed is the newest epoch in
// which a send was confirmed.
func (s Stall) isCurrent(confirmed record.Epoch) bool { return s.Count > 0 && s.Epoch >= confirmed }

// newestConfirmed returns the newest epoch in which this node or a running node has confirmed a send.
func newestConfirmed(v View, s Self) record.Epoch {
	epoch := s.Confirmed
	for _, m := range v.Members {
		epoch = max(epoch, m.Confirmed)
	}
	return epoch
}

// countStalls returns the number of leaders that have stalled since a send was last confirmed.
// Each Stall.Count includes the earlier stalls, so the highest count is the total.
func countStalls(v View, s Self) int {
	confirmed := newestConfirmed(v, s)
	count := 0
	if s.Stall.isCurrent(confirmed) {
		count = s.Stall.Count
	}
	for _, m := range v.Members {
		if m.Stall.isCurrent(confirmed) {
			count = max(count, m.Stall.Count)
		}
	}
	return count
}

// FollowsStall reports whether a leader has stalled, and no later leader has confirmed a send.
func (l *Loop) FollowsStall() bool { return countStalls(l.View, l.Self) > 0 }

// stallDetectors measure the stall of one leadership while other voters could take over. ZooKeeper lists a
// dead process until its session expires, so a voter shows that it runs by being connected or by suspecting
// the leader. A voter that the leader refuses does neither. It counts with a time limit that exceeds the
// usual session timeouts.
type stallDetectors struct {
	running *stall.Detector
	listed  *stall.Detector
}

// stallInterval returns the longest time between two observations of the leader's progress.
func (l *Loop) stallInterval() time.Duration { return min(l.timeout, time.Second) / 2 }

// checkProgress sets Self.Stalled if the leader has made no progress for too long while a quorum of other
// voters could take over; see stallDetectors. It also updates Self.Confirmed, and clears Self.Stall once a
// later leader has confirmed a send.
func (l *Loop) checkProgress(now time.Time) {
	s := &l.Self
	s.Stalled = ""
	if s.Followers.Confirmed {
		s.Confirmed = s.Leading
	}
	if !s.Stall.isCurrent(newestConfirmed(l.View, *s)) {
		s.Stall = Stall{}
	}
	if !s.isLeading() || s.Donor {
		return
	}

	l.detectStall(now)
}

// detectStall passes the leader's progress to both stall detectors. It sets Self.Stalled if a detector has
// reached its limit and the voters that it counts can elect another leader.
func (l *Loop) detectStall(now time.Time) {
	s := &l.Self
	if l.stalls == nil {
		l.stalls = &stallDetectors{
			running: stall.NewDetector(l.stallInterval()),
			listed:  stall.NewDetector(l.stallInterval()),
		}
	}
	limit := stall.Limit(l.timeout, countStalls(l.View, *s))
	listedLimit := stall.MaxLimit(l.timeout)
	if !s.Ready { // a quorum of the listed voters has just elected this node
		listedLimit = limit
	}

	running, listed := l.successors()
	runningCanElect := l.View.Cluster.hasQuorum(running)
	listedCanElect := l.View.Cluster.hasQuorum(listed)
	withRunning := l.stalls.running.Observe(now, s.Followers.Progress, runningCanElect)
	withListed := l.stalls.listed.Observe(now, s.Followers.Progress, listedCanElect)
	switch {
	case withRunning >= limit && runningCanElect:
		s.Stalled = describeStall(*s, limit)
	case withListed >= listedLimit && listedCanElect:
		s.Stalled = describeStall(*s, listedLimit)
	}
}

// describeStall returns the reason why a leader resigns after it has made no progress for the time limit.
func describeStall(s Self, limit time.Duration) string {
	progress := s.Followers.Progress
	symptom := "its records are not committed, although the other members connect to it"
	switch {
	case !progress.Uncommitted():
		symptom = "its log is committed, but clients receive no receipts"
	case len(progress.Followers) < progress.Required:
		symptom = "the other members are running but do not connect to it"
	}
	return fmt.Sprintf("%s has made no progress for %s: %s", s.Node, limit, symptom)
}

// successors returns the other voters that could take over: those that are known to run, and all that
// ZooKeeper lists. There are none while ZooKeeper is unreachable.
func (l *Loop) successors() (running, listed []Member) {
	if !l.View.Connected {
		return nil, nil
	}
	followers := l.Self.Followers.Progress.Followers
	for _, m := range l.View.voters() {
		i := slices.IndexFunc(followers, func(f stall.Follower) bool { return f.Node == m.Node })
		connected := i >= 0
		backlogged := connected && followers[i].Backlogged
		if m.Node == l.Self.Node || m.Unhealthy || backlogged {
			continue
		}
		listed = append(listed, m)
		suspectsLeader := m.Suspect == l.Self.Leading
		if connected || suspectsLeader {
			running = append(running, m)
		}
	}
	return running, listed
}

// recordStall sets Self.Stall if the leadership that is ending has stalled. That includes a leader whose
// followers replace it while it waits for their acks.
func (l *Loop) recordStall() {
	s := &l.Self
	followers := l.host.Followers()
	if followers.Confirmed {
		s.Confirmed = s.Leading
	}
	if s.Stalled != "" {
		l.host.ReportResignation(s.Stalled)
	}
	waitsForAcks := followers.Progress.Uncommitted() && followers.Progress.Required > 0
	stalled := s.Stalled != "" || (waitsForAcks && !s.Donor)
	if stalled {
		s.Stall = Stall{Epoch: s.Leading, Count: countStalls(l.View, *s) + 1}
	}
	l.stalls = nil
}

// backsOff reports whether the followers must delay the election that would replace a running leader.
// The delay equals the extension of the leader's own time limit.
func (e *Elector) backsOff(v View, s Self) bool {
	leader, listed := v.findMember(v.Cluster.Leader)
	resigned := leader.Suspect == v.Cluster.Epoch // a leader that has resigned suspects itself
	if !listed || resigned {
		return false
	}
	timeout := e.cfg.ElectionTimeout
	const noStalls = 0
	extendedLimit := stall.Limit(timeout, countStalls(v, s))
	delay := extendedLimit - stall.Limit(timeout, noStalls)
	return !e.heldFor("backoff", timerKey(v), delay)
}

// pickWithoutStalled repeats the choice of the winner without the voters that sit out. Neither their
// logs nor their seals count, so the result is as safe as that of an election that they have missed.
// The caller passes the winner among all sealed voters, which is returned if the others cannot elect.
// decided is false while the election waits for more seals.
func (e *Elector) pickWithoutStalled(v View, s Self, overall Member) (winner Member, decided bool) {
	electorate := v.electorate(newestConfirmed(v, s))
	sealed := sealedFor(electorate, v.Cluster)
	winner, _, ok := v.pickWinner(sealed)
	if ok {
		return winner, true
	}
	awaitsSeals := len(sealed) < len(electorate)
	if awaitsSeals && !e.heldFor("sit out", timerKey(v), sitOutTimeouts*e.cfg.ElectionTimeout) {
		return Member{}, false
	}
	return overall, true
}

// electorate returns the voters that have sealed the current election or can still seal it, without
// those that sit out. A stalled voter sits out if the rest is a quorum, starting with the one that
// stalled last. A stalled voter that remains loses every tie. The target of a transfer never sits out.
func (v View) electorate(confirmed record.Epoch) []Member {
	c := v.Cluster
	eligible := slices.DeleteFunc(v.voters(), func(m Member) bool { return !m.canSeal(c) })
	var stalled []Member
	for i, m := range eligible {
		if m.Stall.isCurrent(confirmed) && m.Node != c.Prefer {
			eligible[i].Weight = math.MinInt32 // the lowest weight loses every tie
			stalled = append(stalled, m)
		}
	}
	slices.SortFunc(stalled, func(a, b Member) int { return cmp.Compare(b.Stall.Epoch, a.Stall.Epoch) })
	for _, excluded := range stalled {
		rest := slices.DeleteFunc(slices.Clone(eligible), func(m Member) bool { return m.Node == excluded.Node })
		if c.hasQuorum(rest) {
			eligible = rest
		}
	}
	return eligible
}
