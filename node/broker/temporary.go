package broker

import (
	"crypto/rand"
	"fmt"
	"slices"
	"sync"
	"time"

	"baton/node/broker/destination"
	"baton/node/broker/policy"
	"baton/node/broker/queue"
	"baton/store/record"
)

// A temporary is a temporary queue or topic. Any client may send to it, but only its owner may
// receive. It is deleted when the owner's connection ends.
type temporary struct {
	name  string
	topic bool
	owner *Session
	d     *dispatcher           // holds the messages of a temporary queue; nil for a topic
	slow  policy.SlowSubscriber // slow-subscriber policy of a temporary topic

	mu          sync.Mutex
	subscribers []*topicSubscriber // subscribers of a temporary topic; guarded by mu
}

// Temporary resolves a session's alias to a broker-wide temporary destination, creating it on first
// use. The name is random, so other clients can learn it only from a reply-to header. Error:
// ErrDestination.
func (s *Session) Temporary(d destination.Destination) (_ destination.Destination, err error) {
	if d.Kind == destination.RemoteTempQueue || d.Kind == destination.RemoteTempTopic {
		return d, nil
	}
	t := s.aliases[d]
	if t == nil {
		if t, err = s.addTemporary(d, s.b.cfg.IDPrefix+rand.Text(), d.Kind == destination.TempTopic); err != nil {
			return d, err
		}
	}
	return t.destination(), nil
}

// findTemporary returns a temporary destination, resolving aliases through the sending session. The
// session is nil if the sender is the broker.
func (b *Broker) findTemporary(from *Session, d destination.Destination) (*temporary, error) {
	if from != nil {
		var err error
		if d, err = from.Temporary(d); err != nil {
			return nil, err
		}
	}
	b.topics.RLock()
	defer b.topics.RUnlock()
	t := b.topics.temporary[d.Name]
	if t == nil || t.topic != d.IsTopic() {
		return nil, fmt.Errorf("%w: the temporary destination does not exist; the connection that created it may have closed", ErrDestination)
	}
	return t, nil
}

// routeToTemporary routes a message to a temporary destination. A full temporary queue rejects the
// message, because only its owner can free space and messages must not be dropped.
func (r *router) routeToTemporary(d destination.Destination, m *record.Message) error {
	t, err := r.b.findTemporary(r.from, d)
	if err != nil {
		return err
	}
	p := publication{temp: t, to: d}
	if t.topic {
		p.slow = t.slow
		r.staged.attachResource(&r.b.topics.stats.temporary)
	} else {
		has := false
		t.d.updateQueue(func(q *queue.Queue) {
			has = q.Reserve(queue.Demand{Messages: 1, Bytes: messageSize(m), Limit: queue.Unlimited})
		})
		if !has {
			return fmt.Errorf("%w: the temporary queue is full; its owner must consume messages first", ErrDestination)
		}
		p.reserved = []*dispatcher{t.d}
	}
	r.addPublication(p, m, "")
	return nil
}

// subscribeTemporary returns the binding for a consumer of a temporary destination. Error:
// ErrDestination.
func (s *Session) subscribeTemporary(d destination.Destination, o *SubscribeOptions) (queueBinding, error) {
	t, err := s.b.findTemporary(s, d)
	if err != nil {
		return queueBinding{}, err
	}
	if t.owner != s {
		return queueBinding{}, fmt.Errorf("%w: only the connection that created a temporary destination can consume from it", ErrDestination)
	}
	if !t.topic {
		return queueBinding{open: func() *dispatcher { return t.d }, filters: true}, nil
	}
	return s.newTopicBinding(t.name, t.destination(), o, &t.mu, func(x *topicSubscriber) { t.subscribers = append(t.subscribers, x) },
		func(x *topicSubscriber) {
			t.subscribers = slices.DeleteFunc(t.subscribers, func(y *topicSubscriber) bool { return y == x })
		}), nil
}

// CloseTemporaries deletes the session's temporary destinations and stops its WatchTemporaries
// callbacks.
func (s *Session) CloseTemporaries() {
	s.b.topics.Lock()
	defer s.b.topics.Unlock()
	delete(s.b.topics.watchers, s)
	for _, t := range s.aliases {
		s.b.topics.removeTemporary(t)
	}
	s.aliases = nil
}

// announceGrace is how long a new leader waits for clients to recreate their temporary
// destinations.
const announceGrace = 10 * time.Second

