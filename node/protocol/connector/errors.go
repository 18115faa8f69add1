package connector

import (
	"errors"
	"fmt"
)

// Errors of this package. Test with errors.Is.
var (
	// ErrClosed is what Serve returns after Close.
	ErrClosed = errors.New("connector: closed")
	// ErrGone ends a connection whose client has gone, or is to be let go without an
	// answer.
	ErrGone = errors.New("connector: the client has gone")
)

// Refused is why a client cannot be served any further, in one sentence for it.
type Refused struct{ Why string }

func (r *Refused) Error() string { return r.Why }

func refuse(format string, args ...any) error { return &Refused{fmt.Sprintf(format, args...)} }

// Taken means that another connection has the client's id.
type Taken struct{ ClientID, Address string }

func (t *Taken) Error() string {
	return fmt.Sprintf("client %s already connected from %s", t.ClientID, t.Address)
}
