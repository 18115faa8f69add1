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
func (c *conn) restoreHistory(x *openwire.Message, to []destination.Destination, m *record.Message) error {
	info := x.ShovelInfo()
	h := broker.History{Redelivered: info.Padded, Inherited: info.Inherited}
	if !info.Padded {
		h.Redeliveries = uint32(max(x.RedeliveryCounter, 0))
	}
	if x.OriginalDestination.Kind != 0 {
		h.OriginalDestination = convert.Text(x.OriginalDestination)
	}
	return c.Session.Shovel.RestoreHistory(to, m, h)
}
