package dispatch

import (
	"math"
	"sync"
	"unique"

	"baton/node/broker/destination"
	"baton/node/broker/internal/capacity"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/worklist"
)

// queueCount enforces Config.Queues. An operation that may create a queue reserves it first. Queues that
// are stored or declared, and those for dead letters, count but are never refused. The queue of a durable
// subscription or a consumer group is checked only when the subscription is created.
type queueCount struct {
	*capacity.Queues
	hub    *Hub
	stored *worklist.List[*QueueClaim] // claims whose messages the applier may not have reported yet

	countStoredOnce sync.Once
}

func newQueueCount(h *Hub) *queueCount {
	return &queueCount{
		Queues: capacity.NewQueues(h.Config.Queues),
		hub:    h,
		stored: worklist.New[*QueueClaim](),
	}
}

// countStored counts the queues of earlier terms. It runs before the first use of the count, so that the start
// of a leader does not wait for it.
func (l *queueCount) countStored() {
	snapshot := l.hub.Store.Index().SnapshotQueues()
	defer snapshot.Release()
	for _, level := range snapshot.FindNames(destination.Consumable) {
		name, priority := destination.SplitLevel(level)
		l.UpdateStored(name, priority, func() bool {
			// The level may have been deleted since the snapshot.
			_, exists := l.hub.Store.Index().Queue(level)
			return exists
		})
	}
}

// used returns the count that the limit checks, including the queues of earlier terms.
func (l *queueCount) used() int {
	l.countStoredOnce.Do(l.countStored)
	return l.Used()
}

// A QueueClaim holds reservations for queues that may not exist yet. It is a proposal.Resource.
type QueueClaim struct {
	limit    *queueCount
	priority []uint8 // for each name
	names    []unique.Handle[string]
}

// reserve adds a queue to a claim, which may be nil, and returns the claim. Error: ErrFull.
func (l *queueCount) reserve(claim *QueueClaim, name string, priority uint8) (*QueueClaim, error) {
	l.countStoredOnce.Do(l.countStored)
	shared := unique.Make(name) // all messages of a transaction share one copy
	err := l.Reserve(shared.Value(), priority)
	if err != nil {
		return claim, err
	}
	if claim == nil {
		claim = &QueueClaim{limit: l}
	}
	claim.names = append(claim.names, shared)
	claim.priority = append(claim.priority, priority)
	return claim, nil
}

// Release ends the reservations of a claim, which may be nil.
func (c *QueueClaim) Release() {
	if c == nil {
		return
	}
	for i, name := range c.names {
		c.limit.Release(name.Value(), c.priority[i])
	}
}

// End implements proposal.Resource. The reservations for stored messages last until their queues exist.
func (c *QueueClaim) End(o proposal.Outcome) {
	if o.Stored() {
		c.limit.stored.Add(c)
	} else {
		c.Release()
	}
}

// runReleases releases the claims of stored messages after they are applied, until the term ends.
func (l *queueCount) runReleases() {
	const batchMax = math.MaxInt // no limit, so that one wait covers all pending claims
	l.stored.Run(l.hub.Term.Context(), batchMax, func(claims []*QueueClaim) (keepRunning bool) {
		// Wait until the messages are applied. Before that, only its claim makes a new queue count toward the limit.
		l.hub.Store.CatchUp()
		for _, claim := range claims {
			claim.Release()
		}
		return true
	})
}

// groupClientID is the client ID under which the subscription of a consumer group is stored.
const groupClientID = ""

// isSubscribed reports whether a queue belongs to a durable subscription or a consumer group.
func (l *queueCount) isSubscribed(name string) bool {
	return destination.Internal(name) || l.hub.Durables.QueueOf(groupClientID, name) != ""
}

// ReserveTarget adds the queue or the priority that a message would create to a claim, which may be nil. It returns
// the claim, also on failure. It skips the queues of durable subscriptions and consumer groups, which were checked when the
// subscription was created. Error: ErrFull.
func (h *Hub) ReserveTarget(claim *QueueClaim, name string, priority uint8) (*QueueClaim, error) {
	l := h.queueCount
	needsNoClaim := destination.Internal(name) || l.IsStored(name, priority) || l.isSubscribed(name)
	if needsNoClaim {
		return claim, nil
	}
	// The stored priority differs if the queue's policy ignores priorities.
	_, storedPriority := destination.SplitLevel(h.LevelFor(name, priority))
	if l.IsStored(name, storedPriority) {
		return claim, nil
	}
	return l.reserve(claim, name, storedPriority)
}

// reserveSources reserves the queues that a consumer would create. The result may be nil. Error: ErrFull.
func (l *queueCount) reserveSources(from []destination.Destination) (claim *QueueClaim, err error) {
	for _, d := range from {
		if d.Kind != destination.Queue || d.Pattern || l.isSubscribed(d.Name) {
			continue
		}
		claim, err = l.reserve(claim, d.Name, capacity.NoPriority)
		if err != nil {
			claim.Release()
			return nil, err
		}
	}
	return claim, nil
}

// check returns ErrFull if a queue does not exist and cannot be created now.
func (l *queueCount) check(name string) error {
	claim, err := l.reserve(nil, name, capacity.NoPriority)
	claim.Release()
	return err
}

// ReserveQueue attaches to p a claim that counts the named queue toward Config.Queues. Error: ErrFull.
func (h *Hub) ReserveQueue(p *proposal.Proposal, name string) error {
	claim, err := h.queueCount.reserve(nil, name, capacity.NoPriority)
	if err == nil {
		p.Attach(claim)
	}
	return err
}
