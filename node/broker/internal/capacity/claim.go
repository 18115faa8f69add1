package capacity

import (
	"slices"

	"baton/node/broker/internal/proposal"
	"baton/store/record"
)

// A Claim is the space of an admitted batch. It is a [proposal.Resource].
type Claim struct {
	// Batch is the index of the admitted batch in the arguments of [Admission.Admit].
	Batch int

	admission *Admission
	kind      Kind
	bytes     int64 // in the store
	written   int64 // on the disk
	queues    []queueClaim
	position  record.Position // the index includes the batch once it has applied this position
}

type queueClaim struct {
	queue string
	Usage
}

// newClaim counts the growth that a batch causes. The caller holds a.mu.
func (a *Admission) newClaim(b *Batch, index int) *Claim {
	c := &Claim{
		Batch:     index,
		admission: a,
		kind:      b.Kind,
		bytes:     b.growth(),
		written:   b.written(),
		queues:    make([]queueClaim, len(b.Targets)),
	}
	if a.store.limit > 0 && a.store.admitsToExcess(b) {
		a.inExcess.add(b, a.indexedUsage)
	} else {
		a.store.widen(c.bytes)
	}
	for i := range b.Targets {
		t := &b.Targets[i]
		growth := t.Added.Minus(t.Removed)
		growth = Usage{Messages: max(growth.Messages, 0), Bytes: max(growth.Bytes, 0)}
		c.queues[i] = queueClaim{t.Queue, growth}
		a.addClaimed(c.kind, t.Queue, growth)
	}
	a.claimedBytes += c.bytes
	a.disk.claimed += c.written
	a.resizeStore()
	return c
}

// covers reports whether the claim was admitted as a first batch, for the same queues as b.
func (c *Claim) covers(b *Batch) bool {
	sameQueue := func(claimed queueClaim, t Target) bool { return claimed.queue == t.Queue }
	return c.Batch == 0 && slices.EqualFunc(c.queues, b.Targets, sameQueue)
}

// SplitStore moves the space in the store and on the disk to a new claim. c keeps the space in the queues.
func (c *Claim) SplitStore() *Claim {
	inStore := &Claim{admission: c.admission, bytes: c.bytes, written: c.written}
	c.bytes = 0
	c.written = 0
	return inStore
}

// End frees the space. If the batch is in the log, the claim lasts until the index includes the batch.
func (c *Claim) End(o proposal.Outcome) {
	a := c.admission
	if !o.Stored() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.release(c)
		return
	}
	c.position = o.Position
	a.stored.Lock()
	a.stored.claims = append(a.stored.claims, c)
	a.stored.Unlock()
	a.NoteChange() // the batch may be applied already
}

// release frees the space of a batch that is not stored. The caller holds a.mu.
func (a *Admission) release(c *Claim) {
	a.subtract(c)
	a.resizeStore()
	a.NoteChange()
}

// subtract removes a claim from the counters. The caller holds a.mu.
func (a *Admission) subtract(c *Claim) {
	a.claimedBytes -= c.bytes
	a.disk.claimed -= c.written
	for _, q := range c.queues {
		a.addClaimed(c.kind, q.queue, Usage{}.Minus(q.Usage))
	}
}

func (a *Admission) addClaimed(kind Kind, queue string, delta Usage) {
	addUsage(a.claimed, queue, delta)
	if kind == Prepare {
		addUsage(a.prepared, queue, delta)
	}
}

// addUsage changes the usage of a queue. It keeps no entry for a usage of zero.
func addUsage(usages map[string]Usage, queue string, delta Usage) {
	total := usages[queue].Plus(delta)
	if total == (Usage{}) {
		delete(usages, queue)
	} else {
		usages[queue] = total
	}
}
