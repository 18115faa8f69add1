package session

import (
	"fmt"
	"time"

	"baton/node/broker/internal/proposal"
)

// This file counts a connection as waiting for space. Only a limited number of connections get a place to wait in; see
// Transport.BeginWait.

// A placeRule says what happens to a connection that gets no place.
type placeRule uint8

const (
	placeRequired placeRule = iota // its operation is refused
	// placeOptional lets its operations wait, and closes the connection after placeGrace. A client that does not wait
	// for an answer may have closed already, and would not learn of a refusal. A closed connection needs no place.
	placeOptional
)

// placeGrace is the time in which the server can read the input of a connection without a place.
const placeGrace = time.Second

// beginWaitLocked reports to the transport that the connection waits. The caller holds l.mu. Error: ErrNoPlace.
func (l *waitList) beginWaitLocked(rule placeRule) error {
	if l.session.peer.Waits.Load() == 0 && l.transport != nil {
		err := l.transport.BeginWait()
		if err != nil && rule == placeRequired {
			return err
		}
		l.hasPlace = err == nil
		if !l.hasPlace && l.placeTimer == nil {
			l.placeTimer = time.AfterFunc(placeGrace, l.evictWithoutPlace)
		}
	}
	l.session.peer.Waits.Add(1)
	return nil
}

// endWaitLocked reverses beginWaitLocked. The caller holds l.mu.
func (l *waitList) endWaitLocked() {
	if l.session.peer.Waits.Add(-1) == 0 {
		l.leavePlaceLocked()
	}
}

func (l *waitList) leavePlaceLocked() {
	if l.hasPlace {
		l.hasPlace = false
		l.transport.EndWait()
	}
}

// evictWithoutPlace closes a connection that still waits, unless it gets a place now.
func (l *waitList) evictWithoutPlace() {
	s := l.session
	var err error
	l.mu.Lock()
	l.placeTimer = nil
	if s.IsWaiting() && l.transport != nil && !l.hasPlace {
		err = l.transport.BeginWait()
		l.hasPlace = err == nil
	}
	l.mu.Unlock()
	if err == nil {
		return
	}
	err = fmt.Errorf("%w; sends without a confirmation may still be stored", err)
	s.mu.Lock()
	s.answer([]Op{{Kind: OpSend}}, proposal.Outcome{End: proposal.Refused, Why: err}) // the status reports the refusal
	s.mu.Unlock()
	s.peer.Evict(err.Error())
}
