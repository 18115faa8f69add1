package broker

import (
	"fmt"
	"slices"
	"time"

	"baton/node/broker/destination"
	"baton/node/broker/queue"
)

// announceGrace is how long after the beginning of a leadership clients are expected to
// announce their temporary destinations again.
const announceGrace = 10 * time.Second

// Announce makes a temporary destination whose name the client has chosen; it is of a remote
// kind. The session's own may be announced again. Error: ErrDestination.
func (s *Session) Announce(d destination.Destination) error {
	if s.aliases[d] != nil {
		return nil
	}
	_, err := s.addTemporary(d, d.Name, d.Kind == destination.RemoteTempTopic)
	return err
}

// Dismiss ends a temporary destination of the session; its consumers get nothing more. It is
// false if there is none.
func (s *Session) Dismiss(d destination.Destination) bool {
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

// addTemporary makes a temporary destination that the session knows as d.
func (s *Session) addTemporary(d destination.Destination, name string, topic bool) (*temporary, error) {
	if len(s.aliases) >= s.b.cfg.Temporaries {
		return nil, fmt.Errorf("%w: this connection has %d temporary destinations, which is the limit", ErrDestination, len(s.aliases))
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
		return nil, fmt.Errorf("%w: another connection has the temporary destination %s", ErrDestination, d)
	}
	all.temporary[name] = t
	close(all.announced)
	all.announced = make(chan struct{})
	if s.aliases == nil {
		s.aliases = map[destination.Destination]*temporary{}
	}
	s.aliases[d] = t
	all.tell(t, false)
	return t, nil
}

// removeTemporary ends one. The caller holds the lock.
func (t *topics) removeTemporary(x *temporary) {
	delete(t.temporary, x.name)
	if x.d != nil {
		x.d.discard()
	}
	t.tell(x, true)
}

// tell tells those who watch. The caller holds the lock.
func (t *topics) tell(x *temporary, gone bool) {
	for _, list := range t.watchers {
		for _, w := range list {
			w.hear(x.destination(), gone)
		}
	}
}

func (t *temporary) destination() destination.Destination {
	if t.topic {
		return destination.Destination{Kind: destination.RemoteTempTopic, Name: t.name}
	}
	return destination.Destination{Kind: destination.RemoteTempQueue, Name: t.name}
}

// watcher is one call of WatchTemporaries.
type watcher struct {
	hear func(d destination.Destination, gone bool)
}

// WatchTemporaries calls f for each temporary destination that there is, whoever has it, and
// until stop or the end of the session for those that come and go: before anybody can hear of
// them by a message. f must not block.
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

// AwaitTemporaries waits until the temporary destinations among several are there. In the
// first seconds of a leadership they may yet come: their clients have to connect again, too.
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
			timer := time.NewTimer(left)
			select {
			case <-changed:
			case <-timer.C:
			case <-s.ctx.Done():
				timer.Stop()
				return
			}
			timer.Stop()
		}
	}
}
