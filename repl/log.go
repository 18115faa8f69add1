package repl

import (
	"context"
	"errors"
	"log/slog"
	"net"

	"baton/repl/internal/transport"
	"baton/store/record"
	"baton/store/record/reuse"
)

// Log is the write-ahead log that is replicated. It must be safe for concurrent use. Only one
// leader or follower appends at a time.
type Log interface {
	// Append takes ownership of b, queues it in the given epoch, and returns the new end. It does
	// not wait for the write. An error that wraps ErrFull or record.ErrRefused affects only this
	// batch. An urgent batch may use the space reserved for a full disk.
	Append(epoch record.Epoch, commit record.Position, b *record.Batch) (end record.Position, err error)
	// AppendRaw appends encoded batches from a leader, which must continue the log exactly. It does
	// not retain b. Nothing is appended if any batch fails record.Verify, or if the error wraps
	// ErrFull. The caller may retry after ErrFull.
	AppendRaw(b []byte) (end record.Position, err error)
	// Cork(true) lets the log delay writes until Cork(false). It does not wait for I/O.
	Cork(on bool)
	// ReadInto reads whole batches, starting at a batch boundary. It returns at most max bytes,
	// unless the first batch is larger, and nil at the end of the written log. The result is
	// read-only and is valid until buf is reused.
	ReadInto(buf *reuse.Buffer, from record.Position, max int) ([]byte, error)
	// Positions returns the log's current positions without waiting for I/O.
	Positions() record.Positions
	// EpochBoundaries lists the epochs of the log, oldest first.
	EpochBoundaries() []record.EpochBoundary
	// TruncateTo durably truncates the log at a batch boundary. After ErrFull the log is unchanged.
	TruncateTo(to record.Position) error
	// Subscribe returns a channel that signals when one of the given positions moves or the log
	// fails, and a function that cancels the subscription. Signals are coalesced.
	Subscribe(of record.PositionMask) (<-chan struct{}, func())
	// Err returns the error that made the log fail permanently, or nil. After a failure, Append and
	// AppendRaw return errors too.
	Err() error
}

// Identity holds a node's IDs and the token with which it authenticates.
type Identity = transport.Identity

// Errors returned by this package. Test for them with errors.Is.
var (
	ErrConfig = errors.New("invalid replication configuration")
	// ErrNoQuorum means that too few replicas acknowledged in time.
	ErrNoQuorum = errors.New("no quorum")
	// ErrOverloaded means that too many bytes stayed uncommitted for too long. The proposal was not
	// appended.
	ErrOverloaded = errors.New("too many writes are waiting to be committed")
	// ErrTransferring means that leadership is being transferred. The proposal was not appended.
	ErrTransferring = errors.New("a leadership transfer is in progress")
	// ErrStopped means that the leader or follower was stopped.
	ErrStopped = errors.New("replication stopped")
	// ErrFenced means that a higher epoch exists.
	ErrFenced = errors.New("fenced by a newer epoch")
	// ErrInDoubt is wrapped together with another error if the proposal was appended but not
	// committed. A later leader may either commit or truncate the proposal.
	ErrInDoubt = errors.New("outcome in doubt")
	// ErrFull means that the disk is full: the proposal was not appended.
	ErrFull = record.ErrFull
	// ErrLog means that the node's own log failed.
	ErrLog = errors.New("write-ahead log failure")
	// ErrNotCandidate means that a node cannot take over leadership.
	ErrNotCandidate = errors.New("no eligible follower")
	// ErrSnapshot means that a snapshot was received and must be installed.
	ErrSnapshot = errors.New("snapshot received")
	// ErrBelowCommit means that a leader asked the follower to truncate committed records.
	ErrBelowCommit = errors.New("refusing to discard committed records")
)

// Attribute keys for structured logging.
const (
	keyEpoch    = "epoch"
	keyFollower = "follower"
	keyPosition = "position"
	keyError    = "error"
	keyRemote   = "remote"
)

var discardLogger = slog.New(slog.DiscardHandler)

// trySignal sends on c without blocking. Pending signals are coalesced.
func trySignal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// DialTCP opens a plain TCP connection. It is the default for FollowerConfig.Dial.
func DialTCP(ctx context.Context, address string) (net.Conn, error) {
	var d net.Dialer
	return d.DialContext(ctx, "tcp", address)
}
