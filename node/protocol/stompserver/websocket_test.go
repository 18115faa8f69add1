package stompserver_test

import (
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"
	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/auth"
	"baton/node/auth/certs"
	"baton/node/auth/certs/certstest"
	"baton/node/broker/brokertest"
	"baton/node/protocol/connector"
	"baton/node/protocol/stompws"
)

func TestWebSocketIsDisabledByDefault(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := startServer(t, brokertest.NewLog())
		c := dialRaw(t, address)
		c.raw(handshake())
		response, body := c.readHTTP(false)
		require.Equal(t, http.StatusBadRequest, response.StatusCode)
		require.Contains(t, body, "set websocket: true")
	})
}

func TestWebSocketHandshake(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var log lockedBuffer
		origins, err := stompws.ParseOrigins([]string{"https://shop.example.com"})
		require.NoError(t, err)
		_, address := startServer(t, brokertest.NewLog(), func(c *config) {
			c.WebSocket, c.Logger = &origins, slog.New(slog.NewTextHandler(&log, nil))
		})
		const offer = "Sec-WebSocket-Protocol: "
		for name, x := range map[string]struct {
			request           string
			status            int
			subprotocol, body string
		}{
			"no subprotocol":      {handshake(), 101, "", ""},
			"all subprotocols":    {handshake(offer + "v10.stomp, v12.stomp, v11.stomp, stomp"), 101, "v12.stomp", ""},
			"old subprotocols":    {handshake(offer + "v10.stomp,v11.stomp"), 101, "v11.stomp", ""},
			"generic subprotocol": {handshake(offer + "stomp"), 101, "stomp", ""},
			"long path":           {strings.Replace(handshake(), "/stomp", "/?"+strings.Repeat("x", 8<<10), 1), 101, "", ""},
			"allowed origin":      {handshake("Origin: https://shop.example.com"), 101, "", ""},
			"other origin": {
				handshake("Origin: https://evil.test"),
				403,
				"",
				`"https://evil.test" is not allowed; to allow it, add it to the setting websocket-origins`,
			},
			"DNS rebinding": {handshake("Origin: http://broker"), 403, "", "websocket-origins"},
			"two origins":   {handshake("Origin: https://shop.example.com", "Origin: https://evil.test"), 403, "", "websocket-origins"},
			"no upgrade":    {"GET / HTTP/1.1\r\nHost: broker\r\n\r\n", 400, "", "no Upgrade header"},
			"POST":          {strings.Replace(handshake(), "GET", "POST", 1), 405, "", "not GET"},
			"old version":   {strings.Replace(handshake(), ": 13", ": 8", 1), 400, "", "only 13"},
			"malformed":     {handshake("no colon"), 400, "", "not a valid HTTP request"},
			"too large":     {handshake("Cookie: " + strings.Repeat("x", 100<<10)), 431, "", "larger than"},
		} {
			t.Log(name)
			c := dialRaw(t, address)
			c.raw(x.request)
			response, body := c.readHTTP(false)
			require.Equal(t, x.status, response.StatusCode)
			require.Equal(t, x.subprotocol, response.Header.Get("Sec-WebSocket-Protocol"))
			require.Contains(t, body, x.body)
		}
		require.Regexp(t, `evil\.test.*websocket-origins`, log.String())
	})
}

