package broker

import (
	"cmp"
	"fmt"
	"slices"

	"baton/node/admin/adminapi"
	"baton/node/broker/destination"
)

// Authorize sets the client's login, address and permissions. Call it before any other method. If
// authentication is disabled, pass an empty login and nil permissions, which allow every operation.
func (s *Session) Authorize(login, address string, r Permissions) {
	s.user.Login, s.address, s.user.Permissions, s.bypassAudited = login, address, r, false
	s.b.directory.mu.Lock()
	defer s.b.directory.mu.Unlock()
	s.viewer = viewer{login, r}
}

// SetAnonymous records whether the client acts as the anonymous user. Durable subscriptions of that
// user have no owner, so that an application keeps them when it gets its own login.
func (s *Session) SetAnonymous(anonymous bool) { s.user.Anonymous = anonymous }

// User returns the client's user name, or "" if authentication is disabled.
func (s *Session) User() string { return s.user.Login }

func (s *Session) auditChange(verb, what string, messages *uint64) {
	s.auditOutcome(verb, what, messages, nil)
}

// auditOutcome is like auditChange for a change that may have failed part way.
func (s *Session) auditOutcome(verb, what string, messages *uint64, err error) {
	outcome := adminapi.OutcomeDone
	if err != nil {
		outcome = err.Error()
	}
	s.b.cfg.OnChange(adminapi.AuditEntry{User: cmp.Or(s.user.Login, adminapi.AnonymousUser), Remote: s.address, Verb: verb, What: what, Messages: messages, Outcome: outcome})
}

// authorizeBypass returns an error unless the client may bypass the routes and the expiry policy of a
// destination. With access control, it audits the first bypass after each login.
func (s *Session) authorizeBypass(d destination.Destination) error {
	if s.user.Permissions == nil {
		return nil
	}
	if err := s.user.Permissions.MayBypass(d); err != nil {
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
	if s.user.Permissions == nil {
		return nil
	}
	for _, d := range to {
		if d.Temporary() {
			if err := s.mayNameTemporary(d); err != nil {
				return err
			}
		}
		if s.user.Permissions.MaySend(d) == nil {
			continue
		}
		if err := s.user.Permissions.MayReceive(d); err != nil {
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
		return t.authorizeSender(s.user.Login, s.user.Permissions)
	}
	if owner := s.b.claims.findOwner(d.Name); owner != "" && owner != s.user.Login {
		return s.user.Permissions.MayReply(d)
	}
	return nil
}

// mayViewScheduled reports whether the client may receive from all destinations of a scheduled message.
func (s *Session) mayViewScheduled(x *Scheduled) bool {
	if s.user.Permissions == nil {
		return true
	}
	to, err := destination.Append(nil, x.Plan.To)
	return err == nil && s.user.MayReceive(to) == nil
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
	case d == nil || s.user.Permissions == nil || d.Owner == s.user.Login:
		return nil
	case d.Owner == "":
		return s.user.MayReceive(d.topics)
	}
	return fmt.Errorf("%w: the durable subscription %q of client %q belongs to another user", ErrDestination, d.Name, d.ClientID)
}

// MaySend returns an error unless the client may send to all of the destinations.
func (s *Session) MaySend(to []destination.Destination) error { return s.user.MaySend(to) }
