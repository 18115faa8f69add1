// Package groupcommit decides which proposals of a leader wait a moment for others, to
// share a write, a frame and a sync on each node. It has no clock and no goroutine.
//
// Producers that are answered together come back one by one. If the first is written at
// once it takes a whole round for itself, which costs as much as one for all. So a group
// waits until it has half as many proposals as were outstanding lately: one half is then
// replicated while the other is answered and comes back. PostgreSQL's commit_delay and
// commit_siblings are the same idea, with fixed numbers.
package groupcommit

import "time"

// MaxDelay is how long after its first proposal a group expires.
const MaxDelay = 1500 * time.Microsecond

const (
	minSiblings = 8        // outstanding proposals; fewer never wait
	maxBytes    = 32 << 10 // of a group that waits: more is worth a round
	period      = 8        // groups; "lately" is this period and the last
	maxBackoff  = 1024     // proposals
)

// Group is the proposals that wait. The zero Group is empty and expects nobody.
type Group struct {
	count, bytes int

	peak, lastPeak int // most outstanding proposals, in this period and the last
	groups         int // of this period

	// Where waiting is in vain again and again it is tried ever more seldom.
	backoff int // doubles when a group expires, and shrinks when one is filled
	skip    int // proposals that are yet to go without waiting
}

// Len is how many proposals wait.
func (g *Group) Len() int { return g.count }

// Add takes a proposal of size bytes; outstanding is how many are not committed, with this
// one. If it is not to wait all are to be written, and the group is empty again.
func (g *Group) Add(size, outstanding int) (wait bool) {
	g.count++
	g.bytes += size
	g.peak = max(g.peak, outstanding)
	switch lately := max(g.peak, g.lastPeak); {
	case size >= maxBytes: // somebody makes groups of their own, and what is left of those is small
		g.skip = max(g.skip, minSiblings)
	case g.skip > 0:
		g.skip--
	case lately >= minSiblings && g.count < lately/2 && g.bytes < maxBytes:
		return true
	case g.count > 1:
		g.backoff = g.backoff * 7 / 8
	}
	g.reset()
	return false
}

// Expire empties a group that has waited for MaxDelay. No more proposals are expected
// from then on than are outstanding now.
func (g *Group) Expire(outstanding int) {
	g.peak, g.lastPeak = outstanding, 0
	g.skip, g.backoff = g.backoff, min(2*g.backoff+minSiblings, maxBackoff)
	g.reset()
}

func (g *Group) reset() {
	g.count, g.bytes = 0, 0
	if g.groups++; g.groups == period {
		g.groups, g.peak, g.lastPeak = 0, 0, g.peak
	}
}
