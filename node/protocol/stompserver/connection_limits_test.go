package stompserver_test

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/batontest/memnet"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/policy"
	"baton/node/protocol/connector"
)

// startUnbuffered starts a server whose connections have no buffers. It needs virtual time.
func startUnbuffered(t *testing.T, change ...func(*config)) (*connector.Server, string) {
	memnet.NetworkOf(t).SetBufferSize(0)
	return startServer(t, brokertest.NewLog(), change...)
}

// wrapConns makes a server use wrap(c) in place of each connection c that it accepts.
func wrapConns(wrap func(net.Conn) net.Conn) func(*config) {
	return func(c *config) { c.Listener = wrappingListener{c.Listener, wrap} }
}

type wrappingListener struct {
	net.Listener
	wrap func(net.Conn) net.Conn
}

func (l wrappingListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.wrap(nc), nil
}

func TestHeartBeats(t *testing.T) {
	memnet.Run(t, "server heartbeats arrive in time", func(t *testing.T) {
		_, address := startUnbuffered(t)
		c := dialRaw(t, address)
		f := c.connect("1.2", "heart-beat:0,1000")
		require.Equal(t, "1000,0", f.Get("heart-beat"))
		last := time.Now()
		for range 20 {
			b := make([]byte, 1)
			c.Socket.SetReadDeadline(time.Now().Add(time.Minute))
			_, err := io.ReadFull(c.Socket, b)
			require.NoError(t, err)
			require.Equal(t, "\n", string(b))
			require.LessOrEqual(t, time.Since(last), time.Second)
			require.GreaterOrEqual(t, time.Since(last), 900*time.Millisecond, "more often than was asked for")
			last = time.Now()
		}
	})
	memnet.Run(t, "a silent client is disconnected after the grace period", func(t *testing.T) {
		_, address := startUnbuffered(t)
		c := dialRaw(t, address)
		require.Equal(t, "0,1000", c.connect("1.2", "heart-beat:1000,0").Get("heart-beat"))
		for range 10 { // each heartbeat is late, but within the grace period
			synctest.Sleep(1900 * time.Millisecond)
			c.raw("\n")
		}
		begin := time.Now()
		c.wantClosed()
		require.Equal(t, 2*time.Second, time.Since(begin))
	})
	memnet.Run(t, "the grace period is configurable", func(t *testing.T) {
		_, address := startUnbuffered(t, func(c *config) { c.HeartBeatGrace = 16 })
		c := dialRaw(t, address)
		c.connect("1.2", "heart-beat:1000,0")
		begin := time.Now()
		c.wantClosed()
		require.Equal(t, 16*time.Second, time.Since(begin))
	})
	memnet.Run(t, "no heartbeats were negotiated", func(t *testing.T) {
		_, address := startUnbuffered(t)
		c := dialRaw(t, address)
		c.connect("1.2")
		synctest.Sleep(24 * time.Hour)
		c.publish("q", "1")
	})
}

// An incomplete CONNECT times out 30 s after the accept, even if bytes keep arriving.
func TestConnectTimeout(t *testing.T) {
	for name, drip := range map[string]string{
		"no data":            "",
		"slow CONNECT frame": "CONNECT\n" + strings.Repeat("a:b\n", 30),
		"heartbeats only":    strings.Repeat("\n", 60),
	} {
		memnet.Run(t, name, func(t *testing.T) {
			_, address := startUnbuffered(t)
			c := dialRaw(t, address)
			begin := time.Now()
			dripped := make(chan struct{})
			go func() {
				defer close(dripped)
				for _, b := range []byte(drip) {
					batontest.AdvanceClock(time.Second)
					if _, err := c.Socket.Write([]byte{b}); err != nil {
						return
					}
				}
			}()
			c.Socket.SetReadDeadline(begin.Add(time.Hour))
			_, err := c.Decoder.Next()
			require.Error(t, err)
			require.False(t, errors.Is(err, os.ErrDeadlineExceeded))
			require.Equal(t, 30*time.Second, time.Since(begin))
			<-dripped
		})
	}
}

