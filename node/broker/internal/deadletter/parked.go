package deadletter

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"baton/node/broker/destination"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/queue"
	"baton/node/broker/internal/storage"
	"baton/node/broker/internal/term"
	"baton/node/pkg/sleep"
	"baton/store/record"
)

// A dead letter is parked if it would store a shared body again in a full store. It stays in its queue,
// and is not delivered. The state is not stored, so a new leader may deliver a rejected message again.

// sweepPause is the ratio between the pause after a search of the parked messages and its duration.
const sweepPause = 10

// park makes a dead message wait for space in the store.
func (mv *Mover) park(x *deadMessage) {
	x.d.queue.Update(func(q *queue.Queue) { q.Park(x.Dead) })
	mv.mu.Lock()
	defer mv.mu.Unlock()
	mv.parked[x.d] = struct{}{}
	sleep.Wake(mv.wakeParked)
}

// RunParked retries the parked dead letters until the term ends. It polls, because neither the store nor
// a shared body reports that it has shrunk.
func (mv *Mover) RunParked() {
	ctx := mv.term.Context()
	for {
		select {
		case <-mv.wakeParked:
		case <-ctx.Done():
			return
		}
		pause := term.RetryInterval
		for sleep.For(ctx, pause) {
			began := time.Now()
			groups := mv.groupParked()
			if len(groups) == 0 {
				break
			}
			pause = max(term.RetryInterval, sweepPause*time.Since(began))
			if !mv.retryParked(groups) {
				return
			}
		}
	}
}

// A parkedGroup holds the parked messages that refer to one body.
type parkedGroup struct {
	body   record.Position
	copies []deadMessage
	isAll  bool // no other message refers to the body
}

// groupParked returns the parked messages of all queues, in the log order of their bodies.
func (mv *Mover) groupParked() []*parkedGroup {
	mv.mu.Lock()
	sources := mv.parked
	mv.parked = map[*Source]struct{}{}
	mv.mu.Unlock()

	byBody := map[record.Position]*parkedGroup{}
	store := mv.term.Store()
	for d := range sources {
		var list []queue.Dead
		d.queue.Update(func(q *queue.Queue) { list = q.Parked() }) // also resumes a queue that has waited for memory
		if len(list) == 0 {
			delete(sources, d)
		}
		for _, x := range list {
			m := deadMessage{d: d, Dead: x}
			body, references := store.FindBody(m.key())
			g := byBody[body]
			if g == nil {
				g = &parkedGroup{body: body}
				byBody[body] = g
			}
			g.copies = append(g.copies, m)
			g.isAll = len(g.copies) == references
		}
	}
	mv.mu.Lock()
	maps.Copy(mv.parked, sources)
	mv.mu.Unlock()
	return slices.SortedFunc(maps.Values(byBody), func(x, y *parkedGroup) int { return cmp.Compare(x.body, y.body) })
}

// retryParked dead-letters the groups for which the store has space, or which need none. It returns false
// if the leadership has ended.
func (mv *Mover) retryParked(groups []*parkedGroup) (leading bool) {
	var dead []deadMessage
	bytes := 0
	for _, g := range groups {
		if !g.isAll && mv.queues.IsStoreFull() {
			continue
		}
		for _, x := range g.copies {
			x.d.queue.Update(func(q *queue.Queue) {
				if q.Unpark(x.Dead) {
					dead = append(dead, x)
				}
			})
		}
		bytes += g.copies[0].Size
		if bytes < proposal.BackgroundBytes && len(dead) < proposal.BackgroundRecords {
			continue
		}
		if !mv.removeDead(dead) {
			return false
		}
		dead = nil
		bytes = 0
	}
	return mv.removeDead(dead)
}

func (x *deadMessage) key() storage.Key {
	return storage.Key{Level: destination.Level(x.d.name, x.Priority), Sequence: x.Sequence}
}
