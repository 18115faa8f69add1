package nodetest_test

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/batontest/memnet"
	"baton/node"
	"baton/node/auth/certs"
	"baton/node/auth/certs/certstest"
	"baton/node/listener"
	"baton/node/nodetest"
)

const (
	wrongPortMessage = "client uses the wrong protocol for this port"
	stompAddress     = "127.0.0.1:1013"
	openWireAddress  = "127.0.0.1:1099"
	openWireGreeting = "\x00\x00\x01\x5a\x01ActiveMQ\x00\x00\x00\x0c\x01"
)

// startWithClientPorts starts one node. With secure, its ports require TLS, and the result includes a
// client's TLS configuration.
func startWithClientPorts(t *testing.T, openWire string, secure bool) (*nodetest.Cluster, *tls.Config) {
	authority, dirs := issueNodeCertificates(t)
	c := nodetest.Start(t, nodetest.Config{Nodes: 1, Edit: func(cfg *node.Config) {
		cfg.Listen[listener.STOMP] = stompAddress
		cfg.Listen[listener.OpenWire] = openWire
		if secure {
			cfg.TLS = dirs[cfg.ID]
		}
	}})
	c.Healthy()
	return c, certstest.Keys(t, authority, certs.User, "ann").NodeClientConfig("n1")
}

// greet sends input in packets of the given size, and waits until the node closes the connection.
// A nil config selects plaintext.
func greet(t *testing.T, address string, config *tls.Config, input string, packetSize int) {
	var nc net.Conn
	nc, err := memnet.Dial(t, address)
	require.NoError(t, err)
	defer nc.Close()
	if config != nil {
		nc = tls.Client(nc, config)
	}
	for i := 0; i < len(input); i += packetSize {
		io.WriteString(nc, input[i:min(i+packetSize, len(input))]) // the node may have closed the connection
		synctest.Sleep(time.Millisecond)
	}
	io.Copy(io.Discard, nc)
}

func TestClientAtWrongPortIsLogged(t *testing.T) {
	t.Parallel()
	both := []string{stompAddress, openWireAddress}
	clients := []struct {
		input, protocol, remedy string
		addresses               []string
	}{
		{"CONNECT\naccept-version:1.2\n\n\x00", "STOMP", "port 1013", both[1:]},
		{"STOMP\r\naccept-version:1.2\r\n\r\n\x00", "STOMP", "port 1013", both[1:]},
		{strings.Repeat("\r\n", 20) + "CONNECT\r\n\r\n\x00", "STOMP", "port 1013", both[1:]},
		{openWireGreeting, "OpenWire", "port 1099", both[:1]},
		{"AMQP\x00\x00\x09\x01", "AMQP", "does not support AMQP", both},
		{"AMQP\x03\x01\x00\x00", "AMQP", "does not support AMQP", both},
		{"\x10\x0d\x00\x04MQTT\x04\x02\x00\x3c\x00\x01a", "MQTT", "does not support MQTT", both},
		{"\x10\x80\x0a\x00\x04MQTT\x05\x02\x00\x3c", "MQTT", "does not support MQTT", both},
		{"\x10\x80\x80\x01\x00\x06MQIsdp\x03\x02", "MQTT", "does not support MQTT", both},
	}
	for _, transport := range []string{"plaintext", "TLS", "plaintext at a TLS port"} {
		memnet.Run(t, transport, func(t *testing.T) {
			c, config := startWithClientPorts(t, openWireAddress, transport != "plaintext")
			if transport != "TLS" {
				config = nil
			}
			count := 0
			for _, client := range clients {
				for _, address := range client.addresses {
					for _, packetSize := range []int{1, 100} {
						greet(t, address, config, client.input, packetSize)
						synctest.Sleep(3 * time.Second) // stays below the rate limit
						count++
						lines := c.LogLines("n1", wrongPortMessage)
						require.Len(t, lines, count, "%q at %s in packets of %d bytes", client.input, address, packetSize)
						fields := lines[count-1].Fields
						require.Equal(t, "127.0.0.1", fields["remote"])
						require.Equal(t, client.protocol, fields["protocol"])
						require.Contains(t, fields["remedy"], client.remedy)
						require.Empty(t, c.Status("n1").History.Symptoms)
					}
				}
			}
			require.Zero(t, c.CountLogLines("n1", "client exceeded a limit"))
		})
	}
	for transport, secure := range map[string]bool{"WebSocket": false, "WebSocket at a TLS port": true} {
		memnet.Run(t, transport, func(t *testing.T) {
			c, _ := startWithClientPorts(t, openWireAddress, secure)
			for range 15 {
				greet(t, openWireAddress, nil, "GET / HTTP/1.1\r\nUpgrade: websocket\r\n\r\n", 100)
				synctest.Sleep(time.Second)
			}
			require.Empty(t, c.Status("n1").History.Symptoms)
			lines := c.LogLines("n1", wrongPortMessage)
			require.Len(t, lines, 15)
			require.Contains(t, lines[0].Fields["remedy"], "port 1013")
		})
	}
	memnet.Run(t, "OpenWire is disabled", func(t *testing.T) {
		c, _ := startWithClientPorts(t, listener.None, false)
		greet(t, stompAddress, nil, openWireGreeting, 100)
		lines := c.LogLines("n1", wrongPortMessage)
		require.Len(t, lines, 1)
		require.Contains(t, lines[0].Fields["remedy"], "set listen-openwire")
	})
}

