package broker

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
	byTimeout                    // the offline timeout has expired
)

// beginChange records that p is a change that a client or an operator has requested. It returns a
// channel that is closed when the change ends. Clients that join a consumer group concurrently
// share one change.
func (ds *durables) beginChange(p *proposal, id durableID) <-chan struct{} {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if ds.changes[id] == nil {
		ds.beginChangeLocked(p, id, onRequest)
	}
	return ds.changes[id].done
}

func (ds *durables) beginChangeLocked(p *proposal, id durableID, cause changeCause) {
	change := &pendingChange{cause: cause, done: make(chan struct{})}
	ds.changes[id] = change
	p.attachResource(resourceFunc(func(o Outcome) {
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
