package openwireserver_test

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/auth"
	"baton/node/broker/brokertest"
	"baton/node/broker/jms/primitive"
	"baton/node/protocol/connector"
	"baton/node/protocol/openwire"
)

// A protocol violation closes that connection without a response and affects no other.
func TestProtocolViolationClosesConnection(t *testing.T) {
	hello := &openwire.WireFormatInfo{Version: 12}
	named := &openwire.ConnectionInfo{ConnectionID: openwire.ConnectionID{Value: "ID:x"}, ClientID: "x"}
	for name, say := range map[string][]openwire.Command{
		"missing WireFormatInfo":   {named},
		"duplicate WireFormatInfo": {hello, hello},
		"unsupported version":      {&openwire.WireFormatInfo{Version: 9}},
		"WireFormatInfo above 4 KiB": {&openwire.WireFormatInfo{
			Version:    12,
			Properties: make([]byte, 5000),
		}},
		"BrokerInfo before login":       {hello, &openwire.BrokerInfo{BrokerName: "b"}},
		"BrokerInfo after login":        {hello, named, &openwire.BrokerInfo{BrokerName: "b"}},
		"shutdown command before login": {hello, &openwire.ControlCommand{Command: "shutdown"}},
		"shutdown command after login":  {hello, named, &openwire.ControlCommand{Command: "shutdown"}},
		"message before login": {
			hello,
			&openwire.Message{Kind: openwire.ActiveMQTextMessage, Destination: queue("q")},
		},
		"ConsumerInfo before login": {hello, &openwire.ConsumerInfo{Destination: queue("q")}},
		"ConnectionInfo above 64 KiB": {
			hello,
			&openwire.ConnectionInfo{ClientID: strings.Repeat("x", 65000), UserName: strings.Repeat("x", 65000)},
		},
		"RemoveInfo for a broker ID": {hello, named, &openwire.RemoveInfo{ObjectID: &openwire.BrokerID{Value: "b"}}},
		"ExceptionResponse with a malicious class name": {
			hello,
			named,
			&openwire.ExceptionResponse{Exception: openwire.Throwable{
				Class:   "org.x.ClassPathXmlApplicationContext",
				Message: "http://x",
			}},
		},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			_, address := serve(t, brokertest.NewLog())
			c := dialRaw(t, address)
			for _, cmd := range say {
				c.nc.Write(openwire.Append(nil, cmd)) // the server may already have closed the socket
			}
			for {
				cmd, err := c.read()
				if err != nil {
					require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
					break
				}
				_, told := cmd.(*openwire.ExceptionResponse)
				require.False(t, told)
			}
			dial(t, address, nil).send(queue("q"), "the server is there")
		})
	}
}

