// Package rates converts the message counters of queues and connections to messages per second.
package rates

import (
	"cmp"
	"strconv"
	"sync"
	"time"

	"baton/node/admin/adminapi"
)

// minInterval is the minimum time over which a rate is measured.
const minInterval = time.Second

// Tracker computes rates from successive readings of counters. Use one Tracker for queues and
// another for connections. The zero value is ready to use, and it is safe for concurrent use.
type Tracker struct {
	mu      sync.Mutex
	samples map[string]sample
}

type sample struct {
	at                time.Time
	inTotal, outTotal uint64
	in, out           float64
}

// withRates computes the rates since the previous sample, which may be the zero value. If the
// previous sample is less than minInterval old, it returns that sample unchanged.
func (r sample) withRates(was sample) sample {
	passed := r.at.Sub(was.at)
	switch {
	// The counters decrease when a queue is deleted and recreated.
	case was.at.IsZero() || r.inTotal < was.inTotal || r.outTotal < was.outTotal:
		return r
	case passed < minInterval:
		return was
	}
	r.in, r.out = float64(r.inTotal-was.inTotal)/passed.Seconds(), float64(r.outTotal-was.outTotal)/passed.Seconds()
	return r
}

// FillQueues sets InRate and OutRate of each queue. The list must be complete, because the tracker
// forgets all other queues.
func (r *Tracker) FillQueues(queues []adminapi.Queue, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	previous := r.samples
	r.samples = make(map[string]sample, len(queues))
	for i := range queues {
		q := &queues[i]
		x := sample{at: now, inTotal: q.Enqueued, outTotal: q.Acked}.withRates(previous[q.Name])
		r.samples[q.Name], q.InRate, q.OutRate = x, x.in, x.out
	}
}

// FillConnections sets InRate and OutRate of each connection. If `all` is true, the tracker forgets
// the connections that are not in the list.
func (r *Tracker) FillConnections(list []adminapi.Connection, all bool, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	previous := r.samples
	if all || previous == nil {
		r.samples = make(map[string]sample, len(list))
	}
	for i := range list {
		c, id := &list[i], strconv.FormatUint(list[i].ID, 10)
		was := cmp.Or(previous[id], sample{at: c.Since}) // a new connection starts with zero counters
		x := sample{at: now, inTotal: c.Sent, outTotal: c.Delivered}.withRates(was)
		r.samples[id], c.InRate, c.OutRate = x, x.in, x.out
	}
}
