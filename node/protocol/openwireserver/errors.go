package openwireserver

import (
	"errors"
	"fmt"

	"baton/node/auth"
	"baton/node/broker"
	"baton/node/broker/destination"
	"baton/node/broker/selector"
	"baton/node/internal/panics"
	"baton/node/protocol/connector"
	"baton/node/protocol/openwire"
)

// unanswerable says of an error that the client is to find out by itself: a request that may
// still come true is asked again by who has another node to ask.
func unanswerable(err error) bool {
	return errors.Is(err, errUnexpected) || errors.Is(err, errResync) || panics.InParser(err) ||
		errors.Is(err, broker.ErrClosed) || errors.Is(err, broker.ErrNoQuorum) || errors.Is(err, broker.ErrBusy)
}

// classes are the exceptions that clients know, of package jms.
var classes = []struct {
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

// exception is an error as the client's applications get it.
func (c *conn) exception(err error) openwire.Throwable {
	class := "JMSException"
	for _, x := range classes {
		if errors.Is(err, x.of) {
			class = x.name
			break
		}
	}
	var taken *connector.Taken
	var large *openwire.TooLargeError
	var denied *auth.Denial
	var xa *xaException
	switch {
	case errors.As(err, &xa):
		return openwire.Throwable{Class: "javax.transaction.xa.XAException", Message: err.Error()}
	case errors.As(err, &taken):
		class = "InvalidClientIDException"
	case errors.As(err, &large):
		class = "ResourceAllocationException"
	case errors.As(err, &denied), errors.Is(err, auth.ErrRefused):
		return openwire.Throwable{Class: "java.lang.SecurityException", Message: err.Error()}
	}
	if c.agreed.Jakarta {
		return openwire.Throwable{Class: "jakarta.jms." + class, Message: err.Error()}
	}
	return openwire.Throwable{Class: "javax.jms." + class, Message: err.Error()}
}

// refuse tells the client why a command was not done: with the answer if it wants one.
func (c *conn) refuse(cmd *openwire.BaseCommand, err error) {
	denied, _ := errors.AsType[*auth.Denial](err)
	c.Denied(denied)
	if cmd.ResponseRequired {
		c.write(&openwire.ExceptionResponse{CorrelationID: cmd.CommandID, Exception: c.exception(err)})
		return
	}
	x := &openwire.ConnectionError{Exception: c.exception(err)}
	if c.client != nil {
		x.ConnectionID = c.client.ConnectionID
	}
	c.write(x)
}

// idMax bounds the ids that a client makes up and the server keeps, in bytes.
const idMax = 1024

func checkID(of, id string) error {
	if len(id) > idMax {
		return fmt.Errorf("the id of a %s has %d bytes, at most %d are allowed", of, len(id), idMax)
	}
	return nil
}