func TestWebSocketSendsOneFramePerMessage(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, address := startServer(t, brokertest.NewLog(), enableWebSocket)
		tcp := dial(t, address, "1.2")
		c := upgrade(dialRaw(t, address))
		c.connect("1.2")
		list := s.Connections("")
		require.Equal(t, []string{"STOMP 1.2", "STOMP 1.2 over WebSocket"}, []string{list[0].Protocol, list[1].Protocol})

		c.raw(strings.Repeat("SEND\ndestination:/queue/other\nreceipt:r\n\nx\x00", 20))
		for range 20 {
			require.Equal(t, "RECEIPT\nreceipt-id:r\n\n\x00", c.wantMessage(websocket.MessageText))
		}

		large := strings.Repeat("é", 1<<20)
		bodies := []string{"", "a\x00\nb\x00\n", "\xff", large, large + "\xff", large[:20<<10], large[:40<<10]}
		for _, body := range bodies {
			tcp.send("q", body, fmt.Sprint("content-length:", len(body)), "receipt:r")
			tcp.wantReceipt("r")
		}
		c.frame("SUBSCRIBE", "destination:/queue/q", "id:1")
		for _, body := range bodies {
			kind := websocket.MessageText
			if strings.HasSuffix(body, "\xff") {
				kind = websocket.MessageBinary
			}
			head, rest, _ := strings.Cut(c.wantMessage(kind), "\n\n")
			require.True(t, strings.HasPrefix(head, "MESSAGE\n"), head)
			require.True(t, rest == body+"\x00", "body of %d bytes", len(body))
		}
	})
}

func TestWebSocketAcceptsSplitInput(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := startUnbuffered(t, enableWebSocket)
		c := dialRaw(t, address)
		input := handshake() + clientFrame(0x01, "CONN") + clientFrame(0x89, "ping") + clientFrame(0x80, "ECT\n") + clientFrame(0x81, "") +
			clientFrame(0x82, "\n\x00DISCONNECT\nrec") + clientFrame(0x81, "eipt:bye\n\n\x00")
		for i := range len(input) {
			c.raw(input[i : i+1])
		}
		_, output := c.readHTTP(true)
		require.True(t, strings.HasPrefix(output, "\x8a\x04ping\x81"), "%q", output)
		require.True(t, strings.HasSuffix(output, "RECEIPT\nreceipt-id:bye\n\n\x00\x88\x02\x03\xe8"), "%q", output)
	})
}

func TestWebSocketProtocolErrors(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, address := startServer(t, brokertest.NewLog(), enableWebSocket)
		for name, frame := range map[string]string{
			"unmasked":           "\x81\x01x",
			"reserved bit":       clientFrame(0xc1, "x"),
			"unknown opcode":     clientFrame(0x83, "x"),
			"stray continuation": clientFrame(0x80, "x"),
			"fragmented ping":    clientFrame(0x09, "x"),
			"negative length":    "\x82\xff\xff\xff\xff\xff\xff\xff\xff\xffmask",
		} {
			c := dialRaw(t, address)
			c.raw(handshake() + frame)
			_, output := c.readHTTP(true)
			require.Equal(t, "\x88\x03\xea", output[:1]+output[2:4], "%s: want a close frame with status 1002", name)
		}
		require.Zero(t, s.Stats().Panics)
	})
}

func TestWebSocketClose(t *testing.T) {
	start := func(t *testing.T) (*connector.Server, string) {
		return startServer(t, brokertest.NewLog(), enableWebSocket, func(c *config) { c.Limits.Body = 1 << 20 })
	}
	connect := func(t *testing.T, address string) webSocketClient {
		c := upgrade(dialRaw(t, address))
		c.connect("1.2")
		return c
	}
	memnet.Run(t, "by an operator", func(t *testing.T) {
		s, address := start(t)
		c := connect(t, address)
		require.NoError(t, s.Disconnect(s.Connections("")[0].ID, 0))
		c.wantError("disconnected by an operator")
		c.wantCloseStatus(websocket.StatusNormalClosure)
	})
	memnet.Run(t, "after a message that is too large", func(t *testing.T) {
		s, address := start(t)
		c := connect(t, address)
		c.send("q", strings.Repeat("x", 2<<20))
		c.wantError("maximum body size")
		c.wantCloseStatus(websocket.StatusNormalClosure)
		require.Zero(t, s.Stats().BodyBytes)
	})
	memnet.Run(t, "by the client", func(t *testing.T) {
		_, address := start(t)
		c := connect(t, address)
		c.publish("q", "unacknowledged")
		c.frame("SUBSCRIBE", "destination:/queue/q", "id:1", "ack:client")
		c.wantBodies("unacknowledged")
		c.send("q", "last")
		require.NoError(t, c.ws.Close(websocket.StatusGoingAway, ""))
		next := connect(t, address)
		next.frame("SUBSCRIBE", "destination:/queue/q", "id:1")
		require.ElementsMatch(t, []string{"unacknowledged", "last"}, []string{
			string(next.want("MESSAGE").Body),
			string(next.want("MESSAGE").Body),
		})
	})
	memnet.Run(t, "at the end of the leadership", func(t *testing.T) {
		s, address := start(t)
		c := connect(t, address)
		s.Abort("test")
		c.wantCloseStatus(-1)
	})
}

