package broker

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"sync/atomic"

	"baton/node/broker/destination"
	"baton/node/broker/jms"
	"baton/node/broker/message"
	"baton/node/broker/queue"
	"baton/node/broker/storage"
	"baton/node/sleep"
	"baton/store/record"
)

// A browser delivers the messages that were in a queue when it started, without consuming them. For a
// pattern or a composite destination, it browses the queues one after another. It reads the index in
// pages, so memory use does not depend on queue depth. It may or may not see messages that are consumed
// meanwhile.
type browser struct {
	sub    *Subscription
	queues []string      // sorted names of the persistent queues
	memory *dispatcher   // the in-memory queue being browsed; nil for a persistent queue
	ready  chan struct{} // signals that the client can receive more messages; capacity 1
	shown  uint64        // tag of the last delivery; used only by runBrowse
	seen   atomic.Uint64 // highest acknowledged tag

	mu struct {
		sync.Mutex
		running bool
		ended   bool
	}
	end chan struct{} // closed when the subscription ends
}

// browsePage is the number of index entries that a browser reads at once.
const browsePage = 100

// newBrowser returns a browser for the queues and patterns in o.From. Error: ErrDestination.
func (s *Session) newBrowser(sub *Subscription, o *SubscribeOptions) (*browser, error) {
	w := &browser{sub: sub, ready: make(chan struct{}, 1), end: make(chan struct{})}
	if o.Backlog {
		return w, nil
	}
	for _, from := range o.From {
		switch {
		case from.IsTopic() || o.Durable != "" || from.Temporary() && len(o.From) > 1:
			return nil, fmt.Errorf("%w: a browser requires queue names or patterns, or a single temporary queue", ErrDestination)
		case from.Pattern:
			w.queues = append(w.queues, s.b.queues.listSelected(s.newQueuePattern(from))...)
		case from.Kind == destination.Queue:
			w.queues = append(w.queues, from.Name)
		default:
			p, err := s.subscribeTemporary(from, o)
			if err != nil {
				return nil, err
			}
			w.memory = p.open()
		}
		slices.Sort(w.queues)
		w.queues = slices.Compact(w.queues) // overlapping patterns must not cause duplicates
	}
	return w, nil
}

func (w *browser) attachQueues() { w.sub.b.subscriptions.Add(1) }

func (w *browser) detachQueues(queue.Reason, uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.mu.ended {
		w.mu.ended = true
		w.sub.b.subscriptions.Add(-1)
		close(w.end)
	}
}

// resumeDelivery starts the browser, or wakes it when the client can receive more messages.
func (w *browser) resumeDelivery() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.mu.running {
		w.mu.running = w.sub.b.term.Go(w.runBrowse)
		return
	}
	sleep.Wake(w.ready)
}

// settleMessages records the acknowledged tag for flow control. It removes no messages.
func (w *browser) settleMessages(sets []*ackSet, ref Ref, _ queue.Settlement) ([]*ackSet, error) {
	if ref.Tag > w.seen.Load() {
		w.seen.Store(ref.Tag)
		sleep.Wake(w.ready)
	}
	return sets, nil
}

func (w *browser) deliveryState(uint64) (is, isNew bool) { return false, false }

func (w *browser) ackWritten(uint64) {}

// A browser ignores prefetch and pull requests. SubscribeOptions.BrowseAhead limits its pace.
func (w *browser) setPrefetch(int)              {}
func (w *browser) requestPull()                 {}
func (w *browser) cancelPull() bool             { return false }
func (w *browser) currentQueues() []*dispatcher { return nil }

// runBrowse delivers all messages, followed by an end marker.
func (w *browser) runBrowse() {
	show := w.browsePersistentQueues
	switch {
	case w.sub.options.Backlog:
		show = w.deliverBacklog
	case w.memory != nil:
		show = w.browseMemoryQueue
	}
	if show() && w.waitForClient(endSize, 0) {
		w.sub.client.Deliver(Delivery{Subscription: w.sub, End: true, Reserved: endSize})
	}
}

