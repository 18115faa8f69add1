package session

import (
	"context"
	"errors"
	"slices"

	"baton/node/broker/destination"
	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/capacity"
	"baton/node/broker/internal/dispatch"
	"baton/node/broker/internal/fanout"
	"baton/node/broker/internal/proposal"
	"baton/store/record"
	"baton/store/record/reuse"
)

// This file selects the subscriptions of a transaction at its commit.
//
// A send that can reach a topic stays unrouted until then. So do all later sends to queues, because a route can give
// them the same queue. A commit that must wait for space discards its copies, and routes the sends again afterwards. An
// XA transaction routes them at the prepare for the persistent queues, and at the commit for non-durable subscribers.

// addUnrouted adds a send that the commit routes, and returns its memory in bytes. Error: the transaction is too large.
func (s *Session) addUnrouted(t *transaction, to []destination.Destination, m *record.Message) (int, error) {
	send := fanout.Unrouted{From: s.peer, To: to, Sent: s.sendBegan, Message: *m}
	n := t.unrouted.add(&send)
	if t.unrouted.size <= s.core.cfg.TransactionBytes {
		return n, nil
	}
	return n, t.countExcess(send, max(n, CopyBytes))
}

// countExcess counts a send of n bytes beyond the size limit, if it has a receiver. The commit checks the size, because
// a message without a receiver does not count. This check only keeps a transaction that cannot commit from filling the spool.
func (t *transaction) countExcess(send fanout.Unrouted, n int) error {
	commit := t.core.gate.NewCommit(fanout.AllCopies)
	defer commit.Release()
	defer commit.Restart()
	err := commit.Resolve(&send)
	if err == nil && commit.HasReceiver() {
		t.excess += int64(n)
	}
	if t.excess > t.core.cfg.TransactionBytes {
		return t.core.transactionTooLarge(t.unrouted.size)
	}
	return err
}

// routedSends holds the copies that the unrouted sends of a transaction have at one moment.
type routedSends struct {
	*fanout.Batch
	core   *Core
	need   fanout.DemandSum // space that the whole transaction needs
	size   int64            // bytes of the copies, which count toward Config.TransactionBytes
	memory int64            // bytes acquired from Core.readFromSpool
}

// discard releases the copies and their memory.
func (r *routedSends) discard() {
	r.End(proposal.Canceled)
	if r.HasRecords() {
		reuse.Put(r.TakeBatch().TakeMemory())
	}
	r.core.readFromSpool.Release(r.memory)
}

// errNeedsMemory means that routedSends.memory does not cover the copies, and that no more is free.
var errNeedsMemory = errors.New("the copies need more memory")

// route makes the copies of the unrouted sends for the current subscriptions. The memory of the result also covers
// loading the other spooled contents. The transaction is unchanged. Errors: ErrClosed, and those of the spool, of
// Router.ResolveTargets and of the size limit.
func (t *transaction) route(ctx context.Context, scope fanout.Scope) (*routedSends, error) {
	budget := t.core.readFromSpool
	wanted := t.spooled.size() + t.unrouted.spooled.Len()
	var commit fanout.Commit
	for mustRepeat := false; ; {
		// No memory is held during the wait, so the wait depends only on the log.
		wanted = min(wanted, budget.Limit())
		if wanted > 0 && !budget.Acquire(wanted, ctx.Done()) {
			return nil, brokererr.ErrClosed
		}
		if !mustRepeat {
			commit = t.core.gate.NewCommit(scope)
		}
		r := &routedSends{Batch: fanout.NewBatch(), core: t.core, memory: wanted}
		r.need.Merge(&t.need)
		err := t.unrouted.each(func(send *encodedSend) error {
			n, err := t.addCopies(r, &commit, send)
			if err != nil {
				return err
			}
			return t.chargeCopies(r, n, scope)
		})
		mustRepeat = commit.Restart() && err == nil
		if !mustRepeat {
			commit.Release()
		}
		if err == nil && !mustRepeat {
			return r, nil
		}
		r.discard()
		if errors.Is(err, errNeedsMemory) {
			wanted = 2 * max(wanted, t.spooled.size()+r.size)
		} else if err != nil {
			return nil, err
		}
	}
}

