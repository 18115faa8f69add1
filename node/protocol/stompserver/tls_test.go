package stompserver_test

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/auth"
	"baton/node/auth/certs"
	"baton/node/auth/certs/certstest"
	"baton/node/auth/revocation"
	"baton/node/broker/brokertest"
	"baton/zkclient/resolver"
)

// enableTLS enables TLS on a server's port and returns the client configuration.
func enableTLS(t *testing.T, plain bool) (func(*config), *tls.Config) {
	a := certstest.Authority(t, "prod", time.Now())
	n1 := certstest.Keys(t, a, certs.Node, "n1")
	ann := certstest.Keys(t, a, certs.User, "ann")
	return func(c *config) {
		c.Port = &certs.Port{
			TLS:   n1.ServerConfig(certs.OptionalCert),
			Plain: plain,
			Hint:  []byte("ERROR\nmessage:this port speaks TLS\n\n\x00"),
		}
	}, ann.NodeClientConfig("n1")
}

func dialTLS(t *testing.T, address string, c *tls.Config) *client {
	nc, err := resolver.DialTLS(t.Context(), memnet.For(t), address, c)
	require.NoError(t, err)
	return newClient(t, nc)
}

func TestTLS(t *testing.T) {
	memnet.Run(t, "messages of all sizes are sent and received", func(t *testing.T) {
		port, dialer := enableTLS(t, false)
		_, address := startServer(t, brokertest.NewLog(), port)
		c := dialTLS(t, address, dialer)
		c.connect("1.2")
		bodies := []string{"small", strings.Repeat("x", 16<<10), strings.Repeat("y", 3<<20)}
		for _, b := range bodies {
			c.send("q", b, "receipt:r")
			c.want("RECEIPT")
		}
		c.frame("SUBSCRIBE", "destination:/queue/q", "id:1")
		for _, b := range bodies {
			require.Equal(t, b, string(c.want("MESSAGE").Body))
		}
		c.frame("DISCONNECT", "receipt:bye")
		require.Equal(t, "bye", c.want("RECEIPT").Get("receipt-id"))
		_, err := c.Next()
		require.Equal(t, io.EOF, err, "the end is no cut")
	})
	memnet.Run(t, "an ERROR arrives before the connection closes", func(t *testing.T) {
		port, dialer := enableTLS(t, false)
		_, address := startServer(t, brokertest.NewLog(), port)
		c := dialTLS(t, address, dialer)
		c.frame("SEND", "destination:/queue/q")
		require.Contains(t, c.want("ERROR").Get("message"), "first frame must be CONNECT")
		_, err := c.Next()
		require.Equal(t, io.EOF, err)
	})
	memnet.Run(t, "a client without TLS gets an error", func(t *testing.T) {
		port, _ := enableTLS(t, false)
		_, address := startServer(t, brokertest.NewLog(), port)
		c := dialRaw(t, address)
		c.frame("CONNECT", "accept-version:1.2", "host:x")
		require.Equal(t, "this port speaks TLS", c.want("ERROR").Get("message"))
	})
}

func TestTLSAndPlaintextOnOnePort(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		port, dialer := enableTLS(t, true)
		_, address := startServer(t, brokertest.NewLog(), port)
		a := dial(t, address, "1.2")
		b := dialTLS(t, address, dialer)
		b.connect("1.2")
		a.publish("q", "plain")
		b.frame("SUBSCRIBE", "destination:/queue/q", "id:1")
		require.Equal(t, "plain", string(b.want("MESSAGE").Body))
	})
}

// lockedBuffer is a log that may be read while it is written.
type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

func TestTLSOnPlaintextPort(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var log lockedBuffer
		_, address := startServer(t, brokertest.NewLog(), func(c *config) {
			c.Logger = slog.New(slog.NewTextHandler(&log, nil))
		})
		_, err := resolver.DialTLS(t.Context(), memnet.For(t), address, &tls.Config{InsecureSkipVerify: true})
		require.Error(t, err)
		require.Contains(t, log.String(), "start the node with --tls")
	})
}

// Silent clients above the connection limit do not block the accept loop with their TLS handshakes.
func TestFullServerWithTLS(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		port, dialer := enableTLS(t, false)
		s, address := startServer(t, brokertest.NewLog(), port, func(c *config) { c.MaxConnections = 1 })
		first := dialTLS(t, address, dialer)
		first.connect("1.2")
		for range 100 { // more than the limit on concurrent rejections
			dialRaw(t, address)
		}
		require.Eventually(t, func() bool {
			return s.Stats().Refused == 100
		}, patience, time.Millisecond, "all were accepted and refused")
		first.frame("DISCONNECT", "receipt:bye")
		first.want("RECEIPT")
		require.Eventually(t, func() bool { return s.Stats().Connections == 0 }, patience, time.Millisecond)
		next := dialTLS(t, address, dialer)
		next.connect("1.2")

		turned := dialTLS(t, address, dialer)
		require.Contains(t, turned.want("ERROR").Get("message"), "too many connections")
	})
}

