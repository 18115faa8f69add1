package dispatch

import (
	"slices"
	"time"

	"baton/node/broker/destination"
	"baton/node/broker/internal/capacity"
	"baton/node/broker/internal/storage"
	"baton/node/broker/policy"
	"baton/store/record"
	"baton/store/space"
)

// spaceLimits are the settings that can change while the broker runs. A value is immutable.
type spaceLimits struct {
	storeBytes int64
	policies   policy.Table // only Limits.Messages, Limits.Bytes and Limits.Wait are used
	any        bool         // the store or some queue has a limit
}

func newSpaceLimits(storeBytes int64, policies policy.Table) *spaceLimits {
	isBounded := func(r policy.Rule) bool { return r.Policy.Limits.Bounded() }
	return &spaceLimits{
		storeBytes: storeBytes,
		policies:   policies,
		any:        storeBytes > 0 || slices.ContainsFunc(policies, isBounded),
	}
}

// SetLimits replaces the limits on the store and on queues. It must not run concurrently with itself.
func (h *Hub) SetLimits(storeBytes int64, policies policy.Table) {
	h.limits.Store(newSpaceLimits(storeBytes, policies))
	for _, d := range h.queues.loadedQueues() {
		d.loadLimits()
	}
	h.Admission.SetStoreLimit(storeBytes)
}

// HasLimits reports whether the store or some queue has a limit, or the disk can become one.
func (h *Hub) HasLimits() bool { return h.limits.Load().any || h.Admission.WatchesDisk() }

// IsStoreLimited reports whether the store has a limit, or the disk can become one.
func (h *Hub) IsStoreLimited() bool {
	return h.limits.Load().storeBytes > 0 || h.Admission.WatchesDisk()
}

// lookupLimits returns the current limits of a persistent queue from the policies.
func (h *Hub) lookupLimits(queue string) policy.Limits {
	if !destination.Consumable(queue) {
		return policy.Limits{}
	}
	return h.lookupPolicy(h.limits.Load().policies, queue).Limits
}

// LimitsOf is like lookupLimits, but faster for a queue that exists.
func (h *Hub) LimitsOf(queue string) policy.Limits {
	d := h.queues.find(queue)
	if d == nil {
		return h.lookupLimits(queue)
	}
	return d.Policy().Limits
}

// A StoreWait is how long a send waits for a full store or disk. Each field may be policy.Unlimited.
type StoreWait struct {
	Answered   time.Duration // for a send whose client requests the outcome
	Unanswered time.Duration // for any other send
}

func storeWaitOf(limits policy.Limits) StoreWait {
	if limits.Wait == policy.AutoWait {
		return StoreWait{Answered: limits.Timeout(), Unanswered: policy.Unlimited}
	}
	return StoreWait{Answered: limits.Wait, Unanswered: limits.Wait}
}

// Max returns the wait of a send to the destinations of both w and other.
func (w StoreWait) Max(other StoreWait) StoreWait {
	return StoreWait{Answered: max(w.Answered, other.Answered), Unanswered: max(w.Unanswered, other.Unanswered)}
}

// WaitForQueue returns the wait of a send to a persistent queue.
func (h *Hub) WaitForQueue(queue string) StoreWait { return storeWaitOf(h.LimitsOf(queue)) }

// WaitFor returns the longest wait of the destinations.
func (h *Hub) WaitFor(to []destination.Destination) (wait StoreWait) {
	policies := h.limits.Load().policies
	for _, d := range to {
		wait = wait.Max(storeWaitOf(policies.Lookup(d.Kind, d.Name).Limits))
	}
	return wait
}

// Policy returns the read-only policy of the queue, with the current limits.
func (d *storedQueue) Policy() *policy.Policy { return d.current.Load() }

// loadLimits updates the result of Policy.
func (d *storedQueue) loadLimits() {
	limits := d.hub.lookupLimits(d.name)
	limits.MessageSize = d.policy.Limits.MessageSize
	if limits == d.policy.Limits {
		d.current.Store(&d.policy)
		return
	}
	changed := d.policy
	changed.Limits = limits
	d.current.Store(&changed)
}

// AppendTarget appends what one message of size bytes needs in a queue, if a limit applies to it.
func (h *Hub) AppendTarget(list []capacity.Target, queue string, size int) []capacity.Target {
	if !h.HasLimits() {
		return list
	}
	t := capacity.Target{Queue: queue, Limit: h.MaximumOf(queue), Added: capacity.Usage{Messages: 1, Bytes: int64(size)}}
	if !h.IsStoreLimited() && t.Limit == (capacity.Usage{}) {
		return list
	}
	return append(list, t)
}

// MaximumOf returns the value of capacity.Target.Limit for a queue.
func (h *Hub) MaximumOf(queue string) capacity.Usage {
	limits := h.LimitsOf(queue)
	return capacity.Usage{Messages: limits.Messages, Bytes: limits.Bytes}
}

// indexAdapter implements capacity.Index.
type indexAdapter struct {
	store *storage.Reader
	space func() space.State
}

func (a indexAdapter) Space() space.State { return a.space() }

func (a indexAdapter) StoreBytes() int64 { return int64(a.store.Index().TotalLiveBytes()) }

func (a indexAdapter) Applied() record.Position {
	position, _ := a.store.Index().Applied()
	return position
}

func (a indexAdapter) QueueUsage(queue string) (total capacity.Usage) {
	if queue == destination.Schedule { // the schedule has no priority levels
		info, _ := a.store.Index().Queue(queue)
		return capacity.Usage{Messages: int64(info.Depth), Bytes: int64(info.Bytes)}
	}
	levels, _ := a.store.Levels(queue) // the only error is ErrNoQueue
	for _, l := range levels {
		total.Messages += int64(l.Depth)
		total.Bytes += int64(l.Bytes)
	}
	return total
}

func (a indexAdapter) Queues() (list []capacity.Usage) {
	for _, info := range a.store.Index().UnsortedQueues() {
		list = append(list, capacity.Usage{Messages: int64(info.Depth), Bytes: int64(info.Bytes)})
	}
	return list
}
