package broker

import (
	"fmt"
	"slices"

	"baton/node/broker/destination"
	"baton/store/record"
)

// Send adds a message to the batch, or to a transaction: one copy for each of
// its destinations and for each durable subscription, all or none of them
// stored. The broker gives it an id if m.ID is "". Nothing of m is kept. Errors:
// ErrDestination, ErrMessageSize, ErrTransaction, ErrClosed, those of Rights.
func (s *Session) Send(to []destination.Destination, m record.Message, tx, receipt string) error {
	if err := s.MaySend(to); err != nil {
		return s.Refuse(tx, err)
	}
	for _, d := range to {
		if d.Pattern {
			continue // it is refused below
		}
		if err := s.b.durables.joinVirtual(s, d); err != nil {
			return s.Refuse(tx, err)
		}
	}
	s.message = m // of the session, so that it is not allocated anew for each frame
	defer func() { s.message = record.Message{} }()
	defer s.router.reset()
	if err := s.identify(&s.message); err != nil {
		return s.Refuse(tx, err)
	}
	if err := s.router.route(to, &s.message); err != nil {
		return s.Refuse(tx, err)
	}
	if s.mandatory && !s.router.hasReceiver() {
		return s.Refuse(tx, fmt.Errorf("%w: no queue or subscriber would receive the message; subscribe to %s first, or send to a queue", ErrDestination, compositeText(to)))
	}
	return s.gather(s.message, tx, receipt)
}

// identify checks a message and gives it an id.
func (s *Session) identify(m *record.Message) error {
	if err := checkSize(m); err != nil {
		return err
	}
	if len(s.scratch) == 0 {
		s.scratch = make([]byte, 64)
	}
	if m.ID == "" {
		m.ID = s.b.nextID(s.scratch)
	}
	return nil
}

// gather adds a message that was routed to the batch or to a transaction, or
// holds it aside while there is no room for it.
func (s *Session) gather(m record.Message, tx, receipt string) error {
	r := s.router
	if tx != "" {
		if err := s.sendIn(tx, m); err != nil {
			return err
		}
		return s.added(Op{OpSend, receipt, true})
	}
	op := Op{OpSend, receipt, len(r.targets) == 0}
	if s.blocked.some() || len(r.rooms) > 0 || s.b.cfg.StoreBytes > 0 || mayBlock(r.staged.published) {
		if s.placesOf = r.places(s.placesOf[:0]); s.mustWait(&r.staged, s.placesOf, r.rooms, !op.Local) {
			return s.holdAside(m, op)
		}
	}
	for i := range r.staged.published {
		r.staged.published[i].local = op.Local
	}
	if err := r.addTo(s.gathered, m, s.hint); err != nil {
		return err
	}
	return s.added(op)
}

// mustWait reserves room for a send. It returns true, with nothing reserved, if
// there is no room or an earlier send to one of the places is blocked.
func (s *Session) mustWait(p *proposal, places []string, rooms []room, stored bool) bool {
	return s.blocked.some() && s.blocked.behind(places) || s.b.reserve(p, rooms, stored, nil, nil) != nil
}

// holdAside blocks a message that was routed.
func (s *Session) holdAside(m record.Message, op Op) error {
	r := s.router
	if err := s.Flush(); err != nil { // what was gathered goes first
		return err
	}
	t := &transaction{b: s.b, proposal: &proposal{}, rooms: slices.Clone(r.rooms)}
	if err := r.addTo(t.proposal, m, 0); err != nil {
		return err
	}
	return s.blocked.add(&blockedSend{transaction: t, op: op, places: slices.Clone(s.placesOf), until: s.b.cfg.Now().Add(r.wait)})
}
