package broker

import (
	"cmp"
	"fmt"

	"baton/node/broker/proposal"
	"baton/store/record"
)

// A pendingChange is a proposed record that creates, replaces or deletes a durable subscription.
// Clients wait until the record is applied or refused, because it can commit after its proposer has
// stopped waiting. A client that attached in the meantime would consume from a deleted queue, and miss
// all messages.
type pendingChange struct {
	cause changeCause
	done  chan struct{} // closed when the record is applied or refused
}

type changeCause uint8

const (
	onRequest changeCause = iota // a client or an operator requested the change
	byTimeout                    // the offline or inactive timeout has expired
)

// beginChange records that p is a change that a client or an operator has requested. It returns a
// channel that is closed when the change ends. Clients that join a consumer group concurrently
// share one change.
func (ds *durables) beginChange(p *proposal.Proposal, id durableID) <-chan struct{} {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if ds.changes[id] == nil {
		ds.beginChangeLocked(p, id, onRequest)
	}
	return ds.changes[id].done
}

// beginRemoval returns the proposal that deletes a subscription on request. The caller
// must propose it. Errors: ErrNoSubscription and ErrInUse.
func (ds *durables) beginRemoval(id durableID) (*proposal.Proposal, error) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	name := fmt.Sprintf("%q of client %q", id.name, cmp.Or(id.client, "-"))
	switch {
	case ds.byID[id] == nil:
		return nil, fmt.Errorf("%w: %s", ErrNoSubscription, name)
	case ds.changes[id] != nil:
		return nil, fmt.Errorf("%w: subscription %s is already being removed or changed", ErrInUse, name)
	case ds.inUse[id] || id.client == "" && ds.members[id.name] > 0:
		return nil, fmt.Errorf("%w: subscription %s has an active consumer", ErrInUse, name)
	}
	p := &proposal.Proposal{}
	p.Add(record.TypeUnsubscribe, record.Unsubscribe{ClientID: id.client, Name: id.name}.AppendTo, 256)
	ds.beginChangeLocked(p, id, onRequest)
	return p, nil
}

func (ds *durables) beginChangeLocked(p *proposal.Proposal, id durableID, cause changeCause) {
	change := &pendingChange{cause: cause, done: make(chan struct{})}
	ds.changes[id] = change
	p.Attach(proposal.ResourceFunc(func(o Outcome) {
		if o.End != Refused { // the applier ends the change, or the broker closes
			return
		}
		ds.mu.Lock()
		defer ds.mu.Unlock()
		if ds.changes[id] == change {
			ds.endChangeLocked(id)
		}
	}))
}

// endChangeLocked wakes the clients that wait for the change of a subscription, and returns its
// cause. The caller holds ds.mu.
func (ds *durables) endChangeLocked(id durableID) changeCause {
	change := ds.changes[id]
	if change == nil {
		return onRequest
	}
	close(change.done)
	delete(ds.changes, id)
	return change.cause
}

// awaitChange waits for the end of a change. It returns ErrClosed if the session ends first.
func awaitChange(s *Session, done <-chan struct{}) error {
	select {
	case <-done:
		return nil
	case <-s.ctx.Done():
		return ErrClosed
	}
}
