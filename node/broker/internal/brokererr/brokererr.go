// Package brokererr defines the errors that the packages of the broker share.
package brokererr

import (
	"errors"
	"fmt"
)

// Errors of the broker. Test for them with errors.Is. If a client caused the error, its
// text can be sent to that client.
var (
	// ErrNoQuorum is reported by a Proposer when too few replicas confirmed in time. The batch may
	// still commit.
	ErrNoQuorum = errors.New("no quorum: not enough replicas confirmed in time; the outcome is in doubt")
	// ErrDiskFull is reported by a Proposer when the leader's disk has space only for
	// acknowledgements. Nothing was stored.
	ErrDiskFull = errors.New("disk full: the message was not stored; consume messages or free disk space, then try again")
	// ErrBusy is reported by a Proposer when too many batches are uncommitted or a leadership
	// transfer is in progress. Nothing was stored.
	ErrBusy = errors.New("the leader is busy: nothing was stored; try again later")
	// ErrFull means that a queue or the store has reached its limit. The error text names the
	// limit. Nothing was stored.
	ErrFull = errors.New("resource limit reached")
	// ErrClosed means that the session or the broker is closed.
	ErrClosed = errors.New("the session is closed or this node is no longer the leader")
	// ErrDestination means that a destination does not exist or does not support the operation.
	ErrDestination = errors.New("cannot use the destination")
	// ErrMessageSize means that a message exceeds a size limit of the log or of its destination.
	ErrMessageSize = errors.New("message is too large")
	// ErrTransaction means that a transaction is unknown, is in the wrong state, or cannot be
	// committed.
	ErrTransaction = errors.New("transaction error")
	// ErrNoTemporary is the [ErrDestination] for a temporary destination that does not exist.
	ErrNoTemporary = fmt.Errorf("%w: the temporary destination does not exist; the connection that created it may have closed",
		ErrDestination)
	// ErrNoQueue means that the named queue does not exist.
	ErrNoQueue = errors.New("no such queue")
	// ErrNoSubscription means that the named durable subscription does not exist.
	ErrNoSubscription = errors.New("no such durable subscription")
	// ErrInUse means that a queue or subscription cannot be deleted because it is in use.
	ErrInUse = errors.New("still in use")
)
