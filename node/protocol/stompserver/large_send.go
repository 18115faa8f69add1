package stompserver

import "baton/node/protocol/stomp"

// largeSendLimiter lets a large SEND wait for its destination before its body gets memory.
type largeSendLimiter struct {
	stomp.MemoryLimiter
	conn *conn
}

// Reserve implements [stomp.MemoryLimiter].
func (l largeSendLimiter) Reserve(n, held int) error {
	if held == 0 {
		err := l.conn.awaitDestination()
		if err != nil {
			return err
		}
	}
	return l.MemoryLimiter.Reserve(n, held)
}

// awaitDestination waits until the body of the current frame may be read. It returns at once unless the frame is a
// SEND. A body without content-length counts with the maximum size.
func (c *conn) awaitDestination() error {
	bodyMax, isSend := c.dec.PeekSend()
	if !isSend {
		return nil
	}
	to, err := parseLeniently(c.dec.Header("destination"))
	if err != nil {
		return nil // the send is refused after it is read
	}
	return c.AwaitSpace(to, bodyMax, c.dec.Header("transaction"))
}
