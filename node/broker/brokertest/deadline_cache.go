package brokertest

import (
	"math"
	"sync"

	"baton/store/index"
)

// scansBeforeCaching is the number of scans of an unchanged index after which its earliest deadline is cached.
// The search for that deadline skips all removed keys, so it must not follow each change.
const scansBeforeCaching = 16

// A deadlineCache holds the earliest deadline of an index that has not changed for a while. The scheduler scans the
// index four times in each virtual second. Without the cache, those scans dominate a test that sleeps for hours.
type deadlineCache struct {
	mu       sync.Mutex
	changing bool
	scans    int   // scans since the last change
	earliest int64 // Unix milliseconds; 0 if unknown
}

// reset discards the cached deadline. Call it with true before a change of the index, and with false afterwards.
func (c *deadlineCache) reset(changing bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.changing = changing
	c.scans = 0
	c.earliest = 0
}

// noneUpTo reports whether the index is known to have no deadline up to t, in Unix milliseconds.
func (c *deadlineCache) noneUpTo(t int64, ix *index.Index) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.scans++
	if c.scans == scansBeforeCaching && !c.changing {
		first, err := ix.DueBefore(math.MaxInt64, index.Due{}, 1, func(string) bool { return true })
		switch {
		case len(first) > 0:
			c.earliest = first[0].Deadline
		case err == nil:
			c.earliest = math.MaxInt64
		}
	}
	return c.earliest != 0 && t < c.earliest
}
