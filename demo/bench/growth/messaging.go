package growth

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"strconv"
	"time"

	"baton/node/protocol/stomp"
	"baton/node/sleep"
)

// kibibyte is the default message body.
var kibibyte = bytes.Repeat([]byte("x"), 1024)

// runFanOut publishes to a topic with n offline durable subscriptions.
func runFanOut(t *trial, n int) (float64, error) {
	const topic, messages = "/topic/fanout", 50
	for i := range n {
		c, err := t.dial("client-id", "c"+strconv.Itoa(i))
		if err != nil {
			return 0, err
		}
		if err := c.subscribe("1", topic, "activemq.subscriptionName", "s"); err != nil {
			return 0, err
		}
		if err := c.disconnect(); err != nil {
			return 0, err
		}
	}
	producer, err := t.dial()
	if err != nil {
		return 0, err
	}
	// Both brokers defer some writes, such as index updates. The pauses exclude those of the setup
	// and include those of the messages.
	sleep.For(t.ctx, t.cfg.WarmUp)
	return t.measure(func() (int, error) {
		body := make([]byte, 16<<10)
		for range messages {
			rand.Read(body) // incompressible
			if err := producer.send(topic, 1, body, nil); err != nil {
				return 0, err
			}
		}
		sleep.For(t.ctx, t.cfg.For)
		return messages, t.ctx.Err()
	})
}

// runReply fetches replies by correlation ID from a queue that holds n other replies. Each reply
// has its own short-lived consumer.
func runReply(t *trial, n int) (float64, error) {
	const queue = "/queue/reply"
	producer, err := t.dial()
	if err != nil {
		return 0, err
	}
	consumer, err := t.dial()
	if err != nil {
		return 0, err
	}
	if err := producer.send(queue, n, kibibyte, func(i int) headers { return headers{"correlation-id", "old" + strconv.Itoa(i)} }); err != nil {
		return 0, err
	}
	replies := 0
	return t.measureRepeated(func() (int, error) {
		replies++
		id := "new" + strconv.Itoa(replies)
		if err := consumer.subscribe(id, queue, "selector", "JMSCorrelationID = '"+id+"'"); err != nil {
			return 0, err
		}
		if err := producer.send(queue, 1, kibibyte, func(int) headers { return headers{"correlation-id", id} }); err != nil {
			return 0, err
		}
		m, err := consumer.receive()
		if err != nil {
			return 0, err
		}
		if got := m.Get("correlation-id"); got != id {
			return 0, fmt.Errorf("the consumer of reply %q received reply %q", id, got)
		}
		return 1, consumer.request(stomp.CmdUnsubscribe, nil, "id", id)
	})
}

// runSelectors sends messages through a queue whose n consumers each select one tenant.
func runSelectors(t *trial, n int) (float64, error) {
	const queue, stride = "/queue/selectors", 7919 // a prime stride visits the tenants out of order
	consumer, err := t.dial()
	if err != nil {
		return 0, err
	}
	for i := range n {
		if err := consumer.subscribe(strconv.Itoa(i), queue, "selector", fmt.Sprintf("tenant = 't%d'", i)); err != nil {
			return 0, err
		}
	}
	return t.measureDelivery(consumer, queue, func(i int) headers { return headers{"tenant", "t" + strconv.Itoa(i%n*stride%n)} })
}

// runGroups sends the messages of n groups through a queue with eight consumers.
func runGroups(t *trial, n int) (float64, error) {
	const queue = "/queue/groups"
	consumer, err := t.dial()
	if err != nil {
		return 0, err
	}
	for i := range 8 {
		if err := consumer.subscribe(strconv.Itoa(i), queue); err != nil {
			return 0, err
		}
	}
	return t.measureDelivery(consumer, queue, func(i int) headers { return headers{"JMSXGroupID", "g" + strconv.Itoa(i%n)} })
}

const delayHeader = "AMQ_SCHEDULED_DELAY"

// createScheduled schedules n messages for the next day.
func createScheduled(t *trial, n int) error {
	producer, err := t.dial()
	if err != nil {
		return err
	}
	day := int((24 * time.Hour).Milliseconds())
	return producer.send("/queue/tomorrow", n, []byte("x"), func(i int) headers { return headers{delayHeader, strconv.Itoa(day + i)} })
}

// runScheduled sends messages with a delay of 5 ms while n messages are scheduled for the next day.
func runScheduled(t *trial, n int) (float64, error) {
	if err := createScheduled(t, n); err != nil {
		return 0, err
	}
	return t.measureQueue("/queue/scheduled", func(int) headers { return headers{delayHeader, "5"} })
}

// measureQueue calls measureDelivery with a new consumer of the queue.
func (t *trial) measureQueue(queue string, extra func(i int) headers) (float64, error) {
	consumer, err := t.dial()
	if err != nil {
		return 0, err
	}
	if err := consumer.subscribe("1", queue); err != nil {
		return 0, err
	}
	return t.measureDelivery(consumer, queue, extra)
}

// measureDelivery returns the cost of sending a 1 KiB message to a destination and delivering it
// once to the consumer. extra returns the additional headers of message i, and may be nil.
func (t *trial) measureDelivery(consumer *conn, destination string, extra func(i int) headers) (float64, error) {
	producer, err := t.dial()
	if err != nil {
		return 0, err
	}
	sent := 0
	next := func(int) headers {
		if sent++; extra == nil {
			return nil
		}
		return extra(sent - 1)
	}
	return t.measureRepeated(func() (int, error) {
		err := producer.send(destination, sendWindow, kibibyte, next)
		for i := 0; i < sendWindow && err == nil; i++ {
			_, err = consumer.receive()
		}
		return sendWindow, err
	})
}
