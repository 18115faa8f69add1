// Package topicstats counts the published, delivered and dropped messages of each topic.
//
// The package owns the counters. Each entry of the table is a reference in the [Directory], which it
// calls without holding a lock.
package topicstats

import (
	"fmt"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"baton/node/adminapi"
	"baton/node/broker/destination"
	"baton/node/broker/internal/access"
	"baton/node/broker/internal/logsummary"
	"baton/node/broker/internal/message"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/queue"
)

// Limits on the size of the table of topic counters. A new topic is added only below the limit that
// applies to it. Topics without subscribers have the lowest limit, and topics that drop messages
// have the highest. Unimportant topics therefore cannot fill the table.
const (
	// UnsubscribedMax and SubscribedMax are the limits for topics without and with subscribers.
	UnsubscribedMax = 1000
	SubscribedMax   = 2000
	// TopicsMax is the maximum number of topics that have their own counters. Further topics are
	// counted under [adminapi.OtherTopics].
	TopicsMax = 3000
)

// topicIdleTime is the minimum time without messages after which a full table evicts a topic.
const topicIdleTime = 5 * time.Minute

// Counters counts the messages of one topic. Attach it to the proposal of each published message.
type Counters struct {
	published, delivered, dropped atomic.Uint64
	lastDrop                      atomic.Pointer[adminapi.TopicDrop]
	swept                         uint64      // sum of the counters at the last sweep; guarded by Table.mu
	referenced                    atomic.Bool // the directory has the reference of this entry
}

// End counts one published message when its proposal completes.
func (c *Counters) End(o proposal.Outcome) {
	if o.Stored() {
		c.published.Add(1)
	}
}

func (c *Counters) sum() uint64 {
	return c.published.Load() + c.delivered.Load() + c.dropped.Load()
}

// A Directory lists the existing topics; see package directory.
type Directory interface {
	AddReference(d destination.Destination, audience *access.Audience)
	RemoveReference(d destination.Destination)
}

// A Table holds the counters of at most TopicsMax topics. It is safe for concurrent use.
type Table struct {
	now              func() time.Time
	directory        Directory
	temporary, other Counters

	mu        sync.RWMutex
	byName    map[string]*Counters
	nextSweep time.Time
}

// NewTable returns an empty table.
func NewTable(now func() time.Time, dir Directory) *Table {
	return &Table{now: now, directory: dir, byName: map[string]*Counters{}}
}

// Temporary returns the combined counters of all temporary topics.
func (s *Table) Temporary() *Counters { return &s.temporary }

// CountersFor returns the counters of a topic. It adds the topic if the table has fewer entries than the
// limit, which may evict idle topics first. If there is no room or the name is invalid, it returns the
// combined counters of all other topics.
func (s *Table) CountersFor(topic string, limit int) *Counters {
	s.mu.RLock()
	c := s.byName[topic]
	// A full table gets room only from a sweep, which evicts idle topics.
	full := c == nil && len(s.byName) >= limit && s.now().Before(s.nextSweep)
	s.mu.RUnlock()
	switch {
	case c != nil:
		return c
	case full:
		return &s.other
	}
	if _, err := destination.CheckName(topic); err != nil { // the admin API can set the header that names the topic
		return &s.other
	}
	topic = strings.Clone(topic)
	c, added, evicted := s.addTopic(topic, limit)
	for _, name := range evicted {
		s.directory.RemoveReference(destination.TopicNamed(name))
	}
	if added {
		s.directory.AddReference(destination.TopicNamed(topic), nil)
		c.referenced.Store(true) // only now may the entry be removed
	}
	return c
}

// addTopic returns the counters of a topic, and whether they are new. It also returns the idle topics
// that it has evicted from a full table.
func (s *Table) addTopic(topic string, limit int) (c *Counters, added bool, evicted []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c = s.byName[topic]
	if c != nil {
		return c, false, nil
	}
	now := s.now()
	isSweepDue := !now.Before(s.nextSweep)
	if len(s.byName) >= limit && isSweepDue {
		s.nextSweep = now.Add(topicIdleTime)
		evicted = s.evictIdle()
	}
	if len(s.byName) >= limit {
		return &s.other, false, evicted
	}
	c = &Counters{}
	s.byName[topic] = c
	return c, true, evicted
}

// evictIdle removes the topics whose counters have not changed since the previous sweep, and returns their names.
// It keeps a topic whose directory reference is still being added. The caller holds s.mu.
func (s *Table) evictIdle() (evicted []string) {
	for name, c := range s.byName {
		before := c.swept
		c.swept = c.sum() + 1 // never 0, so that a new topic survives its first sweep
		if c.swept == before && c.referenced.Load() {
			delete(s.byName, name)
			evicted = append(evicted, name)
		}
	}
	return evicted
}

// Remove removes the counters of a topic, if it has any. It also removes their reference from the directory.
// It keeps an entry that CountersFor is still adding.
func (s *Table) Remove(topic string) {
	s.mu.Lock()
	c := s.byName[topic]
	found := c != nil && c.referenced.Load()
	if found {
		delete(s.byName, topic)
	}
	s.mu.Unlock()
	if found {
		s.directory.RemoveReference(destination.TopicNamed(topic))
	}
}

// DeliverySource is the place from which a message is delivered.
type DeliverySource uint8

// Delivery sources.
const (
	FromQueue   DeliverySource = iota
	FromBacklog                // the backlog of a non-durable subscriber
)

// CountDelivery counts a delivery if its message was published to a topic.
func (s *Table) CountDelivery(delivery *queue.Delivery, source DeliverySource) {
	topic, ok := message.TopicOf(delivery.Content)
	if !ok {
		if source == FromBacklog { // a backlog message without a regular topic belongs to a temporary topic
			s.temporary.delivered.Add(1)
		}
		return
	}
	s.CountersFor(topic, SubscribedMax).delivered.Add(1)
}

// CountDrops counts n dropped messages of a regular or temporary topic. subscriber may be empty.
func (s *Table) CountDrops(topic destination.Destination, subscriber, reason string, n uint64) {
	c := &s.temporary
	if !topic.Temporary() {
		c = s.CountersFor(topic.Name, TopicsMax)
	}
	c.lastDrop.Store(&adminapi.TopicDrop{
		At:         s.now(),
		Subscriber: subscriber,
		Reason:     fmt.Sprintf("%.*s", logsummary.ReasonMax, reason),
	})
	c.dropped.Add(n)
}

// Totals is a copy of the counters of one topic.
type Totals struct {
	Name                          string // topic name, adminapi.TemporaryTopics or adminapi.OtherTopics
	Published, Delivered, Dropped uint64
	LastDrop                      *adminapi.TopicDrop // nil if no message was dropped
}

// Totals returns the counters that are not zero, in any order.
func (s *Table) Totals() (list []Totals) {
	s.mu.RLock()
	all := maps.Clone(s.byName)
	s.mu.RUnlock()
	all[adminapi.TemporaryTopics] = &s.temporary
	all[adminapi.OtherTopics] = &s.other
	for name, c := range all {
		if c.sum() > 0 {
			list = append(list, Totals{
				Name:      name,
				Published: c.published.Load(),
				Delivered: c.delivered.Load(),
				Dropped:   c.dropped.Load(),
				LastDrop:  c.lastDrop.Load(),
			})
		}
	}
	return list
}

// ListedName returns the name of a topic in the admin API. It hides the name of a temporary topic.
func ListedName(topic destination.Destination) string {
	if topic.Temporary() {
		return adminapi.TemporaryTopics
	}
	return topic.Name
}