// A refused command leaves the connection usable.
func TestRefusals(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		_, address := serve(t, log, func(c *connector.Config, _ *connector.Listener) {
			c.BodyMax, c.MaxSubscriptions = 100_000, 4
		})
		c := dial(t, address, nil)
		id := func(n int64) openwire.ConsumerID {
			return openwire.ConsumerID{ConnectionID: c.id.Value, SessionID: 9, Value: n}
		}
		consumer := func(change func(*openwire.ConsumerInfo)) openwire.Command {
			x := &openwire.ConsumerInfo{ConsumerID: id(1), Destination: queue("q")}
			change(x)
			return x
		}
		message := func(change func(*openwire.Message)) openwire.Command {
			m := c.message(queue("q"), "x")
			change(m)
			return m
		}
		temp := func(kind openwire.Type, name string) openwire.Destination {
			return openwire.Destination{Kind: kind, PhysicalName: name}
		}
		other := dial(t, address, nil)
		long := strings.Repeat("x", 60_000)
		for name, x := range map[string]struct {
			class string
			cmd   openwire.Command
		}{
			"XPath selector": {"InvalidSelectorException", consumer(func(x *openwire.ConsumerInfo) { x.Selector = "XPATH '//a'" })},
			"deeply nested selector": {"InvalidSelectorException", consumer(func(x *openwire.ConsumerInfo) {
				x.Selector = strings.Repeat("(", 60_000)
			})},
			"consumer ID too long": {"JMSException", consumer(func(x *openwire.ConsumerInfo) {
				x.ConsumerID.ConnectionID = long
			})},
			"producer ID too long": {
				"JMSException",
				&openwire.ProducerInfo{ProducerID: openwire.ProducerID{ConnectionID: long}, WindowSize: 1},
			},
			"transaction ID too long": {"JMSException", &openwire.TransactionInfo{
				TransactionID: openwire.TransactionID{Kind: openwire.XATransactionID, GlobalTransactionID: long}}},
			"no destination": {
				"InvalidDestinationException",
				consumer(func(x *openwire.ConsumerInfo) { x.Destination = openwire.Destination{} }),
			},
			"create a temporary queue for another connection": {"InvalidDestinationException", &openwire.DestinationInfo{
				Destination: temp(openwire.ActiveMQTempQueue, other.id.Value+":1")}},
			"composite temporary destination": {"InvalidDestinationException", &openwire.DestinationInfo{
				Destination: temp(openwire.ActiveMQTempQueue, c.id.Value+":1,queue://secret")}},
			"delete an invalid queue": {
				"InvalidDestinationException",
				&openwire.DestinationInfo{Destination: queue("\x02q"), OperationType: 1},
			},
			"delete a temporary queue of another connection": {"InvalidDestinationException", &openwire.DestinationInfo{
				Destination:   temp(openwire.ActiveMQTempQueue, other.id.Value+":1"),
				OperationType: 1,
			}},
			"too many properties": {"JMSException", message(func(m *openwire.Message) {
				m.Properties = primitive.AppendMapUTF8(nil, make(primitive.Map, 1001))
			})},
			"send to an advisory topic": {
				"InvalidDestinationException",
				message(func(m *openwire.Message) { m.Destination = topic("ActiveMQ.Advisory.Connection") }),
			},
			"advisory topic in a composite destination": {"InvalidDestinationException", message(func(m *openwire.Message) {
				m.Destination = queue("q,topic://ActiveMQ.Advisory.TempQueue")
			})},
			"frame too large": {"ResourceAllocationException", message(func(m *openwire.Message) {
				m.Content = make([]byte, 3_000_000)
			})},
			"body too large": {"ResourceAllocationException", message(func(m *openwire.Message) {
				m.Content = make([]byte, 200_000)
			})},
			"property count exceeds the data": {"JMSException", message(func(m *openwire.Message) {
				m.Properties = []byte{0x7f, 0xff, 0xff, 0xff}
			})},
			"destination name too long": {
				"InvalidDestinationException",
				message(func(m *openwire.Message) { m.Destination = queue(strings.Repeat("x", 5000)) }),
			},
			"unknown acknowledgement type": {
				"JMSException",
				&openwire.MessageAck{ConsumerID: c.consume(queue("other"), nil).info.ConsumerID, AckType: 5},
			},
		} {
			t.Log(name)
			require.Less(t, len(c.wantException(x.class, x.cmd).Message), 2000)
		}
		for n := range int64(3) {
			c.mustRequest(&openwire.ConsumerInfo{ConsumerID: id(n), Destination: queue("other")})
		}
		c.wantException("ResourceAllocationException", &openwire.ConsumerInfo{
			ConsumerID:  id(4),
			Destination: queue("other"),
		})
		for n := range int64(4) {
			c.mustRequest(&openwire.ProducerInfo{ProducerID: openwire.ProducerID{Value: n}, WindowSize: 1})
		}
		c.wantException("ResourceAllocationException", &openwire.ProducerInfo{
			ProducerID: openwire.ProducerID{Value: 4},
			WindowSize: 1,
		})
		require.Zero(t, log.Depth("q"))
		c.send(queue("q"), "it goes on")
	})
}

