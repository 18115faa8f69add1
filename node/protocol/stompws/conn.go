package stompws

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"sync/atomic"

	"github.com/coder/websocket"
)

// ErrClosed means that the client has sent a close frame or has violated the WebSocket protocol.
// The caller must end its output with [Conn.CloseFrame].
var ErrClosed = errors.New("the WebSocket connection is closed")

// Conn is the input side of a WebSocket connection. Only CloseFrame is safe for concurrent use.
type Conn struct {
	ws        *websocket.Conn
	transport *transport
	message   io.Reader // the rest of the current message; nil between messages
}

// Read reads the payload of text and binary messages as one byte stream, and answers pings. It
// returns [ErrClosed], or an error of the reader or writer that was passed to [Accept].
func (c *Conn) Read(p []byte) (n int, err error) {
	for n == 0 && len(p) > 0 {
		if c.message == nil {
			_, c.message, err = c.ws.Reader(context.Background())
			if err != nil {
				return 0, c.classifyError()
			}
		}
		n, err = c.message.Read(p)
		failed := err != nil && err != io.EOF
		if failed || c.transport.err != nil {
			return 0, c.classifyError() // the library has not unmasked the n bytes
		}
		if err == io.EOF {
			c.message = nil
		}
	}
	return n, nil
}

// classifyError returns the reason why the library has failed to read. Unless the transport has
// failed, it also ensures that a close frame is stored for [Conn.CloseFrame].
func (c *Conn) classifyError() error {
	if c.transport.err != nil {
		return c.transport.err
	}
	// The library creates a close frame for most protocol errors, but not for all.
	c.transport.closeFrame.CompareAndSwap(nil, new(encodeCloseFrame(websocket.StatusProtocolError)))
	return ErrClosed
}

// CloseFrame returns the close frame that must be the last output. Its status is that of the
// client's close frame, 1002 after a WebSocket protocol error, and otherwise 1000.
func (c *Conn) CloseFrame() []byte {
	if frame := c.transport.closeFrame.Load(); frame != nil {
		return *frame
	}
	return encodeCloseFrame(websocket.StatusNormalClosure)
}

// Release frees the library's resources. It sends nothing and does not close the socket.
func (c *Conn) Release() { _ = c.ws.CloseNow() } // the only error is that ws is already closed

// transport is the library's view of the socket.
type transport struct {
	net.Conn   // nil; the library calls only Read, Write and Close
	r          io.Reader
	w          io.Writer
	err        error                  // first error of r or w
	closeFrame atomic.Pointer[[]byte] // the close frame that the library has created
}

// Read records the first error in t.err, and returns it from then on.
func (t *transport) Read(p []byte) (n int, err error) {
	if t.err != nil {
		return 0, t.err
	}
	n, err = t.r.Read(p)
	if n > 0 {
		return n, nil // the next read reports the error again
	}
	t.err = err
	return 0, err
}

// Write receives one control frame. It retains a close frame, because no output may follow it.
func (t *transport) Write(frame []byte) (int, error) {
	if frame[0] == finalBit|opcodeClose {
		t.closeFrame.Store(new(slices.Clone(frame)))
		return len(frame), nil
	}
	n, err := t.w.Write(frame)
	if err != nil {
		t.err = err
	}
	return n, err
}

func (t *transport) Close() error { return nil }
