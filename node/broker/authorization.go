package broker

import (
	"cmp"
	"fmt"
	"slices"

	"baton/node/admin/adminapi"
	"baton/node/broker/destination"
)

// Permissions authorizes the operations of one client. The broker checks every destination that a
// client names in a send, subscription, browse, reply-to header or scheduled message. It checks
// each part of a composite destination. The broker's own actions, such as dead-lettering, need no
// permission.
type Permissions interface {
	// MaySend and MayReceive return an error for the client if access is denied. Receiving from a
	// pattern requires permission for every name that it can match. Temporary destinations need no
	// permission; see Session.Temporary.
	MaySend(to destination.Destination) error
	MayReceive(from destination.Destination) error
}

// Authorize sets the client's login, address and permissions. Call it before any other method. If
// authentication is disabled, pass an empty login and nil permissions, which allow every operation.
func (s *Session) Authorize(login, address string, r Permissions) {
	s.login, s.address, s.permissions = login, address, r
}

func (s *Session) auditChange(verb, what string, messages *uint64) {
	s.b.cfg.OnChange(adminapi.AuditEntry{User: cmp.Or(s.login, adminapi.AnonymousUser), Remote: s.address, Verb: verb, What: what, Messages: messages, Outcome: adminapi.OutcomeDone})
}

// MaySend returns an error unless the client may send to all of the destinations.
func (s *Session) MaySend(to []destination.Destination) error {
	if s.permissions == nil {
		return nil
	}
	for _, d := range to {
		if err := s.permissions.MaySend(d); err != nil {
			return err
		}
	}
	return nil
}

func (s *Session) mayReceive(from []destination.Destination) error {
	if s.permissions == nil {
		return nil
	}
	for _, d := range from {
		if err := s.permissions.MayReceive(d); err != nil {
			return err
		}
	}
	return nil
}

// MayReplyTo returns an error unless the client has send or receive permission for each reply
// destination. Without this check, a client could make a responder send to a forbidden destination.
func (s *Session) MayReplyTo(to []destination.Destination) error {
	if s.permissions == nil {
		return nil
	}
	for _, d := range to {
		if s.permissions.MaySend(d) == nil {
			continue
		}
		if err := s.permissions.MayReceive(d); err != nil {
			return err
		}
	}
	return nil
}

// mayViewScheduled reports whether the client may receive from all destinations of a scheduled message.
func (s *Session) mayViewScheduled(x *Scheduled) bool {
	if s.permissions == nil {
		return true
	}
	to, err := destination.Append(nil, x.Plan.To)
	return err == nil && s.mayReceive(to) == nil
}

// mayUnschedule reports whether the client may remove a scheduled message. Receive permission is
// enough for a queue, because receiving also removes messages. A topic requires send permission as
// well.
func (s *Session) mayUnschedule(x *Scheduled) bool {
	if !s.mayViewScheduled(x) {
		return false
	}
	to, _ := destination.Append(nil, x.Plan.To)
	return s.MaySend(slices.DeleteFunc(to, func(d destination.Destination) bool { return !d.IsTopic() })) == nil
}

// ownerOf returns the user that owns a durable subscription, or the session's user if the
// subscription is nil. Any user may use a subscription that has no owner. It returns ErrDestination
// if the owner is another user.
func (s *Session) ownerOf(id durableID, d *durable) (owner string, err error) {
	if d == nil {
		return s.login, nil
	}
	if s.permissions != nil && d.Owner != "" && d.Owner != s.login {
		return "", fmt.Errorf("%w: the durable subscription %q of client %q belongs to another user", ErrDestination, id.name, id.client)
	}
	return d.Owner, nil
}
