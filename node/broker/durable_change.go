package broker

// A pendingRemoval is a proposed record that deletes or replaces a durable subscription. Clients wait
// until the record is applied or refused, because it can commit after its proposer has stopped waiting.
// A client that attached in the meantime would consume from a deleted queue, and miss all messages.
type pendingRemoval struct {
	cause removalCause
	done  chan struct{} // closed by endRemoval
}

type removalCause uint8

const (
	onRequest removalCause = iota // a client or an operator requested the removal
	byTimeout                     // the offline timeout has expired
)

// beginRemoval records that p deletes or replaces a subscription on request. It does nothing if the
// subscription does not exist or is already being removed.
func (ds *durables) beginRemoval(p *proposal, id durableID) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if d := ds.byID[id]; d != nil && d.removal == nil {
		ds.beginRemovalLocked(p, d, onRequest)
	}
}

func (ds *durables) beginRemovalLocked(p *proposal, d *durable, cause removalCause) {
	d.removal = &pendingRemoval{cause: cause, done: make(chan struct{})}
	p.attachResource(resourceFunc(func(o Outcome) {
		if o.End == Refused { // otherwise the applier ends the removal, or the broker closes
			ds.endRemoval(d)
		}
	}))
}

// endRemoval wakes the clients that wait for the removal of d, and returns the cause of the removal.
func (ds *durables) endRemoval(d *durable) (cause removalCause) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	if r := d.removal; r != nil {
		close(r.done)
		d.removal, cause = nil, r.cause
	}
	return cause
}
