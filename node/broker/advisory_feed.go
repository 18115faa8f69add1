package broker

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"baton/node/broker/advisory"
	"baton/node/broker/destination"
	"baton/node/broker/directory"
	"baton/node/broker/message"
	"baton/node/broker/policy"
	"baton/node/broker/queue"
)

// advisoryPage is the number of messages that a feed queues beyond the consumer's free prefetch.
const advisoryPage = 64

// An advisoryFeed is the in-memory queue of one subscription to advisory topics. It converts the
// events of its watcher to messages only as the queue drains. It therefore drops no advisory, and the
// slow-subscriber policy does not apply.
type advisoryFeed struct {
	*dispatcher
	session *Session
	options *SubscribeOptions
	watcher *directory.Watcher
	waking  atomic.Bool // a goroutine is about to refill the queue
}

// subscribeAdvisories returns one binding for all advisory topics of a subscription, so that
// overlapping patterns cause no duplicates. It rejects a topic that would never get a message. Errors:
// ErrDestination, ErrFull.
func (s *Session) subscribeAdvisories(o *SubscribeOptions) (_ queueBinding, err error) {
	b, kinds, f := s.b, advisory.Kinds(o.From...), &advisoryFeed{session: s, options: o}
	if f.watcher, err = s.viewer.NewWatcher(kinds, f.wake); err != nil {
		return queueBinding{}, err
	}
	for _, d := range o.From {
		if advisory.IsTopic(d) && len(advisory.Kinds(d)) == 0 {
			return queueBinding{}, fmt.Errorf("%w: Baton publishes no advisories to %s; only the advisory topics Queue, Topic, TempQueue and TempTopic are supported; use the metrics or the admin API instead", ErrDestination, d.Name)
		}
	}
	b.loadDirectory(kinds) // must precede open, which may run under the lock of the queue table
	f.dispatcher = b.newMemoryQueue(advisory.Prefix+">", b.defaultPolicy, o.ClientRedelivers, f)
	return queueBinding{
		open: func() *dispatcher {
			f.watcher.Start()
			return f.dispatcher
		},
		close: func() {
			f.watcher.Stop()
			f.discardQueue()
		},
	}, nil
}

// wake handles a change of the watcher. Its caller may hold the lock of any queue, so another
// goroutine refills the feed.
func (f *advisoryFeed) wake() {
	if f.waking.CompareAndSwap(false, true) {
		f.b.term.Go(func() { f.Update(func(*queue.Queue) { f.waking.Store(false) }) })
	}
}

// refill converts events to messages while the queue has space. An empty queue always gets one
// message, so that the feed advances even if the topic memory is full. It disconnects a client that has
// too many unread events.
func (f *advisoryFeed) refill() {
	b, q := f.b, f.queue
	if unread := f.watcher.TakeOverflow(); unread > 0 && f.state != closed {
		b.slow.evicted.Add(1)
		b.cfg.Logger.Warn("slow subscriber disconnected", "subscription", destination.Join(f.options.From), "client", f.session.user.ClientID, "remote", f.session.address)
		f.session.client.Evict(fmt.Sprintf("slow subscriber: %d advisories are unread; subscribe again to receive the current destinations", unread))
	}
	for f.state != closed && (q.InMemoryCount() == 0 || q.Fits(queue.Demand{Messages: 1, Limit: advisoryPage})) {
		e, ok := f.watcher.Next()
		if !ok {
			return
		}
		m := e.Message(b.term.NextID(nil), b.cfg.Origin)
		how := queue.Limit{Action: policy.Block, Unfiltered: f.options.Selector != nil}
		q.Put(&queue.Payload{Content: m, Size: message.MemorySize(m)}, how)
	}
}

func (f *advisoryFeed) forwardEvents() { f.countDrops() }

func (f *advisoryFeed) onDelivery(*queue.Delivery) (isAdvisory bool) { return true }

// loadDirectory adds the stored queues to the directory if the kinds include queues.
func (b *Broker) loadDirectory(kinds []destination.Kind) {
	if slices.Contains(kinds, destination.Queue) {
		b.queues.loadAll()
	}
}

// Advisories gives a session the creation and removal of destinations without a subscription.
type Advisories struct{ s *Session }

// Watch calls f for every existing destination of the given kinds that the client may use. It then
// calls f for each creation and removal, until stop or StopAll is called or the session ends. Unlike
// a subscription to an advisory topic, it has no flow control, and it reports a creation before the
// creating operation returns. f must not block or call the broker. Error: ErrFull.
func (a Advisories) Watch(kinds []destination.Kind, f func(advisory.Event)) (stop func(), err error) {
	var w *directory.Watcher
	var delivering sync.Mutex // keeps the events in order, and makes stop wait for f
	w, err = a.s.viewer.NewWatcher(kinds, func() {
		delivering.Lock()
		defer delivering.Unlock()
		for e, ok := w.Next(); ok; e, ok = w.Next() {
			f(e)
		}
	})
	if err != nil {
		return nil, err
	}
	a.s.b.loadDirectory(kinds)
	w.Start()
	return w.Stop, nil
}

// Refresh announces the destinations that the client can use with new permissions, and could not use
// before. The permissions must not change afterwards, and must include the earlier ones. It may be
// called from any goroutine.
func (a Advisories) Refresh(p Permissions) { a.s.viewer.Refresh(p) }

// StopAll ends all of the session's advisories.
func (a Advisories) StopAll() { a.s.viewer.StopWatchers() }
