package shovel

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"baton/node/adminapi"
	"baton/node/broker/destination"
	"baton/node/client"
	"baton/node/stomp"
)

const (
	// stompBatch is the largest batch, in messages. The prefetch is twice as large.
	stompBatch = 64
	// browseLimit is where a browser stops counting. It is ActiveMQ's default maxBrowsePageSize.
	browseLimit = 400
)

// STOMPCopy is a copy that was delivered over STOMP.
type STOMPCopy = Copy[*client.Message]

// STOMPSource is a [Source] that subscribes to one STOMP destination. Set the exported fields
// before the first call. It is not safe for concurrent use.
type STOMPSource struct {
	Client      *client.Client // created with [client.Config.Shovel]; the caller closes it
	Destination string
	Relay       bool          // the target is another broker; see [stomp.HeaderRelay]
	MaxPrefetch int           // lowers the prefetch if it is not 0
	Timeout     time.Duration // for the answer to a backlog check; 0 means no limit

	sub *subscription // nil before Receive and after Backlog
}

// subscription passes the messages of a client subscription to a channel.
type subscription struct {
	*client.Subscription
	messages chan *client.Message
	closed   chan struct{}
}

func (s *STOMPSource) subscribe(ctx context.Context, to string, mode client.AckMode, prefetch int, opts ...client.Option) (_ *subscription, err error) {
	sub := &subscription{messages: make(chan *client.Message), closed: make(chan struct{})}
	sub.Subscription, err = s.Client.Subscribe(ctx, to, mode, prefetch, func(m *client.Message) {
		select {
		case sub.messages <- m:
		case <-sub.closed:
		}
	}, append(opts, client.WithHeader(stomp.HeaderRelay, strconv.FormatBool(s.Relay)))...)
	if err != nil {
		close(sub.closed)
		return nil, err
	}
	return sub, nil
}

func (sub *subscription) close() {
	close(sub.closed)
	_ = sub.Close() // after an error the subscription ends with the connection
}

// Close ends the subscription, which returns unacknowledged messages to the broker.
func (s *STOMPSource) Close() {
	if s.sub != nil {
		s.sub.close()
		s.sub = nil
	}
}

// Receive implements [Source].
func (s *STOMPSource) Receive(ctx context.Context, wait time.Duration) (_ []STOMPCopy, err error) {
	if s.sub == nil {
		prefetch := 2 * stompBatch
		if s.MaxPrefetch > 0 {
			prefetch = min(prefetch, s.MaxPrefetch)
		}
		if s.sub, err = s.subscribe(ctx, s.Destination, client.AckIndividual, prefetch); err != nil {
			return nil, err
		}
	}
	for connection := s.Client.Connections(); ; {
		select {
		case m := <-s.sub.messages:
			var batch []STOMPCopy
			for _, m := range collectBatch(m, s.sub.messages, stompBatch, func(m *client.Message) int { return len(m.Body) }) {
				batch = append(batch, stompCopy(m))
			}
			return batch, nil
		case <-after(wait):
			peer, err := s.Client.Peer(ctx)
			if err != nil || peer.Connection == connection {
				return nil, err
			}
			connection = peer.Connection // a failover is not idle time
		case <-s.sub.Done():
			return nil, s.sub.Err()
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func stompCopy(m *client.Message) STOMPCopy {
	c, copyID := STOMPCopy{Queue: m.Destination, Message: m}, ""
	if m.Peer().Shovel { // otherwise a producer could have set these headers
		copyID = m.Get(stomp.HeaderCopyID)
		if m.Get(stomp.HeaderOpaque) == "true" {
			c.Err = fmt.Errorf("message %s stays in %s: STOMP cannot carry the body of a JMS object or blob message; use baton migrate or baton move",
				m.ID, m.Destination)
		}
	}
	c.Key = batonKey(copyID, m.ID)
	return c
}

// Ack implements [Source]. It waits for the receipts.
func (s *STOMPSource) Ack(ctx context.Context, copies []STOMPCopy) error {
	receipts := make(chan error, len(copies))
	for _, c := range copies {
		if err := c.Message.AckStart(func(err error) { receipts <- err }); err != nil {
			receipts <- err
		}
	}
	var doubt error
	for range copies {
		select {
		case err := <-receipts:
			if errors.Is(err, client.ErrStale) || errors.Is(err, client.ErrInDoubt) {
				doubt = ErrAckInDoubt
			} else if err != nil {
				return fmt.Errorf("the message was passed on, but also stays in the queue: %w", err)
			}
		case <-ctx.Done():
			return ErrAckInDoubt
		}
	}
	return doubt
}

// Backlog implements [Source]. Only Baton and ActiveMQ can be checked, because another broker
// would treat the browser as a consumer.
func (s *STOMPSource) Backlog(ctx context.Context) (Backlog, error) {
	s.Close()
	queues, _ := destination.Append(nil, s.Destination)
	queues = slices.DeleteFunc(queues, func(d destination.Destination) bool { return d.Kind != destination.Queue })
	var backlog Backlog
	for _, q := range queues {
		peer, err := s.Client.Peer(ctx)
		if err != nil {
			return backlog, err
		}
		switch software := strings.ToLower(peer.Software); {
		case peer.Shovel:
		case strings.HasPrefix(software, "activemq/") || strings.HasPrefix(software, "baton") && !q.Pattern:
			backlog.Unchecked = []string{"The source does not report scheduled messages over STOMP."}
		default:
			return Backlog{Unchecked: []string{"The source does not report whether messages are left."}}, nil
		}
		left, err := s.browse(ctx, q)
		if err != nil {
			return backlog, err
		}
		backlog.Left = append(backlog.Left, left...)
	}
	return backlog, nil
}

// browse returns the backlog of one queue or pattern.
func (s *STOMPSource) browse(ctx context.Context, q destination.Destination) ([]adminapi.Backlog, error) {
	sub, err := s.subscribe(ctx, q.String(), client.AckAuto, 2*browseLimit, client.WithHeader("browser", "true"))
	if err != nil {
		return nil, err
	}
	defer sub.close()
	for count, connection := 0, 0; ; {
		select {
		case m := <-sub.messages:
			if m.Connection != connection { // the browser starts again after a failover
				count, connection = 0, m.Connection
			}
			switch {
			case m.Get("browser") == "end":
				return browsedBacklog(q.Name, count), nil
			case m.Peer().Shovel:
				return parseBacklog(m.Body)
			}
			if count++; count == browseLimit {
				return browsedBacklog(q.Name, count), nil
			}
		case <-after(s.Timeout):
			return nil, fmt.Errorf("browse %s: no answer within %v", q, s.Timeout)
		case <-sub.Done():
			return nil, sub.Err()
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// browsedBacklog returns the backlog of a queue in which a browser has seen count messages.
func browsedBacklog(queue string, count int) []adminapi.Backlog {
	if count == 0 {
		return nil
	}
	return []adminapi.Backlog{{Place: "queue " + queue, Messages: uint64(count), AtLeast: count >= browseLimit}}
}

// parseBacklog parses the message that the shovel extension sends to a browser.
func parseBacklog(body []byte) (left []adminapi.Backlog, err error) {
	if err := json.Unmarshal(body, &left); err != nil {
		return nil, fmt.Errorf("parse the broker's answer: %w", err)
	}
	return left, nil
}