// countedConn counts writes.
type countedConn struct {
	net.Conn
	writes *atomic.Int64
}

func (c countedConn) Write(b []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(b)
}

// The server retries writing to a stalled TLS client once a second without spinning. It continues
// if the client reads again, and otherwise disconnects it after the write timeout.
func TestStalledTLSClient(t *testing.T) {
	for _, reads := range []bool{true, false} {
		memnet.Test(t, func(t *testing.T) {
			port, dialer := enableTLS(t, false)
			var writes atomic.Int64
			countWrites := wrapConns(func(nc net.Conn) net.Conn { return countedConn{nc, &writes} })
			s, address := startUnbuffered(t, port, countWrites, func(c *config) { c.WriteTimeout = 30 * time.Second })
			c := newClient(t, tls.Client(dialRaw(t, address).Socket, dialer))
			c.connect("1.2")
			body := strings.Repeat("x", 100<<10)
			for range 5 {
				c.send("q", body, "receipt:r")
				c.want("RECEIPT")
			}
			before := writes.Load()
			c.frame("SUBSCRIBE", "destination:/queue/q", "id:1")
			synctest.Sleep(20 * time.Second)
			require.Less(t, writes.Load()-before, int64(30))
			if reads {
				for range 5 {
					require.Equal(t, body, string(c.want("MESSAGE").Body))
				}
				return
			}
			synctest.Sleep(11 * time.Second)
			require.Zero(t, s.Stats().Connections)
		})
	}
}

// A client certificate replaces the password if no login is given. Only certificates of this
// cluster are accepted.
func TestMutualTLSAuthentication(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		prod := certstest.Authority(t, "prod", time.Now())
		n1 := certstest.Keys(t, prod, certs.Node, "n1")
		u := newUsers(t, auth.Entry{Name: "ann", Send: []string{"/queue/q"}}, auth.Entry{Name: "bob"})
		_, address := startServer(t, brokertest.NewLog(), u.serve, func(c *config) {
			c.Port = &certs.Port{TLS: n1.ServerConfig(certs.OptionalCert), Cluster: "prod"}
		})
		try := func(as *certs.Keys, headers ...string) *client {
			c := dialTLS(t, address, as.NodeClientConfig("n1"))
			c.frame("CONNECT", append([]string{"accept-version:1.2", "host:x"}, headers...)...)
			return c
		}
		ann := try(certstest.Keys(t, prod, certs.User, "ann"))
		ann.want("CONNECTED")
		ann.publish("q", "hello")
		ann.send("other", "x")
		require.Contains(t, ann.want("ERROR").Get("message"), "ann may not send to /queue/other")

		bob := try(certstest.Keys(t, prod, certs.User, "ann"), "login:bob", "passcode:"+u.passcode)
		bob.want("CONNECTED")
		bob.send("q", "x")
		require.Contains(t, bob.want("ERROR").Get("message"), "bob may not send")

		require.Contains(t, try(certstest.Keys(t, prod, certs.User, "eve")).want("ERROR").Get("message"), "authentication failed")
		require.Contains(t, try(certstest.Keys(t, prod, certs.Node, "n2")).want("ERROR").Get("message"),
			"authentication failed", "a node is no user")
	})
}

func TestRevocationDisconnectsOnlyTheHolder(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		prod := certstest.Authority(t, "prod", time.Now())
		n1 := certstest.Keys(t, prod, certs.Node, "n1")
		var annIsRevoked atomic.Bool
		check := func(c revocation.Certificate) error {
			if c.Name == "ann" && annIsRevoked.Load() {
				return errors.New("the certificate was revoked")
			}
			return nil
		}
		s, address := startServer(t, brokertest.NewLog(), func(c *config) {
			c.Port = &certs.Port{TLS: n1.ServerConfig(certs.OptionalCert), Cluster: "prod", Check: check}
		})
		connect := func(name string) *client {
			c := dialTLS(t, address, certstest.Keys(t, prod, certs.User, name).NodeClientConfig("n1"))
			c.connect("1.2")
			return c
		}
		ann, bob := connect("ann"), connect("bob")
		annIsRevoked.Store(true)
		s.RefreshUsers()
		ann.wantError("was revoked")
		ann.wantClosed()
		bob.publish("q", "still connected")
	})
}