// addCopies routes one send, adds its copies to r, and returns their size in bytes. Errors: those of route.
func (t *transaction) addCopies(r *routedSends, commit *fanout.Commit, send *encodedSend) (int, error) {
	if commit.CountIfUnsubscribed(send.To, r.Batch) {
		return resourceBytes, nil
	}
	if err := send.decodeMessage(); err != nil {
		return 0, err
	}
	if err := commit.Resolve(&send.Unrouted); err != nil {
		return 0, err
	}
	if commit.Copies() > 0 {
		r.EnsureBatch(int(min(t.unrouted.size, reuse.MaxPooledSize/2)))
	}
	if r.Published == nil && commit.Publishes() {
		const presizedMax = 1024
		r.Published = make([]dispatch.Publication, 0, min(t.sends, presizedMax))
	}
	return t.core.addToTransaction(commit.Router, r.Batch, send.Message, &r.need)
}

// chargeCopies adds n bytes to the size of r, and acquires their memory. Errors: errNeedsMemory, and that of the size limit.
func (t *transaction) chargeCopies(r *routedSends, n int, scope fanout.Scope) error {
	r.size += int64(n)
	size := int64(t.size) + r.size
	if scope == fanout.AllCopies && size > t.core.cfg.TransactionBytes { // a prepared transaction must be able to commit
		return t.core.transactionTooLarge(size)
	}

	// The copies replace the resident sends, whose memory the transaction has.
	budget := t.core.readFromSpool
	needed := min(t.spooled.size()+max(r.size-int64(len(t.unrouted.resident)), 0), budget.Limit())
	if needed > r.memory {
		if !budget.TryAcquire(needed - r.memory) {
			return errNeedsMemory
		}
		r.memory = needed
	}
	return nil
}

// An admitFunc claims the space for a transaction. It gets all publications, and the demand, which it may retain. Error:
// ErrFull.
type admitFunc func(published []dispatch.Publication, need *fanout.DemandSum) (*capacity.Claim, error)

// routeAndAdmit selects the subscriptions and calls admit. After ErrFull from admit, which is returned as full, the
// transaction is unchanged. After any other error, the caller must roll it back. kind is OpCommit or OpPrepare.
func (t *transaction) routeAndAdmit(ctx context.Context, kind Kind, admit admitFunc) (claim *capacity.Claim, full, err error) {
	t.core.hub.SelectSubscribers(t.Published)
	if t.unrouted.isEmpty() {
		err = t.checkSubscriberCopies(t.Published, 0)
		if err == nil {
			claim, full = admit(t.Published, &t.need)
		}
		return claim, full, err
	}
	if kind == OpPrepare && t.unrouted.size > t.core.cfg.TransactionBytes { // each send can have a subscriber at the commit
		return nil, nil, t.core.transactionTooLarge(t.unrouted.size)
	}

	r, err := t.route(ctx, fanout.AllCopies)
	if err != nil {
		return nil, nil, err
	}
	published := r.Published
	if len(t.Published) > 0 {
		published = slices.Concat(t.Published, r.Published)
	}
	err = t.checkSubscriberCopies(published, r.size)
	if err == nil {
		need := r.need // the copy does not retain the messages
		claim, full = admit(published, &need)
	}
	if err != nil || full != nil {
		r.discard()
		return nil, full, err
	}
	t.adopt(r, published, kind)
	return claim, nil, nil
}

// adopt makes admitted copies a part of the transaction. published holds the publications of both.
func (t *transaction) adopt(r *routedSends, published []dispatch.Publication, kind Kind) {
	t.readMemory = r.memory
	if kind == OpPrepare {
		own := len(t.Published)
		copy(t.Published, published) // with their reservations
		t.reservations = fanout.Reservations(published[own:])
	} else {
		t.Published = published
		t.AddMemory(r.InMemoryBytes())
		t.unrouted.free()
	}
	t.Adopt(&r.Proposal)
}

// publicationsAtDecision returns the publications of a prepared transaction's unrouted sends, for the current
// subscribers. It sets t.readMemory. Errors: those of route.
func (t *transaction) publicationsAtDecision(ctx context.Context) ([]dispatch.Publication, error) {
	t.core.hub.SelectSubscribers(t.Published)
	if t.unrouted.isEmpty() {
		return nil, nil
	}
	r, err := t.route(ctx, fanout.InMemoryOnly)
	if err != nil {
		return nil, err
	}
	t.readMemory = r.memory
	r.ReleaseSince(0) // the prepare has attached the same counters
	return r.Published, nil
}
