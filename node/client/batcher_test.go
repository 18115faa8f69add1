package client_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/batontest/memnet"
	"baton/node/client"
	"baton/node/protocol/stomp"
)

// A batchBroker stores each deduplication ID once, and supports transactions.
type batchBroker struct {
	features []string // headers that CONNECTED confirms
	refuses  string   // a SEND with this body is refused, and so is the COMMIT of its transaction
	// outcome, if not nil, decides the fate of a COMMIT or of a SEND outside a transaction. It returns whether the messages
	// are stored, and the response.
	outcome func(bodies []string) (stores bool, response string)

	mu     sync.Mutex
	stored []string
	ids    map[string]bool
	trips  []string // one element for each round trip: the number of messages, and "o" for an ordinary transaction
}

// The responses of a batchBroker, without their receipt-id.
const (
	receiptResponse = "RECEIPT\n"
	refusalResponse = "ERROR\nmessage:refused\n"
	doubtResponse   = "ERROR\nmessage:no quorum\nbaton-outcome:in-doubt\n"
	noResponse      = ""
	closeResponse   = "close" // ends the connection
)

func (b *batchBroker) serve(conn net.Conn) {
	defer conn.Close()
	frames := stomp.NewDecoder(conn, stomp.Limits{})
	var bodies, ids []string
	for {
		f, err := frames.Next()
		if err != nil {
			return
		}
		response := receiptResponse
		_, transacted := f.Lookup("transaction")
		switch f.Command {
		case stomp.CmdConnect, stomp.CmdStomp:
			io.WriteString(conn, "CONNECTED\nversion:1.2\n")
			for _, name := range b.features {
				fmt.Fprintf(conn, "%s:true\n", name)
			}
			io.WriteString(conn, "\n\x00")
			continue
		case stomp.CmdSend:
			bodies, ids = append(bodies, string(f.Body)), append(ids, strings.Clone(f.Get(client.DedupHeader)))
			if string(f.Body) == b.refuses {
				response = refusalResponse
			}
		}
		if f.Command == stomp.CmdCommit || f.Command == stomp.CmdSend && !transacted {
			response = b.commit(bodies, ids, transacted && f.Get(stomp.HeaderBatch) == "")
			bodies, ids = nil, nil
		}
		if response == closeResponse {
			return
		}
		if response != noResponse {
			fmt.Fprintf(conn, "%sreceipt-id:%s\n\n\x00", response, f.Get("receipt"))
		}
	}
}

func (b *batchBroker) commit(bodies, ids []string, isOrdinary bool) string {
	stores, response := true, receiptResponse
	if slices.Contains(bodies, b.refuses) {
		stores, response = false, refusalResponse
	} else if b.outcome != nil {
		stores, response = b.outcome(bodies)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	trip := fmt.Sprint(len(bodies))
	if isOrdinary {
		trip += "o"
	}
	b.trips = append(b.trips, trip)
	for i, id := range ids {
		if stores && (id == "" || !b.ids[id]) {
			b.ids[id] = true
			b.stored = append(b.stored, bodies[i])
		}
	}
	return response
}

// results returns the stored bodies, and the round trips with spaces between them.
func (b *batchBroker) results() (stored []string, trips string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.stored, strings.Join(b.trips, " ")
}

// start returns a client of the broker.
func (b *batchBroker) start(t *testing.T, onRetry func(error)) *client.Client {
	b.ids = map[string]bool{}
	ln := memnet.Listen(t)
	go func() {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			go b.serve(conn)
		}
	}()
	return connect(t, client.Config{Addresses: []string{ln.Addr().String()}, Dial: memnet.For(t).Dial, Shovel: true, OnRetry: onRetry})
}

// numbered returns the bodies 1 to n.
func numbered(n int) (bodies []string) {
	for i := range n {
		bodies = append(bodies, fmt.Sprint(i+1))
	}
	return bodies
}

// sendAll passes the bodies to a batcher, up to the first error.
func sendAll(t *testing.T, b *client.Batcher, bodies []string) error {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	var messages []client.Outgoing
	for _, body := range bodies {
		messages = append(messages, client.Outgoing{Body: []byte(body)})
	}
	for len(messages) > 0 {
		n, err := b.Send(ctx, messages)
		if err != nil {
			return err
		}
		messages = messages[n:]
	}
	return nil
}

