package session

import (
	"time"

	"baton/node/broker/destination"
	"baton/node/broker/internal/dispatch"
	"baton/node/broker/internal/queue"
)

// JMS holds the operations of a session that only the JMS semantics of OpenWire clients need.
type JMS struct{ session *Session }

// MaySend returns an error unless the client may send to all of the destinations.
func (j JMS) MaySend(to []destination.Destination) error { return j.session.peer.User.MaySend(to) }

// AckCounted is like a transactional Ack without a receipt. It returns the number of messages added
// to the transaction, which the caller can compare with the client's count.
func (j JMS) AckCounted(sub *dispatch.Subscription, ref dispatch.Ref, tx string) (int, error) {
	return j.session.open.Ack(tx, dispatch.ControlOf(sub), ref)
}

// SentBytes returns the size of the sends in the named transaction, which Config.TransactionBytes limits. It returns 0 if
// the transaction is not open.
func (j JMS) SentBytes(name string) int64 { return j.session.open.SentBytes(name) }

// Release requeues messages at their original positions and marks them as redelivered. Unlike Nack,
// it does not count a failed delivery and applies no delay. Each redelivery count is raised to at
// least the number of failures that the client reports. Errors: ErrUnknownMessage, ErrClosed.
func (j JMS) Release(sub *dispatch.Subscription, ref dispatch.Ref, failures uint32, receipt string) error {
	how := queue.Settlement{Release: true, Failures: failures}
	if err := dispatch.ControlOf(sub).Requeue(ref, how); err != nil {
		return err
	}
	return j.session.addOp(Op{Kind: OpNack, Receipt: receipt, Local: true})
}

// Expired is the cause to pass to Reject for a message whose time to live has elapsed.
const Expired = queue.Expired

// Reject dead-letters a message or a range of messages. cause is a human-readable sentence. The
// cause [Expired] selects the policy for expired messages. With any other cause, a policy that
// redelivers poison messages applies its redelivery limit first. Errors: ErrUnknownMessage, ErrClosed.
func (j JMS) Reject(sub *dispatch.Subscription, ref dispatch.Ref, cause, receipt string) error {
	err := dispatch.ControlOf(sub).RejectGuarded(ref, cause)
	if err != nil {
		return err
	}
	return j.session.addOp(Op{Kind: OpNack, Receipt: receipt, Local: true})
}

// UnsubscribeAt is like Unsubscribe, but takes the tag of the last delivery that the application
// saw. Messages up to that tag count as redelivered. Later ones are treated as never delivered.
func (j JMS) UnsubscribeAt(sub *dispatch.Subscription, last uint64) {
	j.session.peer.Unsubscribe(sub, queue.Seen, last)
}

// SetFailover calls [dispatch.Peer.SetFailover].
func (j JMS) SetFailover(connectionID string) { j.session.peer.SetFailover(connectionID) }

// SetProcess identifies the client's process. Its connections notice each other's rollbacks of XA
// transactions. The ID 0 means that the process is unknown.
func (j JMS) SetProcess(id uint64) { j.session.peer.Process.Store(id) }

// SetSource identifies the sender of the following operations. session is the number of its JMS session, or 0 if
// that is unknown. synchronous is true if the client waits for the outcome of a send, a commit or a prepare. The
// operations of other JMS sessions may overtake such an operation while it waits for space.
func (j JMS) SetSource(session int64, synchronous bool) {
	j.session.source = opSource{isJMS: true, jmsSession: session, synchronous: synchronous}
}

// IsOpen reports whether the named transaction is open and available to the session.
func (j JMS) IsOpen(name string) bool { return j.session.open.IsOpen(name) }

// SetSilence records for how long the client of a connection that ends has been silent. Call it before the subscriptions end.
func (j JMS) SetSilence(d time.Duration) { j.session.peer.Silence.Store(int64(d)) }

// CountOpen returns the number of open transactions that the session has begun.
func (j JMS) CountOpen() int { return j.session.open.Count() }

// OnExpiry registers f to disconnect the client of a timed-out transaction; see [transaction.Table.OnExpiry].
func (j JMS) OnExpiry(f func(why error)) { j.session.open.OnExpiry(f) }

// CreateDestination creates the consumer groups that the queues name, so that they collect the messages
// of their virtual topics. That needs the permission to receive. Every other destination is created on
// first use. Errors: ErrDestination, ErrClosed, and errors from [access.Permissions] and the Proposer.
func (j JMS) CreateDestination(to []destination.Destination) error {
	for i, d := range to {
		namesGroup := d.Kind == destination.Queue && len(j.session.core.cfg.Routes.Groups(d.Name)) > 0
		if !namesGroup {
			continue
		}
		if err := j.session.peer.User.MayReceive(to[i : i+1]); err != nil {
			return err
		}
		if err := j.session.Durables.JoinGroup(d); err != nil {
			return err
		}
	}
	return nil
}

// DeleteDestination deletes a queue with its messages and its consumer group, or a topic. It waits
// for the session's earlier operations, and then for the commit. The destination must not be
// temporary.
//
// As in ActiveMQ, it fails while the destination has a consumer or a durable subscription, and it
// succeeds if the destination does not exist. A wildcard is not expanded, and a composite destination
// deletes nothing. A later or concurrent send creates the destination again. A declared queue is only
// purged.
//
// Errors: ErrInUse, ErrClosed, and errors from [access.Permissions] and the Proposer.
func (j JMS) DeleteDestination(to []destination.Destination) error {
	s := j.session
	if err := s.peer.User.MayDelete(to); err != nil {
		return err
	}
	if len(to) != 1 {
		return nil
	}
	if err := s.Drain(); err != nil {
		return err
	}
	return s.core.hub.Admin.DeleteDestination(to[0], func(purged uint64, err error) {
		s.auditOutcome("delete queue", destination.FormatQueue(to[0].Name), &purged, err)
	})
}
