package throughput

import (
	"cmp"
	"context"
	"crypto/tls"
	"sync/atomic"
	"time"

	"baton/node/client"
	"baton/node/client/openwireclient"
	"baton/node/protocol/openwire"
)

// openWireConn behaves like a JMS client with a failover: URI, so the broker deduplicates its
// messages by ID. It requests a response wherever the STOMP client requests a receipt.
type openWireConn struct {
	*openwireclient.Client
	sent  int64
	onAck atomic.Pointer[func(time.Duration, error)] // ACK callback; nil until consume is called
}

// connectOpenWire connects to one of the addresses, and registers the producer that send uses.
func connectOpenWire(ctx context.Context, target client.Config) (_ brokerConn, err error) {
	c := &openWireConn{}
	cfg := openwireclient.Config{
		ConnectTimeout: target.ConnectTimeout,
		Login:          target.Login,
		Passcode:       target.Passcode,
		Deliver:        c.acknowledge,
	}
	if target.Secure {
		cfg.TLS = cmp.Or(target.TLS, &tls.Config{})
	}
	ctx, cancel := context.WithTimeout(ctx, target.Timeout)
	defer cancel()
	c.Client, err = openwireclient.DialAny(ctx, target.Addresses, cfg)
	if err != nil {
		return nil, err
	}
	if err := c.Request(ctx, &openwire.ProducerInfo{ProducerID: c.ProducerID(1)}); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func (c *openWireConn) send(_ context.Context, queue string, body []byte, done func(error)) error {
	const defaultPriority = 4 // as in JMS
	c.sent++
	producerID := c.ProducerID(1)
	return c.SendAsync(&openwire.Message{
		Kind:        openwire.ActiveMQBytesMessage,
		ProducerID:  producerID,
		MessageID:   openwire.MessageID{ProducerID: producerID, ProducerSequenceID: c.sent},
		Destination: openwire.Destination{Kind: openwire.ActiveMQQueue, PhysicalName: queue},
		Persistent:  true,
		Priority:    defaultPriority,
		Timestamp:   time.Now().UnixMilli(),
		Content:     body,
	}, done)
}

func (c *openWireConn) consume(ctx context.Context, queue string, prefetch int, done func(time.Duration, error)) error {
	c.onAck.Store(&done)
	go func() { // report a lost connection even if no ACK is pending
		<-c.Done()
		done(0, c.Err())
	}()
	return c.Request(ctx, &openwire.ConsumerInfo{
		ConsumerID:    c.ConsumerID(1),
		PrefetchSize:  int32(prefetch),
		DispatchAsync: true,
		Destination:   openwire.Destination{Kind: openwire.ActiveMQQueue, PhysicalName: queue},
	})
}

// acknowledge sends the ACK for a delivery, and passes its latency to the callback of consume.
func (c *openWireConn) acknowledge(d *openwire.MessageDispatch) {
	done := c.onAck.Load()
	began := time.Now()
	if done == nil || d.Message == nil {
		return
	}
	// A send error closes the connection, and the goroutine in the consume method reports it.
	_ = c.SendAsync(openwireclient.AckOf(d), func(err error) { (*done)(time.Since(began), err) })
}
