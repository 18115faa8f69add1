package load_test

import (
	"bytes"
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/load"
	"baton/node/client/clienttest"
)

// waitTimeout limits every wait. It is generous because the machine may be busy.
const waitTimeout = time.Minute

func listen(t *testing.T, addr string) net.Listener {
	ln, err := net.Listen("tcp", addr)
	require.NoError(t, err)
	return ln
}

func serve(t *testing.T, ln net.Listener, journal *bytes.Buffer, again bool) *clienttest.Server {
	cfg := clienttest.Config{Listener: ln}
	var s *clienttest.Server
	var err error
	if journal != nil {
		cfg.Journal = journal
	}
	if again {
		s, err = clienttest.New(cfg, bytes.NewReader(journal.Bytes()))
	} else {
		s, err = clienttest.New(cfg, nil)
	}
	require.NoError(t, err)
	t.Cleanup(s.Close)
	return s
}

func start(t *testing.T, cfg load.Config) *load.Load {
	l, err := load.Start(cfg)
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	return l
}

func timeoutContext(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	t.Cleanup(cancel)
	return ctx
}

func waitReceived(t *testing.T, l *load.Load, n uint64) {
	t.Helper()
	require.Eventually(t, func() bool {
		return l.Summary().Received >= n
	}, waitTimeout, 5*time.Millisecond, "%+v", l.Summary())
}

func TestLoadDeliversEveryMessage(t *testing.T) {
	t.Parallel()
	s := serve(t, listen(t, "127.0.0.1:0"), nil, false)
	var receipts atomic.Int64
	l := start(t, load.Config{
		Addresses: []string{s.Addr()},
		Rate:      2000,
		Queues:    []string{"a", "b"},
		Consumers: 3,
		OnReceipt: func(connected, at time.Time) {
			if at.After(connected) {
				receipts.Add(1)
			}
		},
	})
	waitReceived(t, l, 500)
	require.Eventually(t, func() bool { return l.Rates().Sent > 0 }, waitTimeout, 10*time.Millisecond)
	require.NoError(t, l.Drain(timeoutContext(t, waitTimeout)))
	sum := l.Summary()
	require.Empty(t, sum.Violations(true))
	require.Equal(t, sum.Sent, sum.Confirmed)
	require.Equal(t, sum.Sent, sum.Received)
	require.Equal(t, int64(sum.Confirmed), receipts.Load())
	require.Eventually(t, func() bool {
		return s.Depth("/queue/a")+s.Depth("/queue/b") == 0
	}, waitTimeout, time.Millisecond, "acked")
	r := l.Rates()
	require.Greater(t, r.SendP50, time.Duration(0))
	require.GreaterOrEqual(t, r.SendP99, r.SendP50)
	require.Greater(t, r.GapMax, time.Duration(0))
}

func TestFailoverLosesNothing(t *testing.T) {
	t.Parallel()
	journal := &bytes.Buffer{}
	first := listen(t, "127.0.0.1:0")
	second := batontest.ReserveAddress(t)
	a := serve(t, first, journal, false)
	l := start(t, load.Config{Addresses: []string{a.Addr(), second}, Rate: 1000})
	waitReceived(t, l, 200)
	a.Close()
	n := l.Summary().Received
	b := serve(t, listen(t, second), journal, true)
	waitReceived(t, l, n+200)
	require.NoError(t, l.Drain(timeoutContext(t, waitTimeout)))
	sum := l.Summary()
	require.Empty(t, sum.Violations(true), "%+v", sum)
	require.Zero(t, sum.InDoubt, "what was in doubt was sent again")
	require.LessOrEqual(t, sum.Resent, uint64(4), "one per producer at most")
	require.Equal(t, sum.Confirmed, sum.Received)
	require.Eventually(t, func() bool {
		return b.Depth("/queue/demo.orders") == 0
	}, waitTimeout, time.Millisecond, "acked")
}

