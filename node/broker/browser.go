package broker

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"baton/node/broker/destination"
	"baton/node/broker/jms"
	"baton/node/broker/queue"
	"baton/store/record"
)

// browser is a consumer that is shown the messages of a queue, as they were
// when it began, and takes none. It reads them from the index one by one, so
// the depth of the queue costs no memory. What others consume meanwhile it may
// see or not.
type browser struct {
	sub    *Subscription
	queue  string        // "" for one in memory
	memory *dispatcher   // of that
	room   chan struct{} // one token: the client has room again
	shown  uint64        // tag of the last delivery; for runBrowse
	seen   atomic.Uint64 // the highest that was acknowledged

	mu struct {
		sync.Mutex
		running bool
		ended   bool
	}
	end chan struct{} // closed by stop
}

// browsePage is how many entries are read from the index at once.
const browsePage = 100

// browse returns a browser of the one queue that a client wants. Error:
// ErrDestination.
func (s *Session) browse(sub *Subscription, o *SubscribeOptions) (*browser, error) {
	if o.Backlog {
		return &browser{sub: sub, room: make(chan struct{}, 1), end: make(chan struct{})}, nil
	}
	if len(o.From) != 1 || o.From[0].Topical() || o.From[0].Pattern || o.Durable != "" {
		return nil, fmt.Errorf("%w: only one queue by its name can be browsed", ErrDestination)
	}
	w := &browser{sub: sub, queue: o.From[0].Name, room: make(chan struct{}, 1), end: make(chan struct{})}
	if o.From[0].Kind != destination.Queue {
		p, err := s.subscribeTemporary(o.From[0], o)
		if err != nil {
			return nil, err
		}
		w.queue, w.memory = "", p.open()
	}
	return w, nil
}

func (w *browser) start() { w.sub.b.subscriptions.Add(1) }

func (w *browser) stop(queue.Reason, uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.mu.ended {
		w.mu.ended = true
		w.sub.b.subscriptions.Add(-1)
		close(w.end)
	}
}

// resume begins, and later goes on when the client has room.
func (w *browser) resume() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.mu.running {
		w.mu.running = w.sub.b.run(w.runBrowse)
		return
	}
	poke(w.room)
}

// settle takes acks as they come: nothing is settled by them.
func (w *browser) settle(sets []*acked, ref Ref, _ queue.Settlement) ([]*acked, error) {
	if ref.Tag > w.seen.Load() {
		w.seen.Store(ref.Tag)
		poke(w.room)
	}
	return sets, nil
}

func (w *browser) written(uint64) {}

// A browser shows what there is, at the pace of SubscribeOptions.BrowseAhead.
func (w *browser) setPrefetch(int)       {}
func (w *browser) ask()                  {}
func (w *browser) unask() bool           { return false }
func (w *browser) queues() []*dispatcher { return nil }

// runBrowse shows all messages and then the end.
func (w *browser) runBrowse() {
	show := w.showLog
	switch {
	case w.sub.options.Backlog:
		show = w.showBacklog
	case w.memory != nil:
		show = w.showMemory
	}
	if show() && w.reserve(endSize, 0) {
		w.sub.client.Deliver(Delivery{Subscription: w.sub, End: true, Reserved: endSize})
	}
}

// showMemory shows what is in a queue in memory. It is false if the browser has ended.
func (w *browser) showMemory() bool {
	w.memory.mu.Lock()
	all := w.memory.queue.InMemory()
	w.memory.mu.Unlock()
	for _, m := range all {
		if ok := w.show(m.Content, m.Entry); !ok {
			return false
		}
	}
	return true
}

// showLog shows what the index has of a queue. It is false if the browser has ended.
func (w *browser) showLog() bool {
	b := w.sub.b
	b.cfg.CatchUp()
	levels, err := b.store.indexLevels(w.queue)
	if err != nil && !errors.Is(err, ErrNoQueue) {
		b.browseFailed(w.queue, err)
		return false
	}
	for _, l := range levels {
		last := l.NextSequence
		for from := l.FirstSequence; from < last; {
			list, err := b.cfg.Index.Scan(l.Name, from, browsePage)
			if err != nil {
				b.browseFailed(w.queue, err)
				return false
			}
			if len(list) == 0 {
				break
			}
			for _, e := range list {
				from = e.Sequence + 1
				if from > last {
					break
				}
				got, gone, err := b.store.read(l.Name, e.Sequence, e.Position)
				if err != nil {
					b.browseFailed(w.queue, err)
					return false
				}
				if !gone && !w.show(&got.Message, e) {
					return false
				}
			}
		}
	}
	return true
}

// endSize is about what the last frame has, in bytes.
const endSize = 256

func (b *Broker) browseFailed(queue string, err error) {
	b.fail(fmt.Errorf("browse queue %q: %w", queue, err))
}

// show gives the client one message if it is wanted. It is false if the browser has
// ended.
func (w *browser) show(m *record.Message, e Entry) bool {
	if s := w.sub.options.Selector; s != nil && !s.Matches(&jms.Properties{Message: m, Redeliveries: e.Redeliveries, Queue: w.queue}) {
		return true
	}
	if !w.reserve(e.Size, uint64(w.sub.options.BrowseAhead)) {
		return false
	}
	w.shown++
	redelivered, _ := redeliveryFlags(m)
	w.sub.client.Deliver(Delivery{
		Subscription: w.sub, Message: m, Tag: w.shown, Redelivered: e.Redeliveries > 0 || redelivered, Redeliveries: int(e.Redeliveries), Reserved: e.Size,
	})
	return true
}

// reserve waits until the client has room, and fewer than ahead messages that it has not
// acknowledged, if that is not 0. It is false if the browser has ended.
func (w *browser) reserve(size int, ahead uint64) bool {
	for {
		select {
		case <-w.end:
			return false
		case <-w.sub.b.ctx.Done():
			return false
		default:
		}
		if (ahead == 0 || w.shown < w.seen.Load()+ahead) && w.sub.client.Reserve(w.sub, size) {
			return true
		}
		select {
		case <-w.room:
		case <-w.end:
		case <-w.sub.b.ctx.Done():
		}
	}
}
