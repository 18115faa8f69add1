// Package groupcommit decides which proposals the leader delays, so that several share one write,
// one frame and one fsync on each node. It has no clock and starts no goroutines.
//
// Producers whose messages are confirmed together send their next messages at slightly different
// times. Writing the first message immediately would use a whole replication round for one message.
// A group therefore waits until it has as many proposals as were recently outstanding. After
// repeated timeouts, the group waits for half as many, so that two groups alternate. If those waits
// also time out, proposals are not delayed. PostgreSQL's commit_delay and commit_siblings apply the
// same idea with fixed numbers.
//
// With too few proposals for such groups, a proposal that no client waits for can still share the write of
// the next one. A send and the acknowledgement of the previous message then need one replication round, not two.
package groupcommit

import "time"

// MaxDelay is the longest time for which a group waits after its first proposal.
const MaxDelay = 1500 * time.Microsecond

const (
	minSiblings = 8        // proposals are delayed only if at least this many are outstanding
	maxBytes    = 32 << 10 // a group of this many bytes is written immediately
	period      = 8        // number of groups in one measurement period
	maxBackoff  = 1024
)

// Group counts the proposals delayed for the next write. The zero value is ready to use.
type Group struct {
	count, bytes int
	deferred     bool // the group holds only proposals that no client waits for; see AddDeferrable

	peak, lastPeak int // maximum outstanding proposals in the current and the previous period
	groups         int // groups completed in the current period

	fullBackoff  backoff // backoff for waiting for a full group, counted in groups
	halfBackoff  backoff // backoff for waiting for half a group, counted in proposals
	deferBackoff backoff // backoff for waiting for an awaited proposal, counted in deferrable proposals

	halfFullAt  time.Time     // time at which the group became half full
	lastAwaited time.Time     // time of the latest proposal that a client waited for
	lastLatency time.Duration // latest commit latency
}

// backoff suspends a strategy for exponentially longer periods while it keeps failing.
type backoff struct {
	skip int // remaining attempts to skip
	next int // attempts to skip after the next failure
}

// recordFailure suspends the strategy, and about doubles the suspension after the next failure.
func (b *backoff) recordFailure() {
	b.skip = b.next
	b.next = min(2*b.next+minSiblings, maxBackoff)
}

// recordSuccess shortens the suspension after the next failure by one eighth.
func (b *backoff) recordSuccess() { b.next = b.next * 7 / 8 }

// targetSize returns the number of proposals that completes the group, and the backoff of the
// strategy that chose this number.
func (g *Group) targetSize() (int, *backoff) {
	recentPeak := max(g.peak, g.lastPeak)
	switch {
	case recentPeak < minSiblings:
		return 1, &g.halfBackoff
	case g.fullBackoff.skip > 0: // waiting for a full group is suspended
		return recentPeak / 2, &g.halfBackoff
	default:
		return recentPeak, &g.fullBackoff
	}
}

func (g *Group) Len() int { return g.count }

// Add adds a proposal of the given size in bytes and reports whether to delay the write. The
// outstanding count includes this proposal. If Add returns false, the group is reset and the caller
// must write all delayed proposals.
func (g *Group) Add(size, outstanding int, now time.Time) (wait bool) {
	g.lastAwaited = now
	if g.deferred {
		g.deferBackoff.recordSuccess()
	}
	return g.add(size, outstanding, now)
}

// AddDeferrable is like Add, for a proposal that no client waits for. It also delays the write if an awaited
// proposal is likely to follow within MaxDelay.
func (g *Group) AddDeferrable(size, outstanding int, now time.Time) (wait bool) {
	formsGroups := max(outstanding, g.peak, g.lastPeak) >= minSiblings
	expectsAwaited := now.Sub(g.lastAwaited) <= g.lastLatency+MaxDelay
	if formsGroups || !expectsAwaited || g.bytes+size >= maxBytes {
		return g.add(size, outstanding, now)
	}
	if g.deferBackoff.skip > 0 {
		g.deferBackoff.skip--
		return g.add(size, outstanding, now)
	}
	g.deferred = true
	g.count++
	g.bytes += size
	return true
}

// add adds a proposal that is not deferred. Such a proposal ends the wait of the deferred ones.
func (g *Group) add(size, outstanding int, now time.Time) (wait bool) {
	if g.deferred {
		g.peak = max(g.peak, outstanding-g.count) // deferred proposals must not start group commit
		g.reset()
		return false
	}
	g.count++
	g.bytes += size
	g.peak = max(g.peak, outstanding)
	target, strategy := g.targetSize()
	if g.count <= target/2 {
		g.halfFullAt = now
	}
	awaitsFullGroup := strategy == &g.fullBackoff
	switch {
	case size >= maxBytes: // a large proposal gains little from a delay
		g.halfBackoff.skip = max(g.halfBackoff.skip, minSiblings)
	case g.halfBackoff.skip > 0: // all delays are suspended
		g.halfBackoff.skip--
	case g.count < target && g.bytes < maxBytes:
		return true
	case awaitsFullGroup && now.Sub(g.halfFullAt) > g.lastLatency:
		// The wait took longer than committing half the group.
		strategy.recordFailure()
	case g.count > 1: // the delay has combined several proposals
		strategy.recordSuccess()
		g.fullBackoff.skip = max(g.fullBackoff.skip-1, 0)
	}
	g.reset()
	return false
}

// Committed records the latency of the latest commit. Add counts a longer wait for the second half
// of a group as a failure.
func (g *Group) Committed(latency time.Duration) { g.lastLatency = latency }

// Expire resets a group that has waited for MaxDelay. It lowers the expected group size to the
// given number of outstanding proposals. The expiry of deferred proposals affects only AddDeferrable.
func (g *Group) Expire(outstanding int) {
	if g.deferred {
		// If nothing else is outstanding, the producer may have waited for these proposals, as it does
		// when it closes a consumer before its next send.
		if outstanding <= g.count {
			g.deferBackoff.recordFailure()
		}
		g.reset()
		return
	}
	_, strategy := g.targetSize()
	strategy.recordFailure()
	g.peak = outstanding
	g.lastPeak = 0
	g.reset()
}

// reset empties the group. After every period groups, it also starts a new measurement period.
func (g *Group) reset() {
	g.count = 0
	g.bytes = 0
	g.deferred = false
	g.groups++
	if g.groups == period {
		g.groups = 0
		g.lastPeak = g.peak
		g.peak = 0
	}
}