// failsAt returns an outcome for the messages that start with a body. It applies once.
func failsAt(body string, stores bool, response string) func([]string) (bool, string) {
	return func(bodies []string) (bool, string) {
		if bodies[0] != body {
			return true, receiptResponse
		}
		body = ""
		return stores, response
	}
}

func TestBatcherStoresAPrefixOfItsMessagesOnce(t *testing.T) {
	batches, shovel := []string{stomp.HeaderBatch}, []string{stomp.HeaderShovel}
	both := slices.Concat(batches, shovel)
	onlySingles := func(bodies []string) (bool, string) {
		if len(bodies) > 1 {
			return false, refusalResponse
		}
		return true, receiptResponse
	}
	slow := func([]string) (bool, string) {
		batontest.AdvanceClock(2 * time.Second)
		return true, receiptResponse
	}
	for name, x := range map[string]struct {
		broker                *batchBroker
		ordinaryMax, messages int
		trips                 string
		retries               int
		stored                int // fewer than messages if the batcher fails
	}{
		"batches grow":       {&batchBroker{features: batches}, 0, 15, "1 2 4 8", 0, 15},
		"slow batches stay":  {&batchBroker{features: batches, outcome: slow}, 0, 3, "1 1 1", 0, 3},
		"another broker":     {&batchBroker{}, 4, 3, "1 1 1", 0, 3},
		"small transactions": {&batchBroker{features: both}, 4, 12, "4o 8", 0, 12},
		"no shovel":          {&batchBroker{features: batches}, 4, 4, "4", 0, 4},
		"a refused message":  {&batchBroker{features: batches, refuses: "7"}, 0, 15, "1 2 4 3 3 1", 0, 6},
		"a refused commit":   {&batchBroker{features: batches, outcome: failsAt("4", false, refusalResponse)}, 0, 9, "1 2 4 2 2 2", 0, 9},
		"a full queue":       {&batchBroker{features: both, outcome: onlySingles}, 4, 4, "4o 1 1 1 1", 0, 4},
		"stored in doubt":    {&batchBroker{features: batches, outcome: failsAt("4", true, doubtResponse)}, 0, 7, "1 2 4 2 2", 1, 7},
		"lost in doubt":      {&batchBroker{features: batches, outcome: failsAt("4", false, doubtResponse)}, 0, 7, "1 2 4 2 2", 1, 7},
		"a lost connection":  {&batchBroker{features: batches, outcome: failsAt("4", true, closeResponse)}, 0, 7, "1 2 4 2 2", 1, 7},
		"single in doubt":    {&batchBroker{features: batches, outcome: failsAt("1", true, doubtResponse)}, 0, 3, "1 1 2", 1, 3},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			retries := 0
			b := &client.Batcher{Client: x.broker.start(t, func(error) { retries++ }), Destination: "q", OrdinaryMax: x.ordinaryMax}
			err := sendAll(t, b, numbered(x.messages))
			if x.stored == x.messages {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, fmt.Sprintf("sending message %d to q failed", x.stored+1))
				require.NotContains(t, err.Error(), "in doubt")
			}
			stored, trips := x.broker.results()
			require.Equal(t, numbered(x.stored), stored)
			require.Equal(t, x.stored, b.Sent())
			require.Equal(t, x.trips, trips)
			require.Equal(t, x.retries, retries)
		})
	}
}

func TestBatcherNamesTheMessagesInDoubt(t *testing.T) {
	memnet.Run(t, "a commit has no response", func(t *testing.T) {
		broker := &batchBroker{features: []string{stomp.HeaderBatch}, outcome: failsAt("4", true, noResponse)}
		b := &client.Batcher{Client: broker.start(t, func(error) { t.Error("the batcher retries after its context has ended") })}
		require.ErrorContains(t, sendAll(t, b, numbered(9)), "(messages 4 to 7 are in doubt)")
		require.Equal(t, 3, b.Sent())
	})
	memnet.Run(t, "the repetition is refused", func(t *testing.T) {
		responses := []string{doubtResponse, receiptResponse, refusalResponse, refusalResponse}
		broker := &batchBroker{features: []string{stomp.HeaderBatch}, outcome: func([]string) (bool, string) {
			response := responses[0]
			responses = responses[1:]
			return response != refusalResponse, response
		}}
		b := &client.Batcher{Client: broker.start(t, nil), OrdinaryMax: 2}
		require.ErrorContains(t, sendAll(t, b, numbered(4)), "(messages 2 to 2 are in doubt)")
	})
}

