package ledger_test

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/ledger"
)

// replayHistory applies a history of one ordered producer. "s" sends the next message. "r2", "x2"
// and "d2" mark message 2 as confirmed, refused or in doubt. "a2" confirms its ACK. "g2" delivers
// it, with these suffixes: "!" redelivered, "/3" on connection 3, "=b" with message ID b, "~"
// corrupt.
func replayHistory(t *testing.T, l *ledger.Ledger, history string) ledger.Summary {
	p := l.AddProducer("orders", true)
	for w := range strings.FieldsSeq(history) {
		if w == "s" {
			l.Sent(p)
			continue
		}
		verb, rest := w[0], w[1:]
		d := ledger.Delivery{MessageID: "a", Connection: 1}
		if i := strings.IndexAny(rest, "!/=~"); i >= 0 {
			for marks := rest[i:]; marks != ""; {
				switch marks[0] {
				case '!':
					d.Redelivered, marks = true, marks[1:]
				case '~':
					d.Corrupt, marks = true, marks[1:]
				case '/':
					d.Connection = int(marks[1] - '0')
					marks = marks[2:]
				case '=':
					d.MessageID, marks = marks[1:2], marks[2:]
				}
			}
			rest = rest[:i]
		}
		n, err := strconv.ParseUint(rest, 10, 64)
		require.NoError(t, err)
		k := ledger.Key{Producer: p, Seq: n}
		switch verb {
		case 'r':
			l.Confirmed(k)
		case 'x':
			l.Refused(k)
		case 'd':
			l.InDoubt(k)
		case 'g':
			l.Received(k, d)
		case 'a':
			l.Acked(k)
		}
	}
	return l.Summary()
}

func TestLedgerClassifiesHistories(t *testing.T) {
	for _, c := range []struct {
		name, history string
		want          ledger.Summary
		violations    []string
	}{
		{
			"all messages are delivered and acknowledged",
			"s r1 g1 a1 s g2 r2 a2",
			ledger.Summary{Sent: 2, Confirmed: 2, Received: 2, Acked: 2},
			nil,
		},
		{
			"confirmed message is lost",
			"s r1 s r2 g2 a2",
			ledger.Summary{Sent: 2, Confirmed: 2, Received: 1, Acked: 1, Outstanding: 1, Unresolved: 1},
			[]string{"1 lost"},
		},
		{
			"one of three confirmed messages is lost",
			"s r1 s r2 s r3 g1 g3",
			ledger.Summary{Sent: 3, Confirmed: 3, Received: 2, Outstanding: 1, Unresolved: 1},
			[]string{"1 lost"},
		},
		{
			"delivered message was never sent",
			"s r1 g1 g2",
			ledger.Summary{Sent: 1, Confirmed: 1, Received: 1, Phantom: 1},
			[]string{"1 never sent"},
		},
		{"in-doubt message is not delivered", "s d1", ledger.Summary{Sent: 1, InDoubt: 1}, nil},
		{"in-doubt message is delivered", "s d1 g1", ledger.Summary{
			Sent:      1,
			InDoubt:   1,
			Received:  1,
			Recovered: 1,
		}, nil},
		{"message is delivered before its send fails", "s g1 d1", ledger.Summary{
			Sent:      1,
			InDoubt:   1,
			Received:  1,
			Recovered: 1,
		}, nil},
		{"rejected message is delivered", "s x1 g1", ledger.Summary{
			Sent:      1,
			Refused:   1,
			Received:  1,
			Recovered: 1,
		}, nil},
		{"redelivered after a failover", "s r1 g1 g1/2", ledger.Summary{
			Sent:        1,
			Confirmed:   1,
			Received:    1,
			Redelivered: 1,
		}, nil},
		{"message is redelivered twice", "s r1 g1 g1/2 g1!/2", ledger.Summary{
			Sent:        1,
			Confirmed:   1,
			Received:    1,
			Redelivered: 2,
		}, nil},
		{"redelivery has the redelivered flag", "s r1 g1 g1!", ledger.Summary{
			Sent:        1,
			Confirmed:   1,
			Received:    1,
			Redelivered: 1,
		}, nil},
		{
			"duplicate delivery on one connection",
			"s r1 g1 g1",
			ledger.Summary{Sent: 1, Confirmed: 1, Received: 1, Duplicates: 1},
			[]string{"1 duplicated"},
		},
		{
			"duplicate delivery after a reconnect",
			"s r1 g1 g1/2 g1/2",
			ledger.Summary{Sent: 1, Confirmed: 1, Received: 1, Redelivered: 1, Duplicates: 1},
			[]string{"1 duplicated"},
		},
		{
			"redelivery after a confirmed ACK",
			"s r1 g1 a1 g1!/2",
			ledger.Summary{Sent: 1, Confirmed: 1, Received: 1, Acked: 1, Duplicates: 1},
			[]string{"1 duplicated"},
		},
		{
			"message is stored twice",
			"s r1 g1 g1=b!/2",
			ledger.Summary{Sent: 1, Confirmed: 1, Received: 1, Duplicates: 1},
			[]string{"1 duplicated"},
		},
		{
			"messages are delivered out of order",
			"s r1 s r2 g2 g1",
			ledger.Summary{Sent: 2, Confirmed: 2, Received: 2, OutOfOrder: 1},
			[]string{"1 out of order"},
		},
		{
			"message is delivered out of order before its receipt",
			"s s r2 g2 g1 r1",
			ledger.Summary{Sent: 2, Confirmed: 2, Received: 2, OutOfOrder: 1},
			[]string{"1 out of order"},
		},
		{
			"in-doubt message may arrive out of order",
			"s s r2 g2 g1 d1",
			ledger.Summary{Sent: 2, Confirmed: 1, InDoubt: 1, Received: 2, Recovered: 1},
			nil,
		},
		{
			"a redelivery is not out of order",
			"s r1 s r2 g1 g2 g1!/2",
			ledger.Summary{Sent: 2, Confirmed: 2, Received: 2, Redelivered: 1},
			nil,
		},
		{"message body is corrupt", "s r1 g1~", ledger.Summary{
			Sent:      1,
			Confirmed: 1,
			Received:  1,
			Corrupt:   1,
		}, []string{"1 corrupt"}},
		{"repeated ACK is counted once", "s r1 g1 a1 a1", ledger.Summary{Sent: 1, Confirmed: 1, Received: 1, Acked: 1}, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := replayHistory(t, &ledger.Ledger{}, c.history)
			require.Equal(t, c.want, got)
			require.Equal(t, c.violations, got.Violations(true))
		})
	}
}

