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
	acked atomic.Pointer[func(time.Duration, error)] // ACK callback; nil until consume is called
}

func connectOpenWire(ctx context.Context, at client.Config) (_ brokerConn, err error) {
	l := &openWireConn{}
	cfg := openwireclient.Config{Login: at.Login, Passcode: at.Passcode, Deliver: l.acknowledge}
	if at.Secure {
		cfg.TLS = cmp.Or(at.TLS, &tls.Config{})
	}
	ctx, cancel := context.WithTimeout(ctx, at.Timeout)
	defer cancel()
	l.Client, err = openwireclient.DialAny(ctx, at.Addresses, cfg)
	if err != nil {
		return nil, err
	}
	if err := l.Request(ctx, &openwire.ProducerInfo{ProducerID: l.ProducerID(1)}); err != nil {
		l.Close()
		return nil, err
	}
	return l, nil
}

func (l *openWireConn) send(_ context.Context, queue string, body []byte, done func(error)) error {
	l.sent++
	p := l.ProducerID(1)
	return l.SendAsync(&openwire.Message{
		Kind:        openwire.ActiveMQBytesMessage,
		ProducerID:  p,
		MessageID:   openwire.MessageID{ProducerID: p, ProducerSequenceID: l.sent},
		Destination: openwire.Destination{Kind: openwire.ActiveMQQueue, PhysicalName: queue},
		Persistent:  true,
		Priority:    4,
		Timestamp:   time.Now().UnixMilli(),
		Content:     body,
	}, done)
}

func (l *openWireConn) consume(ctx context.Context, queue string, prefetch int, done func(time.Duration, error)) error {
	l.acked.Store(&done)
	go func() { // report a lost connection even if no ACK is pending
		<-l.Done()
		done(0, l.Err())
	}()
	return l.Request(ctx, &openwire.ConsumerInfo{
		ConsumerID:    l.ConsumerID(1),
		PrefetchSize:  int32(prefetch),
		DispatchAsync: true,
		Destination:   openwire.Destination{Kind: openwire.ActiveMQQueue, PhysicalName: queue},
	})
}

func (l *openWireConn) acknowledge(d *openwire.MessageDispatch) {
	done := l.acked.Load()
	began := time.Now()
	if done == nil || d.Message == nil {
		return
	}
	// A send error closes the connection, and the goroutine in the consume method reports it.
	_ = l.SendAsync(openwireclient.AckOf(d), func(err error) { (*done)(time.Since(began), err) })
}
