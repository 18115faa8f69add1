package openwireserver

import "baton/node/protocol/openwire"

// AppendLossError implements [connector.Handler]. The Java client passes the error to its ExceptionListener, and
// stays connected.
func (c *conn) AppendLossError(b []byte, err error) []byte {
	return openwire.Append(b, &openwire.ConnectionError{Exception: c.toException(err)})
}
