// Package rates converts the message counters of queues and connections to messages per second.
package rates

import (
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

// withRates returns r with rates computed from the previous sample was. It returns was unchanged if
// that is less than minInterval old.
func (r sample) withRates(was sample, known bool) sample {
	passed := r.at.Sub(was.at)
	switch {
	// The counters decrease when a queue is deleted and recreated.
	case !known || r.inTotal < was.inTotal || r.outTotal < was.outTotal:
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
	r.updateSamples(len(queues), true, func(i int, next func(string, sample, sample) sample) {
		q := &queues[i]
		x := next(q.Name, sample{}, sample{at: now, inTotal: q.Enqueued, outTotal: q.Acked})
		q.InRate, q.OutRate = x.in, x.out
	})
}

// FillConnections sets InRate and OutRate of each connection. If all is true, the list is complete
// and the tracker forgets all other connections.
func (r *Tracker) FillConnections(list []adminapi.Connection, all bool, now time.Time) {
	r.updateSamples(len(list), all, func(i int, next func(string, sample, sample) sample) {
		c := &list[i]
		x := next(strconv.FormatUint(c.ID, 10), sample{at: c.Since}, sample{at: now, inTotal: c.Sent, outTotal: c.Delivered})
		c.InRate, c.OutRate = x.in, x.out
	})
}

// updateSamples calls each for the indexes below n, with the lock held. The function next stores
// the sample now under name and returns it with rates. For an unknown name, next uses first as the
// previous sample if that has a time. If all is true, names that were not updated are removed.
func (r *Tracker) updateSamples(n int, all bool, each func(i int, next func(name string, first, now sample) sample)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	of := r.samples
	if all || of == nil {
		of = make(map[string]sample, n)
	}
	for i := range n {
		each(i, func(name string, first, now sample) sample {
			was, known := r.samples[name]
			if !known {
				was, known = first, !first.at.IsZero()
			}
			of[name] = now.withRates(was, known)
			return of[name]
		})
	}
	r.samples = of
}