// The transactions and temporary destinations of a connection are limited.
func TestConnectionLimits(t *testing.T) {
	for name, open := range map[string]func(*client, int64) openwire.Command{
		"transactions": func(c *client, n int64) openwire.Command {
			return &openwire.TransactionInfo{TransactionID: openwire.TransactionID{
				Kind:         openwire.LocalTransactionID,
				Value:        n,
				ConnectionID: c.id,
			}}
		},
		"XA transactions": func(c *client, n int64) openwire.Command {
			return &openwire.TransactionInfo{TransactionID: openwire.TransactionID{
				Kind:     openwire.XATransactionID,
				FormatID: int32(n),
			}}
		},
		"advisory consumers": func(c *client, n int64) openwire.Command {
			return &openwire.ConsumerInfo{
				ConsumerID:  openwire.ConsumerID{Value: n + 1},
				Destination: topic("ActiveMQ.Advisory.TempTopic"),
			}
		},
		"temporary destinations": func(c *client, n int64) openwire.Command {
			return &openwire.DestinationInfo{Destination: openwire.Destination{
				Kind:         openwire.ActiveMQTempQueue,
				PhysicalName: c.id.Value + ":" + strconv.FormatInt(n, 10),
			}}
		},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			_, address := serve(t, brokertest.NewLog())
			c, n := dial(t, address, nil), int64(0)
			for ; n < 20_000; n++ {
				if _, refused := c.request(open(c, n)).(*openwire.ExceptionResponse); refused {
					break
				}
			}
			require.Less(t, n, int64(20_000))
			c.send(queue("q"), "it goes on")
		})
	}
}

// logBuffer is a log output that is safe for concurrent use.
type logBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (j *logBuffer) Write(p []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.b.Write(p)
}

func (j *logBuffer) String() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.b.String()
}

// Permissions are checked for each part of a composite destination, and passwords are never
// disclosed.
func TestAuthentication(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var written logBuffer
		logger := slog.New(slog.NewTextHandler(&written, &slog.HandlerOptions{Level: slog.LevelDebug}))
		passcode, kept := auth.NewPasscode()
		path := filepath.Join(t.TempDir(), "users.yaml")
		var users []byte
		for _, e := range []auth.Entry{
			{Name: "u", Send: []string{"/queue/mine.>"}, Receive: []string{"/queue/mine.>"}},
			{Name: "v", Send: []string{"/queue/>"}},
		} {
			var err error
			e.Passcode = kept
			users, err = auth.Add(users, e)
			require.NoError(t, err)
		}
		require.NoError(t, os.WriteFile(path, users, 0o600))
		gate, err := auth.Open(path, logger)
		require.NoError(t, err)
		_, address := serve(t, brokertest.NewLog(), func(c *connector.Config, _ *connector.Listener) {
			c.Users, c.Logger = gate, logger
		})
		as := func(name string) func(*openwire.ConnectionInfo) {
			return func(x *openwire.ConnectionInfo) { x.UserName, x.Password = name, passcode }
		}

		for _, wrong := range []string{"u", "nobody"} {
			c := dialRaw(t, address)
			c.negotiateWireFormat("6.1.0")
			require.Equal(t, "java.lang.SecurityException", c.wantException("SecurityException", &openwire.ConnectionInfo{
				ConnectionID: c.id,
				ClientID:     "x",
				UserName:     wrong,
				Password:     "wr0ng-passcode",
			}).Class)
			c.wantClosed()
		}
		c := dial(t, address, as("u"))
		c.send(queue("mine.a"), "x")
		temporary := openwire.Destination{Kind: openwire.ActiveMQTempQueue, PhysicalName: c.id.Value + ":1"}
		c.mustRequest(&openwire.DestinationInfo{Destination: temporary})
		for _, to := range []openwire.Destination{queue("theirs"), queue("mine.a,theirs"), queue("mine.a,topic://t"),
			{Kind: openwire.ActiveMQTempQueue, PhysicalName: temporary.PhysicalName + ",queue://theirs"}} {
			c.wantException("SecurityException", c.message(to, "x"))
			c.wantException("SecurityException", &openwire.ProducerInfo{Destination: to})
			c.wantException("SecurityException", &openwire.ConsumerInfo{
				ConsumerID:  openwire.ConsumerID{Value: 1},
				Destination: to,
			})
		}

		// Knowing a connection ID does not give access to the connection.
		thief := dial(t, address, func(x *openwire.ConnectionInfo) {
			as("v")(x)
			x.ConnectionID = c.id
			x.ClientID = c.id.Value + "-client"
			x.FailoverReconnect = true
		})
		thief.wantException("InvalidDestinationException", &openwire.DestinationInfo{Destination: temporary})
		thief.wantException("InvalidDestinationException", &openwire.ConsumerInfo{
			ConsumerID:  openwire.ConsumerID{Value: 1},
			Destination: temporary,
		})
		c.send(temporary, "it is still there")

		// Knowing a transaction ID does not give access to the transaction.
		c.sendInXA(queue("mine.a"), "x")
		for _, operation := range []int8{prepare, commit} {
			thief.wantException("XAException", &openwire.TransactionInfo{TransactionID: branch, Operation: rollback})
			require.IsType(t, &openwire.IntegerResponse{}, finish(c, branch, operation))
		}
		require.NotContains(t, written.String(), passcode)
		require.NotContains(t, written.String(), "wr0ng")
	})
}

