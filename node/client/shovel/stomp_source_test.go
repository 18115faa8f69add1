package shovel

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/adminapi"
	"baton/node/client"
	"baton/node/protocol/stomp"
)

// The headers with which brokers introduce themselves.
const (
	batonHello    = "server:baton\n" + stomp.HeaderShovel + ":true\n"
	activeMQHello = "server:ActiveMQ/6.3.1\n"
	otherHello    = "server:other\n"
)

// A fixedSource is a STOMP broker that sends the same messages to each subscription.
type fixedSource struct {
	hello    string
	messages []string // each has the headers, an empty line and the body
	// ackErrors holds the headers of the ERROR that answers the ACK of a message ID. "close" ends the connection instead.
	ackErrors map[string]string

	browsers, prefetch atomic.Int64 // prefetch is that of the last consumer
}

func (b *fixedSource) serve(conn net.Conn) {
	frames := stomp.NewDecoder(conn, stomp.Limits{})
	for f, err := frames.Next(); err == nil; f, err = frames.Next() {
		response := "RECEIPT\n"
		switch failure := b.ackErrors[f.Get("id")]; {
		case f.Command == stomp.CmdConnect || f.Command == stomp.CmdStomp:
			io.WriteString(conn, "CONNECTED\nversion:1.2\n"+b.hello+"\n\x00")
			continue
		case f.Command == stomp.CmdAck && failure == "close":
			return
		case f.Command == stomp.CmdAck && failure != "":
			response = "ERROR\n" + failure
		}
		fmt.Fprintf(conn, "%sreceipt-id:%s\n\n\x00", response, f.Get("receipt"))
		if f.Command == stomp.CmdSubscribe {
			b.deliver(conn, f)
		}
	}
}

func (b *fixedSource) deliver(conn net.Conn, subscribe *stomp.Frame) {
	messages := b.messages
	if subscribe.Get("browser") == "true" {
		b.browsers.Add(1)
		messages = append(slices.Clip(messages), "browser:end\n\n")
	} else {
		prefetch, _ := strconv.Atoi(subscribe.Get("activemq.prefetchSize"))
		b.prefetch.Store(int64(prefetch))
	}
	for _, m := range messages {
		fmt.Fprintf(conn, "MESSAGE\nsubscription:%s\ndestination:%s\n%s\x00", subscribe.Get("id"), subscribe.Get("destination"), m)
	}
}

// open returns a source for a destination of the broker. Its default is a queue.
func (b *fixedSource) open(t *testing.T, destination string) *STOMPSource {
	c, err := client.New(client.Config{Addresses: []string{listen(t, b.serve)}, Dial: memnet.For(t).Dial, Shovel: true})
	require.NoError(t, err)
	s := &STOMPSource{Client: c, Destination: cmp.Or(destination, "/queue/q"), Timeout: testTimeout}
	t.Cleanup(func() {
		s.Close()
		c.Close()
	})
	return s
}

func receive[M any](t *testing.T, s Source[M], n int) []Copy[M] {
	batch, err := s.Receive(t.Context(), time.Second)
	require.NoError(t, err)
	require.Len(t, batch, n)
	return batch
}

func textMessages(ids ...string) (messages []string) {
	for _, id := range ids {
		messages = append(messages, "message-id:"+id+"\n\ntext")
	}
	return messages
}

func TestMessageThatMayLackItsBodyIsNotTransferred(t *testing.T) {
	const fromJMS, fromSTOMP = "message-id:ID:h-1:1:1:1:1\n", "message-id:ID:h-1:1:-1:1:1\n"
	for _, x := range []struct {
		hello, message string
		stays          bool
	}{
		{batonHello, fromJMS + stomp.HeaderOpaque + ":true\n\n", true},
		{batonHello, fromJMS + "\n", false},
		{activeMQHello, fromJMS + "\n", true},
		{activeMQHello, fromJMS + "\ntext", false},
		{activeMQHello, fromJMS + "content-length:0\n\n", false},
		{activeMQHello, fromSTOMP + "\n", false},
		{activeMQHello, fromSTOMP + "transformation:jms-map-json\n\n", true},
		{otherHello, fromJMS + stomp.HeaderOpaque + ":true\n\n", false},
	} {
		memnet.Test(t, func(t *testing.T) {
			source := (&fixedSource{hello: x.hello, messages: []string{x.message}}).open(t, "")
			require.Equal(t, x.stays, receive(t, source, 1)[0].Err != nil, x)
		})
	}
}

// A copy with the key of an earlier one is acknowledged without a transfer.
func TestOnlyBatonCanDeclareADuplicate(t *testing.T) {
	for hello, isDuplicate := range map[string]bool{batonHello: true, activeMQHello: false} {
		memnet.Test(t, func(t *testing.T) {
			m := "message-id:a\n" + stomp.HeaderCopyID + ":1\n\ntext"
			batch := receive(t, (&fixedSource{hello: hello, messages: []string{m, m}}).open(t, ""), 2)
			require.Equal(t, isDuplicate, batch[0].Key == batch[1].Key, hello)
		})
	}
}

