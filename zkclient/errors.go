package zkclient

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/go-zookeeper/zk"
)

// Errors returned by this package. They also wrap the go-zookeeper error, if there is one.
var (
	// ErrDisconnected means that ZooKeeper did not reply. A read can be retried. The outcome of a
	// write is unknown.
	ErrDisconnected = errors.New("cannot reach ZooKeeper")
	// ErrSessionExpired means that the call's session and its ephemeral znodes are gone. A write
	// may have been executed before the expiry, but not after it.
	ErrSessionExpired = errors.New("ZooKeeper session expired")
	// ErrVersion means that the znode's version differs from the expected version.
	ErrVersion = errors.New("znode version conflict")
	// ErrNoNode means that the znode, or the parent of a new znode, does not exist.
	ErrNoNode = errors.New("znode does not exist")
	// ErrNodeExists means that the znode to create already exists.
	ErrNodeExists = errors.New("znode already exists")
	// ErrNotEmpty means that the znode to delete has children.
	ErrNotEmpty = errors.New("znode has children")
	// ErrAuth means that the server or the znode's ACL denied access. The usual cause is a wrong
	// ZooKeeper password.
	ErrAuth = errors.New("ZooKeeper denied access")
	// ErrAuthRequired means that the server closes the connection because the client has not used the
	// authentication scheme that the server enforces. This client supports only passwords (the scheme
	// "digest") and TLS certificates ("x509").
	ErrAuthRequired = errors.New("the server requires SASL, which Baton does not support, or other missing credentials")
	// ErrTooLarge means that the data exceeds [DataMax]. The request was not sent.
	ErrTooLarge = errors.New("data is too large for a znode")
	// ErrClosed means that the client was closed.
	ErrClosed = errors.New("the ZooKeeper client is closed")
	// ErrRefused means that a server closed the connection during the handshake. The server has no
	// quorum, has too many connections, or has lost data that this client has seen.
	ErrRefused = errors.New("the ZooKeeper server refused the session")
	// ErrTLS means that the server is reachable, but one side has rejected the TLS handshake.
	ErrTLS = errors.New("TLS handshake failed")
	// ErrProtocol means that the peer does not speak the ZooKeeper protocol.
	ErrProtocol = errors.New("invalid ZooKeeper response")
)

// errorMappings maps the errors of go-zookeeper to the errors of this package.
var errorMappings = []struct{ theirs, ours error }{
	{zk.ErrNoNode, ErrNoNode},
	{zk.ErrBadVersion, ErrVersion},
	{zk.ErrNodeExists, ErrNodeExists},
	{zk.ErrNotEmpty, ErrNotEmpty},
	{zk.ErrNoAuth, ErrAuth},
	{zk.ErrAuthFailed, ErrAuth},
	{zk.ErrInvalidACL, ErrAuth},
	{zk.ErrSessionExpired, ErrSessionExpired},
	{zk.ErrSessionMoved, ErrDisconnected},
	{zk.ErrConnectionClosed, ErrDisconnected},
	{zk.ErrNoServer, ErrDisconnected},
	{zk.ErrClosing, ErrDisconnected},
}

// permanentErrors lists the go-zookeeper errors that have no equivalent in this package and that a
// retry would not fix.
var permanentErrors = []error{
	zk.ErrInvalidPath, zk.ErrNoChildrenForEphemerals, zk.ErrAPIError, zk.ErrInvalidFlags,
	zk.ErrBadArguments, zk.ErrShortBuffer, zk.ErrUnhandledFieldType,
}

// wrapError adds the operation, the path and this package's sentinel error to a go-zookeeper error.
// A permanent error or an unknown error code gets no sentinel, except that the codes for connection loss
// and operation timeout get ErrDisconnected. Any other error also gets ErrDisconnected.
func wrapError(verb, path string, err error) error {
	if err == nil {
		return nil
	}
	for _, mapping := range errorMappings {
		if errors.Is(err, mapping.theirs) {
			return fmt.Errorf("%s %s: %w (%w)", verb, path, mapping.ours, err)
		}
	}
	for _, permanent := range permanentErrors {
		if errors.Is(err, permanent) {
			return fmt.Errorf("%s %s: %w", verb, path, err)
		}
	}
	// go-zookeeper reports unknown error codes only as text.
	if code, ok := strings.CutPrefix(err.Error(), "unknown error: "); ok {
		const connectionLoss, operationTimeout = "-4", "-7"
		if code != connectionLoss && code != operationTimeout {
			return fmt.Errorf("%s %s: ZooKeeper returned error code %s", verb, path, code)
		}
	}
	return fmt.Errorf("%s %s: %w (%w)", verb, path, ErrDisconnected, err)
}

// isTLSAlert reports whether the server has ended the connection with a TLS alert.
func isTLSAlert(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "remote error"
}

// markTLSError adds [ErrTLS] to an error of Config.Dial, unless the network has caused the error.
func markTLSError(err error) error {
	_, isNetError := errors.AsType[net.Error](err)
	closed := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
	networkFailure := isNetError && !isTLSAlert(err) // a TLS alert is also a net.Error
	if closed || networkFailure {
		return err
	}
	return fmt.Errorf("%w: %w", ErrTLS, err)
}
