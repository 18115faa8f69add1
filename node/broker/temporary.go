package broker

import (
	"crypto/rand"
	"fmt"
	"slices"
	"sync"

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
	d     *dispatcher           // set for a temporary queue
	slow  policy.SlowSubscriber // set for a temporary topic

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

// findTemporary returns the temporary destination d, resolving aliases through the session from.
// from is nil if the broker itself sends.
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

// toTemporary routes a message to a temporary destination. A full temporary queue rejects the
// message, because only its owner can free room and messages must not be dropped.
func (r *router) toTemporary(d destination.Destination, m *record.Message) error {
	t, err := r.b.findTemporary(r.from, d)
	if err != nil {
		return err
	}
	p := publication{temp: t, to: d}
	if t.topic {
		p.slow = t.slow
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
	return s.newTopicBinding(t.name, t.name, o, &t.mu, func(x *topicSubscriber) { t.subscribers = append(t.subscribers, x) },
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
