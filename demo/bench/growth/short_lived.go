package growth

import (
	"cmp"
	"strconv"

	"baton/node/protocol/openwire"
	"baton/node/protocol/stomp"
)

// workQueue is the queue of the short-lived consumers.
const workQueue = "work"

// A shortLived workload measures consumers that connect, acknowledge one message and disconnect. The
// cost includes sending that message.
type shortLived struct {
	setUp    func(t *trial, n int) error // builds state of size n
	prefetch int                         // default 1
	openWire bool
	login    bool
}

func shortLivedWorkload(name, state string, large int, w shortLived) workload {
	return workload{name: "connect-" + name, operation: "connection for one message", state: state, small: large / 100, large: large,
		meter: cpuTime, batonOnly: w.openWire || w.login, login: w.login, run: w.run}
}

// defaultPrefetch is the default prefetch of a queue consumer in both protocols.
const defaultPrefetch = 1000

func (w shortLived) run(t *trial, n int) (float64, error) {
	if err := w.setUp(t, n); err != nil {
		return 0, err
	}
	producer, err := t.dial()
	if err != nil {
		return 0, err
	}
	consume := consumeOverSTOMP
	if w.openWire {
		consume = consumeOverOpenWire
	}
	return t.measureRepeated(func() (int, error) {
		if err := producer.send("/queue/"+workQueue, 1, kibibyte, nil); err != nil {
			return 0, err
		}
		return 1, consume(t, cmp.Or(w.prefetch, 1))
	})
}

func consumeOverSTOMP(t *trial, prefetch int) error {
	c, err := t.dial()
	if err != nil {
		return err
	}
	c.write(stomp.CmdSubscribe, nil, "id", "1", "destination", "/queue/"+workQueue, "ack", "client-individual", "activemq.prefetchSize", strconv.Itoa(prefetch))
	m, err := c.receive()
	if err != nil {
		return err
	}
	c.write(stomp.CmdAck, nil, "id", m.Get("ack"))
	return c.disconnect()
}

func consumeOverOpenWire(t *trial, prefetch int) error {
	c, err := t.dialOpenWire()
	if err != nil {
		return err
	}
	if err := c.consume(c.subscribe(workQueue, int32(prefetch))); err != nil {
		return err
	}
	return c.disconnect()
}

// addBacklog adds n messages to the work queue.
func (t *trial) addBacklog(n int) error {
	c, err := t.dial()
	if err != nil {
		return err
	}
	return c.send("/queue/"+workQueue, n, kibibyte, nil)
}

// addRequeuedBacklog adds n messages to the work queue that consumers have prefetched and returned.
func (t *trial) addRequeuedBacklog(n int) error {
	if err := t.addBacklog(n); err != nil {
		return err
	}
	c, err := t.dial()
	if err != nil {
		return err
	}
	for i := 0; i < n; i += defaultPrefetch {
		c.write(stomp.CmdSubscribe, nil, "id", strconv.Itoa(i), "destination", "/queue/"+workQueue, "ack", "client-individual")
	}
	for range n {
		if _, err := c.receive(); err != nil {
			return err
		}
	}
	return c.disconnect()
}

// addConnections opens n idle connections.
func (t *trial) addConnections(n int) (err error) {
	for i := 0; i < n && err == nil; i++ {
		_, err = t.dial()
	}
	return err
}

// addOpenWireConnections opens n idle OpenWire connections.
func (t *trial) addOpenWireConnections(n int) (err error) {
	for i := 0; i < n && err == nil; i++ {
		_, err = t.dialOpenWire()
	}
	return err
}

// addOtherConsumers adds n consumers, each to a queue of its own.
func (t *trial) addOtherConsumers(n int) error {
	return t.addSubscriptions(n, func(i int) headers { return headers{"destination", "/queue/other" + strconv.Itoa(i)} })
}

// addBusyConsumers adds n consumers to the work queue, and one message for each that fills its
// prefetch.
func (t *trial) addBusyConsumers(n int) error {
	if err := t.addBacklog(n); err != nil {
		return err
	}
	return t.addSubscriptions(n, func(int) headers {
		return headers{"destination", "/queue/" + workQueue, "ack", "client-individual", "activemq.prefetchSize", "1"}
	})
}

// addTemporaryQueues creates n temporary queues on one connection. n is at most 1,000.
func (t *trial) addTemporaryQueues(n int) error {
	c, err := t.dialOpenWire()
	for i := 0; i < n && err == nil; i++ {
		err = c.request(&openwire.DestinationInfo{ConnectionID: c.id,
			Destination: openwire.Destination{Kind: openwire.ActiveMQTempQueue, PhysicalName: c.id.Value + ":" + strconv.Itoa(i)}})
	}
	return err
}
