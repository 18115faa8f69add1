package stompserver_test

import (
	"crypto/tls"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/auth"
	"baton/node/broker/brokertest"
	"baton/node/protocol/stompws"
)

// Each client repeats its attempt six times. The problem list must name lasting refusals, and
// must ignore the probes of a load balancer.
func TestRefusalsAreRecorded(t *testing.T) {
	u := newUsers(t, auth.Entry{Name: "app", Send: []string{"/queue/q"}})
	secure, _ := enableTLS(t, false)
	websocket := func(c *config) { c.WebSocket = &stompws.Origins{} }
	unchanged := func(*config) {}
	raw := func(text string) func(*client) {
		return func(c *client) {
			go c.Socket.Write([]byte(text))
			io.Copy(io.Discard, c.Socket)
		}
	}
	request := func(command string, headers ...string) func(*client) {
		return func(c *client) {
			c.connect("1.2", u.login("app", "client-id:shop")...)
			go c.Write(command, strings.Repeat("x", 200), append(headers, "receipt:r")...)
			c.want("ERROR")
		}
	}
	const upgrade = "GET / HTTP/1.1\r\nHost: a.test\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nOrigin: https://b.test\r\n" +
		"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"
	for name, test := range map[string]struct {
		change  func(*config)
		attempt func(*client)
		want    string
	}{
		"wrong password":      {u.serve, raw("CONNECT\nlogin:app\npasscode:old\n\n\x00"), "logins app --users"},
		"password as login":   {u.serve, raw("CONNECT\nlogin:" + u.passcode + "\npasscode:app\n\n\x00"), "logins 127.0.0.1 --users"},
		"large body":          {func(c *config) { c.Limits.Body = 100 }, request("SEND", "destination:/queue/q"), "sends shop --max-body"},
		"send denied":         {u.serve, request("SEND", "destination:/queue/other"), "sends shop --users"},
		"invalid destination": {unchanged, request("SEND", "destination:/queue/a.*"), "sends shop "},
		"subscription denied": {u.serve, request("SUBSCRIBE", "destination:/queue/q", "id:1"), "subscriptions shop --users"},
		"unknown version":     {unchanged, raw("CONNECT\naccept-version:9.9\n\n\x00"), "connection handshakes 127.0.0.1 "},
		"no TLS":              {secure, raw("CONNECT\n\n\x00"), "connection handshakes 127.0.0.1 --tls"},
		"old TLS version": {secure, func(c *client) {
			tls.Client(c.Socket, &tls.Config{
				ServerName: "n1",
				MinVersion: tls.VersionTLS10,
				MaxVersion: tls.VersionTLS10,
			}).Handshake()
		}, "connection handshakes 127.0.0.1 --tls"},
		"distrusted CA": {secure, func(c *client) {
			tls.Client(c.Socket, &tls.Config{ServerName: "n1"}).Handshake()
		}, "connection handshakes 127.0.0.1 the client's trusted CAs"},
		"foreign origin":    {websocket, raw(upgrade), "connection handshakes 127.0.0.1 --websocket and --websocket-origins"},
		"late ACK":          {unchanged, request("ACK", "id:7"), ""},
		"TCP probe":         {secure, func(*client) {}, ""},
		"HTTP probe":        {websocket, raw("GET / HTTP/1.1\r\nHost: a.test\r\n\r\n"), ""},
		"HTTP probe of TLS": {secure, raw("GET / HTTP/1.1\r\nHost: a.test\r\n\r\n"), ""},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			s, address := startServer(t, brokertest.NewLog(), test.change)
			for range 6 {
				c := dialRaw(t, address)
				test.attempt(c)
				c.Close()
				synctest.Sleep(3 * time.Second)
			}
			got := ""
			for _, x := range s.Symptoms() {
				got += fmt.Sprint(x.Operation, " ", x.Name, " ", x.Setting)
			}
			require.Equal(t, test.want, got)
		})
	}
}

func TestConnectionLimitIsRecordedAtOnce(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, address := startUnbuffered(t, func(c *config) { c.MaxConnections = 2 })
		dialRaw(t, address).connect("1.2", "client-name:leaker")
		dialRaw(t, address).connect("1.2", "client-name:leaker")
		dialRaw(t, address).wantError("too many connections")
		require.Equal(t, "--max-connections", s.Symptoms()[0].Setting)
		require.Equal(t, "too many connections (limit 2); leaker at 127.0.0.1 holds 2 connections", s.Symptoms()[0].Details)
	})
}

func TestChurnIsRecorded(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, address := startUnbuffered(t)
		for connections := 1; len(s.Symptoms()) == 0; connections++ {
			c := dialRaw(t, address)
			c.connect("1.2", "client-id:shop")
			c.Close()
			synctest.Sleep(250 * time.Millisecond)
			require.Less(t, connections, 140)
		}
		require.Equal(t, "shop at 127.0.0.1", s.Symptoms()[0].Client)
	})
}