func TestUndeliveredMessageCountsAsLostOnlyAfterDrain(t *testing.T) {
	l := &ledger.Ledger{}
	s := replayHistory(t, l, "s r1 s r2 s r3 g2")
	require.Empty(t, s.Violations(false))
	require.Equal(t, []string{"2 lost"}, s.Violations(true))
	require.Equal(t, []ledger.Key{{Seq: 1}, {Seq: 3}}, l.Missing(10))
	require.Len(t, l.Missing(1), 1)
}

func TestOrderIsCheckedOnlyWithOneConsumer(t *testing.T) {
	l := &ledger.Ledger{}
	p := l.AddProducer("orders", false)
	a, b := l.Sent(p), l.Sent(p)
	l.Confirmed(a)
	l.Confirmed(b)
	l.Received(b, ledger.Delivery{})
	l.Received(a, ledger.Delivery{})
	require.Zero(t, l.Summary().OutOfOrder)
}

func TestRecordingSecondSendOutcomePanics(t *testing.T) {
	l := &ledger.Ledger{}
	k := l.Sent(l.AddProducer("orders", true))
	l.Confirmed(k)
	require.Panics(t, func() { l.InDoubt(k) })
	require.Panics(t, func() { l.Confirmed(ledger.Key{Producer: 5, Seq: 1}) })
}

// A random valid history has no violation; with one confirmed delivery taken
// out it has exactly one message lost.
func TestRandomHistories(t *testing.T) {
	seed := batontest.Seed(t)
	r := rand.New(rand.NewPCG(seed, 0))
	for range 200 {
		l, n := &ledger.Ledger{}, 1+r.IntN(200)
		p := l.AddProducer("orders", true)
		skip, skipped := r.IntN(n), uint64(0)
		conn := 1
		for i := range n {
			k := l.Sent(p)
			doubt := r.IntN(10) == 0
			if doubt {
				l.InDoubt(k)
			} else {
				l.Confirmed(k)
			}
			if i == skip {
				if !doubt {
					skipped = 1
				}
				continue
			}
			id := fmt.Sprint(i)
			l.Received(k, ledger.Delivery{MessageID: id, Connection: conn})
			if r.IntN(10) == 0 {
				conn++
				l.Received(k, ledger.Delivery{MessageID: id, Connection: conn, Redelivered: true})
			}
			l.Acked(k)
		}
		s := l.Summary()
		require.Equal(t, skipped, s.Outstanding)
		require.Empty(t, s.Violations(false))
		require.Equal(t, uint64(n-1), s.Received)
	}
}

func TestParseKey(t *testing.T) {
	k := ledger.Key{Producer: 3, Seq: 1042}
	got, err := ledger.ParseKey(k.String())
	require.NoError(t, err)
	require.Equal(t, k, got)
	for _, s := range []string{"", "3", "3-", "-1-2", "3-0", "03-1", "3-1x", " 3-1", "3--1"} {
		_, err := ledger.ParseKey(s)
		require.Error(t, err, s)
	}
}

func FuzzParseKey(f *testing.F) {
	f.Add("3-1042")
	f.Fuzz(func(t *testing.T, s string) {
		if k, err := ledger.ParseKey(s); err == nil {
			require.Equal(t, s, k.String())
		}
	})
}
