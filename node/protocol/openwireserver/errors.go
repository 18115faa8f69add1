package openwireserver

import (
	"errors"
	"fmt"

	"baton/node/auth"
	"baton/node/broker"
	"baton/node/broker/destination"
	"baton/node/broker/limit"
	"baton/node/broker/selector"
	"baton/node/health"
	"baton/node/internal/panics"
	"baton/node/protocol/connector"
	"baton/node/protocol/openwire"
)

// closesConnection reports whether err must close the socket instead of being sent to the client. A
// failover client then reconnects and retries its request.
func closesConnection(err error) bool {
	return errors.Is(err, errUnexpected) ||
		errors.Is(err, errResync) ||
		panics.InParser(err) ||
		errors.Is(err, broker.ErrClosed) ||
		errors.Is(err, broker.ErrNoQuorum) ||
		errors.Is(err, broker.ErrBusy)
}

// exceptionClasses maps errors to the JMS exception classes that clients recognize.
var exceptionClasses = []struct {
	of   error
	name string
}{
	{broker.ErrTransaction, "TransactionRolledBackException"},
	{selector.ErrInvalid, "InvalidSelectorException"},
	{destination.ErrInvalid, "InvalidDestinationException"},
	{broker.ErrDestination, "InvalidDestinationException"},
	{broker.ErrNoSubscription, "InvalidDestinationException"},
	{broker.ErrFull, "ResourceAllocationException"},
	{broker.ErrDiskFull, "ResourceAllocationException"},
	{broker.ErrMessageSize, "ResourceAllocationException"},
}

// toException converts an error to the Java exception that the client application receives.
func (c *conn) toException(err error) openwire.Throwable {
	class := "JMSException"
	for _, mapping := range exceptionClasses {
		if errors.Is(err, mapping.of) {
			class = mapping.name
			break
		}
	}
	var clientIDInUse *connector.ClientIDInUseError
	var tooLarge *openwire.TooLargeError
	var denied *auth.Denial
	var xa *xaException
	switch {
	case errors.As(err, &xa):
		return openwire.Throwable{Class: "javax.transaction.xa.XAException", Message: err.Error()}
	case errors.As(err, &clientIDInUse):
		class = "InvalidClientIDException"
	case errors.As(err, &tooLarge) && !errors.Is(err, broker.ErrTransaction): // a rollback keeps its own class
		class = "ResourceAllocationException"
	case errors.As(err, &denied), errors.Is(err, auth.ErrRefused):
		return openwire.Throwable{Class: "java.lang.SecurityException", Message: err.Error()}
	}
	if c.format.Jakarta {
		return openwire.Throwable{Class: "jakarta.jms." + class, Message: err.Error()}
	}
	return openwire.Throwable{Class: "javax.jms." + class, Message: err.Error()}
}

// operationOf classifies a command for the problem list.
func operationOf(cmd openwire.Command) health.Operation {
	switch cmd.(type) {
	case *openwire.Message, *openwire.ProducerInfo:
		return health.Sends
	case *openwire.ConsumerInfo:
		return health.Subscriptions
	}
	return health.Requests
}

// appendListenerError appends the frame that passes err to the client's ExceptionListener. Connection pools close the
// connection after such an error, so it is only for a failure of this connection that no response can report. The table
// "Errors for the ExceptionListener" in the manual lists the callers. Any goroutine may call appendListenerError.
func (c *conn) appendListenerError(b []byte, err error) []byte {
	return openwire.Append(b, &openwire.ConnectionError{Exception: c.toException(err)})
}

// notifyListener writes the frame of appendListenerError.
func (c *conn) notifyListener(err error) {
	c.Write(func(b []byte) []byte { return c.appendListenerError(b, err) })
}

// AppendDisconnectError implements [connector.Handler].
func (c *conn) AppendDisconnectError(b []byte, why string) []byte {
	return c.appendListenerError(b, errors.New(why))
}

// AppendLossError implements [connector.Handler].
func (c *conn) AppendLossError(b []byte, err error) []byte { return c.appendListenerError(b, err) }

// sendError reports a failed command in its response, or to the ExceptionListener if it requires no response.
func (c *conn) sendError(op health.Operation, cmd *openwire.BaseCommand, err error) {
	c.RecordError(op, err)
	if cmd.ResponseRequired {
		c.writeCommand(&openwire.ExceptionResponse{CorrelationID: cmd.CommandID, Exception: c.toException(err)})
	} else {
		c.notifyListener(err)
	}
}

// refuse records that cmd has failed, and tells the client if it needs the error.
func (c *conn) refuse(cmd openwire.Command, err error) {
	if needsError(cmd, err) {
		c.sendError(operationOf(cmd), cmd.Base(), err)
	} else {
		c.RecordError(operationOf(cmd), err)
	}
}

// needsError reports whether the client must be told that cmd has failed with err. An asynchronous command needs no error
// if it belongs to a transaction, whose commit reports the failure. Neither does a reply that its requester has no room for.
func needsError(cmd openwire.Command, err error) bool {
	if cmd.Base().ResponseRequired {
		return true
	}
	switch x := cmd.(type) {
	case *openwire.Message:
		return x.TransactionID.IsNull() && !broker.IsLostReply(err)
	case *openwire.MessageAck:
		return x.TransactionID.IsNull()
	case *openwire.TransactionInfo:
		return x.Operation != txBegin
	}
	return true
}

// idMax is the maximum length in bytes of a client-chosen ID that the server keeps.
const idMax = 1024

// checkID returns an error if an ID exceeds idMax. kind names the ID in the error text.
func checkID(kind, id string) error {
	if len(id) > idMax {
		return limit.Errorf(limit.Fixed, "the %s ID is too long (%d bytes, limit %d)", kind, len(id), idMax)
	}
	return nil
}

var errResync = errors.New("the client holds stale copies of messages")

// errUnexpected ends a connection after a protocol violation.
var errUnexpected = errors.New("unexpected command")

// Error codes of javax.transaction.xa.XAException.
const (
	xaRolledBack = 100
	xaFailed     = -3
	xaUnknown    = -4
	xaInvalid    = -5
	xaProtocol   = -6
	xaRetry      = -7 // XAER_RMFAIL: nothing has changed, and the transaction manager retries
)

// xaException is an XA error. The client parses the error code from its text.
type xaException struct {
	code int
	err  error
}

func (x *xaException) Error() string { return fmt.Sprintf("%s xaErrorCode:%d", x.err, x.code) }
func (x *xaException) Unwrap() error { return x.err }

// reserveOrDisconnect changes the reservation *held to size bytes. It is for state without which the connection
// cannot continue safely, so its error closes the socket.
func (c *conn) reserveOrDisconnect(held *int, size int) error {
	err := c.Session.Memory.Resize(held, size)
	if err == nil {
		return nil
	}
	c.sendError(health.Requests, &openwire.BaseCommand{}, err)
	return connector.ErrDisconnected
}
