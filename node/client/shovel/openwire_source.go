package shovel

import (
	"bytes"
	"context"
	"errors"
	"fmt"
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
	stuck  stuckQueues
}

// A sourceConn is the connection of an OpenWireSource. It requests no response while it consumes.
// ActiveMQ reads no command while a response waits behind deliveries, so the acknowledgements would
// overflow its receive buffer. Linux can then drop the segments of both directions indefinitely.
type sourceConn struct {
	*openwireclient.Client
	since      time.Time
	deliveries chan *openwire.MessageDispatch // the channel is unbuffered, so TCP flow control bounds memory
	closing    chan struct{}                  // deliveries are discarded after this channel is closed
}

// connect opens s.conn and creates one consumer for each selected queue, including ActiveMQ's wildcard
// queues.
func (s *OpenWireSource) connect(ctx context.Context) (err error) {
	c := &sourceConn{
		deliveries: make(chan *openwire.MessageDispatch),
		closing:    make(chan struct{}),
	}
	c.Client, err = s.dial(ctx, c.handleDelivery)
	if err != nil {
		return err
	}
	s.conn = c
	c.since = time.Now()
	queues := slices.Clone(s.Queues)
	if !c.Baton() {
		queues = append(queues, s.findWildcardQueues(ctx)...)
	}
	slices.Sort(queues)
	queues = slices.Compact(queues)
	if err := s.withDeadline(ctx, c.Client, func(context.Context) error { return c.tryConsumers(queues) }); err != nil {
		return err
	}
	for i, queue := range queues {
		err := c.SendAsync(&openwire.ConsumerInfo{
			ConsumerID:    c.ConsumerID(int64(len(queues) + i + 1)),
			PrefetchSize:  2 * openwireBatch,
			DispatchAsync: true,
			Exclusive:     true, // do not overtake the messages that the broker still holds for a dead connection
			Destination:   queueNamed(queue),
		}, nil)
		if err != nil {
			return err
		}
	}
	return nil
}

// tryConsumers returns an error unless the broker accepts consumers for all queues at once. It creates and
// removes the consumers with the numbers 1 to len(queues). They have no prefetch and therefore receive nothing.
func (c *sourceConn) tryConsumers(queues []string) error {
	responses := make(chan error, len(queues))
	for i, queue := range queues {
		info := &openwire.ConsumerInfo{ConsumerID: c.ConsumerID(int64(i + 1)), Destination: queueNamed(queue)}
		err := c.SendAsync(info, func(err error) {
			if err != nil {
				err = fmt.Errorf("cannot consume from %s: %w", queue, err)
			}
			responses <- err
		})
		if err != nil {
			return err
		}
	}
	for range queues {
		if err := <-responses; err != nil {
			return err
		}
	}
	for i := range queues {
		if err := c.SendAsync(&openwire.RemoveInfo{ObjectID: new(c.ConsumerID(int64(i + 1)))}, nil); err != nil {
			return err
		}
	}
	return nil
}

