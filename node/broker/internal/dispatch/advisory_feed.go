package dispatch

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"baton/node/broker/advisory"
	"baton/node/broker/destination"
	"baton/node/broker/internal/access"
	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/directory"
	"baton/node/broker/internal/message"
	"baton/node/broker/internal/queue"
	"baton/node/broker/policy"
)

// advisoryPage is the number of messages that a feed queues beyond the consumer's free prefetch.
const advisoryPage = 64

// An advisoryFeed is the in-memory queue of one subscription to advisory topics. It converts the
// events of its watcher to messages only as the queue drains. It therefore drops no advisory, and the
// slow-subscriber policy does not apply.
type advisoryFeed struct {
	*dispatcher
	peer    *Peer
	options *SubscribeOptions
	watcher *directory.Watcher
}

// subscribeAdvisories returns one binding for all advisory topics of a subscription, so that
// overlapping patterns cause no duplicates. It rejects a topic that would never get a message. Errors:
// ErrDestination, ErrFull.
func (p *Peer) subscribeAdvisories(o *SubscribeOptions) (_ queueBinding, err error) {
	h := p.hub
	kinds := advisory.Kinds(o.From...)
	f := &advisoryFeed{peer: p, options: o}
	f.watcher, err = p.viewer.NewWatcher(kinds, f.addPage)
	if err != nil {
		return queueBinding{}, err
	}
	if err := checkAdvisoryTopics(o.From); err != nil {
		return queueBinding{}, err
	}

	h.loadDirectory(kinds)
	f.dispatcher = h.newMemoryQueue(advisory.Prefix+">", h.defaultPolicy, o.ClientRedelivers, f)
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

// checkAdvisoryTopics returns ErrDestination if the list has an advisory topic to which Baton publishes nothing.
func checkAdvisoryTopics(from []destination.Destination) error {
	for _, d := range from {
		if advisory.IsTopic(d) && len(advisory.Kinds(d)) == 0 {
			return fmt.Errorf(
				"%w: Baton publishes no advisories to %s; "+
					"only the advisory topics Queue, Topic, TempQueue and TempTopic are supported; "+
					"use the metrics or the admin API instead",
				brokererr.ErrDestination, d.Name)
		}
	}
	return nil
}

// refill asks the directory to call addPage if the queue has space for an unread event.
func (f *advisoryFeed) refill() {
	if f.hasSpace() && f.watcher.HasUnread() {
		f.watcher.Wake()
	}
}

// hasSpace reports whether the queue takes another message. An empty queue always does, so that the feed
// advances even if the topic memory is full. The caller holds f.mu.
func (f *advisoryFeed) hasSpace() bool {
	if f.state == closed {
		return false
	}
	oneMore := queue.Demand{Messages: 1, Limit: advisoryPage}
	return f.queue.InMemoryCount() == 0 || f.queue.Fits(oneMore)
}

// addPage converts up to advisoryPage events to messages while the queue has space. It disconnects a client
// that has too many unread events. It runs on the directory's goroutine.
func (f *advisoryFeed) addPage() {
	h := f.hub
	if f.watcher.TakeOverflow() {
		f.peer.evictForAdvisories(destination.Join(f.options.From))
	}
	f.Update(func(q *queue.Queue) {
		for n := 0; n < advisoryPage && f.hasSpace(); n++ {
			event, ok := f.watcher.Next()
			if !ok {
				return
			}
			m := event.Message(h.Term.NextID(nil), h.Config.Origin)
			queueLimit := queue.Limit{Action: policy.Block, Unfiltered: f.options.Selector != nil}
			q.Put(&queue.Payload{Content: m, Size: message.MemorySize(m)}, queueLimit)
		}
	})
}

// evictForAdvisories disconnects a client whose watcher has overflowed. subscription names the watcher in the log.
func (p *Peer) evictForAdvisories(subscription string) {
	p.dismissSlow("slow subscriber: too many advisories are unread; subscribe again to receive the current destinations",
		"subscription", subscription)
}

func (f *advisoryFeed) forwardEvents() { f.reportDrops() }

// onDelivery implements role. Every message of a feed is an advisory, and none is counted.
func (f *advisoryFeed) onDelivery(*queue.Delivery) (isAdvisory bool) { return true }

// loadDirectory adds the stored queues to the directory if the kinds include queues.
func (h *Hub) loadDirectory(kinds []destination.Kind) {
	if slices.Contains(kinds, destination.Queue) {
		h.queues.loadAll()
	}
}

// Advisories gives a session the creation and removal of destinations without a subscription.
type Advisories struct{ peer *Peer }

// Watch calls notify for every existing temporary destination of the given kinds that the client may use. It
// calls pace after each of them, which may block until the client has read its output. It then calls notify
// for each creation and removal, until stop or StopAll is called or the session ends. Unlike a
// subscription to an advisory topic, it then has no flow control, and it reports a creation before the
// creating operation returns. notify must not block or call the broker. Error: ErrFull.
func (a Advisories) Watch(kinds []destination.Kind, notify func(advisory.Event), pace func()) (stop func(), err error) {
	var w *directory.Watcher
	var delivering sync.Mutex // keeps the events in order, and makes stop wait for notify
	var listed atomic.Bool    // the existing destinations have been reported
	deliverAll := func() {
		if !listed.Load() {
			return
		}
		delivering.Lock()
		defer delivering.Unlock()
		for e, ok := w.Next(); ok; e, ok = w.Next() {
			notify(e)
		}
		if w.TakeOverflow() {
			a.peer.evictForAdvisories("advisories for temporary destinations")
		}
	}

	w, err = a.peer.viewer.NewDirectWatcher(kinds, deliverAll)
	if err != nil {
		return nil, err
	}

	// Report the existing destinations, with flow control.
	w.Start()
	for e, ok := w.Next(); ok; e, ok = w.Next() {
		notify(e)
		pace()
	}

	// Report the changes that occurred meanwhile. The watcher calls deliverAll for all later changes.
	listed.Store(true)
	deliverAll()
	return w.Stop, nil
}

// Refresh announces the destinations that the client can use with new permissions, and could not use
// before. The permissions must not change afterwards, and must include the earlier ones. It may be
// called from any goroutine.
func (a Advisories) Refresh(p access.Permissions) { a.peer.viewer.Refresh(p) }

// StopAll ends all of the session's advisories.
func (a Advisories) StopAll() { a.peer.viewer.StopWatchers() }
