package group

import "errors"

// Errors returned by this package. Errors from zkclient are passed through unchanged.
var (
	// ErrMalformed means that a znode holds invalid data.
	ErrMalformed = errors.New("group: malformed node data")
	// ErrClosed means that the group was closed.
	ErrClosed = errors.New("group: closed")

	// errGone stops the watch loop of a deleted znode.
	errGone = errors.New("group: node is gone")
)
