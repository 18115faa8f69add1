package broker

import (
	"fmt"
	"slices"
	"strings"

	"baton/node/broker/destination"
	"baton/store/record"
)

// joinVirtual makes a queue Consumer.G.VirtualTopic.X get what is published to VirtualTopic.X from
// now on; X may be a pattern. Other destinations it leaves alone. As with ActiveMQ that begins when
// somebody consumes from the queue or sends to it. Errors: those of ensure.
func (s *Session) joinVirtual(d destination.Destination) error {
	topic := destination.VirtualTopic(d.Name)
	if d.Kind != destination.Queue || topic == "" || strings.HasSuffix(strings.TrimSuffix(d.Name, topic), ".*.") { // that is all groups, and none
		return nil
	}
	_, err := s.ensure(record.Subscribe{Name: d.Name, Destination: topic})
	return err
}

// toGroup adds the queue that the group of a subscription has for a virtual topic: once, however
// many of its patterns stand for that. Error: ErrDestination.
func (r *router) toGroup(x *durable, topic destination.Destination) error {
	t := target{queue: x.queue, original: topic.String(), deadline: unknownDeadline}
	if x.Destination != topic.Name {
		t.queue = strings.TrimSuffix(x.Name, x.Destination) + topic.Name
		if r.b.topics.durables[durableID{name: t.queue}] != nil || slices.Contains(r.targets, t) {
			return nil
		}
		if _, err := destination.CheckName(t.queue); err != nil {
			return fmt.Errorf("%w: the queue of %s for this topic: %w", ErrDestination, x.Name, err)
		}
	}
	r.targets = append(r.targets, t)
	return nil
}
