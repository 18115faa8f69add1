package broker

import (
	"fmt"
	"slices"
	"strings"

	"baton/node/broker/destination"
	"baton/store/record"
)

// joinVirtual subscribes a queue named Consumer.G.VirtualTopic.X to the topic VirtualTopic.X, where
// X may be a pattern. It ignores other destinations. As in ActiveMQ, the subscription starts when a
// client first consumes from or sends to the queue. It returns the errors of ensureSubscription.
func (ds *durables) joinVirtual(s *Session, d destination.Destination) error {
	topic := destination.VirtualTopic(d.Name)
	// A wildcard does not name a consumer group.
	if d.Kind != destination.Queue || topic == "" || strings.HasSuffix(strings.TrimSuffix(d.Name, topic), ".*.") {
		return nil
	}
	_, err := ds.ensureSubscription(s, record.Subscribe{Name: d.Name, Destination: topic})
	return err
}

// appendGroupTarget appends the queue of a virtual topic's consumer group to the targets. It
// appends the queue once, even if several patterns of the group match. The caller holds ds.mu.
// Error: ErrDestination.
func (ds *durables) appendGroupTarget(targets []target, x *durable, topic destination.Destination) ([]target, error) {
	t := target{queue: x.queue, original: topic.String(), deadline: unknownDeadline}
	if x.Destination != topic.Name {
		t.queue = strings.TrimSuffix(x.Name, x.Destination) + topic.Name
		if ds.byID[durableID{name: t.queue}] != nil || slices.Contains(targets, t) {
			return targets, nil
		}
		if _, err := destination.CheckName(t.queue); err != nil {
			return targets, fmt.Errorf("%w: cannot create the virtual topic queue for %s: %w", ErrDestination, x.Name, err)
		}
	}
	return append(targets, t), nil
}