func TestStrayClientsDoNotFloodTheLog(t *testing.T) {
	t.Parallel()
	const linesPerMinute = 30
	memnet.Run(t, "wrong protocol", func(t *testing.T) {
		c, _ := startWithClientPorts(t, openWireAddress, false)
		for range 100 {
			greet(t, openWireAddress, nil, "CONNECT\n\n\x00", 100)
		}
		require.Equal(t, linesPerMinute, c.CountLogLines("n1", wrongPortMessage))
		require.Empty(t, c.Status("n1").History.Symptoms)
	})
	for message, secure := range map[string]bool{
		"TLS client rejected because TLS is not enabled": false,
		"TLS connection rejected":                        true,
	} {
		memnet.Run(t, message, func(t *testing.T) {
			c, _ := startWithClientPorts(t, openWireAddress, secure)
			random := rand.New(rand.NewPCG(batontest.Seed(t), 0))
			for range 100 {
				input := []byte{certs.FirstByte, 0xff} // an invalid TLS version ends the handshake at once
				for range 50 {
					input = append(input, byte(random.Uint32()))
				}
				greet(t, openWireAddress, nil, string(input), 100)
			}
			require.Equal(t, linesPerMinute, c.CountLogLines("n1", message))
			require.Zero(t, c.CountLogLines("n1", wrongPortMessage))
		})
	}
	memnet.Run(t, "plaintext probes do not hide a failed handshake", func(t *testing.T) {
		c, _ := startWithClientPorts(t, openWireAddress, true)
		for range 100 {
			greet(t, stompAddress, nil, "GET / HTTP/1.0\r\n\r\n", 100)
		}
		require.Equal(t, linesPerMinute, c.CountLogLines("n1", "TLS connection rejected"))
		untrusting := &tls.Config{ServerName: "n1", RootCAs: x509.NewCertPool()}
		greet(t, stompAddress, untrusting, "CONNECT\n\n\x00", 100)
		synctest.Sleep(time.Second) // the client fails before the node reads its alert
		require.Equal(t, linesPerMinute+1, c.CountLogLines("n1", "TLS connection rejected"))
	})
	memnet.Run(t, "a health check logs nothing", func(t *testing.T) {
		c, _ := startWithClientPorts(t, openWireAddress, true)
		greet(t, stompAddress, nil, "", 1)
		require.Zero(t, c.CountLogLines("n1", "TLS connection rejected"))
		require.Zero(t, c.CountLogLines("n1", wrongPortMessage))
	})
}
