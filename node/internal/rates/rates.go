// Package rates converts the message counters of queues and connections to messages per second.
package rates

import (
	"strconv"
	"sync"
	"time"

	"baton/node/admin/adminapi"
)

// minInterval is the minimum time over which a rate is measured.
const rateInterval = time.Second

// Tracker computes rates from successive readings of counters. Use one Tracker for queues and
// another for connections. The zero value is ready to use, and it is safe for concurrent use.
type Tracker struct {
	mu sync.Mutex
	of map[string]rate
}

type rate struct {
	at         time.Time
	came, went uint64
	in, out    float64
}

// withRates returns r with rates computed from the previous sample was. It returns was unchanged if
// that is less than minInterval old.
func (r rate) since(was rate, known bool) rate {
	passed := r.at.Sub(was.at)
	switch {
	case !known || r.came < was.came || r.went < was.went: // counters fall when a queue is deleted and recreated
		return r
	case passed < rateInterval:
		return was
	}
	r.in, r.out = float64(r.came-was.came)/passed.Seconds(), float64(r.went-was.went)/passed.Seconds()
	return r
}

// FillQueues sets InRate and OutRate of each queue. The list must be complete, because the tracker
// forgets all other queues.
func (r *Tracker) FillQueues(queues []adminapi.Queue, now time.Time) {
	r.look(len(queues), true, func(i int, next func(string, rate, rate) rate) {
		q := &queues[i]
		x := next(q.Name, rate{}, rate{at: now, came: q.Enqueued, went: q.Acked})
		q.InRate, q.OutRate = x.in, x.out
	})
}

// FillConnections sets InRate and OutRate of each connection. If all is true, the list is complete
// and the tracker forgets all other connections.
func (r *Tracker) FillConnections(list []adminapi.Connection, all bool, now time.Time) {
	r.look(len(list), all, func(i int, next func(string, rate, rate) rate) {
		c := &list[i]
		x := next(strconv.FormatUint(c.ID, 10), rate{at: c.Since}, rate{at: now, came: c.Sent, went: c.Delivered})
		c.InRate, c.OutRate = x.in, x.out
	})
}

// updateSamples calls each for the indexes below n, with the lock held. The function next stores
// the sample now under name and returns it with rates. For an unknown name, next uses first as the
// previous sample if that has a time. If all is true, names that were not updated are removed.
func (r *Tracker) look(n int, all bool, each func(i int, next func(name string, first, now rate) rate)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	of := r.of
	if all || of == nil {
		of = make(map[string]rate, n)
	}
	for i := range n {
		each(i, func(name string, first, now rate) rate {
			was, known := r.of[name]
			if !known {
				was, known = first, !first.at.IsZero()
			}
			of[name] = now.since(was, known)
			return of[name]
		})
	}
	r.of = of
}
