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
	history := broker.History{Redelivered: info.Padded, Inherited: info.Inherited}
	if !info.Padded {
		history.Redeliveries = uint32(max(msg.RedeliveryCounter, 0))
	}
	if !msg.OriginalDestination.IsNull() {
		history.OriginalDestination = convert.Text(msg.OriginalDestination)
	}
	return c.Session.Shovel.RestoreHistory(to, m, history)
}
