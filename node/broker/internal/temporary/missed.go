package temporary

import (
	"fmt"
	"hash/maphash"

	"baton/node/broker/destination"
	"baton/node/broker/internal/term"
)

// missedMax is the number of destinations in one generation of missedReplies.
const missedMax = 4096

// missedReplies remembers the missing destinations that have lost a reply. It holds at least the latest missedMax of
// them. It stores hashes, so that long names take no more memory. Table.mu guards it.
type missedReplies struct {
	seed          maphash.Seed
	recent, older map[uint64]bool
}

func (m *missedReplies) hash(d destination.Destination, owner string) uint64 {
	return maphash.Comparable(m.seed, Envelope{d, users{owner: owner}})
}

func (m *missedReplies) add(d destination.Destination, owner string) {
	if m.recent == nil || len(m.recent) == missedMax {
		m.older = m.recent
		m.recent = map[uint64]bool{}
	}
	m.recent[m.hash(d, owner)] = true
}

// take reports whether a user's destination has lost a reply, and forgets the destination.
func (m *missedReplies) take(d destination.Destination, owner string) bool {
	key := m.hash(d, owner)
	missed := m.recent[key] || m.older[key]
	delete(m.recent, key)
	delete(m.older, key)
	return missed
}

// missedError returns the error for the owner of a recreated destination that has lost a reply.
func missedError(d destination.Destination) error {
	return fmt.Errorf("replies to the temporary destination %s were dropped while the client reconnected; "+
		"the broker keeps them for %s, within --memory, share replies; repeat the unanswered requests", d.Name, term.ReconnectGrace)
}
