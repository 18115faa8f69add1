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
func (ds *durables) joinVirtual(s *Session, d destination.Destination) error {
	topic := destination.VirtualTopic(d.Name)
	if d.Kind != destination.Queue || topic == "" || strings.HasSuffix(strings.TrimSuffix(d.Name, topic), ".*.") { // that is all groups, and none
		return nil
	}
	_, err := ds.ensure(s, record.Subscribe{Name: d.Name, Destination: topic})
	return err
}

// appendGroupTarget appends the queue of the consumer group x for a virtual topic. It appends the
// queue once, even if several patterns of the group match. The caller holds ds.mu.
// Error: ErrDestination.
func (ds *durables) appendGroupTarget(targets []target, x *durable, topic destination.Destination) ([]target, error) {
	t := target{queue: x.queue, original: topic.String(), deadline: unknownDeadline}
	if x.Destination != topic.Name {
		t.queue = strings.TrimSuffix(x.Name, x.Destination) + topic.Name
		if ds.byID[durableID{name: t.queue}] != nil || slices.Contains(targets, t) {
			return targets, nil
		}
		if _, err := destination.CheckName(t.queue); err != nil {
			return targets, fmt.Errorf("%w: the queue of %s for this topic: %w", ErrDestination, x.Name, err)
		}
	}
	return append(targets, t), nil
}
