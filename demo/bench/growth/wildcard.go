package growth

import (
	"fmt"
	"strconv"

	"baton/node/protocol/openwire"
	"baton/node/protocol/stomp"
)

// addSubscriptions creates n subscriptions on as few connections as Baton's default limit allows.
// each returns the headers of subscription i, including its destination.
func (t *trial) addSubscriptions(n int, each func(i int) headers) error {
	const perConnection = 500
	for first := 0; first < n; first += perConnection {
		c, err := t.dial("client-id", "c"+strconv.Itoa(first))
		if err != nil {
			return err
		}
		last := min(first+perConnection, n) - 1
		for i := first; i < last; i++ {
			c.write(stomp.CmdSubscribe, nil, append(each(i), "id", strconv.Itoa(i))...)
		}
		if err := c.request(stomp.CmdSubscribe, nil, append(each(last), "id", strconv.Itoa(last))...); err != nil {
			return err
		}
	}
	return nil
}

// addQueues creates the queues app.qN.in with one message each.
func (t *trial) addQueues(n int) error {
	c, err := t.dial()
	if err != nil {
		return err
	}
	for i := range n {
		c.write(stomp.CmdSend, []byte("x"), "destination", fmt.Sprintf("/queue/app.q%d.in", i), "persistent", "true")
	}
	return c.disconnect()
}

// runWildcards returns a workload that sends messages to a wildcard subscription, beside n wildcard
// subscriptions that do not match. prefix is "/queue/" or "/topic/".
func runWildcards(prefix string, durable bool) func(t *trial, n int) (float64, error) {
	return func(t *trial, n int) (float64, error) {
		err := t.addSubscriptions(n, func(i int) headers {
			h := headers{"destination", fmt.Sprintf("%sother%d.*.>", prefix, i)}
			if durable {
				h = append(h, "activemq.subscriptionName", strconv.Itoa(i))
			}
			return h
		})
		if err != nil {
			return 0, err
		}
		consumer, err := t.dial()
		if err != nil {
			return 0, err
		}
		if err := consumer.subscribe("1", prefix+"orders.*"); err != nil {
			return 0, err
		}
		return t.measureDelivery(consumer, prefix+"orders.new", nil)
	}
}

// runWildcardSubscribe subscribes to and unsubscribes from a pattern that matches none of n queues.
// The queues differ from the pattern only in the last level.
func runWildcardSubscribe(t *trial, n int) (float64, error) {
	if err := t.addQueues(n); err != nil {
		return 0, err
	}
	c, err := t.dial()
	if err != nil {
		return 0, err
	}
	return t.measureRepeated(func() (int, error) {
		if err := c.subscribe("1", "/queue/app.*.out"); err != nil {
			return 0, err
		}
		return 1, c.request(stomp.CmdUnsubscribe, nil, "id", "1")
	})
}

// drainQueues creates n queues and empties them through a wildcard consumer, which it returns.
func (t *trial) drainQueues(n int) (*conn, error) {
	if err := t.addQueues(n); err != nil {
		return nil, err
	}
	c, err := t.dial()
	if err == nil {
		err = c.subscribe("1", "/queue/app.>")
	}
	for i := 0; i < n && err == nil; i++ {
		_, err = c.receive()
	}
	return c, err
}

// runWildcardIdle sends messages to one of the n queues of a wildcard consumer.
func runWildcardIdle(t *trial, n int) (float64, error) {
	consumer, err := t.drainQueues(n)
	if err != nil {
		return 0, err
	}
	return t.measureDelivery(consumer, "/queue/app.q0.in", nil)
}

// runWildcardPull is like runWildcardIdle, but an OpenWire consumer with a prefetch of 0 requests
// each message.
func runWildcardPull(t *trial, n int) (float64, error) {
	producer, err := t.drainQueues(n)
	if err != nil {
		return 0, err
	}
	if err := producer.request(stomp.CmdUnsubscribe, nil, "id", "1"); err != nil {
		return 0, err
	}
	consumer, err := t.dialOpenWire()
	if err != nil {
		return 0, err
	}
	info := consumer.subscribe("app.>", 0)
	return t.measureRepeated(func() (int, error) {
		err := producer.send("/queue/app.q0.in", sendWindow, kibibyte, nil)
		for i := 0; i < sendWindow && err == nil; i++ {
			consumer.write(&openwire.MessagePull{ConsumerID: info.ConsumerID, Destination: info.Destination})
			err = consumer.consume(info)
		}
		return sendWindow, err
	})
}