func TestAckReportsItsWorstOutcome(t *testing.T) {
	for failure, want := range map[string]string{
		"":                         "<nil>",
		"message:denied\n":         "also remains in the source queue",
		"baton-outcome:in-doubt\n": ErrAckInDoubt.Error(),
		"close":                    ErrAckInDoubt.Error(),
	} {
		memnet.Test(t, func(t *testing.T) {
			source := (&fixedSource{messages: textMessages("a", "b"), ackErrors: map[string]string{"a": failure}}).open(t, "")
			require.Contains(t, fmt.Sprint(source.Ack(t.Context(), receive(t, source, 2))), want)
		})
	}
}

func TestAckGivesUpOnASourceThatEndsEachConnection(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		source := (&fixedSource{messages: textMessages("a"), ackErrors: map[string]string{"a": "close"}}).open(t, "")
		for range ackFailureLimit - 1 {
			batch := receive(t, source, 1)
			require.ErrorIs(t, source.Ack(t.Context(), batch), ErrAckInDoubt)
			synctest.Wait()
			require.ErrorIs(t, source.Ack(t.Context(), batch), ErrAckInDoubt, "a connection counts once")
		}
		require.ErrorContains(t, source.Ack(t.Context(), receive(t, source, 1)), "5 consecutive connections")
	})
}

func TestOnlyATopicLosesMessages(t *testing.T) {
	for _, x := range []struct {
		destination, ackError string
		acks                  int
		loss                  string
	}{
		{"/topic/t", "", 2, "<nil>"},
		{"/topic/t", "", 1, "before its backlog was transferred"},
		{"/topic/t", "close", 2, "was interrupted"},
		{"/queue/q", "close", 1, "<nil>"},
	} {
		memnet.Test(t, func(t *testing.T) {
			b := &fixedSource{hello: otherHello, messages: textMessages("a", "b"), ackErrors: map[string]string{"a": x.ackError}}
			source := b.open(t, x.destination)
			_ = source.Ack(t.Context(), receive(t, source, 2)[:x.acks]) // TestAckReportsItsWorstOutcome checks the error
			require.NoError(t, source.Client.Wait(t.Context()))
			_, err := source.Backlog(t.Context())
			require.NoError(t, err)
			require.Contains(t, fmt.Sprint(source.Loss()), x.loss, x)
		})
	}
}

// A broker without browsers would take the browser for a consumer, and delete the messages that it sends.
func TestBacklogBrowsesOnlyKnownBrokers(t *testing.T) {
	const earlierBaton = "server:baton\n"
	for _, x := range []struct {
		hello, destination string
		browsers           int
	}{
		{activeMQHello, "/queue/a,/topic/t,/queue/b.>", 2},
		{earlierBaton, "/queue/a", 1},
		{earlierBaton, "/queue/a.>", 0},
		{otherHello, "/queue/a", 0},
	} {
		memnet.Test(t, func(t *testing.T) {
			b := &fixedSource{hello: x.hello, messages: textMessages("a")}
			backlog, err := b.open(t, x.destination).Backlog(t.Context())
			require.NoError(t, err)
			require.EqualValues(t, x.browsers, b.browsers.Load(), x)
			require.Len(t, backlog.Left, x.browsers, x)
			require.NotEmpty(t, backlog.Unchecked, x)
		})
	}
}

func TestPrefetchFitsTheTransfer(t *testing.T) {
	for _, x := range []struct {
		hello             string
		slowTarget        bool
		maxPrefetch, want int
	}{
		{batonHello, false, 0, 2 * stompBatch},
		{batonHello, false, 3, 3},
		{batonHello, true, 0, 2 * smallBatch},
		{activeMQHello, false, 0, 2 * smallBatch},
	} {
		memnet.Test(t, func(t *testing.T) {
			b := &fixedSource{hello: x.hello}
			source := b.open(t, "")
			source.SlowTarget, source.MaxPrefetch = x.slowTarget, x.maxPrefetch
			receive(t, source, 0)
			require.EqualValues(t, x.want, b.prefetch.Load(), x)
		})
	}
}

func TestCopyIsStoredWhenEveryTargetHasConfirmedIt(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		source := (&fixedSource{messages: []string{"message-id:a\n\na", "message-id:b\n\nb"}}).open(t, "")
		target := &STOMPTarget{Destination: "/queue/q"}
		for _, b := range []*fakeActiveMQ{{}, {oversized: "b"}} {
			c, err := client.New(client.Config{Addresses: []string{listen(t, b.serveSTOMP)}, Dial: memnet.For(t).Dial})
			require.NoError(t, err)
			defer c.Close()
			target.Clients = append(target.Clients, c)
		}
		confirmed, err := target.Store(t.Context(), receive(t, source, 2))
		require.ErrorContains(t, err, "cannot forward message b")
		require.Equal(t, 1, confirmed)
	})
}

func TestBatonReportsTheBacklogOfAPattern(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		b := &fixedSource{hello: batonHello, messages: []string{"\n" + `[{"place":"queue a.b","messages":7}]`}}
		backlog, err := b.open(t, "/queue/a.>").Backlog(t.Context())
		require.NoError(t, err)
		require.Equal(t, Backlog{Left: []adminapi.Backlog{{Place: "queue a.b", Messages: 7}}}, backlog)
	})
}
