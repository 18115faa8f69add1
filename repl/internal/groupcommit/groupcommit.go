// Package groupcommit decides which proposals the leader delays, so that several share one write,
// one frame and one fsync on each node. It has no clock and starts no goroutines.
//
// Producers whose messages are confirmed together send their next messages at slightly different
// times. Writing the first message immediately would use a whole replication round for one message.
// A group therefore waits until it has as many proposals as were recently outstanding. After
// repeated timeouts, the group waits for half as many, so that two groups alternate. If those waits
// also time out, proposals are not delayed. PostgreSQL's commit_delay and commit_siblings apply the
// same idea with fixed numbers.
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

	peak, lastPeak int // maximum outstanding proposals in the current and the previous period
	groups         int // groups completed in the current period

	full backoff // backoff for waiting for a full group, counted in groups
	half backoff // backoff for waiting for half a group, counted in proposals

	halfFull    time.Time     // time at which the group became half full
	lastLatency time.Duration // latest commit latency
}

// backoff suspends a strategy for exponentially longer periods while it keeps failing.
type backoff struct {
	skip int // remaining attempts to skip
	next int // attempts to skip after the next failure
}

func (b *backoff) recordFailure() {
	b.skip = b.next
	b.next = min(2*b.next+minSiblings, maxBackoff)
}

func (b *backoff) recordSuccess() { b.next = b.next * 7 / 8 }

// targetSize returns the number of proposals that completes the group, and the backoff of the
// strategy that chose this number.
func (g *Group) targetSize() (int, *backoff) {
	lately := max(g.peak, g.lastPeak)
	switch {
	case lately < minSiblings:
		return 1, &g.half
	case g.full.skip > 0:
		return lately / 2, &g.half
	default:
		return lately, &g.full
	}
}

func (g *Group) Len() int { return g.count }

// Add adds a proposal of the given size in bytes and reports whether to delay the write. The
// outstanding count includes this proposal. If Add returns false, the group is reset and the caller
// must write all delayed proposals.
func (g *Group) Add(size, outstanding int, now time.Time) (wait bool) {
	g.count++
	g.bytes += size
	g.peak = max(g.peak, outstanding)
	full, trial := g.targetSize()
	if g.count <= full/2 {
		g.halfFull = now
	}
	switch {
	case size >= maxBytes: // a large proposal gains little from a delay
		g.half.skip = max(g.half.skip, minSiblings)
	case g.half.skip > 0:
		g.half.skip--
	case g.count < full && g.bytes < maxBytes:
		return true
	case trial == &g.full && now.Sub(g.halfFull) > g.lastLatency: // the wait took longer than committing half the group
		trial.recordFailure()
	case g.count > 1:
		trial.recordSuccess()
		g.full.skip = max(g.full.skip-1, 0)
	}
	g.reset()
	return false
}

// Committed records the latency of the latest commit. Add counts a longer wait for the second half
// of a group as a failure.
func (g *Group) Committed(took time.Duration) { g.lastLatency = took }

// Expire resets a group that has waited for MaxDelay. It lowers the expected group size to the
// given number of outstanding proposals.
func (g *Group) Expire(outstanding int) {
	_, trial := g.targetSize()
	trial.recordFailure()
	g.peak = outstanding
	g.lastPeak = 0
	g.reset()
}

func (g *Group) reset() {
	g.count = 0
	g.bytes = 0
	g.groups++
	if g.groups == period {
		g.groups = 0
		g.lastPeak = g.peak
		g.peak = 0
	}
}
