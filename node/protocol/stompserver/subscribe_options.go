package stompserver

import (
	"math"
	"slices"
	"strings"

	"baton/node/broker"
	"baton/node/broker/destination"
	"baton/node/broker/selector"
	"baton/node/internal/panics"
	"baton/node/protocol/stomp"
)

// topicPrefetch is the default prefetch of a non-durable topic subscription. It is large because
// messages beyond the prefetch are eventually dropped.
const topicPrefetch = 32766

// parseSubscribeOptions parses the headers of a SUBSCRIBE frame.
func (c *conn) parseSubscribeOptions(f *stomp.Frame) (o broker.SubscribeOptions, err error) {
	from, err := c.parseDestinations(f)
	if err != nil {
		return o, err
	}
	durable, err := durableName(f)
	if err != nil {
		return o, err
	}
	o.From, o.Durable, o.Pending, o.Prefetch = slices.Clone(from), durable, -1, c.cfg.Prefetch
	onTopics := !slices.ContainsFunc(from, func(d destination.Destination) bool { return !d.IsTopic() })
	if onTopics && durable == "" {
		o.Prefetch = topicPrefetch
	}
	if n := c.Config().Broker.Prefetch(from); n > 0 {
		o.Prefetch = n
	}
	first := firstOccurrences(f.Headers)
	for i, h := range f.Headers {
		if !first(i) {
			continue
		}
		if err := c.parseSubscribeOption(&o, h.Name, strings.TrimSpace(h.Value)); err != nil {
			return o, err
		}
	}
	if c.shovel {
		o.Backlog, o.Relay = o.Browse, f.Get(stomp.HeaderRelay) == "true"
		o.NoSilentDrops = true
	}
	if o.NoLocal && !onTopics {
		return o, newRefusal("activemq.noLocal applies only to topics")
	}
	return o, nil
}

// parseSubscribeOption applies one SUBSCRIBE header to o. Like ActiveMQ, it ignores unknown
// options. That includes activemq.retroactive, which has no effect in ActiveMQ's default
// configuration.
func (c *conn) parseSubscribeOption(o *broker.SubscribeOptions, name, value string) (err error) {
	switch name {
	case "ack":
		o.Mode, err = parseAckMode(value)
	case "selector":
		if value != "" {
			o.Selector, err = panics.Parse(selector.Parse, value)
		}
	case "activemq.prefetchSize":
		o.Prefetch, err = parseIntHeader(name, value, 1, math.MaxInt32)
	case "activemq.maximumPendingMessageLimit":
		o.Pending, err = parseIntHeader(name, value, -1, math.MaxInt32)
	case "activemq.noLocal", "no-local":
		o.NoLocal, err = parseBoolHeader(name, value)
	case "activemq.dispatchAsync":
		_, err = parseBoolHeader(name, value) // dispatch is always asynchronous
	case "activemq.exclusive":
		o.Exclusive, err = parseBoolHeader(name, value)
	case "activemq.priority":
		o.Priority, err = parseIntHeader(name, value, math.MinInt8, math.MaxInt8)
	case "browser":
		if o.Browse, err = parseBoolHeader(name, value); o.Browse && c.stompVersion() == stomp.V10 {
			err = newRefusal("queue browsing requires STOMP 1.1 or later")
		}
	}
	return err
}

func parseAckMode(value string) (broker.Mode, error) {
	switch value {
	case "", "auto":
		return broker.Auto, nil
	case "client":
		return broker.Cumulative, nil
	case "client-individual":
		return broker.Individual, nil
	}
	return broker.Auto, newRefusal("ack must be auto, client or client-individual")
}

// parseIntHeader parses an integer header value in the range [least, most].
func parseIntHeader(name, value string, least, most int64) (n int, err error) {
	var v int64
	err = parseBounded(&stomp.Header{Name: name, Value: value}, &v, least, most)
	return int(v), err
}

func parseBoolHeader(name, value string) (bool, error) {
	switch strings.ToLower(value) {
	case "true":
		return true, nil
	case "false":
		return false, nil
	}
	return false, newRefusal("%s must be true or false", name)
}
