// Package timeline remembers when positions of the log were passed: by what was
// written, flushed, committed or applied. One mark is kept for each step forward,
// however many messages it covers, so that stamping costs a message nothing.
package timeline

import (
	"sync"
	"time"

	"baton/store/record"
)

// kept is how many steps are remembered: a second of the fastest disks.
const kept = 4096

// Marks are the newest steps of one kind. The zero value remembers nothing yet. It
// is safe for concurrent use.
type Marks struct {
	mu   sync.Mutex
	ring []mark // grows to kept
	next int
}

type mark struct {
	to record.Position
	at time.Time
}

// Passed notes that everything below to is done, at a moment not before that of the
// last call.
func (m *Marks) Passed(to record.Position, at time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.ring) < kept {
		m.ring = append(m.ring, mark{to, at})
		return
	}
	m.ring[m.next] = mark{to, at}
	m.next = (m.next + 1) % kept
}

// When says when the record that begins at p was done. It is the zero time if it is
// not, or if that is too long ago to be remembered.
func (m *Marks) When(p record.Position) (at time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for i := range m.ring { // from the newest back, as long as p had been passed
		k := m.ring[(m.next+len(m.ring)-1-i)%len(m.ring)]
		if k.to <= p {
			return at
		}
		at = k.at
	}
	return time.Time{}
}
