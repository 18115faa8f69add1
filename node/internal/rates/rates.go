// Package rates converts the message counters of queues and connections to messages per second.
package rates

import (
	"strconv"
	"sync"
	"time"

	"baton/node/admin/adminapi"
)

// rateInterval is the least time over which a rate is taken.
const rateInterval = time.Second

// rates turns counters of queues, or of clients, into messages per second, from one
// look to another that is some time later. It knows of no more than there are.
type Tracker struct {
	mu sync.Mutex
	of map[string]rate
}

type rate struct {
	at         time.Time
	came, went uint64
	in, out    float64
}

// since is the rate at a time, of what had another one before.
func (r rate) since(was rate, known bool) rate {
	passed := r.at.Sub(was.at)
	switch {
	case !known || r.came < was.came || r.went < was.went: // or it was deleted and made anew
		return r
	case passed < rateInterval:
		return was
	}
	r.in, r.out = float64(r.came-was.came)/passed.Seconds(), float64(r.went-was.went)/passed.Seconds()
	return r
}

// fill sets the rates of queues as they are at a time.
func (r *Tracker) FillQueues(queues []adminapi.Queue, now time.Time) {
	r.look(len(queues), true, func(i int, next func(string, rate, rate) rate) {
		q := &queues[i]
		x := next(q.Name, rate{}, rate{at: now, came: q.Enqueued, went: q.Acked})
		q.InRate, q.OutRate = x.in, x.out
	})
}

// fillConnections does the same for clients, of which there may be more than these.
func (r *Tracker) FillConnections(list []adminapi.Connection, all bool, now time.Time) {
	r.look(len(list), all, func(i int, next func(string, rate, rate) rate) {
		c := &list[i]
		x := next(strconv.FormatUint(c.ID, 10), rate{at: c.Since}, rate{at: now, came: c.Sent, went: c.Delivered})
		c.InRate, c.OutRate = x.in, x.out
	})
}

// look calls each for those of which there are counters, which may be all that
// there are. next gives the new rate of one, whose counters began as first says if
// that has a time.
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
