package broker

import (
	"fmt"

	"baton/node/broker/advisory"
	"baton/node/broker/destination"
	"baton/node/broker/message"
	"baton/node/broker/policy"
	"baton/node/broker/queue"
	"baton/node/broker/topicindex"
)

const (
	// advisoryPage is the number of messages that a feed queues beyond the consumer's free prefetch.
	advisoryPage = 64
	// advisoryLagMax is the number of events, in addition to one per destination, by which a
	// subscriber may fall behind before it is disconnected.
	advisoryLagMax = 1 << 16
)

// An advisoryFeed supplies the in-memory queue of one subscription to advisory topics. It holds
// compact events, and converts them to messages only as the queue drains. It therefore drops no
// advisory, and the slow-subscriber policy does not apply. The dispatcher's lock guards the feed.
type advisoryFeed struct {
	d       *dispatcher
	session *Session
	options *SubscribeOptions
	pending []advisory.Event
	evicted bool
}

// subscribeAdvisories returns one binding for all advisory topics of a subscription, so that
// overlapping patterns cause no duplicates. It rejects a topic that would never get a message. Errors:
// ErrDestination, ErrFull.
func (s *Session) subscribeAdvisories(o *SubscribeOptions) (queueBinding, error) {
	b, kinds := s.b, advisory.Kinds(o.From...)
	if err := b.directory.checkWatcherLimit(s); err != nil {
		return queueBinding{}, err
	}
	for _, d := range o.From {
		if advisory.IsTopic(d) && len(advisory.Kinds(d)) == 0 {
			return queueBinding{}, fmt.Errorf("%w: Baton publishes no advisories to %s; only the advisory topics Queue, Topic, TempQueue and TempTopic are supported; use the metrics or the admin API instead", ErrDestination, d.Name)
		}
	}
	b.loadDirectory(kinds) // must precede open, which may run under the lock of the queue table
	d := b.newMemoryQueue(advisory.Prefix+">", b.defaultPolicy, &queue.Memory{ReleaseDelivered: o.ClientRedelivers})
	d.advisories = &advisoryFeed{d: d, session: s, options: o}
	var stop func()
	return queueBinding{
		open: func() *dispatcher {
			stop = b.directory.addWatcher(&watcher{s, kinds, d.advisories.addEvent})
			return d
		},
		close: func() {
			stop()
			d.discardQueue()
		},
	}, nil
}

// addEvent appends an event, or disconnects a subscriber that has fallen too far behind. The caller
// holds directory.mu.
func (f *advisoryFeed) addEvent(e advisory.Event) {
	limit := f.d.b.directory.countEntries() + advisoryLagMax
	f.d.updateQueue(func(*queue.Queue) {
		switch {
		case f.evicted:
		case len(f.pending) < limit:
			f.pending = append(f.pending, e)
		default:
			f.evicted, f.pending = true, nil
			f.d.b.slow.evicted.Add(1)
			f.d.b.cfg.Logger.Warn("slow subscriber disconnected", "subscription", destination.Join(f.options.From), "client", f.session.user.ClientID, "remote", f.session.address)
			f.session.client.Evict(fmt.Sprintf("slow subscriber: %d advisories are unread; subscribe again to receive the current destinations", limit))
		}
	})
}

// refillQueue converts pending events to messages while the queue has space. An empty queue always
// gets one message, so that the feed advances even if the topic memory is full. It does nothing if f
// is nil. The caller holds the dispatcher's lock.
func (f *advisoryFeed) refillQueue() {
	if f == nil || f.d.dropped {
		return
	}
	b, q := f.d.b, f.d.queue
	for len(f.pending) > 0 && (q.InMemoryCount() == 0 || q.Fits(queue.Demand{Messages: 1, Limit: advisoryPage})) {
		m := f.pending[0].Message(b.term.NextID(nil), b.cfg.Origin)
		if f.pending = f.pending[1:]; len(f.pending) == 0 {
			f.pending = nil // release the initial list
		}
		if (new(topicindex.Select(m, "", &b.evaluations))).Matches(f.options.Selector) {
			q.Put(&queue.Payload{Content: m, Size: message.MemorySize(m)}, queue.Limit{Action: policy.Block})
		}
	}
}