// After a failover, the leader can be one that would ignore the header.
func TestBatcherSendsNoRestoreThatTheBrokerWouldRoute(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		broker := &batchBroker{features: []string{stomp.HeaderBatch, stomp.HeaderShovel}}
		b := &client.Batcher{Client: broker.start(t, nil), OrdinaryMax: 3}
		messages := []client.Outgoing{{Body: []byte("1")}, {Headers: map[string]string{stomp.HeaderRestore: "c"}}, {Body: []byte("3")}}
		var err error
		for err == nil && b.Sent() < len(messages) {
			_, err = b.Send(t.Context(), messages[b.Sent():])
		}
		require.ErrorIs(t, err, client.ErrNoRestore)
		stored, _ := broker.results()
		require.Equal(t, []string{"1"}, stored)
	})
}

func TestBatcherLimitsTheBytesOfABatch(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		broker := &batchBroker{features: []string{stomp.HeaderBatch}}
		third := strings.Repeat("x", client.BatchBytesMax/3)
		bodies := []string{"1", "2", third + third, third, third, third + third + third, "7"}
		require.NoError(t, sendAll(t, &client.Batcher{Client: broker.start(t, nil)}, bodies))
		_, trips := broker.results()
		require.Equal(t, "1 1 1 2 1 1", trips)
	})
}

// A tunnel accepts a whole batch at once, so only the receipt shows the speed of the link.
func TestBatchesFitASlowTunnel(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const bytesPerSecond = 20_000
		broker := &batchBroker{features: []string{stomp.HeaderBatch}, outcome: func(bodies []string) (bool, string) {
			took := time.Duration(len(strings.Join(bodies, ""))) * time.Second / bytesPerSecond
			assert.Less(t, took, 5*time.Second)
			batontest.AdvanceClock(took)
			return true, receiptResponse
		}}
		bodies := slices.Concat(numbered(600), slices.Repeat([]string{strings.Repeat("x", 15_000)}, 20))
		require.NoError(t, sendAll(t, &client.Batcher{Client: broker.start(t, nil)}, bodies))
	})
}

func TestStreamReportsTheFateOfLaterMessages(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		broker := &batchBroker{refuses: "refused", outcome: failsAt("doubtful", true, doubtResponse)}
		stream := broker.start(t, nil).NewStream(10)
		for _, body := range []string{"a", "refused", "b", "doubtful", "refused", "c"} {
			require.NoError(t, stream.Send(t.Context(), "q", "", []byte(body), nil))
		}
		require.Regexp(t, `^sending message 2 to q failed: .*\(later messages: 2 stored, 1 in doubt\)$`, stream.Flush(t.Context()))
		require.Equal(t, 1, stream.Sent())
	})
}

func TestStreamResolvesEarlierMessagesBeforeItUsesANewConnection(t *testing.T) {
	for repetition, want := range map[string][]string{receiptResponse: {"a", "b"}, refusalResponse: nil} {
		memnet.Test(t, func(t *testing.T) {
			responses := []string{closeResponse, repetition, receiptResponse}
			broker := &batchBroker{outcome: func([]string) (bool, string) {
				response := responses[0]
				responses = responses[1:]
				return response == receiptResponse, response
			}}
			c := broker.start(t, nil)
			stream := c.NewStream(10)
			require.NoError(t, stream.Send(t.Context(), "q", "", []byte("a"), nil))
			synctest.Wait()
			require.NoError(t, c.Wait(t.Context()))
			err := errors.Join(stream.Send(t.Context(), "q", "", []byte("b"), nil), stream.Flush(t.Context()))
			require.Equal(t, want == nil, err != nil, err)
			stored, _ := broker.results()
			require.Equal(t, want, stored)
		})
	}
}

func TestClosedClientConfirmsNothing(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := new(batchBroker).start(t, nil)
		require.NoError(t, c.Close())
		require.ErrorIs(t, sendAll(t, &client.Batcher{Client: c}, numbered(2)), client.ErrClosed)
		require.ErrorIs(t, c.NewStream(10).Send(t.Context(), "q", "", nil, nil), client.ErrClosed)
	})
}
