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

// temporary is a destination of one connection: others may send to it, it
// alone receives. It is gone when the connection ends.
type temporary struct {
	name  string
	topic bool
	owner *Session
	d     *dispatcher           // of a temporary queue
	slow  policy.SlowSubscriber // of a temporary topic

	mu          sync.Mutex
	subscribers []*topicSubscriber // of a temporary topic
}

// Temporary returns the temporary destination that an alias of the session
// means, made at its first use. Its name cannot be guessed: whoever knows it
// has it from the owner, in a reply-to header. Error: ErrDestination.
func (s *Session) Temporary(d destination.Destination) (destination.Destination, error) {
	remote := destination.Destination{Kind: destination.RemoteTempQueue, Name: d.Name}
	switch d.Kind {
	case destination.RemoteTempQueue, destination.RemoteTempTopic:
		return d, nil
	case destination.TempTopic:
		remote.Kind = destination.RemoteTempTopic
	}
	if t := s.aliases[d]; t != nil {
		remote.Name = t.name
		return remote, nil
	}
	t, err := s.addTemporary(d, s.b.cfg.IDPrefix+rand.Text(), remote.Kind == destination.RemoteTempTopic)
	if err != nil {
		return d, err
	}
	remote.Name = t.name
	return remote, nil
}

// temporary finds one that exists. Only a session has aliases: for the broker
// itself, from is nil.
func (b *Broker) temporary(from *Session, d destination.Destination) (*temporary, error) {
	if from != nil {
		var err error
		if d, err = from.Temporary(d); err != nil {
			return nil, err
		}
	}
	b.topics.RLock()
	defer b.topics.RUnlock()
	t := b.topics.temporary[d.Name]
	if t == nil || t.topic != d.Topical() {
		return nil, fmt.Errorf("%w: there is no such temporary destination; its connection may have ended", ErrDestination)
	}
	return t, nil
}

// toTemporary adds a publication for a temporary destination. One that is full
// refuses: nobody else can make room, and nothing is to be lost.
func (r *router) toTemporary(d destination.Destination, m *record.Message) error {
	t, err := r.b.temporary(r.from, d)
	if err != nil {
		return err
	}
	p := publication{temp: t, to: d}
	if t.topic {
		p.slow = t.slow
	} else {
		has := false
		t.d.change(func(q *queue.Queue) {
			has = q.Reserve(queue.Demand{Messages: 1, Bytes: messageSize(m), Limit: queue.Unlimited})
		})
		if !has {
			return fmt.Errorf("%w: the temporary queue is full; its owner must receive first", ErrDestination)
		}
		p.reserved = []*dispatcher{t.d}
	}
	r.publish(p, m, "")
	return nil
}

// subscribeTemporary returns what a consumer of a temporary destination
// receives from. Error: ErrDestination.
func (s *Session) subscribeTemporary(d destination.Destination, o *SubscribeOptions) (place, error) {
	t, err := s.b.temporary(s, d)
	if err != nil {
		return place{}, err
	}
	if t.owner != s {
		return place{}, fmt.Errorf("%w: only the connection that a temporary destination belongs to receives from it", ErrDestination)
	}
	if !t.topic {
		return place{open: func() *dispatcher { return t.d }, filters: true}, nil
	}
	return s.listen(t.name, t.name, o, &t.mu, func(x *topicSubscriber) { t.subscribers = append(t.subscribers, x) },
		func(x *topicSubscriber) {
			t.subscribers = slices.DeleteFunc(t.subscribers, func(y *topicSubscriber) bool { return y == x })
		}), nil
}

// CloseTemporaries ends the temporary destinations of the session, and WatchTemporaries.
func (s *Session) CloseTemporaries() {
	s.b.topics.Lock()
	defer s.b.topics.Unlock()
	delete(s.b.topics.watchers, s)
	for _, t := range s.aliases {
		s.b.topics.removeTemporary(t)
	}
	s.aliases = nil
}
