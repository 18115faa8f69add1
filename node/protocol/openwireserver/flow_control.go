package openwireserver

import (
	"baton/node/protocol/connector"
	"baton/node/protocol/openwire"
	"baton/node/protocol/openwireserver/windowprobe"
)

// setSource tells flow control which JMS session has sent a command, and whether it waits for the outcome.
func (c *conn) setSource(cmd openwire.Command) {
	switch x := cmd.(type) {
	case *openwire.Message:
		c.Session.JMS.SetSource(x.ProducerID.SessionID, x.ResponseRequired)
	case *openwire.MessageAck:
		c.Session.JMS.SetSource(x.ConsumerID.SessionID, false)
	default:
		c.Session.JMS.SetSource(0, cmd.Base().ResponseRequired)
	}
}

// peekSend is a [connector.PeekFunc]. n is the size of the next frame in bytes.
func (c *conn) peekSend(n int) *connector.PendingSend {
	if !c.hasClient() {
		return nil
	}
	msg := c.dec.PeekMessage()
	if msg == nil {
		return nil
	}
	c.trackSend(msg.ProducerID, windowprobe.Begun, messageOverhead+n)
	to, err := parseDestination(msg.Destination)
	if err != nil {
		return nil // the send is refused after it is read
	}
	c.setSource(msg)
	return &connector.PendingSend{To: to, Size: n, Transaction: transactionName(msg.TransactionID)}
}
