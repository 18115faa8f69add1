package broker_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/store/record"
)

const (
	audienceMemory = 4 << 20
	audienceStep   = 50 * time.Millisecond
	// readerBacklogMax bounds the bytes that are sent to one reader and not yet acknowledged.
	readerBacklogMax = audienceMemory / 4
)

// A listener is a subscriber in TestRandomStalledSubscribersSpareReaders.
type listener struct {
	*consumer
	from     string
	isReader bool
	mayNack  bool
	period   int // steps between two acknowledgements of a stalled listener; 0 if it never acknowledges

	want    []string // IDs of the unacknowledged messages, in the order of their sends
	sizes   map[string]int
	backlog int // total size of want
	seen    int // number of messages at the start of want that were delivered at least once
}

// take settles the next delivery, and checks that first deliveries arrive in order and without a gap.
func (l *listener) take(t *testing.T, nack bool) {
	d := l.next(t, 1)[0]
	i := slices.Index(l.want, d.Message.ID)
	if d.Redelivered {
		require.True(t, i >= 0 && i < l.seen, "%s got an unexpected redelivery", l.from)
	} else {
		require.Equal(t, l.seen, i, "%s got a message out of order", l.from)
		l.seen++
	}
	if nack && !d.Redelivered {
		require.NoError(t, l.sess.Nack(d.Subscription, broker.Ref{Tag: d.Tag}, "", ""))
		return
	}
	require.NoError(t, l.sess.Ack(d.Subscription, broker.Ref{Tag: d.Tag}, "", ""))
	require.NoError(t, l.sess.Flush())
	l.want = slices.Delete(l.want, i, i+1)
	l.seen--
	l.backlog -= l.sizes[d.Message.ID]
}

// An audience is a broker with random readers and stalled subscribers.
type audience struct {
	t         *testing.T
	rng       *rand.Rand
	b         *broker.Broker
	listeners []*listener
	sent      int
}

func (a *audience) join(from string, isReader bool) *listener {
	l := &listener{
		consumer: attach(a.t, a.b),
		from:     from,
		isReader: isReader,
		sizes:    map[string]int{},
	}
	options := broker.SubscribeOptions{From: destinations(a.t, from), Mode: broker.Individual, Pending: -1}
	options.Prefetch = []int{1, 5, 1000}[a.rng.IntN(3)]
	options.ClientRedelivers = a.rng.IntN(3) == 0
	l.mayNack = isReader && !options.ClientRedelivers
	switch kind := a.rng.IntN(3); {
	case isReader:
	case kind == 0: // does not read its socket
		l.room = a.rng.IntN(20_000)
	case kind == 1:
		l.period = 20 + a.rng.IntN(40)
	}
	l.listen(a.t, options)
	a.listeners = append(a.listeners, l)
	return l
}

// send sends n messages to the destination of l, singly or in a transaction. It omits those that would overload a reader.
func (a *audience) send(l *listener, n, size int) {
	const overheadBytes = 500
	receivers := slices.DeleteFunc(slices.Clone(a.listeners), func(x *listener) bool { return x.from != l.from })
	tx := []string{"", "tx"}[a.rng.IntN(2)]
	require.NoError(a.t, l.sess.Begin("tx", ""))
	for range n {
		isOverloaded := func(x *listener) bool { return x.isReader && x.backlog+size+overheadBytes > readerBacklogMax }
		if slices.ContainsFunc(receivers, isOverloaded) {
			break
		}
		a.sent++
		m := record.Message{ID: fmt.Sprint(a.sent), Priority: 4, Body: make([]byte, size)}
		require.NoError(a.t, l.sess.Send(destinations(a.t, l.from), m, tx, ""))
		for _, x := range receivers {
			x.want = append(x.want, m.ID)
			x.sizes[m.ID] = size + overheadBytes
			x.backlog += size + overheadBytes
		}
	}
	require.NoError(a.t, l.sess.Commit("tx", ""))
	require.NoError(a.t, l.sess.Drain())
	synctest.Wait()
	require.LessOrEqual(a.t, a.b.Stats().MemoryBytes, int64(audienceMemory))
}

// addStalled adds a subscriber of a new topic, a shared topic or a temporary queue, and sends it a few messages.
func (a *audience) addStalled() {
	names := []string{
		fmt.Sprint("/topic/own.", a.sent),
		fmt.Sprint("/temp-queue/own.", a.sent),
		fmt.Sprint("/topic/shared.", a.rng.IntN(3)),
	}
	a.send(a.join(names[a.rng.IntN(len(names))], false), 5+a.rng.IntN(10), a.rng.IntN(8000))
}

// step lets each listener take its turn, and closes those that were disconnected.
func (a *audience) step(number int) {
	synctest.Sleep(audienceStep)
	a.listeners = slices.DeleteFunc(a.listeners, func(l *listener) bool {
		if len(l.evictions()) > 0 {
			require.False(a.t, l.isReader, "the reader of %s was disconnected: %s", l.from, l.evictions())
			a.finish(l)
			return true
		}
		hasTurn := l.isReader || (l.period > 0 && number%l.period == 0)
		if hasTurn && l.count() > 0 {
			l.take(a.t, l.mayNack && a.rng.IntN(10) == 0)
		}
		return false
	})
}

// finish lets a listener read everything. It must get all messages, or a prefix of them and an error.
func (a *audience) finish(l *listener) {
	l.mu.Lock()
	l.room = -1
	blocked := l.stalled
	l.mu.Unlock()
	for _, sub := range blocked {
		sub.Resume()
	}
	isDeleted := len(l.evictions()) > 0 && destinations(a.t, l.from)[0].Temporary()
	for synctest.Wait(); l.count() > 0 && !isDeleted; synctest.Wait() {
		l.take(a.t, false)
	}
	if l.isReader || len(l.evictions()) == 0 {
		require.Empty(a.t, l.want, "%s has missed messages; errors: %s", l.from, l.evictions())
	}
	require.NoError(a.t, l.sess.Close(false))
}

// Stalled subscribers keep filling the memory, while readers get bursts and large messages, and reject some.
func TestRandomStalledSubscribersSpareReaders(t *testing.T) {
	seed := batontest.Seed(t)
	for run := range uint64(40 / batontest.Stride(10)) {
		t.Run(fmt.Sprint(run), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := &audience{
					t:   t,
					rng: rand.New(rand.NewPCG(seed, run)),
					b:   brokertest.NewLog().Broker(t, withTopicMemory(audienceMemory)),
				}
				readers := []*listener{a.join("/topic/shared.0", true), a.join([]string{"/topic/r", "/temp-queue/r"}[run%2], true)}
				for number := range 300 {
					a.addStalled()
					if a.rng.IntN(20) == 0 {
						size := []int{10_000, 50_000, readerBacklogMax / 2}[a.rng.IntN(3)]
						a.send(readers[a.rng.IntN(len(readers))], 1+a.rng.IntN(60), size)
					}
					a.step(number)
				}
				require.Positive(t, a.b.Stats().DisconnectedSubscribers)
				synctest.Sleep(time.Minute) // ends the redelivery delays
				for _, l := range a.listeners {
					a.finish(l)
				}
				requireNoBacklog(t, a.b)
			})
		})
	}
}