func TestWriteTimeoutDisconnectsSlowReader(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := startUnbuffered(t, func(c *config) { c.WriteTimeout = 30 * time.Second })
		slow := dialRaw(t, address)
		other := dialRaw(t, address)
		p := dialRaw(t, address)
		slow.connect("1.2")
		other.connect("1.2")
		p.connect("1.2")
		slow.subscribe("q", "client")
		other.subscribe("r", "auto")
		p.publish("q", "1")
		begin := time.Now() // slow reads nothing from here on
		p.publish("r", "2")
		other.wantBodies("2")
		require.Less(t, time.Since(begin), time.Second)
		synctest.Sleep(31 * time.Second)
		slow.wantClosed()
		other.subscribe("q", "client")
		require.Equal(t, "true", other.wantBodies("1")[0].Get("redelivered"))
	})
}

// A client that stops reading costs a bounded amount of memory, and its
// messages stay in the queue.
func TestOutputIsBounded(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log, func(c *config) { c.MaxOutput = 64 << 10 })
		p := dial(t, address, "1.2")
		const n, size = 100, 256 << 10
		for i := range n {
			p.send("q", strings.Repeat("x", size), "receipt:"+strconv.Itoa(i))
			p.wantReceipt(strconv.Itoa(i))
		}
		heap := batontest.MeasureHeap(t)
		c := dial(t, address, "1.2")
		c.subscribe("q", "client-individual")
		c.want("MESSAGE")
		p.publish("other", "1") // other clients are still served
		heap.RequireGrowthBelow(16<<20, "the output of one consumer")
		for range n - 1 { // all messages arrive when the client reads again
			c.want("MESSAGE")
		}
	})
}

// The server stops reading from a client that does not read its receipts.
func TestUnreadReceiptsCauseBackpressure(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := startServer(t, log, func(c *config) { c.MaxOutput = 16 << 10 })
		c := dial(t, address, "1.2")
		frame := "ABORT\nreceipt:" + strings.Repeat("r", 8000) + "\n\n\x00"
		sent := 0
		for {
			c.Socket.SetWriteDeadline(time.Now().Add(300 * time.Millisecond))
			if _, err := io.WriteString(c.Socket, frame); err != nil {
				require.ErrorIs(t, err, os.ErrDeadlineExceeded)
				break
			}
			sent += len(frame)
			require.Less(t, sent, 256<<20, "the server reads without end")
		}
	})
}

func TestConnectionFlood(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, address := startServer(t, brokertest.NewLog(), func(c *config) { c.MaxConnections = 20 })
		var kept []*client
		for range 20 {
			kept = append(kept, dial(t, address, "1.2"))
		}
		for range 50 {
			c := dialRaw(t, address)
			c.wantError("too many connections")
			c.wantClosed()
		}
		eventually(t, "the refused are counted", func() bool {
			return s.Stats().Refused == 50 && s.Stats().Connections == 20
		})
		kept[0].publish("q", "1")
		kept[0].frame("DISCONNECT")
		kept[0].wantClosed()
		kept[0].Socket.Close()
		synctest.Wait()
		require.EqualValues(t, 19, s.Stats().Connections, "room")
		dial(t, address, "1.2").publish("q", "2")
	})
}

