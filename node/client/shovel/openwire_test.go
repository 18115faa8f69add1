package shovel

import (
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/broker/jms/primitive"
	"baton/node/client/openwireclient"
	"baton/node/protocol/openwire"
)

// A fixedOpenWire is a broker that sends the same messages to each consumer, and records the changes that clients request.
type fixedOpenWire struct {
	provider, id string
	messages     []*openwire.Message
	consumersMax int    // limit for the consumers of a connection; 0 means none
	refuses      string // a request, or "consume QUEUE", to which the broker responds with an exception

	// browse returns the only message that a browser of a queue receives.
	browse func(queue string) *openwire.Message

	requests    chan string  // "begin", "commit", "send ID" and "ack ID"
	interleaved atomic.Int64 // responses that followed a delivery on their connection
}

func (b *fixedOpenWire) serve(conn net.Conn) {
	write := func(c openwire.Command) { conn.Write(openwire.Append(nil, c)) }
	properties := primitive.Map{{Name: "ProviderName", Value: b.provider}, {Name: openwire.ShovelProperty, Value: b.provider == "Baton"}}
	write(&openwire.WireFormatInfo{Version: openwire.VersionMax, Properties: primitive.AppendMap(nil, properties)})
	write(&openwire.BrokerInfo{BrokerID: openwire.BrokerID{Value: b.id}})
	commands := openwire.NewDecoder(conn)
	commands.Limit(1 << 20)
	delivered, consumers := false, 0
	for cmd, err := commands.Next(); err == nil; cmd, err = commands.Next() {
		request, refused := "", false
		switch c := cmd.(type) {
		case *openwire.WireFormatInfo:
			continue
		case *openwire.ConsumerInfo:
			consumers++
			refused = b.refuses == "consume "+c.Destination.PhysicalName || b.consumersMax > 0 && consumers > b.consumersMax
			if refused || c.PrefetchSize == 0 {
				break
			}
			if c.Browser {
				m := b.browse(c.Destination.PhysicalName)
				write(&openwire.MessageDispatch{ConsumerID: c.ConsumerID, Destination: c.Destination, Message: m})
				break
			}
			for _, m := range b.messages {
				delivered = true
				write(&openwire.MessageDispatch{ConsumerID: c.ConsumerID, Destination: c.Destination, Message: m})
			}
		case *openwire.RemoveInfo:
			consumers--
		case *openwire.TransactionInfo:
			request = map[int8]string{txBegin: "begin", txCommit: "commit"}[c.Operation]
		case *openwire.Message:
			request = "send " + string(c.Content)
		case *openwire.MessageAck:
			request = "ack " + c.LastMessageID.TextView
		}
		if request != "" {
			b.requests <- request
			refused = request == b.refuses
		}
		base := cmd.Base()
		if delivered && base.ResponseRequired {
			b.interleaved.Add(1)
		}
		exception := openwire.Throwable{Class: "E", Message: "refused"}
		switch {
		case refused && base.ResponseRequired:
			write(&openwire.ExceptionResponse{CorrelationID: base.CommandID, Exception: exception})
		case refused:
			write(&openwire.ConnectionError{Exception: exception})
		case base.ResponseRequired:
			write(&openwire.Response{CorrelationID: base.CommandID})
		}
	}
}

func (b *fixedOpenWire) start(t *testing.T) Endpoint {
	b.requests = make(chan string, 100)
	return Endpoint{Addresses: []string{listen(t, b.serve)}, Config: openwireclient.Config{Network: memnet.For(t)}, Timeout: testTimeout}
}

// received returns the requests since the last call.
func (b *fixedOpenWire) received() (requests []string) {
	synctest.Wait()
	for len(b.requests) > 0 {
		requests = append(requests, <-b.requests)
	}
	return requests
}

// bytesMessage returns a message whose ID is its body.
func bytesMessage(body string) *openwire.Message {
	return &openwire.Message{Kind: openwire.ActiveMQBytesMessage, MessageID: openwire.MessageID{TextView: body}, Content: []byte(body)}
}

func TestOpenWireSourceAcknowledgesOnlyProbesAndStoredCopies(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		probe, lookalike := bytesMessage("probe"), bytesMessage("c")
		probe.JmsType, probe.Content, lookalike.JmsType = new(probeType), nil, new(probeType)
		b := &fixedOpenWire{messages: []*openwire.Message{bytesMessage("a"), probe, bytesMessage("b"), lookalike}}
		source := &OpenWireSource{Endpoint: b.start(t), Queues: []string{"q"}}
		defer source.Close()
		batch := receive(t, source, 3)
		require.Equal(t, []string{"ack probe"}, b.received())
		require.NotEqual(t, batch[0].Key, batch[1].Key)

		source.conn.Abort()
		synctest.Wait()
		require.ErrorIs(t, source.Ack(t.Context(), batch), ErrAckInDoubt)
		redelivered := receive(t, source, 3)
		require.Equal(t, batch[0].Key, redelivered[0].Key)
		require.NoError(t, source.Ack(t.Context(), redelivered[1:]))
		require.Equal(t, []string{"ack probe", "ack b", "ack c"}, b.received())
	})
}

