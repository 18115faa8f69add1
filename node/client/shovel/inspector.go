package shovel

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"sync"

	"baton/node/broker/jms/primitive"
	"baton/node/client/openwireclient"
	"baton/node/protocol/openwire"
)

// inspector queries an OpenWire broker without consuming its messages. It has a connection of its own.
type inspector struct {
	source *OpenWireSource
	client *openwireclient.Client
	lastID int64 // number of the latest consumer or producer

	mu     sync.Mutex // guards the fields below; held while the delivery handler runs
	active openwire.ConsumerID
	handle func(*openwire.MessageDispatch) // delivery handler; nil discards deliveries
}

// newInspector connects to the source. The caller closes the inspector's client.
func (s *OpenWireSource) newInspector(ctx context.Context) (in *inspector, err error) {
	in = &inspector{source: s}
	in.client, err = s.dial(ctx, in.handleDelivery)
	return in, err
}

func (in *inspector) nextID() int64 {
	in.lastID++
	return in.lastID
}

func (in *inspector) handleDelivery(d *openwire.MessageDispatch) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.handle != nil && d.ConsumerID == in.active {
		in.handle(d)
	}
}

func (in *inspector) setHandler(id openwire.ConsumerID, handle func(*openwire.MessageDispatch)) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.active = id
	in.handle = handle
}

// query describes a temporary consumer with which the inspector reads from a broker.
type query struct {
	from   openwire.Destination
	browse bool
	// prefetch limits the deliveries to a browser. The default suffices for browseLimit messages.
	prefetch int32
	// requests are the commands to send after the consumer is created.
	requests []openwire.Command
	// visit is called for each delivery and returns true to end the query.
	visit func(*openwire.MessageDispatch) (last bool)
	// synchronous is true if the broker sends all deliveries before it responds to ConsumerInfo.
	synchronous bool
}

// runQuery creates the temporary consumer q, passes its deliveries to q.visit, and removes the
// consumer. It does not call q.visit after it has returned.
func (in *inspector) runQuery(ctx context.Context, q query) error {
	id := in.client.ConsumerID(in.nextID())
	done := make(chan struct{})
	finished := false
	in.setHandler(id, func(d *openwire.MessageDispatch) {
		if finished {
			return
		}
		finished = q.visit(d)
		if finished {
			close(done)
		}
	})
	defer in.setHandler(id, nil)

	info := &openwire.ConsumerInfo{ConsumerID: id, Destination: q.from, Browser: q.browse, PrefetchSize: math.MaxInt32}
	if q.browse {
		info.PrefetchSize = cmp.Or(q.prefetch, browseLimit+1) // one extra message marks the end of the queue
	}
	return in.source.withDeadline(ctx, in.client, func(ctx context.Context) error {
		return in.runConsumer(ctx, info, q, done)
	})
}

// runConsumer creates the consumer info and sends the requests of q. Unless q is synchronous, it then
// waits for done. It removes the consumer even if a request of q fails.
func (in *inspector) runConsumer(ctx context.Context, info *openwire.ConsumerInfo, q query, done <-chan struct{}) (err error) {
	id := info.ConsumerID
	if err := in.client.Request(ctx, info); err != nil {
		return err
	}
	for _, request := range q.requests {
		err = in.client.Request(ctx, request)
		if err != nil {
			break
		}
	}
	if err == nil && !q.synchronous {
		select {
		case <-done:
		case <-in.client.Done():
			return in.client.Err()
		}
	}
	removeErr := in.client.Request(ctx, &openwire.RemoveInfo{ObjectID: &id})
	return cmp.Or(err, removeErr)
}

// queryManagement sends a request to a management topic and passes each reply to the callback. The
// broker sends all replies before it confirms the request. The inspector then sends an end marker
// to its own reply queue and reads up to that marker. A broker that does not support the topic
// sends no replies.
func (in *inspector) queryManagement(ctx context.Context, topic string, properties primitive.Map, visit func(*openwire.Message)) error {
	c := in.client
	producer := in.client.ProducerID(in.nextID())
	// Replies are never acknowledged, so each request needs a new queue.
	// ActiveMQ lets a connection consume only from temporary queues named CONNECTION:NUMBER.
	replyTo := openwire.Destination{Kind: openwire.ActiveMQTempQueue, PhysicalName: fmt.Sprintf("%s:%d", c.ID().Value, producer.Value)}
	// The response is ignored, because the query fails if the broker refuses the reply queue.
	create := &openwire.DestinationInfo{ConnectionID: c.ID(), Destination: replyTo}
	if err := c.SendAsync(create, func(error) {}); err != nil {
		return err
	}

	const defaultPriority = 4
	newMessage := func(sequence int64, to openwire.Destination) *openwire.Message {
		return &openwire.Message{
			Kind:        openwire.ActiveMQMessage,
			Destination: to,
			ProducerID:  producer,
			Priority:    defaultPriority,
			MessageID:   openwire.MessageID{ProducerID: producer, ProducerSequenceID: sequence},
		}
	}
	request := newMessage(1, topicNamed(topic))
	endMarker := newMessage(2, replyTo)
	request.ReplyTo = replyTo
	request.Properties = primitive.AppendMapUTF8(nil, properties)
	return in.runQuery(ctx, query{
		from:     replyTo,
		requests: []openwire.Command{&openwire.ProducerInfo{ProducerID: producer}, request, endMarker},
		visit: func(d *openwire.MessageDispatch) (last bool) {
			if d.Message == nil || d.Message.MessageID.String() == endMarker.MessageID.String() {
				return true
			}
			visit(d.Message)
			return false
		},
	})
}
