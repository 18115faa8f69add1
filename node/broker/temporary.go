package broker

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"sync"
	"time"

	"baton/node/broker/destination"
	"baton/node/broker/jms"
	"baton/node/broker/limit"
	"baton/node/broker/message"
	"baton/node/broker/policy"
	"baton/node/broker/queue"
	"baton/node/broker/selector"
	"baton/store/record"
)

// A temporary is a temporary queue or topic. Only the connection that owns it may receive from it.
// See authorizeSender for who may send. It is deleted when the owner's connection ends.
type temporary struct {
	name  string
	topic bool
	owner *Session
	user  string                // the owner's user name; empty if authentication is disabled
	claim *claim                // nil if the broker generated the name or authentication is disabled
	d     *dispatcher           // holds the messages of a temporary queue; nil for a topic
	slow  policy.SlowSubscriber // slow-subscriber policy of a temporary topic

	mu          sync.Mutex
	subscribers selector.Set[*topicSubscriber] // subscribers of a temporary topic; guarded by mu

	// invited is the set of users that received this destination as a reply address in one of their
	// own temporary destinations.
	invited sync.Map
}

// authorizeSender returns an error unless a user may send to t. That is allowed for the owner's
// user, for invited users, and for users whose permissions let them receive requests.
func (t *temporary) authorizeSender(user string, p Permissions) error {
	if p == nil || user == t.user {
		return nil
	}
	if _, ok := t.invited.Load(user); ok {
		return nil
	}
	return p.MayReply(t.destination())
}

// inviteReceiver lets the owner of a temporary destination reply to a message that is sent there.
// The owner needs no receive permission to get the message, so Permissions.MayReply may deny it.
func (t *topics) inviteReceiver(from *Session, user string, m *record.Message) {
	i := message.HeaderIndex(m.Headers, jms.HeaderReplyTo)
	if user == "" || i < 0 {
		return
	}
	replyTo, _ := destination.Parse(m.Headers[i].Value) // an invalid header names no destination
	for _, d := range replyTo {
		if x := t.findTemporary(d); x != nil && x.user != user && x.authorizeSender(from.user.Login, from.user.Permissions) == nil {
			t.directory.inviteUser(x, user)
		}
	}
}

// findTemporary returns the temporary destination with a broker-wide name, or nil.
func (t *topics) findTemporary(d destination.Destination) *temporary {
	t.RLock()
	defer t.RUnlock()
	if x := t.temporary[d.Name]; x != nil && x.destination() == d {
		return x
	}
	return nil
}

// Temporary resolves a session's alias to a broker-wide temporary destination, creating it on first
// use. The name is random, so other clients can learn it only from a reply-to header. Error:
// ErrDestination.
func (s *Session) Temporary(d destination.Destination) (_ destination.Destination, err error) {
	if d.Remote() {
		return d, nil
	}
	t := s.aliases[d]
	if t == nil {
		if t, err = s.addTemporary(d, s.b.cfg.IDPrefix+rand.Text(), nil); err != nil {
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
	t := b.topics.findTemporary(d)
	if t == nil {
		return nil, ErrNoTemporary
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
	if r.from != nil {
		if err := t.authorizeSender(r.from.user.Login, r.from.user.Permissions); err != nil {
			return err
		}
		r.b.topics.inviteReceiver(r.from, t.user, m)
	}
	p := publication{temp: t, to: d}
	if t.topic {
		p.slow = t.slow
		r.staged.Attach(&r.b.topics.stats.temporary)
	} else {
		has := false
		t.d.updateQueue(func(q *queue.Queue) {
			has = q.Reserve(queue.Demand{Messages: 1, Bytes: message.MemorySize(m), Limit: queue.Unlimited})
		})
		if !has {
			return limit.Errorf("--topic-memory", "%w: the temporary queue is full; its owner must consume messages first", ErrDestination)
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
	return s.newTopicBinding(t.name, t.destination(), o, &t.mu, func(x *topicSubscriber) { t.subscribers.Add(x, o.Selector) },
		func(x *topicSubscriber) { t.subscribers.Remove(x, o.Selector) }), nil
}

// CloseTemporaries deletes the session's temporary destinations and stops its WatchDestinations
// callbacks.
func (s *Session) CloseTemporaries() {
	s.b.directory.removeWatchers(s, func(*watcher) bool { return true })
	s.b.topics.Lock()
	defer s.b.topics.Unlock()
	for _, t := range s.aliases {
		s.b.topics.removeTemporary(t)
	}
	s.aliases = nil
}

// announceGrace is how long a new leader waits for clients to recreate their temporary
// destinations.
const announceGrace = 10 * time.Second

// CreateTemporary creates a temporary destination with a client-chosen name. Its kind must be
// RemoteTempQueue or RemoteTempTopic. Repeating the call in the same session has no effect. With
// authentication, the first call for a connection ID waits for a commit; see claimTable. Errors:
// ErrDestination, ErrClosed, and errors from the Proposer.
func (s *Session) CreateTemporary(d destination.Destination) (err error) {
	if s.aliases[d] != nil {
		return nil
	}
	var c *claim
	if s.user.Login != "" {
		if c, err = s.b.claims.acquire(s.ctx, d.Name, s.user.Login); err != nil {
			return cmp.Or(s.ctx.Err(), err)
		}
	}
	if _, err = s.addTemporary(d, d.Name, c); err != nil {
		s.b.claims.release(c)
	}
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

func (s *Session) addTemporary(d destination.Destination, name string, c *claim) (*temporary, error) {
	if len(s.aliases) >= s.b.cfg.Temporaries {
		return nil, limit.Errorf("--max-temporary-destinations", "%w: this connection already has the maximum of %d temporary destinations", ErrDestination, len(s.aliases))
	}
	t := &temporary{name: name, topic: d.IsTopic(), owner: s, user: s.user.Login, claim: c}
	if t.topic {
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
	all.directory.addReference(t.destination(), t)
	return t, nil
}

// removeTemporary deletes a temporary destination and its messages. The caller holds t's lock.
func (t *topics) removeTemporary(x *temporary) {
	delete(t.temporary, x.name)
	x.owner.b.claims.release(x.claim)
	if x.d != nil {
		x.d.discardQueue()
	}
	t.directory.removeReference(x.destination())
}

func (t *temporary) destination() destination.Destination {
	if t.topic {
		return destination.Destination{Kind: destination.RemoteTempTopic, Name: t.name}
	}
	return destination.Destination{Kind: destination.RemoteTempQueue, Name: t.name}
}

// AwaitTemporaries waits until the given temporary destinations exist. It waits only during the
// first 10 seconds after a failover, while their owners are reconnecting. It does not wait for a
// name that an earlier leader generated, because no client can recreate it.
func (s *Session) AwaitTemporaries(to []destination.Destination) {
	for _, d := range to {
		for d.Remote() {
			if _, recreatable := connectionOf(d.Name); !recreatable {
				break
			}
			s.b.topics.RLock()
			there, changed := s.b.topics.temporary[d.Name] != nil, s.b.topics.announced
			s.b.topics.RUnlock()
			left := announceGrace - s.b.cfg.Now().Sub(s.b.term.Began())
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