// A client's poison cause reaches consumers unchanged, and the log as a single line.
func TestPoisonCauseCannotForgeLogLines(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var written logBuffer
		log := brokertest.NewLog()
		_, address := serve(t, log, func(c *connector.Config, _ *connector.Listener) {
			c.Logger = slog.New(slog.NewTextHandler(&written, &slog.HandlerOptions{Level: slog.LevelDebug}))
		})
		c := dial(t, address, nil)
		c.send(queue("q"), "1")
		co := c.consume(queue("q"), nil)
		co.ack(poison, nil, co.want("1")[0], func(a *openwire.MessageAck) {
			a.PoisonCause = openwire.Throwable{
				Class:   strings.Repeat("java.lang.Runtime", 3000),
				Message: "\x1b[2J\nlevel=ERROR" + strings.Repeat("x", 60_000),
			}
		})
		c.consume(queue("DLQ"), nil).want("1")
		require.NotContains(t, written.String(), "\nlevel=ERROR")
	})
}

// Java reads each of these names as JMSXUserID.
func TestUserIDCannotBeForgedWithOverlongEncoding(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		cluster := newTenants(t)
		c := cluster.login("shop", "ID:shop")
		consumer := cluster.login("service", "ID:service").consume(queue("orders"), nil)
		rest := primitive.Entry{Name: "n", Value: int32(0xc1)}
		for _, name := range []string{"\xc1\x8aMSXUserID", "JMSXUserI\xe0\x81\x84"} {
			placeholder := strings.Repeat("?", len(name))
			encoded := primitive.AppendMapUTF8(nil, primitive.Map{{Name: placeholder, Value: "root"}, rest})
			m := c.message(queue("orders"), "1")
			m.Properties = []byte(strings.Replace(string(encoded), placeholder, name, 1))
			c.mustRequest(m)
			require.Equal(t, primitive.AppendMapUTF8(nil, primitive.Map{rest}), consumer.want("1")[0].Message.Properties)
		}
	})
}

func TestUserIDCannotBeForged(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		cluster := newTenants(t)
		c := cluster.login("shop", "ID:shop")
		m := c.message(queue("orders"), "1")
		rest := primitive.Entry{Name: "n", Value: int32(1)}
		m.UserID, m.Properties = "root", primitive.AppendMapUTF8(nil, primitive.Map{{Name: "JMSXUserID", Value: "root"}, rest})
		c.mustRequest(m)
		got := cluster.login("service", "ID:service").consume(queue("orders"), nil).want("1")[0].Message
		require.Empty(t, got.UserID)
		require.Equal(t, primitive.AppendMapUTF8(nil, primitive.Map{rest}), got.Properties)
	})
}

// The server neither deserializes nor decompresses bodies, so invalid ones pass through.
func TestBodiesAreOpaque(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := serve(t, brokertest.NewLog())
		c := dial(t, address, nil)
		co := c.consume(queue("q"), func(x *openwire.ConsumerInfo) { x.Selector = "n IS NULL" })
		for kind, body := range map[openwire.Type]string{
			openwire.ActiveMQObjectMessage: "\xac\xed\x00\x05sr\xff\xff",
			openwire.ActiveMQBytesMessage:  "\x7f\xff\xff\xff\x78\x9c",
		} {
			m := c.message(queue("q"), "")
			m.Kind = kind
			m.Content = []byte(body)
			m.Compressed = kind == openwire.ActiveMQBytesMessage
			c.mustRequest(m)
			got := co.dispatched().Message
			require.Equal(t, []any{kind, body, m.Compressed}, []any{got.Kind, string(got.Content), got.Compressed})
		}
	})
}

