package openwireserver

import (
	"fmt"
	"strings"

	"baton/node/broker"
	"baton/node/broker/destination"
	"baton/node/protocol/openwire"
	"baton/node/protocol/openwireserver/convert"
)

// Values of DestinationInfo.OperationType.
const (
	destinationAdd    = 0
	destinationRemove = 1
)

// handleDestinationInfo creates or deletes a temporary destination, whose name must be the client's
// connection ID, a colon and a number. Other destinations are created on first use, and clients
// cannot delete them.
func (c *conn) handleDestinationInfo(x *openwire.DestinationInfo) error {
	if x.Destination.Kind != openwire.ActiveMQTempQueue && x.Destination.Kind != openwire.ActiveMQTempTopic {
		if x.OperationType == destinationRemove {
			return fmt.Errorf("%w: clients can delete only temporary destinations; use \"baton queue delete\" to delete a queue", broker.ErrDestination)
		}
		return c.sendResponse(&x.BaseCommand)
	}
	to, err := c.parseDestinations(x.Destination)
	if err != nil {
		return err
	}
	number, own := strings.CutPrefix(x.Destination.PhysicalName, c.client.ConnectionID.Value+":")
	if len(to) != 1 || to[0].Pattern || !own || strings.Contains(number, ":") {
		return fmt.Errorf("%w: %s is not a temporary destination of this connection", broker.ErrDestination, x.Destination)
	}
	if x.OperationType == destinationRemove {
		c.Session.DeleteTemporary(to[0])
	} else if err := c.Session.CreateTemporary(to[0]); err != nil {
		return err
	}
	return c.sendResponse(&x.BaseCommand)
}

// advisoryTopics are the topics that announce temporary destinations. The Java client refuses to
// send to a temporary destination that was not announced.
var advisoryTopics = map[openwire.Type]string{
	openwire.ActiveMQTempQueue: advisoryPrefix + "TempQueue",
	openwire.ActiveMQTempTopic: advisoryPrefix + "TempTopic",
}

func isAdvisory(d openwire.Destination) bool {
	return d.Kind == openwire.ActiveMQTopic && strings.HasPrefix(d.PhysicalName, advisoryPrefix+"Temp")
}

// advisoryConsumersMax limits the advisory consumers of one connection. A client normally has one, or two if
// the application lists destinations.
const advisoryConsumersMax = 8

// addAdvisoryConsumer subscribes a consumer to advisories about temporary destinations. Advisories
// bypass the broker's queues and are written directly to the connection.
func (c *conn) addAdvisoryConsumer(x *openwire.ConsumerInfo) error {
	if len(c.advisoryConsumers) >= advisoryConsumersMax {
		return fmt.Errorf("%w: this connection already has the maximum of %d advisory consumers", broker.ErrFull, len(c.advisoryConsumers))
	}
	_ = c.sendResponse(&x.BaseCommand)
	id, number, wants := x.ConsumerID, c.tagOffset, map[openwire.Type]bool{}
	for kind, topic := range advisoryTopics {
		wants[kind] = strings.Contains(x.Destination.PhysicalName, topic)
	}
	c.advisoryConsumers[id] = c.Session.WatchTemporaries(func(d destination.Destination, gone bool) {
		about := convert.Destination(d.String())
		if !wants[about.Kind] {
			return
		}
		number++
		if c.Backlogged() { // advisories have no flow control, so disconnect a client that does not read
			c.CloseSocket()
			return
		}
		c.writeCommand(newAdvisory(id, c.p.cfg.BrokerID, number, about, gone))
	})
	return nil
}

// removeAdvisoryConsumer ends an advisory consumer. It ignores other IDs.
func (c *conn) removeAdvisoryConsumer(id openwire.ConsumerID) {
	if stop := c.advisoryConsumers[id]; stop != nil {
		delete(c.advisoryConsumers, id)
		stop()
	}
}

func newAdvisory(to openwire.ConsumerID, broker string, number int64, d openwire.Destination, gone bool) *openwire.MessageDispatch {
	what := &openwire.DestinationInfo{Destination: d, OperationType: destinationAdd}
	if gone {
		what.OperationType = destinationRemove
	}
	topic, kind := openwire.Destination{Kind: openwire.ActiveMQTopic, PhysicalName: advisoryTopics[d.Kind]}, "Advisory"
	p := openwire.ProducerID{ConnectionID: "ID:" + broker}
	return &openwire.MessageDispatch{ConsumerID: to, Destination: topic, Message: &openwire.Message{
		Kind: openwire.ActiveMQMessage, ProducerID: p, MessageID: openwire.MessageID{ProducerID: p, ProducerSequenceID: number, BrokerSequenceID: number},
		Destination: topic, JmsType: &kind, DataStructure: what}}
}
