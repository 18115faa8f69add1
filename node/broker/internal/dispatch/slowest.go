package dispatch

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"baton/node/broker/internal/queue"
	"baton/node/broker/limit"
)

// An elasticQueue is an in-memory queue whose messages may use all free topic memory. It is a backlog or a temporary
// queue. See policy.DisconnectSlowest.
type elasticQueue interface {
	// owner returns the connection that must take the messages.
	owner() *Peer
	// abandon frees the messages and drops all later ones. It returns the number of dropped messages.
	abandon() int
}

// elasticQueues lists the queues that may hold elastic messages. It is safe for concurrent use.
type elasticQueues struct {
	started time.Time  // origin of the clock for queue.Payload.Published
	freeing sync.Mutex // held during disconnectSlowest; taken before the lock of any queue

	mu     sync.Mutex // taken after the lock of a queue
	listed map[*dispatcher]struct{}
}

// setListed adds a queue to the list, or removes it. The caller holds d.mu.
func (e *elasticQueues) setListed(d *dispatcher, listed bool) {
	if d.listed == listed {
		return
	}
	d.listed = listed
	e.mu.Lock()
	defer e.mu.Unlock()
	if listed {
		e.listed[d] = struct{}{}
	} else {
		delete(e.listed, d)
	}
}

func (e *elasticQueues) snapshot() []*dispatcher {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Collect(maps.Keys(e.listed))
}

// weigh returns the weight of a listed queue after the publication of newest. isSlow is false if the queue holds no other
// elastic message, because its consumer has had no time to take that one. weigh removes an empty queue from the list.
func (e *elasticQueues) weigh(d *dispatcher, newest *queue.Payload) (weight float64, isSlow bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	lag := d.queue.Lag(newest.Published)
	if lag.Held == 0 {
		e.setListed(d, false)
	}
	return weightOf(lag), lag.Held > 0 && !d.queue.HoldsOnly(newest)
}

// dropExpired drops some expired messages of each listed queue, and reports whether it has dropped any.
func (e *elasticQueues) dropExpired() (dropped bool) {
	for _, d := range e.snapshot() {
		d.mu.Lock()
		dropped = d.dropExpiredLocked() || dropped
		d.mu.Unlock()
	}
	return dropped
}

// A holder is a connection with its elastic queues.
type holder struct {
	peer   *Peer
	queues []elasticQueue
	weight float64
}

// weightOf returns the pending bytes multiplied by their wait. A reader of a large message or transaction is the
// largest holder only for a moment. The wait has an upper bound, so that a few old messages weigh less than a flood.
func weightOf(lag queue.Lag) float64 {
	const waitMin, waitMax = time.Millisecond, 5 * time.Second
	return float64(lag.Pending) * min(max(lag.Waited, waitMin), waitMax).Seconds()
}

// rankHolders returns the connections that hold elastic messages, slowest first.
func (e *elasticQueues) rankHolders(newest *queue.Payload) []*holder {
	holders := map[*Peer]*holder{}
	for _, d := range e.snapshot() {
		weight, isSlow := e.weigh(d, newest)
		if !isSlow {
			continue
		}
		q := d.role.(elasticQueue)
		x := holders[q.owner()]
		if x == nil {
			x = &holder{peer: q.owner()}
			holders[x.peer] = x
		}
		x.queues = append(x.queues, q)
		x.weight += weight
	}
	return slices.SortedFunc(maps.Values(holders), func(x, y *holder) int { return cmp.Compare(y.weight, x.weight) })
}

// elasticRoom returns the bytes that all elastic messages may use.
func (h *Hub) elasticRoom() int64 { return max(h.inMemory.Limit()-h.inMemory.Used(), 0) }

// disconnectSlowest frees memory if the elastic messages exceed their room after the publication of newest. It drops
// expired messages, and then closes connections until a sixteenth of the room is free, so that one ranking serves many
// messages. The caller holds no queue's lock.
func (h *Hub) disconnectSlowest(newest *queue.Payload) {
	if h.elastic.Used() <= h.elasticRoom() {
		return
	}
	h.elasticQueues.freeing.Lock()
	defer h.elasticQueues.freeing.Unlock()
	room := h.elasticRoom()
	if h.elastic.Used() <= room {
		return // another publisher has freed the memory
	}
	target := room - room/16
	for h.elastic.Used() > target && h.elasticQueues.dropExpired() {
	}
	for _, x := range h.elasticQueues.rankHolders(newest) {
		if h.elastic.Used() <= target {
			return
		}
		dropped := 0
		for _, q := range x.queues {
			dropped += q.abandon()
		}
		err := limit.WithRemedy(h.inMemory.Setting(), "consume faster, or use a durable subscription or an ordinary queue",
			"slow subscriber: the memory for topics and temporary queues is full, so this connection's backlog was dropped")
		x.peer.dismissSlow(err.Error(), "dropped", dropped, "setting", h.inMemory.Setting())
	}
}

// dismissSlow disconnects a client whose backlog was dropped, and logs that with the given fields. Later calls do
// nothing. Any goroutine may call it.
func (p *Peer) dismissSlow(why string, fields ...any) {
	if p.dismissed.Swap(true) {
		return
	}
	p.hub.slow.evicted.Add(1)
	p.hub.Config.Logger.With("client", p.User.ClientID, "remote", p.Address).Warn("slow subscriber disconnected", fields...)
	if r := p.receiver.Load(); r != nil {
		(*r).Dismiss(why)
	}
}
