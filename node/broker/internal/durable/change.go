package durable

import (
	"cmp"
	"context"
	"fmt"

	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/proposal"
	"baton/store/record"
)

// A pendingChange is a proposed record that creates, replaces or deletes a durable subscription.
// Clients wait until the record is applied or refused, because it can commit after its proposer has
// stopped waiting. A client that attached in the meantime would consume from a deleted queue, and miss
// all messages.
type pendingChange struct {
	cause changeCause
	done  chan struct{} // closed when the record is applied or refused
	// compiled is the selector of the new subscription, so that the applier does not compile it.
	compiled compiledSelector
}

// passSelector moves the selector to the subscription that the change has created, or releases it if
// created is nil or has another selector. The caller holds Table.mu.
func (c *pendingChange) passSelector(created *subscription) {
	s := c.compiled.selector
	usesSelector := created != nil && s != nil && s.String() == created.Selector
	if usesSelector {
		created.compiled = c.compiled
	} else {
		c.compiled.memory.Release()
	}
	c.compiled = compiledSelector{}
}

type changeCause uint8

const (
	onRequest changeCause = iota // a client or an operator requested the change
	byTimeout                    // the offline or inactive timeout has expired
)

// beginChange records that p is a change that a client or an operator has requested. It returns a
// channel that is closed when the change ends. Clients that join a consumer group concurrently
// share one change. The change takes ownership of the selector, which may be empty.
func (ds *Table) beginChange(p *proposal.Proposal, id key, s compiledSelector) <-chan struct{} {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if ds.changes[id] == nil {
		ds.beginChangeLocked(p, id, onRequest)
	}
	change := ds.changes[id]
	change.compiled.memory.Release() // s replaces any selector of a shared change
	change.compiled = s
	return change.done
}

// beginRemoval returns the proposal that deletes a subscription on request. The caller
// must propose it. Errors: ErrNoSubscription and ErrInUse.
func (ds *Table) beginRemoval(id key, generation record.Position) (*proposal.Proposal, error) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if err := ds.checkRemovalLocked(id); err != nil {
		return nil, err
	}
	if generation != 0 && generation != ds.byID[id].created {
		return nil, fmt.Errorf("%w: the subscription was deleted and created again in the meantime, so it was kept", brokererr.ErrInUse)
	}
	p := &proposal.Proposal{}
	removal := record.Unsubscribe{ClientID: id.client, Name: id.name}
	const sizeHint = 256
	p.Add(record.TypeUnsubscribe, removal.AppendTo, sizeHint)
	ds.beginChangeLocked(p, id, onRequest)
	return p, nil
}

// CheckRemoval returns the error with which [Table.Remove] would refuse to delete a subscription.
func (ds *Table) CheckRemoval(client, name string) error {
	ds.mu.RLock()
	defer ds.mu.RUnlock()
	return ds.checkRemovalLocked(key{client, name})
}

// checkRemovalLocked returns ErrNoSubscription or ErrInUse unless a subscription can be deleted. The caller
// holds ds.mu.
func (ds *Table) checkRemovalLocked(id key) error {
	name := fmt.Sprintf("%q of client %q", id.name, cmp.Or(id.client, "-"))
	isGroup := id.client == ""
	groupHasMembers := isGroup && ds.members[id.name] > 0
	switch {
	case ds.byID[id] == nil:
		return fmt.Errorf("%w: %s", brokererr.ErrNoSubscription, name)
	case ds.changes[id] != nil:
		return fmt.Errorf("%w: subscription %s is already being removed or changed", brokererr.ErrInUse, name)
	case ds.inUse[id] || groupHasMembers:
		return fmt.Errorf("%w: subscription %s has an active consumer", brokererr.ErrInUse, name)
	}
	return nil
}

// beginChangeLocked records p as the pending change of a subscription. The change ends if p is refused.
// The caller holds ds.mu.
func (ds *Table) beginChangeLocked(p *proposal.Proposal, id key, cause changeCause) {
	change := &pendingChange{cause: cause, done: make(chan struct{})}
	ds.changes[id] = change
	p.Attach(proposal.ResourceFunc(func(o proposal.Outcome) {
		if o.End != proposal.Refused {
			return // the applier ends the change, or the broker closes
		}
		ds.mu.Lock()
		defer ds.mu.Unlock()
		if ds.changes[id] == change {
			delete(ds.changes, id)
			change.passSelector(nil)
			close(change.done)
		}
	}))
}

// Remove deletes a subscription or a consumer group that has no consumer, and waits for the commit. A generation other
// than 0 must be the position at which it was created. Errors: ErrNoSubscription, ErrInUse, and errors from the Proposer and ctx.
func (ds *Table) Remove(ctx context.Context, client, name string, generation record.Position) error {
	p, err := ds.beginRemoval(key{client, name}, generation)
	if err != nil {
		return err
	}
	return ds.term.Commit(ctx, p).Err()
}
