package connector

import (
	"errors"
	"fmt"
)

var (
	// ErrClosed is returned by [Server.Serve] after the server is closed.
	ErrClosed = errors.New("connector: closed")
	// ErrDisconnected means that the client has disconnected, or that the connection must end
	// without a response.
	ErrGone = errors.New("connector: the client has gone")
)

// RefusedError is a fatal error whose text is sent to the client.
type Refused struct{ Why string }

func (r *Refused) Error() string { return r.Why }

func refuse(format string, args ...any) error { return &Refused{fmt.Sprintf(format, args...)} }

// ClientIDInUseError means that another connection holds the requested client ID.
type Taken struct{ ClientID, Address string }

func (t *Taken) Error() string {
	return fmt.Sprintf("client %s already connected from %s", t.ClientID, t.Address)
}
