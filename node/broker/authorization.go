package broker

import (
	"cmp"
	"fmt"
	"slices"

	"baton/node/admin/adminapi"
	"baton/node/broker/advisory"
	"baton/node/broker/destination"
)

// Permissions authorizes the operations of one client. The broker checks every destination that a
// client names in a send, subscription, browse, reply-to header or scheduled message. It checks
// each part of a composite destination. The broker's own actions, such as dead-lettering, need no
// permission.
type Permissions interface {
	// MaySend and MayReceive return an error for the client if access is denied. Receiving from a
	// pattern requires permission for every name that it can match. Both allow temporary
	// destinations, whose ownership the broker checks.
	MaySend(to destination.Destination) error
	MayReceive(from destination.Destination) error
	// MayBypass returns an error for the client unless its messages may skip the routes and the
	// expiry policy of a destination.
	MayBypass(to destination.Destination) error
	// MayDelete returns an error for the client unless it may delete a queue or a topic.
	MayDelete(d destination.Destination) error
	// MayReply returns an error for the client unless it may send to a temporary destination of
	// another user. It may be called from any goroutine.
	MayReply(to destination.Destination) error
}

// Authorize sets the client's login, address and permissions. Call it before any other method. If
// authentication is disabled, pass an empty login and nil permissions, which allow every operation.
func (s *Session) Authorize(login, address string, r Permissions) {
	s.login, s.address, s.permissions, s.bypassAudited = login, address, r, false
	s.b.directory.mu.Lock()
	defer s.b.directory.mu.Unlock()
	s.viewer = viewer{login, r}
}

// SetAnonymous records whether the client acts as the anonymous user. Durable subscriptions of that
// user have no owner, so that an application keeps them when it gets its own login.
func (s *Session) SetAnonymous(anonymous bool) { s.anonymous = anonymous }

// User returns the client's user name, or "" if authentication is disabled.
func (s *Session) User() string { return s.login }

func (s *Session) auditChange(verb, what string, messages *uint64) {
	s.auditOutcome(verb, what, messages, nil)
}

// auditOutcome is like auditChange for a change that may have failed part way.
func (s *Session) auditOutcome(verb, what string, messages *uint64, err error) {
	outcome := adminapi.OutcomeDone
	if err != nil {
		outcome = err.Error()
	}
	s.b.cfg.OnChange(adminapi.AuditEntry{User: cmp.Or(s.login, adminapi.AnonymousUser), Remote: s.address, Verb: verb, What: what, Messages: messages, Outcome: outcome})
}

// MaySend returns an error unless the client may send to all of the destinations. No client
// may send to an advisory topic.
func (s *Session) MaySend(to []destination.Destination) error {
	if err := checkNotAdvisory(to); err != nil || s.permissions == nil {
		return err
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
		if advisory.IsTopic(d) {
			continue // the directory checks the permissions for each advisory
		}
		if err := s.permissions.MayReceive(d); err != nil {
			return err
		}
	}
	return nil
}

func (s *Session) mayDelete(list []destination.Destination) error {
	if s.permissions == nil {
		return nil
	}
	for _, d := range list {
		if err := s.permissions.MayDelete(d); err != nil {
			return err
		}
	}
	return nil
}

// authorizeBypass returns an error unless the client may bypass the routes and the expiry policy of a
// destination. With access control, it audits the first bypass after each login.
func (s *Session) authorizeBypass(d destination.Destination) error {
	if s.permissions == nil {
		return nil
	}
	if err := s.permissions.MayBypass(d); err != nil {
		return err
	}
	if !s.bypassAudited {
		s.bypassAudited = true
		s.auditChange("bypass", d.String(), nil)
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
		if d.Temporary() {
			if err := s.mayNameTemporary(d); err != nil {
				return err
			}
		}
		if s.permissions.MaySend(d) == nil {
			continue
		}
		if err := s.permissions.MayReceive(d); err != nil {
			return err
		}
	}
	return nil
}

// mayNameTemporary returns an error if a reply address belongs to a user that the client may not
// reply to. A name without an owner is allowed, because a shovel copies the reply addresses of
// another broker.
func (s *Session) mayNameTemporary(d destination.Destination) error {
	if !d.Remote() {
		return nil
	}
	if t := s.b.topics.findTemporary(d); t != nil {
		return t.authorizeSender(s.login, s.permissions)
	}
	if owner := s.b.claims.findOwner(d.Name); owner != "" && owner != s.login {
		return s.permissions.MayReply(d)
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

// mayUseDurable returns an error unless the client may resume, replace or delete a durable
// subscription, which may be nil. A subscription that was created anonymously or without
// authentication has no owner. It requires permission to receive from its topics.
func (s *Session) mayUseDurable(d *durable) error {
	switch {
	case d == nil || s.permissions == nil || d.Owner == s.login:
		return nil
	case d.Owner == "":
		return s.mayReceive(d.topics)
	}
	return fmt.Errorf("%w: the durable subscription %q of client %q belongs to another user", ErrDestination, d.Name, d.ClientID)
}
