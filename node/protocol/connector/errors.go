package connector

import (
	"errors"
	"fmt"
)

var (
	// ErrClosed is returned by [Server.Serve] after the server is closed.
	ErrClosed = errors.New("the client listener is closed")
	// ErrDisconnected means that the client has disconnected, or that the connection must end
	// without a response.
	ErrDisconnected = errors.New("the client disconnected")
)

// RefusedError is a fatal error whose text is sent to the client.
type RefusedError struct{ Reason string }

func (r *RefusedError) Error() string { return r.Reason }

func newRefusedError(format string, args ...any) error {
	return &RefusedError{fmt.Sprintf(format, args...)}
}

// ClientIDInUseError means that another connection holds the requested client ID.
type ClientIDInUseError struct{ ClientID, Address string }

func (t *ClientIDInUseError) Error() string {
	return fmt.Sprintf("client ID %s is already connected from %s; use a unique client ID for each connection", t.ClientID, t.Address)
}