func TestWebSocketAuthentication(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		prod := certstest.Authority(t, "prod", time.Now())
		n1 := certstest.Keys(t, prod, certs.Node, "n1")
		ann := certstest.Keys(t, prod, certs.User, "ann")
		u := newUsers(t, auth.Entry{Name: "ann", Send: []string{"/queue/q"}}, auth.Entry{Name: "bob"})
		_, address := startServer(t, brokertest.NewLog(), u.serve, enableWebSocket, func(c *config) {
			c.Port = &certs.Port{TLS: n1.ServerConfig(certs.OptionalCert), Cluster: "prod"}
		})
		open := func() webSocketClient { return upgrade(dialTLS(t, address, ann.NodeClientConfig("n1"))) }

		byCertificate := open()
		byCertificate.connect("1.2")
		byCertificate.publish("q", "hello")

		byPassword := open()
		byPassword.connect("1.2", "login:bob", "passcode:"+u.passcode)
		byPassword.send("q", "x")
		byPassword.wantError("bob may not send")

		rejected := open()
		rejected.frame("CONNECT", "login:bob", "passcode:wrong")
		rejected.wantError("authentication failed")
		rejected.wantCloseStatus(websocket.StatusNormalClosure)
	})
}

func TestWebSocketConnectionLimit(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := startUnbuffered(t, enableWebSocket, func(c *config) { c.MaxConnections = 1 })
		upgrade(dialRaw(t, address)).connect("1.2")
		c := dialRaw(t, address)
		c.raw("GET ")
		response, body := c.readHTTP(false)
		require.Equal(t, http.StatusServiceUnavailable, response.StatusCode)
		require.Contains(t, body, "too many connections")
		dialRaw(t, address).wantError("too many connections")
	})
}

func TestWebSocketConnectTimeout(t *testing.T) {
	for name, x := range map[string]struct{ first, repeated string }{
		"slow request line": {"GET /", "x"},
		"slow handshake":    {"GET / HTTP/1.1\r\n", "X: y\r\n"},
		"only pongs":        {handshake(), clientFrame(0x8a, "")},
		"only fragments":    {handshake() + clientFrame(0x01, ""), clientFrame(0x00, "")},
	} {
		memnet.Test(t, func(t *testing.T) {
			s, address := startUnbuffered(t, enableWebSocket, func(c *config) { c.ConnectTimeout = 5500 * time.Millisecond })
			c := dialRaw(t, address)
			c.raw(x.first)
			for range 5 {
				synctest.Sleep(time.Second)
				c.raw(x.repeated)
			}
			synctest.Sleep(time.Second)
			require.Zero(t, s.Stats().Connections, name)
		})
	}
}

func TestWebSocketPingsBeforeLoginUseNoOutputMemory(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, address := startUnbuffered(t, enableWebSocket)
		c := dialRaw(t, address)
		require.Error(t, c.WriteRaw(handshake()+strings.Repeat(clientFrame(0x89, strings.Repeat("x", 125)), 1000)))
		synctest.Wait()
		require.Zero(t, s.Stats().Connections)
	})
}

