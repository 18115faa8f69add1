package group

import "errors"

// Errors returned by this package. Errors from zkclient are passed through unchanged.
var (
	// ErrMalformed means that a znode holds invalid data.
	ErrMalformed = errors.New("malformed znode data")
	// ErrClosed means that the group was closed.
	ErrClosed = errors.New("the ZooKeeper group is closed")

	// errGone stops the watch loop of a deleted znode.
	errGone = errors.New("the znode was deleted")
)
