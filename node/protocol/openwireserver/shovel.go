package openwireserver

import (
	"baton/node/broker"
	"baton/node/broker/destination"
	"baton/node/protocol/openwire"
	"baton/node/protocol/openwireserver/convert"
	"baton/store/record"
)

// restoreHistory keeps the delivery history of a shoveled message, such as its redelivery count.
// These fields are ignored for other clients.
func (c *conn) restoreHistory(msg *openwire.Message, to []destination.Destination, m *record.Message) error {
	info := msg.ShovelInfo()
	history := broker.History{Inherited: info.Inherited}
	if info.CounterRaised {
		// OpenWire has no redelivered flag, so the source broker raised the counter from 0 to 1 to express it.
		history.Redelivered = true
	} else {
		history.Redeliveries = uint32(max(msg.RedeliveryCounter, 0))
	}
	if !msg.OriginalDestination.IsNull() {
		history.OriginalDestination = convert.Text(msg.OriginalDestination)
	}
	return c.Session.Shovel.RestoreHistory(to, m, history)
}
