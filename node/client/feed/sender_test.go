package feed

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/client"
	"baton/node/client/clienttest"
)

const queue = "/queue/q"

func startBroker(t *testing.T, cfg clienttest.Config) (*clienttest.Server, *client.Client) {
	cfg.Listener = memnet.Listen(t)
	broker, err := clienttest.New(cfg, nil)
	require.NoError(t, err)
	t.Cleanup(broker.Close)
	conn, err := client.Dial(t.Context(), client.Config{
		Addresses: []string{broker.Addr()}, Dial: memnet.For(t).Dial, Shovel: true, HeartBeat: -1, Timeout: time.Second,
	})
	require.NoError(t, err)
	t.Cleanup(func() { conn.Close() })
	return broker, conn
}

// forEachMode runs a test with batches and with a window.
func forEachMode(t *testing.T, test func(*testing.T, *clienttest.Server, *Sender)) {
	for _, window := range []int{0, 10} {
		memnet.Run(t, fmt.Sprint("window ", window), func(t *testing.T) {
			broker, conn := startBroker(t, clienttest.Config{})
			test(t, broker, NewSender(conn, Config{To: queue, Window: window, Timeout: time.Minute}))
		})
	}
}

// sendAround sends a message, calls between when the broker has stored it, and then sends another one.
func sendAround(ctx context.Context, s *Sender, between func()) error {
	return s.Send(ctx, func(yield func([]byte, error) bool) {
		if yield([]byte("first"), nil) {
			synctest.Wait()
			between()
			yield([]byte("second"), nil)
		}
	})
}

func TestSendWaitsForAllConfirmations(t *testing.T) {
	forEachMode(t, func(t *testing.T, broker *clienttest.Server, s *Sender) {
		const n = 2*batchMessagesMax + 1
		require.NoError(t, s.Load(t.Context(), strings.NewReader(strings.Repeat(`{"body":"x"}`+"\n", n))))
		require.Equal(t, n, s.Sent())
		require.Equal(t, n, broker.Depth(queue))
	})
}

func TestMessageIsSentWhenTheInputPauses(t *testing.T) {
	forEachMode(t, func(t *testing.T, broker *clienttest.Server, s *Sender) {
		depth := 0
		require.NoError(t, sendAround(t.Context(), s, func() { depth = broker.Depth(queue) }))
		require.Equal(t, 1, depth)
	})
}

func TestRefusalIsAnError(t *testing.T) {
	forEachMode(t, func(t *testing.T, broker *clienttest.Server, s *Sender) {
		err := sendAround(t.Context(), s, func() { broker.Refuse("the queue is full") })
		require.ErrorContains(t, err, "the queue is full")
		require.NotErrorIs(t, err, ErrUnconfirmed)
		require.Equal(t, 1, s.Sent())
	})
}

func TestInterruptedSendCountsTheStoredMessages(t *testing.T) {
	forEachMode(t, func(t *testing.T, broker *clienttest.Server, s *Sender) {
		ctx, cancel := context.WithCancel(t.Context())
		require.ErrorIs(t, sendAround(ctx, s, cancel), context.Canceled)
		require.Equal(t, 1, s.Sent())
		require.Equal(t, 1, broker.Depth(queue))
	})
}

func TestInterruptedSendWaitsForTheMessageInFlight(t *testing.T) {
	forEachMode(t, func(t *testing.T, broker *clienttest.Server, s *Sender) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		require.ErrorIs(t, sendAround(ctx, s, func() { broker.Mute(true) }), client.ErrInDoubt)
		require.Equal(t, time.Second+receiptGrace, time.Since(began))
	})
}

func TestTimeoutNamesItsCause(t *testing.T) {
	forEachMode(t, func(t *testing.T, broker *clienttest.Server, s *Sender) {
		s.cfg.Timeout = 2 * time.Second
		require.ErrorIs(t, sendAround(t.Context(), s, func() { broker.Mute(true) }), ErrUnconfirmed)
		require.Equal(t, 1, s.Sent())
	})
}

func TestWindowLetsMessagesPassAnUnconfirmedOne(t *testing.T) {
	forEachMode(t, func(t *testing.T, broker *clienttest.Server, s *Sender) {
		s.cfg.Timeout = 0
		broker.Mute(true)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		err := sendAround(ctx, s, func() {})
		require.ErrorIs(t, err, client.ErrInDoubt)
		require.NotErrorIs(t, err, ErrUnconfirmed, "there is no timeout")
		require.Equal(t, s.cfg.Window > 0, broker.Depth(queue) == 2)
	})
}

func TestLoadStopsAtTheFirstBadLine(t *testing.T) {
	const good = `{"body":"x"}` + "\n"
	for reason, rest := range map[string]func() io.Reader{
		"invalid":  func() io.Reader { return strings.NewReader("{invalid\n" + good) },
		"bad disk": func() io.Reader { return iotest.ErrReader(errors.New("bad disk")) },
	} {
		forEachMode(t, func(t *testing.T, broker *clienttest.Server, s *Sender) {
			err := s.Load(t.Context(), io.MultiReader(strings.NewReader(good+" \n"+good), rest()))
			require.ErrorContains(t, err, "cannot load line 4 (2 sent before it)")
			require.ErrorContains(t, err, reason)
			require.Equal(t, 2, broker.Depth(queue))
		})
	}
}

func TestLoadKeepsJMSTypesOrFails(t *testing.T) {
	const lines = `{"body":"plain"}` + "\n" + `{"headers":{"n":"1"},"property_types":{"n":"int"},"body":"typed"}` + "\n"
	for isPlain, stored := range map[bool]int{false: 2, true: 1} {
		memnet.Test(t, func(t *testing.T) {
			broker, conn := startBroker(t, clienttest.Config{Plain: isPlain})
			progress := 0
			s := NewSender(conn, Config{To: queue, Progress: func(sent int) { progress = sent }})
			err := s.Load(t.Context(), strings.NewReader(lines))
			require.Equal(t, isPlain, err != nil, err)
			require.Equal(t, stored, broker.Depth(queue))
			require.Equal(t, stored, progress)
		})
	}
}