// Unauthenticated connections cannot lock out new clients or displace logged-in ones.
func TestUnauthenticatedConnectionsAreEvicted(t *testing.T) {
	for name, limits := range map[string]connector.Limits{
		"node limit":    {MaxConnections: 5},
		"address limit": {MaxConnectionsPerAddress: 5},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			_, address := startServer(t, brokertest.NewLog(), func(c *config) {
				c.MaxConnections = limits.MaxConnections
				c.MaxConnectionsPerAddress = limits.MaxConnectionsPerAddress
				c.ConnectTimeout = time.Hour
			})
			member := dial(t, address, "1.2")
			for range 10 {
				dialRaw(t, address)
			}
			eventually(t, "a client that logs in is served", func() bool {
				c := dialRaw(t, address)
				c.frame("CONNECT", "accept-version:1.2", "host:x")
				f, err := c.Next()
				return err == nil && f.Command == "CONNECTED"
			})
			member.publish("q", "1")
		})
	}
}

func TestConnectionsPerAddress(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, address := startServer(t, brokertest.NewLog(), func(c *config) { c.MaxConnectionsPerAddress = 2 })
		a := dial(t, address, "1.2")
		dial(t, address, "1.2")
		dialRaw(t, address).wantError("too many connections")
		a.Socket.Close()
		synctest.Wait()
		require.EqualValues(t, 1, s.Stats().Connections, "room")
		dial(t, address, "1.2")
	})
}

// brokerMethod matches a stack frame in one of the layers of the broker.
var brokerMethod = regexp.MustCompile(`/node/broker(/internal/(session|routing|dispatch))?\.\(\*`)

// goroutines returns the stacks of the goroutines of servers and brokers. It excludes the
// short-lived ones of the test log's index.
func goroutines() (list []string) {
	stacks := make([]byte, 4<<20)
	stacks = stacks[:runtime.Stack(stacks, true)]
	for g := range strings.SplitSeq(string(stacks), "\n\n") {
		// The stack of a broker goroutine that has not run yet does not name the broker.
		notStarted := strings.Contains(g, "[runnable]:\nsync.(*WaitGroup).Go.func1")
		if notStarted || strings.Contains(g, "/node/protocol/connector.(*Conn)") || brokerMethod.MatchString(g) {
			list = append(list, g)
		}
	}
	return list
}

func TestFailedConnectionsLeakNothing(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		seed := batontest.Seed(t)
		rng := rand.New(rand.NewPCG(seed, 1))
		log := brokertest.NewLog()
		s, address := startServer(t, log, func(c *config) {
			c.Broker.Close() // every fifth connection takes the message and breaks
			c.Broker = log.Broker(t, func(b *broker.Config) {
				b.Policies = brokertest.Policies(func(p *policy.Policy) { p.Redelivery.Max = -1 })
			})
		})
		dial(t, address, "1.2").publish("q", "1")
		base := len(goroutines())
		hello := "CONNECT\naccept-version:1.2\n\n\x00"
		for i := range 1000 {
			nc, err := memnet.Dial(t, address)
			require.NoError(t, err)
			switch i % 5 {
			case 0:
				b := make([]byte, rng.IntN(2000))
				for i := range b {
					b[i] = byte(rng.Uint32())
				}
				nc.Write(b)
			case 1:
				io.WriteString(nc, hello+"SEND\ndestination:/queue/q\ncontent-length:1000000\n\nabc")
			case 2:
				io.WriteString(nc, hello+"SUBSCRIBE\nid:1\ndestination:/queue/q\nack:client\n\n\x00SUBSCRIBE\nid:1\n\n\x00")
			case 3:
				io.WriteString(nc, hello+"SEND\n:\n\n\x00")
			case 4:
				fmt.Fprintf(nc, "%.*s", rng.IntN(len(hello)), hello)
			}
			nc.Close()
		}
		synctest.Wait()
		require.EqualValues(t, 1, s.Stats().Connections, "connections end")
		require.EventuallyWithT(t, func(t *assert.CollectT) {
			left := goroutines()
			require.LessOrEqual(t, len(left), base, strings.Join(left, "\n\n"))
		}, patience, time.Millisecond)
		require.Zero(t, s.Stats().Panics)
		c := dial(t, address, "1.2")
		c.subscribe("q", "auto")
		c.wantBodies("1")
	})
}
