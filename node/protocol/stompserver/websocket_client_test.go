package stompserver_test

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/coder/websocket"
	"github.com/stretchr/testify/require"

	"baton/node/protocol/stompws"
)

func enableWebSocket(c *config) { c.WebSocket = &stompws.Origins{} }

// webSocketClient is a STOMP client that sends each frame as one WebSocket message.
type webSocketClient struct {
	*client
	ws *websocket.Conn
}

// upgrade performs the WebSocket handshake on the connection of c.
func upgrade(c *client) webSocketClient {
	c.t.Helper()
	transport := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return c.Socket, nil }}
	ws, _, err := websocket.Dial(c.t.Context(), "ws://broker/any/path?x=1",
		&websocket.DialOptions{HTTPClient: &http.Client{Transport: transport}})
	require.NoError(c.t, err)
	return webSocketClient{newClient(c.t, abruptCloser{websocket.NetConn(context.Background(), ws, websocket.MessageText), ws}), ws}
}

// abruptCloser closes a connection without the close handshake.
type abruptCloser struct {
	net.Conn
	ws *websocket.Conn
}

func (c abruptCloser) Close() error { return c.ws.CloseNow() }

func (c webSocketClient) readMessage() (websocket.MessageType, string, error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	kind, payload, err := c.ws.Read(ctx)
	return kind, string(payload), err
}

func (c webSocketClient) wantMessage(kind websocket.MessageType) string {
	c.t.Helper()
	got, payload, err := c.readMessage()
	require.NoError(c.t, err)
	require.Equal(c.t, kind, got)
	return payload
}

// wantCloseStatus expects a close frame. The status -1 means a connection that ends without one.
func (c webSocketClient) wantCloseStatus(status websocket.StatusCode) {
	c.t.Helper()
	_, _, err := c.readMessage()
	require.Error(c.t, err)
	require.NotErrorIs(c.t, err, context.DeadlineExceeded)
	require.Equal(c.t, status, websocket.CloseStatus(err), "%v", err)
}

// handshake returns a WebSocket handshake with additional header lines.
func handshake(headers ...string) string {
	return "GET /stomp HTTP/1.1\r\nHost: broker\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n" +
		"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Version: 13\r\n" + strings.Join(append(headers, "\r\n"), "\r\n")
}

// clientFrame returns a WebSocket frame with a zero mask and a payload of at most 125 bytes.
func clientFrame(firstByte byte, payload string) string {
	return string([]byte{firstByte, 0x80 | byte(len(payload)), 0, 0, 0, 0}) + payload
}

// readHTTP reads an HTTP response and all bytes until the server closes the connection. It does not
// wait for the latter if the response is 101 and untilClosed is false.
func (c *client) readHTTP(untilClosed bool) (*http.Response, string) {
	c.t.Helper()
	c.Socket.SetReadDeadline(time.Now().Add(patience))
	r := bufio.NewReader(c.Socket)
	response, err := http.ReadResponse(r, nil)
	require.NoError(c.t, err)
	if response.StatusCode == http.StatusSwitchingProtocols && !untilClosed {
		return response, ""
	}
	rest, err := io.ReadAll(r)
	require.NoError(c.t, err)
	return response, string(rest)
}