// handleDelivery passes a delivery to awaitBatch. It copies the byte slices, which are valid only during
// the call.
func (c *sourceConn) handleDelivery(d *openwire.MessageDispatch) {
	if d.Message == nil {
		return
	}
	d.Message.Content = bytes.Clone(d.Message.Content)
	d.Message.Properties = bytes.Clone(d.Message.Properties)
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

// Receive implements [Source]. It connects if necessary, and reconnects after a failure until
// handleFailure returns an error.
func (s *OpenWireSource) Receive(ctx context.Context, wait time.Duration) ([]OpenWireCopy, error) {
	for {
		batch, err := s.receiveOnce(ctx, wait)
		if err == nil || errors.Is(err, context.Canceled) {
			return batch, err
		}
		if err := s.handleFailure(ctx, err); err != nil {
			return nil, err
		}
	}
}

// receiveOnce is like Receive, but does not retry after a failure.
func (s *OpenWireSource) receiveOnce(ctx context.Context, wait time.Duration) ([]OpenWireCopy, error) {
	if s.conn == nil {
		if err := s.connect(ctx); err != nil {
			return nil, err
		}
	}
	return s.awaitBatch(ctx, wait)
}

// handleFailure closes the connection after err. It returns nil if the source should reconnect.
func (s *OpenWireSource) handleFailure(ctx context.Context, err error) error {
	s.failures++
	wasStable := s.conn != nil && time.Since(s.conn.since) > stableConnection
	if wasStable {
		s.failures = 1
	}
	s.Close()
	return s.awaitRetry(ctx, err, s.failures)
}

// awaitBatch returns the next deliveries, or none after the given wait. It acknowledges the messages that
// satisfy isArtifact, and omits them from the batch. It checks for stuck queues while it waits.
func (s *OpenWireSource) awaitBatch(ctx context.Context, wait time.Duration) (batch []OpenWireCopy, err error) {
	c := s.conn
	idle := afterOrNever(wait)
	for len(batch) == 0 {
		select {
		case first := <-c.deliveries:
			deliveries := collectBatch(first, c.deliveries, openwireBatch, deliverySize)
			s.stuck.recordBatch(deliveries)
			for _, d := range deliveries {
				if isArtifact(d.Message) {
					_ = c.SendAsync(openwireclient.AckOf(d), nil) // after a failure, the message is redelivered
				} else {
					batch = append(batch, c.newCopy(d, targetQueue(d.Destination.PhysicalName)))
				}
			}
		case <-s.stuck.nextCheck():
			s.checkStuckQueues(ctx)
		case <-idle:
			return nil, nil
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

func deliverySize(d *openwire.MessageDispatch) int {
	return len(d.Message.Content) + len(d.Message.Properties)
}

// selectsQueue reports whether Queues includes the named queue.
func (s *OpenWireSource) selectsQueue(name string) bool {
	return slices.ContainsFunc(s.Queues, func(pattern string) bool { return destination.Matches(pattern, name) })
}

// targetQueue returns the name under which the target stores the messages of a queue. ActiveMQ can
// give the dead letters of a wildcard queue a name such as Consumer.A.VirtualTopic.>.DLQ, which is
// invalid in Baton. Each wildcard of such a name becomes "_".
func targetQueue(queue string) string {
	if strings.Contains(queue, ".>.") {
		return destination.ReplaceWildcards(queue)
	}
	return queue
}

// newCopy returns the copy for a delivery, with its deduplication key. It clears the ShovelInfo of a
// message from a broker without the shovel extension.
func (c *sourceConn) newCopy(d *openwire.MessageDispatch, queue string) OpenWireCopy {
	m := d.Message
	id := m.MessageID
	if c.Shovel() {
		return OpenWireCopy{Key: batonKey(m.ShovelInfo().CopyID, id.String()), Queue: queue, Message: d}
	}
	m.SetShovelInfo(openwire.ShovelInfo{})
	// ActiveMQ stores a broker sequence number and an arrival time with each copy.
	key := keyOf(d.Destination, id.TextView, id.ProducerID, id.ProducerSequenceID, id.BrokerSequenceID, m.BrokerInTime)
	return OpenWireCopy{Key: key, Queue: queue, Message: d}
}

// Ack implements [Source]. It requests no response. If the broker reports an error, a later Receive
// reconnects, and returns the copies again.
func (s *OpenWireSource) Ack(ctx context.Context, copies []OpenWireCopy) error {
	c := s.conn
	err := s.withDeadline(ctx, c.Client, func(context.Context) error {
		for _, stored := range copies {
			if err := c.SendAsync(openwireclient.AckOf(stored.Message), nil); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil {
		return nil
	}
	permanentErr := s.handleFailure(ctx, err) // nil if the source can reconnect
	if permanentErr != nil && ctx.Err() == nil {
		return permanentErr
	}
	return ErrAckInDoubt
}
