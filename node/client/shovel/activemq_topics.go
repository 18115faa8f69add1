package shovel

import (
	"context"
	"errors"
	"slices"

	"baton/node/broker/destination"
	"baton/node/broker/jms/primitive"
	"baton/node/client/openwireclient"
	"baton/node/protocol/openwire"
)

// This file finds the wildcard queues and the subscribers of ActiveMQ's topics without the
// statistics plugin.
//
// A probe is an empty, non-persistent message that has already expired. ActiveMQ delivers it to no
// consumer. Each consumer queue of a virtual topic rejects its copy with an expiry advisory, which
// reveals the queue's name. A selector-aware virtual topic skips the queues without consumers.

const (
	expiryAdvisories   = "ActiveMQ.Advisory.Expired.Queue.>"
	consumerAdvisories = "ActiveMQ.Advisory.Consumer.Topic." // followed by the topic
	probeType          = "baton-migration-probe"             // JMSType of a probe
)

// probeResult is ActiveMQ's response to a probe.
type probeResult struct {
	queues  []string // queues that received the probe
	refused bool     // the user may not send the probe or read the advisories
}

// isProbe reports whether m is a probe. ActiveMQ stores probes in a dead-letter queue if its
// dead-letter strategy has processNonPersistent="true".
func isProbe(m *openwire.Message) bool {
	return m.JmsType != nil && *m.JmsType == probeType && len(m.Content) == 0
}

// probeTopics adds the consumer queues of c.topics to c.queues, and sets c.probes. A source probes
// each topic only once, so that its final check creates no further dead letters.
func (in *inspector) probeTopics(ctx context.Context, c *catalog) error {
	if in.source.probes == nil {
		in.source.probes = map[string]probeResult{}
	}
	c.probes = in.source.probes
	for _, topic := range c.topics {
		_, probed := c.probes[topic]
		if !probed && !destination.IsPattern(topic) {
			queues, err := in.sendProbe(ctx, topic)
			refused := errors.Is(err, openwireclient.ErrRefused)
			if err != nil && !refused {
				return err
			}
			c.probes[topic] = probeResult{queues: queues, refused: refused}
		}
		c.queues = append(c.queues, c.probes[topic].queues...)
	}
	return nil
}

// sendProbe sends a probe to a topic and returns the queues that received it.
func (in *inspector) sendProbe(ctx context.Context, topic string) (queues []string, err error) {
	producer := in.client.ProducerID(in.nextID())
	// The probe has no timestamp, so the timeStampingBrokerPlugin does not change its expiry.
	probe := &openwire.Message{
		Kind:        openwire.ActiveMQMessage,
		Destination: topicNamed(topic),
		ProducerID:  producer,
		MessageID:   openwire.MessageID{ProducerID: producer, ProducerSequenceID: 1},
		JmsType:     new(probeType),
		Expiration:  1, // Unix milliseconds, so the probe has already expired
	}
	err = in.runQuery(ctx, query{
		from:        topicNamed(expiryAdvisories),
		synchronous: true,
		requests:    []openwire.Command{&openwire.ProducerInfo{ProducerID: producer}, probe},
		visit: func(d *openwire.MessageDispatch) (last bool) {
			if d.Message == nil {
				return false
			}
			expired, ok := d.Message.DataStructure.(*openwire.Message)
			if ok && expired.MessageID.ProducerID == producer {
				queues = append(queues, expired.Destination.PhysicalName)
			}
			return false
		},
	})
	return queues, err
}

// findUnsubscribedTopics returns the topics that are known to have no subscriber.
func (in *inspector) findUnsubscribedTopics(ctx context.Context, topics []string) (unsubscribed []string, err error) {
	withoutPatterns := slices.DeleteFunc(slices.Clone(topics), destination.IsPattern)
	for _, topic := range withoutPatterns {
		subscribers, err := in.countSubscribers(ctx, topic)
		if errors.Is(err, openwireclient.ErrRefused) {
			continue // the topic may have subscribers
		}
		if err != nil {
			return nil, err
		}
		if subscribers == 1 { // the only subscriber was countSubscribers itself
			unsubscribed = append(unsubscribed, topic)
		}
	}
	return unsubscribed, nil
}

// countSubscribers subscribes to a topic briefly, and reads the number of subscribers from the resulting
// advisory. The number includes this consumer and offline durable subscribers.
func (in *inspector) countSubscribers(ctx context.Context, topic string) (int32, error) {
	id := in.client.ConsumerID(in.nextID())
	subscribers := int32(0)
	err := in.runQuery(ctx, query{
		from:        topicNamed(consumerAdvisories + topic),
		synchronous: true,
		requests: []openwire.Command{
			&openwire.ConsumerInfo{ConsumerID: id, Destination: topicNamed(topic), PrefetchSize: 1},
			&openwire.RemoveInfo{ObjectID: &id},
		},
		visit: func(d *openwire.MessageDispatch) (last bool) {
			if d.Message != nil {
				properties, _ := primitive.ParseMap(d.Message.Properties)
				n, _ := properties.Get("consumerCount").(int32)
				subscribers = max(subscribers, n)
			}
			return false
		},
	})
	return subscribers, err
}