// browseMemoryQueue delivers the messages of an in-memory queue. It returns false if the browser has
// stopped.
func (w *browser) browseMemoryQueue() bool {
	w.memory.mu.Lock()
	all := w.memory.queue.InMemory()
	w.memory.mu.Unlock()
	for _, m := range all {
		if ok := w.deliverIfSelected("", m.Content, m.Entry); !ok {
			return false
		}
	}
	return true
}

// browsePersistentQueues delivers the messages of w.queues. It returns false if the browser has stopped.
func (w *browser) browsePersistentQueues() bool {
	w.sub.b.store.CatchUp()
	return !slices.ContainsFunc(w.queues, func(name string) bool { return !w.browsePersistentQueue(name) })
}

func (w *browser) browsePersistentQueue(name string) bool {
	b := w.sub.b
	levels, err := b.store.Levels(name)
	if err != nil && !errors.Is(err, ErrNoQueue) {
		b.browseFailed(name, err)
		return false
	}
	for _, l := range levels {
		for e, err := range w.listCandidates(name, l) {
			if err != nil {
				b.browseFailed(name, err)
				return false
			}
			got, gone, err := b.store.Read(l.Name, e.Sequence, e.Position)
			if err != nil {
				b.browseFailed(name, err)
				return false
			}
			if !gone && !w.deliverIfSelected(name, &got.Message, e) {
				return false
			}
		}
	}
	return true
}

// listCandidates returns the entries of a priority level that the selector may match. It uses the
// queue's selector index as far as one exists, and then scans.
func (w *browser) listCandidates(name string, l storage.Level) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		b, from := w.sub.b, l.Head
		for d, f := b.queues.find(name), w.sub.options.Selector.Filter(); d != nil && f != nil && from < l.Next; {
			d.mu.Lock()
			seqs, next := d.queue.FindIndexed(f, l.Priority, from, browsePage)
			d.mu.Unlock()
			if next == from {
				break
			}
			found, err := b.store.Lookup(l.Name, seqs)
			if err != nil {
				yield(Entry{}, err)
				return
			}
			for _, e := range found {
				if e.Sequence >= l.Next || !yield(e, nil) {
					return
				}
			}
			from = next
		}
		b.store.Scan(l.Name, from, l.Next, browsePage)(yield)
	}
}

// endSize is the approximate size of the end marker's frame in bytes.
const endSize = 256

func (b *Broker) browseFailed(queue string, err error) {
	b.term.Fail(fmt.Errorf("cannot browse queue %q: %w", destination.Label(queue), err))
}

// deliverIfSelected delivers m if it matches the selector. The name is that of its persistent queue, or
// "". It returns false if the browser has stopped.
func (w *browser) deliverIfSelected(name string, m *record.Message, e Entry) bool {
	if s := w.sub.options.Selector; s != nil && !s.Matches(&jms.Properties{Message: m, Redeliveries: e.Redeliveries, Queue: name}) {
		return true
	}
	if !w.waitForClient(e.Size, uint64(w.sub.options.BrowseAhead)) {
		return false
	}
	w.shown++
	redelivered, _ := message.RedeliveryFlags(m)
	d := Delivery{Subscription: w.sub, Message: m, Tag: w.shown, Redelivered: e.Redeliveries > 0 || redelivered, Redeliveries: int(e.Redeliveries), Reserved: e.Size}
	if from := w.sub.options.From; name != "" && (len(from) > 1 || from[0].Pattern) {
		d.Destination = destination.QueueNamed(name).String()
	}
	w.sub.client.Deliver(d)
	return true
}

// waitForClient waits until the client has buffer space and is below the given limit of
// unacknowledged messages. A limit of 0 means unlimited. It returns false if the browser has
// stopped.
func (w *browser) waitForClient(size int, ahead uint64) bool {
	for {
		select {
		case <-w.end:
			return false
		case <-w.sub.b.term.Context().Done():
			return false
		default:
		}
		if (ahead == 0 || w.shown < w.seen.Load()+ahead) && w.sub.client.Reserve(w.sub, size) {
			return true
		}
		select {
		case <-w.ready:
		case <-w.end:
		case <-w.sub.b.term.Context().Done():
		}
	}
}
