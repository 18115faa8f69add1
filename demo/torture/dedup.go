package torture

import (
	"sync"

	"baton/demo/history"
)

// dedupCount returns the number of deduplication IDs that the nodes retain, for a load in messages
// per second. The window covers only a few seconds of load, because retained IDs prevent the
// compaction of their segments.
func dedupCount(rate float64) int { return max(600, int(6*rate)) }

// dedupBudget keeps the ID of every send that may be retried within the nodes' deduplication
// window. It refuses new IDs while an unresolved send is half a window old. The other half covers
// IDs that were issued earlier but are stored later. It is safe for concurrent use.
type dedupBudget struct {
	window int // number of IDs that the nodes retain

	mu         sync.Mutex               // mu guards the fields below
	issued     int                      // upper bound for the number of IDs stored so far
	unresolved map[*history.Message]int // value of issued before each unresolved send
}

func newDedupBudget(window int) *dedupBudget {
	return &dedupBudget{window: window, unresolved: map[*history.Message]int{}}
}

// reserve reports whether a message may have a deduplication ID. The caller must call release after
// the last attempt to send the message. reserve refuses while an unresolved send is half a window old,
// because the nodes could otherwise forget the ID of that send before its retry.
func (b *dedupBudget) reserve(m *history.Message) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, issuedBefore := range b.unresolved {
		if b.issued-issuedBefore >= b.window/2 {
			return false
		}
	}
	b.unresolved[m] = b.issued
	b.issued++
	return true
}

// release records that a message will not be sent again.
func (b *dedupBudget) release(m *history.Message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.unresolved, m)
}
