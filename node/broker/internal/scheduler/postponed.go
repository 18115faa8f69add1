package scheduler

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"sync"
	"time"

	"baton/node/broker/schedule"
	"baton/store/index"
)

const (
	// postponementsMax bounds the memory for waiting destinations. The messages of further destinations
	// are retried every overflowInterval, in no particular order.
	postponementsMax = 10_000
	overflowInterval = 10 * time.Second
)

// A streamKey identifies the scheduled messages that are delivered in order. Recurring messages form a
// stream of their own, because a full store blocks them but not the other messages.
type streamKey struct {
	to     [sha256.Size]byte // hash of schedule.Plan.To
	recurs bool
}

func streamOf(p *schedule.Plan) streamKey {
	return streamKey{sha256.Sum256([]byte(p.To)), p.Repeats()}
}

// A postponement stands for the due messages of one stream that wait for space. They stay in the
// schedule, so they use no memory. The main scan passes them, and the postponement has a scan of its own.
type postponement struct {
	Waiter
	key    streamKey
	after  index.Due // scan position before the first waiting message
	latest int64     // due time of the last waiting message, in Unix milliseconds
	ready  bool      // the first waiting message may fit, or may have been removed
}

// Blocked describes scheduled messages that are due, and wait for space.
type Blocked struct {
	To    string    // destination in STOMP notation, possibly shortened
	Since time.Time // due time of the first waiting message
	Why   string
}

// postponements holds the streams that wait. Only the goroutine of runDeliveries changes it.
type postponements struct {
	byKey map[streamKey]*postponement
	ready []*postponement // those whose field `ready` is set, in the order of their turns

	overflow   int64     // earliest due time of a message without a postponement; 0 if there is none
	overflowAt time.Time // time at which those messages are retried

	mu      sync.Mutex
	blocked map[streamKey]Blocked
}

func newPostponements() *postponements {
	return &postponements{
		byKey:   map[streamKey]*postponement{},
		blocked: map[streamKey]Blocked{},
	}
}

// block records that a message does not fit. It is the first waiting message of its stream.
func (all *postponements) block(f *dueMessage, w Waiter, why error) {
	x := all.byKey[f.stream]
	if x == nil && len(all.byKey) >= postponementsMax {
		w.StopWaiting()
		if all.overflow == 0 {
			all.overflowAt = f.now.Add(overflowInterval)
		}
		all.overflow = min(cmp.Or(all.overflow, f.Deadline), f.Deadline)
		return
	}
	if x == nil {
		x = &postponement{Waiter: w, key: f.stream}
		all.byKey[f.stream] = x
	}
	x.after = positionBefore(f.Due)
	x.latest = max(x.latest, f.Deadline)
	all.mu.Lock()
	defer all.mu.Unlock()
	all.blocked[f.stream] = Blocked{
		To:    fmt.Sprintf("%.200s", f.plan.To),
		Since: time.UnixMilli(f.Deadline),
		Why:   fmt.Sprintf("%.400s", why),
	}
}

// include extends the postponement to a message of its stream.
func (x *postponement) include(d index.Due) {
	x.latest = max(x.latest, d.Deadline)
	order := cmp.Or(cmp.Compare(d.Deadline, x.after.Deadline), cmp.Compare(d.Sequence, x.after.Sequence))
	if order <= 0 {
		x.after = positionBefore(d)
	}
}

// positionBefore returns the scan position that precedes a scheduled message.
func positionBefore(d index.Due) index.Due {
	d.Sequence--
	return d
}

// end removes a postponement that has no waiting message left.
func (all *postponements) end(x *postponement) {
	x.StopWaiting()
	delete(all.byKey, x.key)
	all.mu.Lock()
	defer all.mu.Unlock()
	delete(all.blocked, x.key)
}

// markReady gives a postponement a turn, unless it has one.
func (all *postponements) markReady(x *postponement) {
	if !x.ready {
		x.ready = true
		all.ready = append(all.ready, x)
	}
}

// takeReady returns the postponement whose turn it is, or nil.
func (all *postponements) takeReady() *postponement {
	if len(all.ready) == 0 {
		return nil
	}
	x := all.ready[0]
	all.ready[0] = nil
	all.ready = all.ready[1:]
	x.ready = false
	return x
}

// poll gives a turn to each postponement whose destination has space.
func (all *postponements) poll() {
	for _, x := range all.byKey {
		if !x.ready && x.ShouldRetry() {
			all.markReady(x)
		}
	}
}

// retryAll gives a turn to every postponement.
func (all *postponements) retryAll() {
	for _, x := range all.byKey {
		all.markReady(x)
	}
}

// takeOverflow returns the due time from which the main scan must repeat now, or 0.
func (all *postponements) takeOverflow(now time.Time) (deadline int64) {
	if now.Before(all.overflowAt) {
		return 0
	}
	deadline = all.overflow
	all.overflow = 0
	return deadline
}

// Blocked returns one entry for each destination whose scheduled messages wait for space, in no particular
// order. A destination can have a second entry for its recurring messages.
func (sc *Scheduler) Blocked() []Blocked {
	all := sc.postponed
	all.mu.Lock()
	defer all.mu.Unlock()
	list := make([]Blocked, 0, len(all.blocked))
	for _, x := range all.blocked {
		list = append(list, x)
	}
	return list
}

// WhyWaiting returns the reason why a scheduled message that is due has not been sent, or "".
func (sc *Scheduler) WhyWaiting(s *Scheduled) string {
	if s.Next > sc.term.Now().UnixMilli() {
		return ""
	}
	key := streamOf(&s.Plan)
	all := sc.postponed
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.blocked[key].Why
}
