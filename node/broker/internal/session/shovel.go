package session

import (
	"fmt"
	"slices"

	"baton/node/broker/destination"
	"baton/node/broker/failure"
	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/fanout"
	"baton/node/broker/internal/message"
	"baton/node/broker/policy"
	"baton/store/record"
)

// This file implements the broker's part of the shovel extension. See package shovel.

// Shovel holds the operations of a session that copies messages from another broker.
type Shovel struct{ session *Session }

// RequireReceiver makes [Session.Send] return ErrDestination if no queue, durable subscription or
// connected subscriber would receive the message, or if one of its temporary destinations is missing.
func (sh Shovel) RequireReceiver() { sh.session.mandatory = true }

// EnableMigration makes the session's sends bypass routes and the expiry policies of queues, because
// the source broker of a migration has already applied them. See Session.mayMigrate. The session may
// send to any wildcard queue, and its wildcard consumers create no consumer groups.
func (sh Shovel) EnableMigration() { sh.session.peer.Migrating = true }

// mayMigrate returns an error if a send would bypass a route or an expiry policy without permission.
// Any client can request a migration, and a destination with neither needs no further permission.
func (s *Session) mayMigrate(to []destination.Destination) error {
	for _, d := range to {
		bypasses := s.core.cfg.Routes.Matches(d) || s.core.hub.PolicyFor(d).Expiry != (policy.Expiry{})
		if !bypasses {
			continue
		}
		if err := s.authorizeBypass(d); err != nil {
			return err
		}
	}
	return nil
}

// Restore is like [Session.Send] for a message that returns to the queue from which it was exported. It bypasses the
// routes of that queue, which the message has passed before, but not its expiry policy. If the queue has a route, the
// client needs the permission to bypass it.
func (sh Shovel) Restore(queue destination.Destination, m record.Message, tx, receipt string) error {
	s := sh.session
	to := []destination.Destination{queue}
	err := s.checkSend(to)
	if err == nil && s.core.cfg.Routes.Matches(queue) {
		err = s.authorizeBypass(queue)
	}
	if err != nil {
		return s.FailTransaction(tx, err)
	}
	s.router.SkipRoutes(true) // a transaction does not route a send with one queue again; see Router.FinalLevel
	defer s.router.SkipRoutes(false)
	return s.Send(to, m, tx, receipt)
}

// CheckQueue returns the error with which the client's permissions would refuse a send to a queue, or else the one with which
// they would refuse only [Shovel.Restore]. It records nothing.
func (sh Shovel) CheckQueue(queue destination.Destination) (send, restore error) {
	s := sh.session
	send = s.checkSend([]destination.Destination{queue})
	if send == nil && s.peer.User.Permissions != nil && s.core.cfg.Routes.Matches(queue) {
		restore = s.peer.User.Permissions.MayBypass(queue)
	}
	return send, restore
}

// History is the delivery history of a message that a shovel copied from another broker.
type History struct {
	OriginalDestination    string // destination in STOMP notation, or "" if the message has none
	Redelivered, Inherited bool   // redelivery flags, as defined by [dispatch.Delivery]
	Redeliveries           uint32
}

// RestoreHistory applies a delivery history to a message that the caller is about to send. The
// redelivery count is capped at the redelivery limit of each destination that the message reaches, so
// every copy is delivered at least once. If Admin.Move could return the message to its original
// destination, the client needs send permission for that destination. If that destination has a route
// that the client may not bypass, the message is marked as unrouted. Error: ErrDestination, which
// wraps the error from [access.Permissions].
func (sh Shovel) RestoreHistory(to []destination.Destination, m *record.Message, history History) error {
	s := sh.session
	if history.OriginalDestination != "" {
		m.Headers = append(m.Headers, record.HeaderField{Name: failure.HeaderOrigin, Value: history.OriginalDestination})
	}
	if queue := fanout.OriginalQueueName(m); queue != "" {
		if err := s.peer.User.MaySend([]destination.Destination{destination.QueueNamed(queue)}); err != nil {
			return fmt.Errorf("%w: cannot keep the original destination of the message: %w", brokererr.ErrDestination, err)
		}
	}

	sh.updateUnroutedMark(to, m)

	m.Redeliveries = history.Redeliveries
	sh.capRedeliveries(to, m)
	if m.Redeliveries == 0 { // without a count, only the flags can record an earlier delivery
		message.AddRedeliveryFlags(m, history.Redelivered || history.Redeliveries > 0, history.Inherited)
	}
	return nil
}

// updateUnroutedMark marks the message as unrouted if its original destination has a route that the client may not
// bypass. It removes the mark if the message is sent to that destination.
func (sh Shovel) updateUnroutedMark(to []destination.Destination, m *record.Message) {
	s := sh.session
	origin, routed := s.core.gate.RoutedOrigin(m)
	if slices.Contains(to, origin) {
		message.UnmarkUnrouted(m, origin) // this send applies the routes, or needs the permission
	} else if routed {
		err := s.authorizeBypass(origin)
		if err != nil {
			message.MarkUnrouted(m, origin)
		}
	}
}

// capRedeliveries lowers m.Redeliveries to the redelivery limit of each queue that the message reaches. It clears the
// count if the message reaches another kind of destination.
func (sh Shovel) capRedeliveries(to []destination.Destination, m *record.Message) {
	s := sh.session
	if m.Redeliveries > 0 && !s.peer.Migrating {
		to = s.router.WithRouteTargets(to, m)
	}
	for _, d := range to {
		if d.Kind != destination.Queue { // a topic's subscriptions may have different redelivery limits
			m.Redeliveries = 0
			continue
		}
		redelivery := s.core.hub.PolicyFor(d).Redelivery
		if redelivery.Exhausted(m.Redeliveries) {
			m.Redeliveries = uint32(redelivery.Limit())
		}
	}
}
