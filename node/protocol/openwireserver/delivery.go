package openwireserver

import (
	"time"

	"baton/node/broker"
	"baton/node/broker/advisory"
	"baton/node/protocol/connector"
	"baton/node/protocol/openwire"
	"baton/node/protocol/openwireserver/convert"
)

// appendDelivery appends a MessageDispatch. A dispatch without a message marks the end of a browse
// or an empty pull. A large body is returned as a detached body instead of being copied.
func (co *consumer) appendDelivery(b []byte, d *broker.Delivery) ([]byte, connector.DetachedBody) {
	dispatch := openwire.MessageDispatch{ConsumerID: co.id}
	if d.End {
		return openwire.Append(b, &dispatch), connector.DetachedBody{}
	}

	co.job.recordDelivery(d)
	m := co.conn.convertDelivery(d)
	co.setDeliveryFields(m, d)
	co.setRedeliveryFields(m, d)
	dispatch.RedeliveryCounter = m.RedeliveryCounter
	co.addDeliveryProperties(m, d)
	dispatch.Destination = m.Destination
	dispatch.Message = m

	body := d.Message.Body
	if len(body) < connector.DetachMin {
		return openwire.Append(b, &dispatch), connector.DetachedBody{}
	}
	b, bodyOffset := openwire.AppendExcept(b, &dispatch, body)
	if bodyOffset == 0 { // the conversion has changed the body
		body = nil
	}
	return b, connector.DetachedBody{At: bodyOffset, Bytes: body}
}

// setDeliveryFields sets the broker's sequence ID and times in an outgoing message, and its destination
// if it has none. It records the delivery as the consumer's latest.
func (co *consumer) setDeliveryFields(m *openwire.Message, d *broker.Delivery) {
	if m.Destination.IsNull() {
		m.Destination = co.from
		if d.Destination != "" {
			m.Destination = convert.Destination(d.Destination)
		}
	}
	co.lastTag.Store(d.Tag)
	m.MessageID.BrokerSequenceID = co.conn.tagOffset + int64(d.Tag)
	m.BrokerInTime = m.Timestamp
	m.BrokerOutTime = time.Now().UnixMilli()
}

// addDeliveryProperties adds the shovel information to a message for a shovel. For other clients, it adds
// the redelivery delay if the policy redelivers poison messages. Call it after setRedeliveryFields.
func (co *consumer) addDeliveryProperties(m *openwire.Message, d *broker.Delivery) {
	redeliversPoison := d.Redelivery != nil && d.Redelivery.RedeliverPoison
	if co.conn.format.Shovel {
		m.SetShovelInfo(openwire.ShovelInfo{
			CopyID:        d.CopyID(),
			Inherited:     d.Inherited,
			CounterRaised: int(m.RedeliveryCounter) > d.Redeliveries,
		})
	} else if d.Redeliveries > 0 && redeliversPoison {
		delay := d.Redelivery.DelayOf(uint32(d.Redeliveries))
		convert.SetRedeliveryDelay(m, delay, co.conn.usesModifiedUTF8())
	}
}

// convertDelivery converts a delivered message or advisory to its OpenWire form.
func (c *conn) convertDelivery(d *broker.Delivery) *openwire.Message {
	if d.Advisory {
		return convert.Advisory(advisory.EventOf(d.Message), d.Message.ID, c.Config().Broker.Origin(), c.usesModifiedUTF8())
	}
	return convert.OpenWire(d.Message, c.usesModifiedUTF8())
}
