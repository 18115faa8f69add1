// Package groupcommit decides which proposals of a leader wait a moment for others, to
// share a write, a frame and a sync on each node. It has no clock and no goroutine.
//
// Producers that are answered together come back one by one. If the first is written at
// once it takes a whole round for itself, which costs as much as one for all. So a group
// waits until it has as many proposals as were outstanding lately. Where that is in vain,
// since not all come back in step, it waits for half as many: one half is then replicated
// while the other is answered. Where that is in vain too, nobody waits. PostgreSQL's
// commit_delay and commit_siblings are the same idea, with fixed numbers.
package groupcommit

import "time"

// MaxDelay is how long after its first proposal a group expires.
const MaxDelay = 1500 * time.Microsecond

const (
	minSiblings = 8        // outstanding proposals; fewer never wait
	maxBytes    = 32 << 10 // of a group that waits: more is worth a round
	period      = 8        // groups; "lately" is this period and the last
	maxBackoff  = 1024
)

// Group is the proposals that wait. The zero Group is empty and expects nobody.
type Group struct {
	count, bytes int

	peak, lastPeak int // most outstanding proposals, in this period and the last
	groups         int // of this period

	whole backoff // of waiting for all, in groups
	half  backoff // of waiting at all, in proposals

	halfFull time.Time     // when the group was
	round    time.Duration // see Committed
}

// backoff has something tried ever more seldom that fails again and again.
type backoff struct {
	skip int // times that it is not tried
	next int // skip after the next failure
}

func (b *backoff) failed() { b.skip, b.next = b.next, min(2*b.next+minSiblings, maxBackoff) }

func (b *backoff) worked() { b.next = b.next * 7 / 8 }

// aim is how many proposals fill the group, and the backoff of waiting for so many.
func (g *Group) aim() (int, *backoff) {
	switch lately := max(g.peak, g.lastPeak); {
	case lately < minSiblings:
		return 1, &g.half
	case g.whole.skip > 0:
		return lately / 2, &g.half
	default:
		return lately, &g.whole
	}
}

// Len is how many proposals wait.
func (g *Group) Len() int { return g.count }

// Add takes a proposal of size bytes; outstanding is how many are not committed, with this
// one. If it is not to wait all are to be written, and the group is empty again.
func (g *Group) Add(size, outstanding int, now time.Time) (wait bool) {
	g.count++
	g.bytes += size
	g.peak = max(g.peak, outstanding)
	full, trial := g.aim()
	if g.count <= full/2 {
		g.halfFull = now
	}
	switch {
	case size >= maxBytes: // somebody makes groups of their own, and what is left of those is small
		g.half.skip = max(g.half.skip, minSiblings)
	case g.half.skip > 0:
		g.half.skip--
	case g.count < full && g.bytes < maxBytes:
		return true
	case trial == &g.whole && now.Sub(g.halfFull) > g.round: // the first half would be answered by now
		trial.failed()
	case g.count > 1:
		trial.worked()
		g.whole.skip = max(g.whole.skip-1, 0)
	}
	g.reset()
	return false
}

// Committed tells how long the newest proposal that is committed has taken. The slowest
// producer shall not hold up the others for longer than that.
func (g *Group) Committed(took time.Duration) { g.round = took }

// Expire empties a group that has waited for MaxDelay. No more proposals are expected
// from then on than are outstanding now.
func (g *Group) Expire(outstanding int) {
	_, trial := g.aim()
	trial.failed()
	g.peak, g.lastPeak = outstanding, 0
	g.reset()
}

func (g *Group) reset() {
	g.count, g.bytes = 0, 0
	if g.groups++; g.groups == period {
		g.groups, g.peak, g.lastPeak = 0, 0, g.peak
	}
}
