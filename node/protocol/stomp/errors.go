package stomp

import (
	"errors"
	"fmt"
)

// Errors of this package, to be tested with [errors.Is]. Their text is sent to the client and never
// quotes the frame's content.
var (
	// ErrMalformed means that the input is not a valid STOMP frame. The rest of the stream cannot
	// be decoded.
	ErrMalformed = errors.New("malformed STOMP frame")
	// ErrTooLarge means that a frame exceeds one of the [Limits].
	ErrTooLarge = errors.New("frame exceeds a limit")
	// ErrVersion means that the client and the server have no version in common.
	ErrVersion = errors.New("no common protocol version")
)

func malformedError(format string, args ...any) error {
	return fmt.Errorf("%w (%s)", ErrMalformed, fmt.Sprintf(format, args...))
}

func tooLargeError(what string, limit int) error {
	return fmt.Errorf("%w (the maximum %s is %d)", ErrTooLarge, what, limit)
}