// CreateTemporary creates a temporary destination with a client-chosen name. Its kind must be
// RemoteTempQueue or RemoteTempTopic. Repeating the call in the same session has no effect. Error:
// ErrDestination.
func (s *Session) CreateTemporary(d destination.Destination) error {
	if s.aliases[d] != nil {
		return nil
	}
	_, err := s.addTemporary(d, d.Name, d.Kind == destination.RemoteTempTopic)
	return err
}

// DeleteTemporary deletes a temporary destination of the session and stops delivery to its
// consumers. It returns false if the session has no such destination.
func (s *Session) DeleteTemporary(d destination.Destination) bool {
	t := s.aliases[d]
	if t == nil {
		return false
	}
	delete(s.aliases, d)
	s.b.topics.Lock()
	defer s.b.topics.Unlock()
	s.b.topics.removeTemporary(t)
	return true
}

func (s *Session) addTemporary(d destination.Destination, name string, topic bool) (*temporary, error) {
	if len(s.aliases) >= s.b.cfg.Temporaries {
		return nil, fmt.Errorf("%w: this connection already has the maximum of %d temporary destinations", ErrDestination, len(s.aliases))
	}
	t := &temporary{name: name, topic: topic, owner: s}
	if topic {
		t.slow = s.b.cfg.Policies.Lookup(destination.Topic, name).SlowSubscriber
	} else {
		t.d = s.b.newMemoryQueue(t.name, s.b.cfg.Policies.Lookup(destination.Queue, t.name), &queue.Memory{})
	}
	all := &s.b.topics
	all.Lock()
	defer all.Unlock()
	if all.temporary[name] != nil {
		return nil, fmt.Errorf("%w: another connection owns the temporary destination %s", ErrDestination, d)
	}
	all.temporary[name] = t
	close(all.announced)
	all.announced = make(chan struct{})
	if s.aliases == nil {
		s.aliases = map[destination.Destination]*temporary{}
	}
	s.aliases[d] = t
	all.notifyWatchers(t, false)
	return t, nil
}

// removeTemporary deletes a temporary destination and its messages. The caller holds t's lock.
func (t *topics) removeTemporary(x *temporary) {
	delete(t.temporary, x.name)
	if x.d != nil {
		x.d.discardQueue()
	}
	t.notifyWatchers(x, true)
}

// notifyWatchers reports the creation or deletion of x to all watchers. The caller holds t's lock.
func (t *topics) notifyWatchers(x *temporary, gone bool) {
	for _, list := range t.watchers {
		for _, w := range list {
			w.notify(x.destination(), gone)
		}
	}
}

func (t *temporary) destination() destination.Destination {
	if t.topic {
		return destination.Destination{Kind: destination.RemoteTempTopic, Name: t.name}
	}
	return destination.Destination{Kind: destination.RemoteTempQueue, Name: t.name}
}

type watcher struct {
	notify func(d destination.Destination, gone bool)
}

// WatchTemporaries calls f for every existing temporary destination of any session. It then calls f
// for each creation and deletion, until stop is called or the session ends. A creation is reported
// before any message can refer to it. f must not block.
func (s *Session) WatchTemporaries(f func(d destination.Destination, gone bool)) (stop func()) {
	all, w := &s.b.topics, &watcher{f}
	all.Lock()
	defer all.Unlock()
	all.watchers[s] = append(all.watchers[s], w)
	for _, t := range all.temporary {
		f(t.destination(), false)
	}
	return func() {
		all.Lock()
		defer all.Unlock()
		all.watchers[s] = slices.DeleteFunc(all.watchers[s], func(x *watcher) bool { return x == w })
	}
}

// AwaitTemporaries waits until the given temporary destinations exist. It waits only during the
// first 10 seconds after a failover, while their owners are reconnecting.
func (s *Session) AwaitTemporaries(to []destination.Destination) {
	for _, d := range to {
		for d.Kind == destination.RemoteTempQueue || d.Kind == destination.RemoteTempTopic {
			s.b.topics.RLock()
			there, changed := s.b.topics.temporary[d.Name] != nil, s.b.topics.announced
			s.b.topics.RUnlock()
			left := announceGrace - s.b.cfg.Now().Sub(s.b.began)
			if there || left <= 0 {
				break
			}
			select {
			case <-changed:
			case <-time.After(left):
			case <-s.ctx.Done():
				return
			}
		}
	}
}