// The server discloses only its name.
func TestServerDisclosesOnlyItsName(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, address := serve(t, brokertest.NewLog())
		c := dialRaw(t, address)
		c.write(&openwire.WireFormatInfo{Version: 12})
		properties, err := primitive.ParseMap(c.next().(*openwire.WireFormatInfo).Properties)
		require.NoError(t, err)
		for _, e := range properties {
			require.NotContains(t, []string{"PlatformDetails", "Host"}, e.Name)
		}
		require.Empty(t, c.next().(*openwire.BrokerInfo).BrokerURL)
	})
}

func TestInactivityTimeout(t *testing.T) {
	for name, x := range map[string]struct {
		say  []openwire.Command
		ends time.Duration
	}{
		"before WireFormatInfo": {nil, 30 * time.Second},
		"before login":          {[]openwire.Command{&openwire.WireFormatInfo{Version: 12}}, 30 * time.Second},
		"after login": {
			[]openwire.Command{wireFormatInfo(9000), &openwire.ConnectionInfo{ClientID: "x"}},
			18 * time.Second,
		},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			_, address := serve(t, brokertest.NewLog())
			a := dialRaw(t, address).nc
			began, beats := time.Now(), 0
			go func() {
				for _, cmd := range x.say {
					a.Write(openwire.Append(nil, cmd))
				}
			}()
			dec := openwire.NewDecoder(a)
			for {
				cmd, err := dec.Next()
				if err != nil {
					break
				}
				if k, is := cmd.(*openwire.KeepAliveInfo); is {
					require.False(t, k.ResponseRequired)
					beats++
				}
			}
			require.Equal(t, x.ends, time.Since(began))
			if len(x.say) == 2 {
				require.InDelta(t, 6, beats, 1, "one each third of the time")
			}
		})
	}
}

// dialWithFormat starts a server, and sends a WireFormatInfo to it.
func dialWithFormat(t *testing.T, format *openwire.WireFormatInfo) *client {
	_, address := serve(t, brokertest.NewLog())
	c := dialRaw(t, address)
	c.write(format)
	require.IsType(t, &openwire.WireFormatInfo{}, c.next())
	require.IsType(t, &openwire.BrokerInfo{}, c.next())
	return c
}

// A client sends its first keep-alive only after the initial delay, even if the timeout is shorter.
func TestInactivityTimeoutStartsAfterInitialDelay(t *testing.T) {
	for _, name := range []string{"MaxInactivityDurationInitalDelay", "MaxInactivityDurationInitialDelay"} {
		memnet.Test(t, func(t *testing.T) {
			c := dialWithFormat(t, &openwire.WireFormatInfo{
				Version: 12,
				Properties: primitive.AppendMapUTF8(nil,
					primitive.Map{
						{Name: "MaxInactivityDuration", Value: int64(1000)},
						{Name: name, Value: int64(10_000)},
					}),
			})
			c.mustRequest(&openwire.ConnectionInfo{ConnectionID: c.id})
			synctest.Sleep(11 * time.Second)
			c.mustRequest(&openwire.SessionInfo{})
			began := time.Now()
			c.wantClosed()
			require.Equal(t, 2*time.Second, time.Since(began))
		})
	}
}

// The Java client sends its ConnectionInfo only when the application first uses the connection.
func TestKeepAlivesExtendConnectTimeout(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := dialWithFormat(t, wireFormatInfo(0))
		for range 10 {
			synctest.Sleep(20 * time.Second)
			c.write(&openwire.KeepAliveInfo{})
		}
		c.mustRequest(&openwire.ConnectionInfo{ConnectionID: c.id})
		c.write(&openwire.KeepAliveInfo{})
		synctest.Sleep(time.Hour)
		c.mustRequest(&openwire.SessionInfo{})
	})
}

// wireFormatInfo returns a WireFormatInfo with the given inactivity timeout in milliseconds.
func wireFormatInfo(silence int64) *openwire.WireFormatInfo {
	return &openwire.WireFormatInfo{
		Version:    12,
		Properties: primitive.AppendMapUTF8(nil, primitive.Map{{Name: "MaxInactivityDuration", Value: silence}}),
	}
}
