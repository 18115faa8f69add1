package broker_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/destination"
	"baton/node/broker/policy"
)

// A consumer acks and nacks in random order, directly and in overlapping transactions. The results
// match a model, and the next consumer gets the remaining messages in order.
func TestAcksAndNacksInRandomOrder(t *testing.T) {
	seed := batontest.Seed(t)
	composite, err := destination.Append(nil, "/queue/x.a,/queue/x.b")
	require.NoError(t, err)
	for name, from := range map[string][]destination.Destination{
		"one queue":             queueNamed("x.a"),
		"several queues":        composite,
		"wildcard subscription": pattern("x.*"),
	} {
		for _, mode := range []broker.Mode{broker.Cumulative, broker.Individual} {
			t.Run(fmt.Sprintf("%s, ack mode=%d", name, mode), func(t *testing.T) {
				for i := range uint64(40 / batontest.Stride(5)) {
					synctest.Test(t, func(t *testing.T) {
						s := &settler{t: t, rng: rand.New(rand.NewPCG(seed, i)), log: brokertest.NewLog(), mode: mode}
						b := s.log.Broker(t, with(func(p *policy.Policy) {
							p.Redelivery.Delay, p.Redelivery.Max = 0, -1
						}))
						s.c = attach(t, b)
						s.sub = s.c.listen(t, broker.SubscribeOptions{From: from, Mode: mode, Prefetch: 30})
						for range 150 {
							s.step()
						}
						s.leave(b)
						b.Close()
					})
				}
			})
		}
	}
}

type settler struct {
	t    *testing.T
	rng  *rand.Rand
	log  *brokertest.Log
	c    *consumer
	sub  *broker.Subscription
	mode broker.Mode

	sent int
	seen []seen // deliveries in connection order
	open [4]bool
	past []string // history of operations, for failure messages
}

// seen is a delivery. tx is the transaction that has settled it, if any.
type seen struct {
	queue, body  string
	tag          uint64
	tx           int
	nacked, over bool
}

func (s *settler) step() {
	t, tx := s.t, s.rng.IntN(len(s.open))
	name := strconv.Itoa(tx)
	s.past = append(s.past, "")
	done := &s.past[len(s.past)-1]
	switch n := s.rng.IntN(20); {
	case n < 6:
		s.sent++
		s.c.publish(t, []string{"x.a", "x.b"}[s.rng.IntN(2)], s.sent, s.sent)
	case n < 9 && tx > 0 && !s.open[tx]:
		*done = "BEGIN " + name
		require.NoError(t, s.c.sess.Begin(name, ""))
		s.open[tx] = true
	case n < 9 && tx > 0:
		commit := s.rng.IntN(2) == 0
		*done = fmt.Sprint("end ", name, " commit ", commit)
		if commit {
			require.NoError(t, s.c.sess.Commit(name, ""), "%q", s.past)
		} else {
			require.NoError(t, s.c.sess.Rollback(name, ""))
		}
		s.end(tx, commit)
	case len(s.seen) > 0 && (tx == 0 || s.open[tx]):
		*done = s.settle(max(len(s.seen)-1-s.rng.IntN(8), 0), tx, s.rng.IntN(5) == 0)
	}
	require.NoError(t, s.c.sess.Flush())
	s.look()
}

// look records the new deliveries.
func (s *settler) look() {
	synctest.Wait()
	for _, d := range s.c.next(s.t, s.c.count()) {
		s.seen = append(s.seen, seen{queue: d.Destination, body: string(d.Message.Body), tag: d.Tag})
	}
}

func (s *settler) settle(i, tx int, nack bool) string {
	x := &s.seen[i]
	ref := broker.Ref{Tag: x.tag}
	name, do := "", s.c.sess.Ack
	if tx > 0 {
		name = strconv.Itoa(tx)
	}
	if nack {
		do = s.c.sess.Nack
	}
	err := do(s.sub, ref, name, "")
	what := fmt.Sprintf("settle %s (%v) nack %v in %q: %v", x.body, ref, nack, name, err)
	covers := func(y *seen) bool { return !y.over && (y.tx == 0 || tx == 0 && !nack && !y.nacked) }
	if !covers(x) && (x.over || tx == 0 || x.tx != tx || x.nacked != nack) {
		require.ErrorIs(s.t, err, broker.ErrUnknownMessage, "%q %s", s.past, what)
		return what
	}
	require.NoError(s.t, err, "%q %s", s.past, what)
	from := i
	if s.mode == broker.Cumulative {
		from = 0
	}
	for j := from; j <= i; j++ {
		if y := &s.seen[j]; covers(y) {
			y.tx, y.nacked, y.over = tx, nack, tx == 0
		}
	}
	return what
}

func (s *settler) end(tx int, commit bool) {
	s.open[tx] = false
	for i := range s.seen {
		if x := &s.seen[i]; x.tx == tx && !x.over {
			x.over = commit
			if !commit {
				x.tx, x.nacked = 0, false
			}
		}
	}
}

// leave ends the consumer and checks the deliveries to later consumers.
func (s *settler) leave(b *broker.Broker) {
	require.NoError(s.t, s.c.sess.Close(false))
	s.look()
	left := map[string]map[int]bool{} // keyed by the destination that deliveries report
	for _, x := range s.seen {
		n, err := strconv.Atoi(x.body)
		require.NoError(s.t, err)
		if left[x.queue] == nil {
			left[x.queue] = map[int]bool{}
		}
		left[x.queue][n] = true
		if x.over && !x.nacked {
			delete(left[x.queue], n)
		}
	}
	for _, name := range []string{"x.a", "x.b"} {
		next := attach(s.t, b)
		next.subscribe(s.t, name, broker.Individual, 1000)
		synctest.Wait()
		var got []int
		for _, d := range next.next(s.t, next.count()) {
			n, err := strconv.Atoi(string(d.Message.Body))
			require.NoError(s.t, err)
			if d.Redelivered {
				got = append(got, n)
			}
		}
		want := left["/queue/"+name]
		if name == "x.a" && want == nil {
			want = left[""] // deliveries from a single queue have no destination
		}
		require.Equal(s.t, slices.Sorted(maps.Keys(want)), got, "%s: %q", name, s.past)
	}
}

// A transaction may acknowledge messages in any order, and more than once.
func TestAcksInATransactionInAnyOrder(t *testing.T) {
	for _, mode := range []broker.Mode{broker.Cumulative, broker.Individual} {
		for _, commit := range []bool{true, false} {
			t.Run(fmt.Sprintf("ack mode=%d, commit=%v", mode, commit), func(t *testing.T) {
				log := brokertest.NewLog()
				b := log.Broker(t)
				c := attach(t, b)
				c.publish(t, "q", 1, 5)
				sub := c.subscribe(t, "q", mode, 10)
				got := c.next(t, 5)
				require.NoError(t, c.sess.Begin("t", ""))
				for _, i := range []int{4, 2, 0, 1, 3, 3} {
					require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: got[i].Tag}, "t", ""))
				}
				if commit {
					require.NoError(t, c.sess.Commit("t", ""))
					eventually(t, "all are acknowledged", func() bool { return log.Depth("q") == 0 })
					return
				}
				require.NoError(t, c.sess.Rollback("t", ""))
				require.NoError(t, c.sess.Close(false))
				c = attach(t, b)
				c.subscribe(t, "q", mode, 10)
				for i, d := range c.next(t, 5) {
					require.Equal(t, strconv.Itoa(i+1), string(d.Message.Body))
				}
			})
		}
	}
}