func TestWebSocketHeartbeats(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, address := startUnbuffered(t, enableWebSocket)
		c := upgrade(dialRaw(t, address))
		c.connect("1.2", "heart-beat:1000,1000")
		for range 10 {
			require.Equal(t, "\n", c.wantMessage(websocket.MessageText))
			c.raw("\n")
		}
		synctest.Sleep(3 * time.Second)
		require.Zero(t, s.Stats().Connections)
	})
}

// The server polls the socket once a second while it reads a large body. That must not interrupt
// the WebSocket parser.
func TestWebSocketSlowLargeMessage(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, address := startUnbuffered(t, enableWebSocket)
		c := upgrade(dialRaw(t, address))
		c.connect("1.2")
		half := strings.Repeat("x", 100<<10)
		c.raw(fmt.Sprintf("SEND\ndestination:/queue/q\nreceipt:r\ncontent-length:%d\n\n%s", 2*len(half), half))
		synctest.Sleep(10 * time.Second)
		require.Positive(t, s.Stats().BodyBytes)
		c.raw(half + "\x00")
		c.wantReceipt("r")
	})
}

// The minimum upload rate of a large body applies to the payload, and not to WebSocket overhead.
func TestWebSocketMinimumUploadRate(t *testing.T) {
	for name, x := range map[string]struct {
		first, repeated string
		evicted         bool
	}{
		"pongs":           {"", clientFrame(0x8a, strings.Repeat("x", 122)), true},
		"empty fragments": {clientFrame(0x02, ""), strings.Repeat(clientFrame(0x00, ""), 21), true},
		"one long frame":  {"\x82\xff\x00\x00\x00\x00\x00\x30\x00\x00mask", strings.Repeat("x", 128), false},
	} {
		memnet.Test(t, func(t *testing.T) {
			s, address := startUnbuffered(t, enableWebSocket, func(c *config) {
				c.BodyMemory, c.Limits.Body = 2*largeBody, largeBody
			})
			socket, waiter := dialRaw(t, address), dialRaw(t, address)
			uploader := upgrade(socket)
			uploader.connect("1.2")
			uploader.raw(largeHead("r", true))
			socket.raw(x.first + x.repeated)
			synctest.Wait() // the uploader reserves the memory first
			waiter.connect("1.2")
			waiter.raw(largeHead("r", true))
			synctest.Wait()
			for i := 0; i < 20 && s.Stats().BodyWaiting > 0; i++ {
				_ = socket.WriteRaw(strings.Repeat(x.repeated, 600)) // 75 KiB; fails after the eviction
				synctest.Sleep(time.Second)
			}
			require.Equal(t, x.evicted, s.Stats().BodyWaiting == 0, name)
		})
	}
}

// Any web page can make a visitor's browser repeat a rejected handshake.
func TestWebSocketRejectionsDoNotFloodTheLog(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var log lockedBuffer
		_, address := startUnbuffered(t, enableWebSocket, func(c *config) {
			c.Logger = slog.New(slog.NewTextHandler(&log, nil))
		})
		const attempts = 200
		for range attempts {
			c := dialRaw(t, address)
			c.raw(handshake("Origin: https://evil.test"))
			response, _ := c.readHTTP(false)
			require.Equal(t, http.StatusForbidden, response.StatusCode)
		}
		require.Less(t, strings.Count(log.String(), "request rejected"), attempts/2)
	})
}

func TestWebSocketSlowReader(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, address := startUnbuffered(t, enableWebSocket, func(c *config) { c.WriteTimeout = 30 * time.Second })
		c := upgrade(dialRaw(t, address))
		c.connect("1.2")
		c.publish("q", "unread")
		c.frame("SUBSCRIBE", "destination:/queue/q", "id:1")
		synctest.Sleep(29 * time.Second)
		require.Equal(t, 1, s.Stats().Connections)
		synctest.Sleep(3 * time.Second)
		require.Zero(t, s.Stats().Connections)

		next := upgrade(dialRaw(t, address))
		next.connect("1.2")
		next.frame("SUBSCRIBE", "destination:/queue/q", "id:1")
		next.wantBodies("unread")
	})
}
