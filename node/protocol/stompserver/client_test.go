package stompserver_test

import (
	"errors"
	"fmt"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/protocol/stomp"
	"baton/node/protocol/stompserver/stomptest"
)

// patience bounds every wait.
const patience = time.Minute

// client wraps a bare STOMP connection. Its methods fail the test after an error.
type client struct {
	*stomptest.Conn
	t *testing.T
}

func dialRaw(t *testing.T, address string) *client {
	t.Helper()
	nc, err := memnet.Dial(t, address)
	require.NoError(t, err)
	return newClient(t, nc)
}

func newClient(t *testing.T, nc net.Conn) *client {
	t.Cleanup(func() { nc.Close() })
	return &client{Conn: stomptest.NewConn(nc), t: t}
}

// dial connects with the given STOMP version.
func dial(t *testing.T, address, version string, headers ...string) *client {
	t.Helper()
	c := dialRaw(t, address)
	c.connect(version, headers...)
	return c
}

func (c *client) connect(version string, headers ...string) *stomp.Frame {
	c.t.Helper()
	c.frame("CONNECT", append([]string{"accept-version:" + version, "host:test"}, headers...)...)
	f := c.want("CONNECTED")
	require.Equal(c.t, version, f.Get("version"))
	return f
}

func (c *client) raw(s string) {
	c.t.Helper()
	require.NoError(c.t, c.WriteRaw(s))
}

func (c *client) frame(command string, headers ...string) {
	c.t.Helper()
	require.NoError(c.t, c.Write(command, "", headers...))
}

func (c *client) send(queue, body string, headers ...string) {
	c.t.Helper()
	require.NoError(c.t, c.Write("SEND", body, append([]string{"destination:/queue/" + queue}, headers...)...))
}

// publish sends with a receipt and waits for it.
func (c *client) publish(queue string, bodies ...string) {
	c.t.Helper()
	for _, b := range bodies {
		c.send(queue, b, "receipt:p-"+b)
		require.Equal(c.t, "p-"+b, c.want("RECEIPT").Get("receipt-id"))
	}
}

func (c *client) want(command string) *stomp.Frame {
	c.t.Helper()
	f, err := c.Next()
	require.NoError(c.t, err, "waiting for %s", command)
	require.Equal(c.t, command, f.Command, "%v %s", f.Headers, f.Body)
	return f
}

func (c *client) wantReceipt(id string) {
	c.t.Helper()
	require.Equal(c.t, id, c.want("RECEIPT").Get("receipt-id"))
}

func (c *client) wantError(text string) *stomp.Frame {
	c.t.Helper()
	f := c.want("ERROR")
	require.Contains(c.t, f.Get("message"), text)
	require.NotContains(c.t, f.Get("message"), "\n")
	require.NotContains(c.t, f.Get("message"), ".go")
	return f
}

// wantBodies expects messages with these bodies, in this order.
func (c *client) wantBodies(bodies ...string) []*stomp.Frame {
	c.t.Helper()
	var all []*stomp.Frame
	for _, b := range bodies {
		f := c.want("MESSAGE")
		require.Equal(c.t, b, string(f.Body))
		all = append(all, f)
	}
	return all
}

// wantSilence verifies that the idle server has sent nothing. It sends an invalid frame and expects
// the ERROR next. It needs virtual time.
func (c *client) wantSilence() {
	c.t.Helper()
	synctest.Wait()
	c.frame("ABORT")
	c.wantError("requires a transaction")
}

// wantClosed expects the end of the stream without another frame.
func (c *client) wantClosed() {
	c.t.Helper()
	f, err := c.Next()
	require.Error(c.t, err, "%v", f)
	require.False(c.t, errors.Is(err, os.ErrDeadlineExceeded), "connection is still open")
}

func (c *client) subscribe(queue, ack string, headers ...string) {
	c.t.Helper()
	c.frame("SUBSCRIBE", append([]string{"id:s-" + queue, "destination:/queue/" + queue, "ack:" + ack, "receipt:sub"}, headers...)...)
	c.wantReceipt("sub")
}

// ack sends a STOMP 1.2 ACK.
func (c *client) ack(f *stomp.Frame, headers ...string) {
	c.t.Helper()
	c.frame("ACK", append([]string{"id:" + f.Get("ack")}, headers...)...)
}

// wantBoth expects a receipt and a message, in any order.
func (c *client) wantBoth(receipt string) *stomp.Frame {
	c.t.Helper()
	var message *stomp.Frame
	for range 2 {
		f, err := c.Next()
		require.NoError(c.t, err)
		if f.Command == "MESSAGE" {
			message = f
			continue
		}
		require.Equal(c.t, receipt, f.Get("receipt-id"))
	}
	require.NotNil(c.t, message)
	return message
}

func numbers(from, to int) []string {
	var all []string
	for i := from; i <= to; i++ {
		all = append(all, fmt.Sprint(i))
	}
	return all
}

func eventually(t *testing.T, what string, f func() bool) {
	t.Helper()
	require.Eventually(t, f, patience, time.Millisecond, what)
}
