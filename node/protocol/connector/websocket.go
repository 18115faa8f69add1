package connector

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"regexp"
	"slices"
	"time"

	"baton/node/health"
	"baton/node/protocol/stompws"
)

// NoWebSocketReason is the error for an HTTP client of a listener that does not accept WebSocket.
const NoWebSocketReason = "WebSocket is not enabled on this port; to use STOMP over WebSocket, set websocket: true (or --websocket) " +
	"on every node and connect to the STOMP port; the admin port serves the HTTP API"

// handshakePrefix starts every WebSocket handshake. No STOMP or OpenWire connection starts with it.
const handshakePrefix = "GET "

var httpRequestLine = regexp.MustCompile(`^[A-Z]+ \S+ HTTP/1\.[01]\r\n`)

// isHTTP reports whether a connection starts with an HTTP request line, or with part of a long one.
func isHTTP(first []byte) bool {
	if httpRequestLine.Match(first) {
		return true
	}
	return len(first) >= len(handshakePrefix) && mayBePartialRequestLine(first)
}

// mayBePartialRequestLine reports whether first could be the start of a GET request whose first line is
// incomplete. It is true for empty input.
func mayBePartialRequestLine(first []byte) bool {
	n := min(len(first), len(handshakePrefix))
	if string(first[:n]) != handshakePrefix[:n] {
		return false
	}
	return bytes.IndexByte(first, '\n') < 0
}

// readFirstBytes reads until [isHTTP] can tell whether a new connection uses HTTP.
func readFirstBytes(r io.Reader, p []byte) (n int, err error) {
	for err == nil && n < len(p) && mayBePartialRequestLine(p[:n]) {
		var more int
		more, err = r.Read(p[n:])
		n += more
	}
	return n, err
}

// upgradeToWebSocket performs the WebSocket handshake that starts with the given bytes. If it
// rejects the request, it queues an HTTP error and returns ErrDisconnected.
func (c *Conn) upgradeToWebSocket(first []byte) error {
	origins := c.listener.WebSocket
	if origins == nil {
		c.rejectHTTPRequest(first, &stompws.Refusal{Status: http.StatusBadRequest, Reason: NoWebSocketReason})
		return ErrDisconnected
	}
	request := io.MultiReader(bytes.NewReader(slices.Clone(first)), rawStream{c})
	ws, err := stompws.Accept(request, rawStream{c}, *origins)
	if refusal, ok := errors.AsType[*stompws.Refusal](err); ok {
		c.rejectHTTPRequest(first, refusal)
		return ErrDisconnected
	}
	c.outbox.mu.Lock()
	defer c.outbox.mu.Unlock()
	c.webSocket = ws
	return err
}

// rejectHTTPRequest reports the refusal of the request that starts with the given bytes, and queues the
// HTTP error.
func (c *Conn) rejectHTTPRequest(first []byte, refusal *stompws.Refusal) {
	attrs, mayLog := c.s.httpRejectionLog.Allow(time.Now())
	if mayLog {
		attrs = append(attrs, "remote", c.Host, "reason", refusal.Reason)
		c.s.cfg.Logger.Warn("HTTP or WebSocket request rejected", attrs...)
	}
	c.inspectHTTPRequest(first)
	if webSocketUpgrade.Match(first) && !c.wrongPort.Load() {
		c.RecordFailedHandshake(health.SettingOrigins, refusal.Reason)
	}
	c.writeRaw(refusal.Response())
}

// readWebSocket reads the payload of WebSocket messages. As in ActiveMQ, a close frame ends the
// connection gracefully.
func (c *Conn) readWebSocket(p []byte) (int, error) {
	// The library blocks until the buffer is full. A large buffer would hide the progress of an
	// upload from bodyReader.isTooSlow.
	n, err := c.webSocket.Read(p[:min(len(p), slowRate)])
	if errors.Is(err, stompws.ErrClosed) {
		err = ErrDisconnected
	}
	return n, err
}

// rawStream is the connection below the WebSocket layer. Only the connection's reader uses it.
type rawStream struct{ c *Conn }

func (s rawStream) Read(p []byte) (int, error) { return s.c.readSocket(p) }

// Write queues the handshake response or a pong. Before the login, it fails if unread pongs would
// use the shared output memory.
func (s rawStream) Write(b []byte) (int, error) {
	defer s.c.exitOnPanic()
	_, unread := s.c.outputStats()
	needsSharedMemory := unread+len(b) > unchargedOutput
	if !s.c.isLoggedIn() && needsSharedMemory {
		return 0, errSlow
	}
	s.c.writeRaw(b)
	return len(b), nil
}

// describeProtocol returns the protocol and, for a WebSocket client, the transport.
func (c *Conn) describeProtocol() string {
	if c.webSocket != nil {
		return c.handler.Protocol() + " over WebSocket"
	}
	return c.handler.Protocol()
}
