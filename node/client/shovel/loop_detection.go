package shovel

import (
	"context"
	"strings"
	"time"

	"baton/node/broker/destination"
	"baton/node/broker/route"
	"baton/node/client"
)

// brokerIDWait bounds the wait for a broker that does not announce its ID.
const brokerIDWait = 5 * time.Second

// Reaches reports whether a message sent to the first STOMP destination can reach a consumer of the
// second on the same broker. It considers composites, patterns and the default virtual topics.
// The broker's other routes are unknown, so [Run] detects their loops with [Copy.SentWith].
func Reaches(to, from string) bool {
	if to == from {
		return true
	}
	targets, _ := destination.Append(nil, to) // ignore the error; the broker will reject an invalid destination
	sources, _ := destination.Append(nil, from)
	for _, target := range targets {
		for _, source := range sources {
			if canReach(target, source) {
				return true
			}
		}
	}
	return false
}

// canReach reports whether a message sent to target can arrive at source, directly or through a
// default virtual topic.
func canReach(target, source destination.Destination) bool {
	topicToQueue := target.Kind == destination.Topic && source.Kind == destination.Queue
	if !topicToQueue {
		return target.Kind == source.Kind && destination.Matches(source.Name, target.Name)
	}
	// A consumer queue is named Consumer.GROUP.TOPIC. If the source does not name a group, any name matches.
	group := "any"
	levels := strings.Split(source.Name, ".")
	if len(levels) > 1 && !destination.IsPattern(levels[1]) {
		group = levels[1]
	}
	consumerQueue := "Consumer." + group + "." + target.Name
	return route.Default().Matches(target) && destination.Matches(source.Name, consumerQueue)
}

// SameSTOMPBroker reports whether two peers have the same broker ID or, without IDs, the same
// resolved address.
func SameSTOMPBroker(a, b client.Peer) bool {
	if a.BrokerID != "" && b.BrokerID != "" {
		return a.BrokerID == b.BrokerID
	}
	return a.Remote != "" && a.Remote == b.Remote
}

// SameOpenWireBroker connects to both brokers and reports whether they have the same ID.
// It fails if either connection fails.
func SameOpenWireBroker(ctx context.Context, source *OpenWireSource, target *OpenWireTarget) (bool, error) {
	if err := target.Connect(ctx); err != nil {
		return false, err
	}
	c, err := source.dial(ctx, nil)
	if err != nil {
		return false, err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, brokerIDWait)
	defer cancel()
	id := c.BrokerID(ctx)
	// ActiveMQ generates unique broker IDs that start with "ID:". A manually configured ID may be
	// shared by two brokers.
	unique := c.Baton() || strings.HasPrefix(id, "ID:")
	return unique && id != "" && id == target.client.BrokerID(ctx), nil
}
