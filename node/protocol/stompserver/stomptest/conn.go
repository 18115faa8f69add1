package stomptest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"baton/node/protocol/stomp"
	"baton/zkclient/resolver"
)

// Timeout bounds each read and write of a [Conn]. It is long because the machine may be busy.
const Timeout = 3 * time.Minute

var limits = stomp.Limits{Body: 64 << 20}

// Conn is a bare STOMP connection on which a test controls every frame. It does not reconnect.
// Headers are passed as "name:value" and are not escaped. One goroutine may read while another
// one writes.
type Conn struct {
	Socket  net.Conn
	Decoder *stomp.Decoder
	Pending []*stomp.Frame // frames that were read ahead; Next returns them first
}

// NewConn wraps a socket. It does not send CONNECT.
func NewConn(nc net.Conn) *Conn { return &Conn{Socket: nc, Decoder: stomp.NewDecoder(nc, limits)} }

// Dial returns a STOMP 1.2 connection to the first address that accepts it. The headers are added
// to the CONNECT frame. The caller closes the connection.
func Dial(addresses []string, headers ...string) (*Conn, error) {
	return DialOn(resolver.OrSystem(nil), addresses, headers...)
}

// DialOn is like [Dial], but uses the given network.
func DialOn(network resolver.Network, addresses []string, headers ...string) (*Conn, error) {
	headers = append([]string{"accept-version:1.2", "host:test"}, headers...)
	err := errors.New("no addresses")
	for _, address := range addresses {
		var c *Conn
		c, err = dialAddress(network, address, headers)
		if err == nil {
			return c, nil
		}
	}
	return nil, fmt.Errorf("dial %s: %w", strings.Join(addresses, ", "), err)
}

// dialAddress connects to one address, sends CONNECT with the given headers, and waits for CONNECTED.
func dialAddress(network resolver.Network, address string, headers []string) (*Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	nc, err := network.Dial(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	c := NewConn(nc)
	if err := c.Write(stomp.CmdConnect, "", headers...); err != nil {
		c.Close()
		return nil, err
	}
	if _, err := c.Await(stomp.CmdConnected); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// Close closes the socket without sending DISCONNECT.
func (c *Conn) Close() { c.Socket.Close() }

// WriteRaw sends text unchanged.
func (c *Conn) WriteRaw(text string) error {
	c.Socket.SetWriteDeadline(time.Now().Add(Timeout))
	_, err := io.WriteString(c.Socket, text)
	return err
}

// Write sends a frame.
func (c *Conn) Write(command, body string, headers ...string) error {
	head := command + "\n"
	for _, h := range headers {
		head += h + "\n"
	}
	return c.WriteRaw(head + "\n" + body + "\x00")
}

// Request sends a frame and waits for its receipt, as [Conn.Await] does.
func (c *Conn) Request(command, body string, headers ...string) error {
	if err := c.Write(command, body, append(headers, "receipt:asked")...); err != nil {
		return err
	}
	_, err := c.Await(stomp.CmdReceipt)
	return err
}

// Await reads until a frame with the given command arrives, and appends other frames to Pending.
// It returns an unexpected ERROR frame as an error.
func (c *Conn) Await(command string) (*stomp.Frame, error) {
	for {
		f, err := c.Read(Timeout)
		switch {
		case err != nil:
			return nil, err
		case f.Command == command:
			return f, nil
		case f.Command == stomp.CmdError:
			return nil, fmt.Errorf("ERROR frame: %s", f.Get("message"))
		}
		c.Pending = append(c.Pending, f)
	}
}

// Next returns the oldest frame of Pending, or reads one.
func (c *Conn) Next() (*stomp.Frame, error) {
	if len(c.Pending) > 0 {
		f := c.Pending[0]
		c.Pending = c.Pending[1:]
		return f, nil
	}
	return c.Read(Timeout)
}

// Read reads a frame from the socket and ignores Pending. After CONNECTED, it decodes frames in the
// negotiated version.
func (c *Conn) Read(timeout time.Duration) (*stomp.Frame, error) {
	c.Socket.SetReadDeadline(time.Now().Add(timeout))
	f, err := c.Decoder.Next()
	if err != nil {
		return nil, err
	}
	if f.Command == stomp.CmdConnected {
		version, err := stomp.Negotiate(f.Get("version"))
		if err != nil {
			return nil, err
		}
		c.Decoder.Configure(version, limits)
	}
	return f.Clone(), nil
}
