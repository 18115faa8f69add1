package dispatch

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"baton/node/broker/destination"
	"baton/node/broker/internal/message"
	"baton/node/broker/internal/term"
	"baton/node/broker/jms"
	"baton/node/internal/panics"
)

const (
	// idleAddressesMax is the number of addresses without an unacknowledged request that a sweep keeps for a connection.
	idleAddressesMax = 128
	// A sweep runs after sweepInterval, or when the number of requests has doubled and grown by sweepRequestsMin.
	sweepInterval    = time.Second
	sweepRequestsMin = 256
	// lowMemoryLimit replaces idleAddressesMax and sweepRequestsMin while the connection is short of memory.
	lowMemoryLimit = 4
)

// replyAddresses announces the temporary reply addresses of the requests that one connection has received, whether or
// not these destinations exist. ActiveMQ's clients refuse to send to an address that no advisory has announced.
//
// An address stays announced until term.ReconnectGrace after the acknowledgement of its last request, because a
// client with automatic acknowledgement replies afterwards. The connection's memory account is charged for it.
type replyAddresses struct {
	peer *Peer

	mu       sync.Mutex
	byHeader map[string]*replyAddress // by the value of the reply-to header
	requests []deliveredRequest       // the requests that may be unacknowledged
	received uint64                   // number of all requests so far
	retained int                      // number of requests that the last sweep retained
	timer    *time.Timer              // starts the next sweep; nil if there is no address
	closed   bool
}

type replyAddress struct {
	header    string
	to        destination.Destination
	unacked   int       // number of its requests that may be unacknowledged
	latest    uint64    // number of its latest request
	idleSince time.Time // valid if unacked is 0
}

// size returns the memory of the address and of its directory entry in bytes.
func (a *replyAddress) size() int {
	const overheadBytes = 448
	return overheadBytes + 2*len(a.header)
}

type deliveredRequest struct {
	sub     *Subscription
	tag     uint64
	replyTo *replyAddress
}

// announce announces the reply address of a delivery if it is temporary. Call it before the client gets the delivery.
func (r *replyAddresses) announce(d *Delivery) {
	i := message.HeaderIndex(d.Message.Headers, jms.HeaderReplyTo)
	if i < 0 || d.Subscription.options.Relay {
		return
	}
	header := d.Message.Headers[i].Value
	if !strings.Contains(header, "temp-") { // avoids parsing the names of regular destinations
		return
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	a := r.findOrAddLocked(header)
	if a == nil {
		return
	}
	r.received++
	a.latest = r.received
	a.unacked++
	r.requests = append(r.requests, deliveredRequest{d.Subscription, d.Tag, a})
	if r.timer == nil {
		r.retained = 0
		r.timer = time.AfterFunc(sweepInterval, r.sweep)
	} else if len(r.requests) >= 2*r.retained+r.limit(sweepRequestsMin) && r.timer.Stop() {
		r.timer.Reset(0)
	}
}

// limit returns normal, or lowMemoryLimit while the connection is short of memory.
func (r *replyAddresses) limit(normal int) int {
	if r.peer.Memory.MayPrefetch() {
		return normal
	}
	return lowMemoryLimit
}

// findOrAddLocked returns the announced address for a reply-to header. It returns nil unless the header names one
// temporary destination, and after close.
func (r *replyAddresses) findOrAddLocked(header string) *replyAddress {
	a := r.byHeader[header]
	if a != nil || r.closed {
		return a
	}
	header = strings.Clone(header) // the address must not retain the message
	to, err := panics.Parse(destination.Parse, header)
	if err != nil || len(to) != 1 || !to[0].Remote() {
		return nil
	}
	a = &replyAddress{header: header, to: to[0]}
	if r.byHeader == nil {
		r.byHeader = map[string]*replyAddress{}
	}
	r.byHeader[header] = a
	r.peer.Memory.Add(a.size())
	r.peer.hub.directory.AddReference(a.to, r.peer.hub.Temporaries.Audience(a.to))
	r.peer.viewer.Flush() // another goroutine may still be announcing the same address
	return a
}

// sweep forgets the acknowledged requests, and removes the addresses that are no longer needed.
func (r *replyAddresses) sweep() {
	if r.peer.hub.Term.Ended() {
		return
	}
	r.mu.Lock()
	requests := r.requests
	r.requests = nil
	r.mu.Unlock()

	// DeliveryState takes a lock that the caller of announce can hold.
	var settled []*replyAddress
	requests = slices.DeleteFunc(requests, func(x deliveredRequest) bool {
		unacked, _ := x.sub.DeliveryState(x.tag)
		isSettled := !unacked || x.sub.ended.Load()
		if isSettled {
			settled = append(settled, x.replyTo)
		}
		return isSettled
	})

	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.peer.hub.Config.Now()
	for _, a := range settled {
		a.unacked--
		a.idleSince = now
	}
	r.removeIdleLocked(now)
	if len(r.byHeader) == 0 {
		r.byHeader = nil
		r.timer = nil
		return
	}
	r.requests = append(r.requests, requests...)
	r.retained = len(requests)
	r.timer.Reset(sweepInterval)
}

// removeIdleLocked removes the addresses that have been idle for term.ReconnectGrace, and the oldest ones beyond
// idleAddressesMax.
func (r *replyAddresses) removeIdleLocked(now time.Time) {
	var idle []*replyAddress
	for _, a := range r.byHeader {
		if a.unacked == 0 {
			idle = append(idle, a)
		}
	}
	slices.SortFunc(idle, func(a, b *replyAddress) int {
		return cmp.Or(b.idleSince.Compare(a.idleSince), cmp.Compare(b.latest, a.latest))
	})
	idleMax := r.limit(idleAddressesMax)
	for i, a := range idle {
		if i >= idleMax || now.Sub(a.idleSince) >= term.ReconnectGrace {
			r.removeLocked(a)
		}
	}
}

func (r *replyAddresses) removeLocked(a *replyAddress) {
	delete(r.byHeader, a.header)
	r.peer.Memory.Add(-a.size())
	r.peer.hub.directory.RemoveReference(a.to)
}

// close removes all addresses. Later calls of announce do nothing.
func (r *replyAddresses) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	for _, a := range r.byHeader {
		r.removeLocked(a)
	}
}
