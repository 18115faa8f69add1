package shovel

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"baton/node/broker/destination"
	"baton/node/client/openwireclient"
	"baton/node/protocol/openwire"
)

const (
	// openwireBatch is the largest batch, in messages. The prefetch is twice as large.
	openwireBatch = 500
	// stableConnection is how long a connection must last so that its failure does not count
	// towards reconnectLimit.
	stableConnection = 5 * time.Second
)

// OpenWireSource is a [Source] that consumes queues over OpenWire. Set the exported fields before
// the first call. It is not safe for concurrent use.
type OpenWireSource struct {
	Endpoint
	Queues []string // queue names or wildcard patterns

	conn     *sourceConn // current connection; nil while disconnected
	failures int         // number of consecutive connections that lasted less than stableConnection

	probes map[string]probeResult // results of the probes sent to ActiveMQ, by topic
}

type sourceConn struct {
	*openwireclient.Client
	since      time.Time
	deliveries chan *openwire.MessageDispatch // the channel is unbuffered, so TCP flow control bounds memory
	closing    chan struct{}                  // deliveries are discarded after this channel is closed
	refused    firstError
}

func (s *OpenWireSource) connect(ctx context.Context) (err error) {
	c := &sourceConn{deliveries: make(chan *openwire.MessageDispatch), closing: make(chan struct{}), refused: make(firstError, 1)}
	if c.Client, err = s.dial(ctx, c.handleDelivery); err != nil {
		return err
	}
	s.conn, c.since = c, time.Now()
	queues := slices.Clone(s.Queues)
	if !c.Baton() {
		queues = append(queues, s.findWildcardQueues(ctx)...)
	}
	slices.Sort(queues)
	for i, queue := range slices.Compact(queues) {
		err := c.SendAsync(&openwire.ConsumerInfo{ConsumerID: c.ConsumerID(int64(i + 1)), PrefetchSize: 2 * openwireBatch, DispatchAsync: true,
			Destination: queueNamed(queue)}, c.refused.recordAs("consume from "+queue))
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *sourceConn) handleDelivery(d *openwire.MessageDispatch) {
	if d.Message == nil {
		return
	}
	d.Message.Content, d.Message.Properties = bytes.Clone(d.Message.Content), bytes.Clone(d.Message.Properties)
	select {
	case c.deliveries <- d:
	case <-c.closing:
	}
}

// Close ends the connection after the broker has processed all acknowledgements. The broker
// requeues the unacknowledged deliveries.
func (s *OpenWireSource) Close() {
	if s.conn != nil {
		close(s.conn.closing)
		_ = s.conn.Close() // the backlog check detects a lost acknowledgement
		s.conn = nil
	}
}

// Receive implements [Source].
func (s *OpenWireSource) Receive(ctx context.Context, wait time.Duration) (batch []OpenWireCopy, err error) {
	for {
		if s.conn == nil {
			err = s.connect(ctx)
		}
		if err == nil {
			batch, err = s.awaitBatch(ctx, wait)
		}
		if err == nil || errors.Is(err, context.Canceled) {
			return batch, err
		}
		if err = s.handleFailure(ctx, err); err != nil {
			return nil, err
		}
	}
}

// handleFailure closes the connection after err. It returns nil if the source should reconnect.
func (s *OpenWireSource) handleFailure(ctx context.Context, err error) error {
	if s.failures++; s.conn != nil && time.Since(s.conn.since) > stableConnection {
		s.failures = 1
	}
	s.Close()
	return s.retryAfter(ctx, err, s.failures)
}

func (s *OpenWireSource) awaitBatch(ctx context.Context, wait time.Duration) (batch []OpenWireCopy, err error) {
	c := s.conn
	size := func(d *openwire.MessageDispatch) int { return len(d.Message.Content) + len(d.Message.Properties) }
	for idle := afterOrNever(wait); len(batch) == 0; {
		select {
		case d := <-c.deliveries:
			for _, d := range collectBatch(d, c.deliveries, openwireBatch, size) {
				if isProbe(d.Message) {
					_ = c.SendAsync(openwireclient.AckOf(d), nil) // after a failure, the probe is redelivered
				} else if queue, ok := targetQueue(d); ok { // messages that are skipped here stay at the source and are reported as backlog
					batch = append(batch, c.newCopy(d, queue))
				}
			}
		case <-idle:
			return nil, nil
		case err = <-c.refused:
		case <-c.Done():
			err = c.Err()
		case <-ctx.Done():
			err = ctx.Err()
		}
		if err != nil {
			return nil, err
		}
	}
	return batch, nil
}

// selectsQueue reports whether Queues includes the named queue.
func (s *OpenWireSource) selectsQueue(name string) bool {
	return slices.ContainsFunc(s.Queues, func(pattern string) bool { return destination.Matches(pattern, name) })
}

func isPattern(name string) bool {
	return slices.ContainsFunc(strings.Split(name, "."), func(level string) bool { return level == "*" || level == ">" })
}

// targetQueue returns the queue in which the target stores a delivery. No broker accepts a send
// to a pattern. A message from the wildcard queue Consumer.A.VirtualTopic.orders.> therefore goes
// to the queue for its topic, such as Consumer.A.VirtualTopic.orders.new, where the same consumer
// receives it. The individual dead-letter queue of a wildcard queue also has wildcards in its name,
// and each becomes "_". The result is false if there is no target queue.
func targetQueue(d *openwire.MessageDispatch) (string, bool) {
	queue, origin := d.Destination.PhysicalName, d.Message.OriginalDestination
	switch {
	case !isPattern(queue):
	case origin.Kind == openwire.ActiveMQTopic && origin.PhysicalName != "":
		queue = substituteTopic(queue, origin.PhysicalName)
	case origin.Kind == openwire.ActiveMQQueue && isPattern(origin.PhysicalName):
		queue = strings.NewReplacer("*", "_", ">", "_").Replace(queue)
	}
	return queue, !isPattern(queue)
}

// substituteTopic replaces the topic pattern at the end of a wildcard queue's name with the topic.
// The consumer prefix is configurable and unknown, so the topic pattern is the longest suffix that
// matches the topic. The name is returned unchanged if there is no such suffix.
func substituteTopic(queue, topic string) string {
	levels := strings.Split(queue, ".")
	root, _, _ := strings.Cut(topic, ".")
	for i := 1; i < len(levels); i++ {
		if isPattern(levels[i]) && slices.Contains(levels[:i], root) { // the name selects other topics below root
			break
		}
		if destination.Matches(strings.Join(levels[i:], "."), topic) {
			return strings.Join(levels[:i], ".") + "." + topic
		}
	}
	return queue
}

func (c *sourceConn) newCopy(d *openwire.MessageDispatch, queue string) OpenWireCopy {
	m, id := d.Message, d.Message.MessageID
	if c.Shovel() {
		return OpenWireCopy{Key: batonKey(m.ShovelInfo().CopyID, id.String()), Queue: queue, Message: d}
	}
	m.SetShovelInfo(openwire.ShovelInfo{})
	// ActiveMQ stores a broker sequence number and an arrival time with each copy.
	key := keyOf(d.Destination, id.TextView, id.ProducerID, id.ProducerSequenceID, id.BrokerSequenceID, m.BrokerInTime)
	return OpenWireCopy{Key: key, Queue: queue, Message: d}
}

// Ack implements [Source]. It does not wait for the broker's response, which may be queued behind
// further deliveries. A later Receive reports an error response.
func (s *OpenWireSource) Ack(ctx context.Context, copies []OpenWireCopy) error {
	c := s.conn
	err := s.withDeadline(ctx, c.Client, func(context.Context) error {
		for i, x := range copies {
			var done func(error)
			if i == len(copies)-1 { // request only one response per batch, because each costs ActiveMQ a journal sync
				done = c.refused.recordAs("acknowledge messages that the target has stored")
			}
			if err := c.SendAsync(openwireclient.AckOf(x.Message), done); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil {
		return nil
	}
	if err := s.handleFailure(ctx, err); err != nil && ctx.Err() == nil {
		return err
	}
	return ErrAckInDoubt
}
