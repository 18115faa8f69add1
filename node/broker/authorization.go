package broker

import (
	"cmp"
	"fmt"
	"slices"

	"baton/node/admin/adminapi"
	"baton/node/broker/destination"
)

// Rights say what the client of a session may do. Whatever names a destination comes
// through the functions of this file: what is sent, at once or later, in a transaction
// or not; each part of a composite destination; subscriptions of all kinds, browsers
// among them; reply-to; and the schedule. What the broker does by itself, as to move a
// dead letter, needs no right.
type Rights interface {
	// MaySend and MayReceive return an error for the client if it may not. One
	// that may receive from a pattern may do so from all that it can stand for.
	// Temporary destinations are no matter of rights: see Session.Temporary.
	MaySend(to destination.Destination) error
	MayReceive(from destination.Destination) error
}

// Authorize says who the client of the session is and where it comes from, before anything
// else is done with it. Without logins the first is "" and r nil: the client may do everything.
func (s *Session) Authorize(login, address string, r Rights) {
	s.login, s.address, s.rights = login, address, r
}

// changed tells of a change that the client made.
func (s *Session) changed(verb, what string, messages *uint64) {
	s.b.cfg.OnChange(adminapi.Change{User: cmp.Or(s.login, adminapi.Anybody), Remote: s.address, Verb: verb, What: what, Messages: messages, Outcome: adminapi.ChangeDone})
}

// MaySend returns an error if the client may not send to one of several destinations.
func (s *Session) MaySend(to []destination.Destination) error {
	if s.rights == nil {
		return nil
	}
	for _, d := range to {
		if err := s.rights.MaySend(d); err != nil {
			return err
		}
	}
	return nil
}

// mayReceive is MaySend for a subscription.
func (s *Session) mayReceive(from []destination.Destination) error {
	if s.rights == nil {
		return nil
	}
	for _, d := range from {
		if err := s.rights.MayReceive(d); err != nil {
			return err
		}
	}
	return nil
}

// MayReplyTo returns an error if the client may not have others send to one of several
// destinations: it needs a right of its own there, of either kind. Else it could use the rights
// of whoever answers.
func (s *Session) MayReplyTo(to []destination.Destination) error {
	if s.rights == nil {
		return nil
	}
	for _, d := range to {
		if s.rights.MaySend(d) == nil {
			continue
		}
		if err := s.rights.MayReceive(d); err != nil {
			return err
		}
	}
	return nil
}

// maySee says whether the client could receive a message wherever the schedule sends it.
func (s *Session) maySee(x *Scheduled) bool {
	if s.rights == nil {
		return true
	}
	to, err := destination.Append(nil, x.Plan.To)
	return err == nil && s.mayReceive(to) == nil
}

// mayUnschedule says whether the client may take a message out of the schedule. To receive
// from a queue takes messages from others as well, but to receive from a topic does not:
// there it needs the right to send, too.
func (s *Session) mayUnschedule(x *Scheduled) bool {
	if !s.maySee(x) {
		return false
	}
	to, _ := destination.Append(nil, x.Plan.To)
	return s.MaySend(slices.DeleteFunc(to, func(d destination.Destination) bool { return !d.Topical() })) == nil
}

// ownerOf returns whose a durable subscription is, or will be: it belongs to the login that
// made it. One from before there were logins is anybody's. d is nil if there is none
// yet. Error: ErrDestination.
func (s *Session) ownerOf(id durableID, d *durable) (owner string, err error) {
	if d == nil {
		return s.login, nil
	}
	if s.rights != nil && d.Owner != "" && d.Owner != s.login {
		return "", fmt.Errorf("%w: the durable subscription %q of client %q belongs to another login", ErrDestination, id.name, id.client)
	}
	return d.Owner, nil
}
