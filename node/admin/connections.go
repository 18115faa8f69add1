package admin

import (
	"context"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"baton/node/auth"
	"baton/repl/connlimit"
)

// ConnectionsMax is the default and the upper bound of [Config.MaxConnections].
const ConnectionsMax = 512

const (
	headerTimeout  = 5 * time.Second  // for the TLS handshake and the header of a request
	requestTimeout = 30 * time.Second // for a whole request, including its body
	idleTimeout    = 2 * time.Minute  // between two requests

	// A client must read writeChunk bytes of a response within writeTimeout. A backup or an export has a longer
	// timeout, because it is often piped into another program.
	writeChunk           = 64 << 10
	writeTimeout         = 30 * time.Second
	downloadWriteTimeout = 5 * time.Minute

	turnover = 100 * time.Millisecond // see connlimit.Config.Turnover
)

// limitedListener adds each accepted connection to a table. Its connections are of type *conn.
type limitedListener struct {
	net.Listener
	ctx   context.Context // ends when the server closes
	table *connlimit.Table
}

// Accept returns the next connection after the table has admitted it. If the admission fails, it returns
// [http.ErrServerClosed].
func (l limitedListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	entry, err := l.table.Admit(l.ctx, nc)
	if err != nil {
		nc.Close()
		return nil, http.ErrServerClosed
	}
	return &conn{Conn: nc, entry: entry}, nil
}

// conn is an admin connection. Each of its writes has a deadline.
type conn struct {
	net.Conn   // a *certs.Conn if the port accepts TLS
	entry      *connlimit.Entry
	isDownload atomic.Bool // the current request is a backup or an export

	// Only the handler of the current request uses these fields.
	rank     connlimit.Rank
	buffered int64 // bytes that the request holds; see reserve
}

func (c *conn) Write(p []byte) (written int, err error) {
	timeout := writeTimeout
	if c.isDownload.Load() {
		timeout = downloadWriteTimeout
	}
	for chunk := range slices.Chunk(p, writeChunk) {
		_ = c.SetWriteDeadline(time.Now().Add(timeout)) // if this fails, the write fails too
		n, err := c.Conn.Write(chunk)
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

// CloseWrite lets package http deliver an error response before it closes a connection with unread input.
func (c *conn) CloseWrite() error {
	closer, ok := c.Conn.(interface{ CloseWrite() error })
	if !ok {
		return nil
	}
	return closer.CloseWrite()
}

func (c *conn) Close() error {
	c.entry.Remove()
	return c.Conn.Close()
}

// setCaller ranks the connection by the caller of its current request. An anonymous viewer or a caller
// without a role leaves the rank unchanged.
func (c *conn) setCaller(who caller) {
	switch {
	case who.role >= auth.Operate:
		c.rank = connlimit.Operator
	case who.role == auth.View && !who.isAnonymous():
		c.rank = connlimit.User
	default:
		return
	}
	c.entry.SetOwner(c.rank, who.name)
}

type connKey struct{}

// withConn returns the context of a connection. It ends when the connection is evicted.
func withConn(ctx context.Context, nc net.Conn) context.Context {
	c := nc.(*conn)
	ctx, cancel := context.WithCancel(ctx)
	context.AfterFunc(c.entry.Context(), cancel)
	return context.WithValue(ctx, connKey{}, c)
}

func connOf(r *http.Request) *conn { return r.Context().Value(connKey{}).(*conn) }

// trackConn wraps the server's handler. It resets the state of the connection for each request.
func trackConn(next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		c := connOf(r)
		c.rank = connlimit.Stranger
		c.isDownload.Store(false)
		// The running requests and the idle connections of a host count as two owners. If the host has
		// more idle connections than requests, an idle connection is then evicted first.
		c.entry.SetOwner(c.rank, "request from "+c.entry.Host)
		next.ServeHTTP(w, r)
		c.releaseMemory()
		if c.rank == connlimit.Stranger { // the handler has not assigned the connection to a user
			c.entry.SetOwner(c.rank, c.entry.Host)
		}
	}
}
