package stompserver

import "baton/node/protocol/connector"

// peekSend is a [connector.PeekFunc]. A body without content-length counts with the maximum size.
func (c *conn) peekSend(int) *connector.PendingSend {
	bodyMax, isSend := c.dec.PeekSend()
	if !isSend {
		return nil
	}
	to, err := parseLeniently(c.dec.Header("destination"))
	if err != nil {
		return nil // the send is refused after it is read
	}
	return &connector.PendingSend{
		To:          to,
		Size:        bodyMax,
		Transaction: c.dec.Header("transaction"),
		HasReceipt:  c.dec.Header("receipt") != "",
	}
}
