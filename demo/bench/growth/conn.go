package growth

import (
	"bufio"
	"context"
	"fmt"
	"net"

	"baton/node/protocol/stomp"
)

// headers holds the headers of a frame as alternating names and values.
type headers = []string

// conn is a STOMP 1.2 connection that does not reconnect. Unlike package client, it sends only the
// frames that the workload asks for. It is not safe for concurrent use.
type conn struct {
	socket  net.Conn
	out     *bufio.Writer
	in      *stomp.Decoder
	pending []*stomp.Frame // messages that arrived before an awaited frame
}

// dial connects to the broker and adds h to the CONNECT frame. The connection is closed when the
// trial ends or times out.
func (t *trial) dial(h ...string) (*conn, error) {
	socket, err := new(net.Dialer).DialContext(t.ctx, "tcp", t.address)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(t.ctx, func() { socket.Close() })
	c := &conn{socket: socket, out: bufio.NewWriter(socket), in: stomp.NewDecoder(socket, stomp.Limits{})}
	if t.login != "" {
		h = append(h, "login", t.login, "passcode", t.passcode)
	}
	c.write(stomp.CmdConnect, nil, append(h, "accept-version", "1.2", "host", "bench")...)
	if _, err := c.await(stomp.CmdConnected); err != nil {
		return nil, err
	}
	c.in.Configure(stomp.V12, stomp.Limits{})
	return c, nil
}

// write buffers a frame. The next call that waits for the broker sends it and reports any error.
func (c *conn) write(command string, body []byte, h ...string) {
	f := stomp.Frame{Command: command, Body: body}
	for i := 0; i < len(h); i += 2 {
		f.Headers = append(f.Headers, stomp.Header{Name: h[i], Value: h[i+1]})
	}
	_, _ = c.out.Write(stomp.AppendFrame(c.out.AvailableBuffer(), stomp.V12, &f)) // Flush returns the error
}

// await sends the buffered frames and returns the next frame with the given command.
func (c *conn) await(command string) (*stomp.Frame, error) {
	if err := c.out.Flush(); err != nil {
		return nil, err
	}
	for {
		f, err := c.in.Next()
		switch {
		case err != nil:
			return nil, fmt.Errorf("waiting for %s: %w", command, err)
		case f.Command == command:
			return f.Clone(), nil
		case f.Command == stomp.CmdError:
			return nil, fmt.Errorf("the broker returned an error: %s", f.Get("message"))
		}
		c.pending = append(c.pending, f.Clone())
	}
}

// request sends a frame and waits for its receipt.
func (c *conn) request(command string, body []byte, h ...string) error {
	c.write(command, body, append(h, "receipt", "r")...)
	_, err := c.await(stomp.CmdReceipt)
	return err
}

// subscribe subscribes with automatic acknowledgement, unless h selects another mode.
func (c *conn) subscribe(id, destination string, h ...string) error {
	return c.request(stomp.CmdSubscribe, nil, append(h, "id", id, "destination", destination)...)
}

// receive returns the next message.
func (c *conn) receive() (*stomp.Frame, error) {
	if len(c.pending) == 0 {
		return c.await(stomp.CmdMessage)
	}
	f := c.pending[0]
	c.pending = c.pending[1:]
	return f, nil
}

// sendWindow is the number of messages that a producer sends before it waits for a receipt.
const sendWindow = 200

// send sends n persistent messages and waits until the last one is confirmed. extra returns the
// additional headers of message i, and may be nil.
func (c *conn) send(destination string, n int, body []byte, extra func(i int) headers) error {
	for i := range n {
		h := headers{"destination", destination, "persistent", "true"}
		if extra != nil {
			h = append(h, extra(i)...)
		}
		if (i+1)%sendWindow != 0 && i+1 != n {
			c.write(stomp.CmdSend, body, h...)
		} else if err := c.request(stomp.CmdSend, body, h...); err != nil {
			return err
		}
	}
	return nil
}

// disconnect ends the session and closes the connection.
func (c *conn) disconnect() error {
	defer c.socket.Close()
	return c.request(stomp.CmdDisconnect, nil)
}