// A producer resends an in-doubt message, and the broker stores it once.
func TestResentMessageIsDeduplicated(t *testing.T) {
	t.Parallel()
	journal := &bytes.Buffer{}
	first := listen(t, "127.0.0.1:0")
	second := batontest.ReserveAddress(t)
	a := serve(t, first, journal, false)
	l := start(t, load.Config{Addresses: []string{a.Addr(), second}, Rate: 1000})
	waitReceived(t, l, 20)
	a.Mute(true) // keep storing, but send no receipts
	n := a.Stats().Enqueued
	require.Eventually(t, func() bool { return a.Stats().Enqueued > n }, waitTimeout, time.Millisecond)
	a.Close()
	b := serve(t, listen(t, second), journal, true)
	waitReceived(t, l, l.Summary().Received+50)
	require.NoError(t, l.Drain(timeoutContext(t, waitTimeout)))
	sum := l.Summary()
	require.Empty(t, sum.Violations(true), "%+v", sum)
	require.Positive(t, sum.Resent)
	require.Positive(t, b.Stats().Duplicates)
	require.Equal(t, sum.Sent, sum.Received)
}

// The ledger must detect a broker that loses confirmed messages.
func TestLoadDetectsMessageLoss(t *testing.T) {
	t.Parallel()
	first := listen(t, "127.0.0.1:0")
	second := batontest.ReserveAddress(t)
	a := serve(t, first, nil, false)
	l := start(t, load.Config{Addresses: []string{a.Addr(), second}, Rate: 1000, Prefetch: 1})
	waitReceived(t, l, 50)
	a.PauseDelivery(true) // stores and confirms, delivers nothing
	// Wait for more outstanding messages than can be in flight.
	require.Eventually(t, func() bool { return l.Summary().Outstanding > 50 }, waitTimeout, time.Millisecond)
	a.Close()
	serve(t, listen(t, second), nil, false) // the new broker starts empty
	require.ErrorIs(t, l.Drain(timeoutContext(t, time.Second)), context.DeadlineExceeded)
	sum := l.Summary()
	require.Greater(t, sum.Outstanding, uint64(10))
	require.NotEmpty(t, sum.Violations(true))
	require.Empty(t, sum.Violations(false))
	require.Len(t, l.Missing(5), 5)
}

func TestLoadCountsRefusedSends(t *testing.T) {
	t.Parallel()
	s := serve(t, listen(t, "127.0.0.1:0"), nil, false)
	s.Refuse("no quorum")
	l := start(t, load.Config{Addresses: []string{s.Addr()}})
	require.Zero(t, l.Rate())
	l.SetRate(500)
	require.Eventually(t, func() bool { return l.Summary().Refused > 10 }, waitTimeout, time.Millisecond)
	s.Refuse("")
	waitReceived(t, l, 10)
	l.SetRate(0)
	require.NoError(t, l.Drain(timeoutContext(t, waitTimeout)))
	sum := l.Summary()
	require.Equal(t, sum.Sent, sum.Confirmed+sum.Refused)
	require.Empty(t, sum.Violations(true))
}

func TestDrainTimesOutWithoutBroker(t *testing.T) {
	t.Parallel()
	s := serve(t, listen(t, "127.0.0.1:0"), nil, false)
	s.PauseDelivery(true) // before the first send, so that no outstanding message can still arrive
	l := start(t, load.Config{Addresses: []string{s.Addr()}, Rate: 500})
	require.Eventually(t, func() bool { return l.Summary().Outstanding > 0 }, waitTimeout, time.Millisecond)
	s.Close()
	require.ErrorIs(t, l.Drain(timeoutContext(t, 400*time.Millisecond)), context.DeadlineExceeded, "nobody serves")
}

func TestConfigValidation(t *testing.T) {
	for name, c := range map[string]load.Config{
		"missing address":             {},
		"invalid address":             {Addresses: []string{"x"}},
		"negative rate":               {Addresses: []string{"a:1"}, Rate: -1},
		"invalid queue name":          {Addresses: []string{"a:1"}, Queues: []string{"a/b"}},
		"body exceeds the size limit": {Addresses: []string{"a:1"}, BodySize: 1 << 30},
		"fewer consumers than queues": {Addresses: []string{"a:1"}, Queues: []string{"a", "b"}, Consumers: 1},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := load.Start(c)
			require.Error(t, err)
		})
	}
}
