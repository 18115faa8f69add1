// Package discards counts the sends without a confirmation that the broker has read and has not stored. Their clients
// cannot tell which sends are missing, so the status must report them.
//
// A leader that ends takes its waiting sends with it, and may have no time to count them. It therefore keeps their number
// in a note. Its successor adds that number to the count, as a lower bound.
//
// A log that has only its reserve refuses that note. The leader then writes a lower bound to an urgent note, which takes
// precedence until the next ordinary note removes it. A note frees no space, so the bound must double between two writes.
package discards

import (
	"encoding/json"
	"errors"
	"sync"
	"time"

	"baton/node/adminapi"
	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/notes"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/term"
	"baton/node/pkg/sleep"
)

const (
	// retention is the time after the last discarded send at which the count starts again.
	retention = time.Hour
	// noteDelay is the time between a change and its note. A lower number of waiting sends is noted at once.
	noteDelay = 250 * time.Millisecond
)

// A state is the value of the note, as JSON.
type state struct {
	Sends   int   `json:"sends,omitzero"`
	AtLeast bool  `json:"at_least,omitzero"`
	LastMS  int64 `json:"last_ms,omitzero"` // Unix time of the last discarded send
	Waiting int   `json:"waiting,omitzero"`
}

// total returns the number of sends that a successor would report.
func (s state) total() int { return s.Sends + s.Waiting }

// encode returns the value of the note, which is empty for the zero state.
func (s state) encode() string {
	if s == (state{}) {
		return ""
	}
	value, _ := json.Marshal(s) // cannot fail
	return string(value)
}

// A Meter counts for one leadership term. It is safe for concurrent use, and no method blocks.
type Meter struct {
	term    *term.Term
	changed chan struct{} // capacity 1
	drained chan struct{} // fewer sends wait than the note says; capacity 1
	bound   int           // total of the urgent note, or 0 if there is none; owned by Run

	mu      sync.Mutex
	current state
	noted   state // the value of the last proposal
}

// Load returns a meter that continues the count of the previous leader. The caller must call Run.
func Load(t *term.Term) *Meter {
	m := &Meter{term: t, changed: make(chan struct{}, 1), drained: make(chan struct{}, 1)}
	note, isUrgent := notes.UrgentDiscards.Load(t.Store().Index())[""]
	if !isUrgent {
		note = notes.Discards.Load(t.Store().Index())[""]
	}
	_ = json.Unmarshal([]byte(note.Value), &m.noted) // without a note, nothing was discarded
	if isUrgent {
		m.bound = m.noted.total()
	}
	m.current = m.noted
	if waiting := m.noted.Waiting; waiting > 0 {
		m.EndWait(waiting, true)
		m.AddUnknown()
	}
	return m
}

// BeginWait records that n sends wait for space.
func (m *Meter) BeginWait(n int) {
	if n > 0 {
		m.update(func(s *state) { s.Waiting += n })
	}
}

// EndWait reverses BeginWait, and counts the sends if they were discarded.
func (m *Meter) EndWait(n int, discarded bool) {
	if n == 0 {
		return
	}
	m.update(func(s *state) {
		s.Waiting -= n
		if discarded {
			m.addLocked(n)
		}
	})
}

// Add counts n sends that were discarded without a wait.
func (m *Meter) Add(n int) {
	if n > 0 {
		m.update(func(*state) { m.addLocked(n) })
	}
}

func (m *Meter) addLocked(n int) {
	m.current.Sends += n
	m.current.LastMS = m.term.Now().UnixMilli()
}

// AddUnknown records that further sends may have been discarded, such as those in the unread input of a connection.
func (m *Meter) AddUnknown() {
	m.update(func(s *state) {
		s.AtLeast = true
		m.addLocked(0)
	})
}

func (m *Meter) update(change func(*state)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.expireLocked()
	change(&m.current)
	sleep.Wake(m.changed)
	if m.current.Waiting < m.noted.Waiting {
		sleep.Wake(m.drained)
	}
}

func (m *Meter) expireLocked() {
	if m.term.Now().Sub(time.UnixMilli(m.current.LastMS)) >= retention {
		m.current = state{Waiting: m.current.Waiting}
	}
}

// Count returns the discarded sends. It is zero if none was discarded within the last hour.
func (m *Meter) Count() adminapi.Discarded {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.expireLocked()
	if m.current.LastMS == 0 {
		return adminapi.Discarded{}
	}
	return adminapi.Discarded{Sends: m.current.Sends, AtLeast: m.current.AtLeast, Last: time.UnixMilli(m.current.LastMS).UTC()}
}

// Run keeps the note up to date until the term ends.
func (m *Meter) Run() {
	ended := m.term.Context().Done()
	for {
		select {
		case <-m.changed:
		case <-ended:
			return
		}
		select {
		case <-time.After(noteDelay):
		case <-m.drained:
		case <-ended:
			return
		}
		m.writeNote()
	}
}

// writeNote stores the current state if that differs from the note. After a refusal, it schedules another attempt.
func (m *Meter) writeNote() {
	m.mu.Lock()
	previous := m.noted
	next := m.current
	m.noted = next
	m.mu.Unlock()
	if next == previous {
		return
	}

	p := &proposal.Proposal{}
	notes.Discards.Set(p, "", next.encode())
	if m.bound > 0 {
		notes.UrgentDiscards.Set(p, "", "")
	}
	o := m.term.CommitBackground(p)
	if o.End == proposal.Committed {
		m.bound = 0
	}
	if o.End != proposal.Refused || o.Permanent {
		return
	}
	next.AtLeast = true
	if errors.Is(o.Why, brokererr.ErrDiskFull) && m.writeBound(next) {
		previous = next
	}
	m.update(func(*state) { m.noted = previous })
}

// writeBound stores s in the urgent note if its total has more than doubled. It reports whether it did.
func (m *Meter) writeBound(s state) bool {
	if s.total() <= 2*m.bound {
		return false
	}
	p := &proposal.Proposal{}
	notes.UrgentDiscards.Set(p, "", s.encode())
	if m.term.CommitBackground(p).End != proposal.Committed {
		return false
	}
	m.bound = s.total()
	return true
}