// ActiveMQ reads no acknowledgement while a response waits behind deliveries.
func TestOpenWireSourceRequestsNoResponseDuringDeliveries(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		b := &fixedOpenWire{messages: []*openwire.Message{bytesMessage("a")}, consumersMax: 2}
		source := &OpenWireSource{Endpoint: b.start(t), Queues: []string{"q", "r"}}
		defer source.Close()
		require.NoError(t, source.Ack(t.Context(), receive(t, source, 2)))
		require.Equal(t, []string{"ack a", "ack a"}, b.received())
		require.Zero(t, b.interleaved.Load())
	})
}

func TestOpenWireSourceReportsARefusedQueue(t *testing.T) {
	for _, b := range []*fixedOpenWire{{refuses: "consume r"}, {consumersMax: 1}} {
		memnet.Test(t, func(t *testing.T) {
			b.messages = []*openwire.Message{bytesMessage("a")}
			source := &OpenWireSource{Endpoint: b.start(t), Queues: []string{"q", "r"}}
			defer source.Close()
			batch, err := source.Receive(t.Context(), time.Second)
			require.ErrorIs(t, err, openwireclient.ErrRefused)
			require.ErrorContains(t, err, "cannot consume from r")
			require.Empty(t, batch)
		})
	}
}

func TestOpenWireSourceReportsALastingRefusalOfAnAcknowledgement(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		b := &fixedOpenWire{messages: []*openwire.Message{bytesMessage("a")}, refuses: "ack a"}
		source := &OpenWireSource{Endpoint: b.start(t), Queues: []string{"q"}}
		defer source.Close()
		for range reconnectLimit {
			require.NoError(t, source.Ack(t.Context(), receive(t, source, 1)))
		}
		_, err := source.Receive(t.Context(), time.Second)
		require.ErrorContains(t, err, "the broker reported an error: refused")
	})
}

// A copy with the key of an earlier one is acknowledged without a transfer.
func TestCopiesOfOneMessageHaveDistinctKeys(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		first, second := bytesMessage("a"), bytesMessage("a")
		first.SetShovelInfo(openwire.ShovelInfo{CopyID: "1"})
		second.SetShovelInfo(openwire.ShovelInfo{CopyID: "2"})
		b := &fixedOpenWire{provider: "Baton", messages: []*openwire.Message{first, second, first}}
		source := &OpenWireSource{Endpoint: b.start(t), Queues: []string{"q"}}
		defer source.Close()
		batch := receive(t, source, 3)
		require.NotEqual(t, batch[0].Key, batch[1].Key)
		require.Equal(t, batch[0].Key, batch[2].Key)
	})
}

func TestBatonTargetCommitsOnlyAWholeBatch(t *testing.T) {
	for refused, requests := range map[string]string{
		"":       "[begin send a send b commit]",
		"begin":  "[begin]",
		"send a": "[begin send a send b]",
		"commit": "[begin send a send b commit]",
	} {
		memnet.Test(t, func(t *testing.T) {
			b := &fixedOpenWire{provider: "Baton", refuses: refused}
			target := &OpenWireTarget{Endpoint: b.start(t)}
			defer target.Close()
			var copies []OpenWireCopy
			for _, body := range []string{"a", "b"} {
				delivery := &openwire.MessageDispatch{Message: bytesMessage(body)}
				copies = append(copies, OpenWireCopy{Key: keyOf(body), Queue: "q", Message: delivery})
			}
			confirmed, err := target.Store(t.Context(), copies)
			require.Equal(t, requests, fmt.Sprint(b.received()))
			if refused == "" {
				require.NoError(t, err)
				require.Equal(t, 2, confirmed)
			} else {
				require.ErrorIs(t, err, openwireclient.ErrRefused)
				require.Zero(t, confirmed)
			}
		})
	}
}

func TestSameOpenWireBroker(t *testing.T) {
	for _, x := range []struct {
		provider, source, target string
		want                     bool
	}{
		{"Baton", "c1", "c1", true},
		{"Baton", "c1", "c2", false},
		{"Baton", "", "", false},
		{"ActiveMQ", "ID:1", "ID:1", true},
		{"ActiveMQ", "localhost", "localhost", false},
	} {
		memnet.Test(t, func(t *testing.T) {
			source := &OpenWireSource{Endpoint: (&fixedOpenWire{provider: x.provider, id: x.source}).start(t)}
			target := &OpenWireTarget{Endpoint: (&fixedOpenWire{provider: x.provider, id: x.target}).start(t)}
			defer target.Close()
			same, err := SameOpenWireBroker(t.Context(), source, target)
			require.NoError(t, err)
			require.Equal(t, x.want, same, x)
		})
	}
}
