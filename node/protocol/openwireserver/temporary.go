package openwireserver

import (
	"fmt"
	"strings"

	"baton/node/broker"
	"baton/node/broker/destination"
	"baton/node/protocol/openwire"
	"baton/node/protocol/openwireserver/convert"
)

// What a DestinationInfo says.
const (
	destinationAdd    = 0
	destinationRemove = 1
)

// announce handles DestinationInfo: a client makes and ends temporary destinations, which it
// names after its connection. Others come into being when they are used, and nobody ends them
// this way.
func (c *conn) announce(x *openwire.DestinationInfo) error {
	if x.Destination.Kind != openwire.ActiveMQTempQueue && x.Destination.Kind != openwire.ActiveMQTempTopic {
		if x.OperationType == destinationRemove {
			return fmt.Errorf("%w: only temporary destinations can be removed by a client", broker.ErrDestination)
		}
		return c.answer(&x.BaseCommand)
	}
	to, err := c.destinations(x.Destination)
	if err != nil {
		return err
	}
	if name := x.Destination.PhysicalName; len(to) != 1 || to[0].Pattern || !strings.HasPrefix(name, c.client.ConnectionID.Value+":") {
		return fmt.Errorf("%w: %s is not a temporary destination of this connection", broker.ErrDestination, x.Destination)
	}
	if x.OperationType == destinationRemove {
		c.Session.Dismiss(to[0])
	} else if err := c.Session.Announce(to[0]); err != nil {
		return err
	}
	return c.answer(&x.BaseCommand)
}

// The topics on which clients hear of temporary destinations. A Java client sends to none of
// which it has not heard.
var advisoryTopics = map[openwire.Type]string{
	openwire.ActiveMQTempQueue: advisories + "TempQueue",
	openwire.ActiveMQTempTopic: advisories + "TempTopic",
}

// isAdvisory says whether a consumer wants to hear of temporary destinations.
func isAdvisory(d openwire.Destination) bool {
	return d.Kind == openwire.ActiveMQTopic && strings.HasPrefix(d.PhysicalName, advisories+"Temp")
}

// watchersMax bounds such consumers of one connection. Its client has one for itself, and two
// if the application lists destinations.
const watchersMax = 8

// watch handles the ConsumerInfo of such a consumer. It has no queue: what it hears goes
// straight to its connection.
func (c *conn) watch(x *openwire.ConsumerInfo) error {
	if len(c.watchers) >= watchersMax {
		return fmt.Errorf("%w: this connection has %d consumers of advisories, which is the limit", broker.ErrFull, len(c.watchers))
	}
	_ = c.answer(&x.BaseCommand)
	id, number, wants := x.ConsumerID, c.base, map[openwire.Type]bool{}
	for kind, topic := range advisoryTopics {
		wants[kind] = strings.Contains(x.Destination.PhysicalName, topic)
	}
	c.watchers[id] = c.Session.WatchTemporaries(func(d destination.Destination, gone bool) {
		about := convert.Destination(d.String())
		if !wants[about.Kind] {
			return
		}
		number++
		if c.Behind() { // it does not read, and this is not held back
			c.Cut()
			return
		}
		c.write(advisory(id, c.p.cfg.BrokerID, number, about, gone))
	})
	return nil
}

// unwatch ends such a consumer, if it is one.
func (c *conn) unwatch(id openwire.ConsumerID) {
	if stop := c.watchers[id]; stop != nil {
		delete(c.watchers, id)
		stop()
	}
}

// advisory tells a consumer that a temporary destination is there, or gone.
func advisory(to openwire.ConsumerID, broker string, number int64, d openwire.Destination, gone bool) *openwire.MessageDispatch {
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
