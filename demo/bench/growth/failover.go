package growth

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"baton/demo/fault"
	"baton/node/protocol/stomp"
	"baton/node/sleep"
)

// elapsedTime is the meter of the workloads that do their own timing.
var elapsedTime = meter{unit: "elapsed_us"}

// failoverRounds is the number of leader kills in one trial.
const failoverRounds = 3

// createQueues creates n queues with one message each.
func createQueues(t *trial, n int) error {
	producer, err := t.dial()
	if err != nil {
		return err
	}
	return producer.sendToEach("/queue/idle.", n)
}

// createDurables creates n offline durable subscriptions. Each has its own topic and one message.
func createDurables(t *trial, n int) error {
	const topic, perClient = "/topic/idle.", 500 // a connection has a subscription limit
	for first := 0; first < n; first += perClient {
		c, err := t.dial("client-id", "idle"+strconv.Itoa(first))
		if err != nil {
			return err
		}
		for i := first; i < min(first+perClient, n); i++ {
			id := strconv.Itoa(i)
			c.write(stomp.CmdSubscribe, nil, "id", id, "destination", topic+id, "activemq.subscriptionName", id)
		}
		if err := c.disconnect(); err != nil {
			return err
		}
	}
	c, err := t.dial()
	if err != nil {
		return err
	}
	return c.sendToEach(topic, n)
}

// sendToEach sends one persistent message to each of n destinations, whose names are the prefix and
// a number. It waits until the last message is confirmed.
func (c *conn) sendToEach(prefix string, n int) error {
	for i := range n - 1 {
		c.write(stomp.CmdSend, []byte("x"), "destination", prefix+strconv.Itoa(i), "persistent", "true")
	}
	return c.send(prefix+strconv.Itoa(n-1), 1, []byte("x"), nil)
}

// failoverAfter returns a workload that creates state of size n and then kills the leader several
// times. Its cost is the median time until a new message is confirmed and delivered.
func failoverAfter(create func(t *trial, n int) error) func(*trial, int) (float64, error) {
	return func(t *trial, n int) (float64, error) {
		if t.cfg.Cluster.Nodes < 3 {
			return 0, errors.New("a failover requires at least 3 nodes")
		}
		if err := create(t, n); err != nil {
			return 0, err
		}
		times := make([]time.Duration, failoverRounds)
		for i := range times {
			var err error
			if times[i], err = t.timeFailover("/queue/failover." + strconv.Itoa(i)); err != nil {
				return 0, err
			}
		}
		slices.Sort(times)
		return float64(times[len(times)/2].Microseconds()), nil
	}
}

// timeFailover kills the leader of a healthy cluster, and returns the time until the new leader has
// confirmed and delivered a message. It then restarts the killed node.
func (t *trial) timeFailover(queue string) (time.Duration, error) {
	if err := t.cluster.WaitHealthy(t.ctx); err != nil {
		return 0, err
	}
	sleep.For(t.ctx, t.cfg.WarmUp)
	start := time.Now()
	killed, err := t.cluster.Inject(t.ctx, fault.Fault{Name: "kill-leader"})
	if err != nil {
		return 0, err
	}
	var c *conn
	for addresses, i := t.cluster.StompAddresses(), 0; c == nil; i++ {
		t.address = addresses[i%len(addresses)]
		if c, err = t.dial(); err != nil && !sleep.For(t.ctx, time.Millisecond) {
			return 0, fmt.Errorf("no node accepts connections: %w", err)
		}
	}
	if err := c.send(queue, 1, kibibyte, nil); err != nil {
		return 0, err
	}
	if err := c.subscribe("1", queue); err != nil {
		return 0, err
	}
	if _, err := c.receive(); err != nil {
		return 0, err
	}
	return time.Since(start), t.cluster.Start(killed)
}

// runIdleQueues sends messages through one queue while n other queues are idle.
func runIdleQueues(t *trial, n int) (float64, error) {
	if err := createQueues(t, n); err != nil {
		return 0, err
	}
	return t.measureQueue("/queue/busy", nil)
}
