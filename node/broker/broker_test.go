package broker_test

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/destination"
	"baton/store/record"
	"baton/store/vfs/vfstest"
)

// waitTimeout bounds every wait. It is long because the machine may be busy.
const waitTimeout = time.Minute

// consumer is a broker.Client that records its deliveries.
type consumer struct {
	mu       sync.Mutex
	sess     *broker.Session
	got      []broker.Delivery
	settled  []string
	errs     []error
	evicted  []string // reasons given to Evict
	room     int      // bytes that Reserve still grants; -1: no limit
	stalled  []*broker.Subscription
	reserved int
	more     chan struct{} // signals a delivery; capacity 1
}

func attach(t testing.TB, b *broker.Broker) *consumer {
	c := &consumer{room: -1, more: make(chan struct{}, 1)}
	c.sess = b.NewSession(c)
	t.Cleanup(func() { c.sess.Close(false) })
	return c
}

func (c *consumer) Reserve(sub *broker.Subscription, n int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.room >= 0 && c.reserved >= c.room {
		c.stalled = append(c.stalled, sub)
		return false
	}
	c.reserved += n
	return true
}

func (c *consumer) Release(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reserved -= n
}

func (c *consumer) Deliver(d broker.Delivery) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.got = append(c.got, d)
	select {
	case c.more <- struct{}{}:
	default:
	}
}

func (c *consumer) Answer(ops []broker.Op, o broker.Outcome) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, op := range ops {
		c.settled = append(c.settled, op.Receipt)
		c.errs = append(c.errs, o.Err())
	}
}

func (c *consumer) Evict(why string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.evicted = append(c.evicted, why)
}

// evictions returns the reasons that Evict has received.
func (c *consumer) evictions() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.evicted)
}

func (c *consumer) count() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.got)
}

// next waits for n deliveries and removes them from the list.
func (c *consumer) next(t testing.TB, n int) []broker.Delivery {
	t.Helper()
	for late := time.After(waitTimeout); c.count() < n; {
		select {
		case <-c.more:
		case <-late:
			t.Fatalf("%d of %d deliveries", c.count(), n)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	got := slices.Clone(c.got[:n])
	c.got = c.got[n:]
	return got
}

func queueNamed(name string) []destination.Destination {
	return []destination.Destination{{Kind: destination.Queue, Name: name}}
}

func (c *consumer) subscribe(t testing.TB, queue string, mode broker.Mode, prefetch int) *broker.Subscription {
	t.Helper()
	sub, err := c.sess.Subscribe(broker.SubscribeOptions{From: queueNamed(queue), Mode: mode, Prefetch: prefetch})
	require.NoError(t, err)
	c.sess.Start(sub)
	sub.Resume()
	return sub
}

func (c *consumer) publish(t testing.TB, queue string, from, to int) {
	t.Helper()
	for i := from; i <= to; i++ {
		require.NoError(t, c.sess.Send(queueNamed(queue), record.Message{
			Priority:  4,
			Timestamp: 1,
			Body:      []byte(strconv.Itoa(i)),
		}, "", ""))
	}
	require.NoError(t, c.sess.Flush())
}

func eventually(t testing.TB, what string, f func() bool) {
	t.Helper()
	require.Eventually(t, f, waitTimeout, time.Millisecond, what)
}

// A queue deeper than its window is delivered in order, including messages from an earlier leader
// and messages that arrive meanwhile.
func TestDeepQueue(t *testing.T) {
	log := brokertest.NewLog()
	small := func(c *broker.Config) { c.Window, c.CacheQueue = 10, 500 }
	attach(t, log.Broker(t)).publish(t, "q", 1, 500)
	b := log.Broker(t, small)
	p, c := attach(t, b), attach(t, b)
	p.publish(t, "q", 501, 600)
	sub := c.subscribe(t, "q", broker.Individual, 7)
	for i := 1; i <= 1000; i++ {
		if i <= 400 {
			p.publish(t, "q", 600+i, 600+i)
		}
		d := c.next(t, 1)[0]
		require.Equal(t, strconv.Itoa(i), string(d.Message.Body))
		require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: d.Tag}, "", ""))
		require.NoError(t, c.sess.Flush())
	}
	require.Zero(t, log.Depth("q"))
	require.Positive(t, log.Reads())
}

// The broker's memory does not grow with the depth of a queue.
func TestQueueDepthUsesNoMemory(t *testing.T) {
	batontest.Exhaustive(t, "measures the process's heap")
	b := brokertest.NewLog().Broker(t, func(c *broker.Config) { c.Proposer, c.Messages = &emptyStore{}, &emptyStore{} })
	sequence := 0
	enqueue := func() {
		for range 100_000 {
			sequence++
			e := &record.Enqueue{Message: record.Message{Body: make([]byte, 64)}}
			b.Enqueued("q", record.Sequence(sequence), record.Position(sequence*100), 100, 1, e)
		}
	}
	enqueue() // fills the caches
	heap := batontest.MeasureHeap(t)
	enqueue()
	heap.RequireGrowthBelow(512<<10, "100,000 messages")
}

// emptyStore is a log without content that ignores proposals.
type emptyStore struct{}

func (*emptyStore) Propose(*record.Batch, func(broker.Outcome)) {}

func (*emptyStore) Enqueued(record.Position) (record.Enqueue, error) {
	return record.Enqueue{}, errors.New("no content")
}

func (*emptyStore) ReadAhead([]record.Position) []record.Enqueue { return nil }

func TestCacheBudget(t *testing.T) {
	log := brokertest.NewLog()
	b := log.Broker(t, func(c *broker.Config) { c.CacheBytes, c.CacheQueue = 3000, 1000 })
	p := attach(t, b)
	fill := func(name string) {
		for range 50 {
			require.NoError(t, p.sess.Send(queueNamed(name), record.Message{Body: make([]byte, 100)}, "", ""))
		}
		require.NoError(t, p.sess.Flush())
	}
	fill("unread")
	fill("unread too")
	unread := b.Stats().CachedBytes
	require.InDelta(t, 3000/4, unread, 160, "queues without consumers have a quarter")
	for q := range 10 {
		busy := attach(t, b)
		busy.subscribe(t, fmt.Sprint("q", q), broker.Individual, 1)
		p.publish(t, fmt.Sprint("q", q), 1, 1)
		busy.next(t, 1)
	}
	for q := range 10 {
		fill(fmt.Sprint("q", q))
	}
	require.LessOrEqual(t, b.Stats().CachedBytes, int64(3000))
	require.Greater(t, b.Stats().CachedBytes, int64(2000))
	for q := range 10 {
		c := attach(t, b)
		c.subscribe(t, fmt.Sprint("q", q), broker.Individual, 100)
		c.next(t, 50)
	}
	require.Equal(t, unread, b.Stats().CachedBytes)
}

func TestStalledConsumerIsResumed(t *testing.T) {
	log := brokertest.NewLog()
	b := log.Broker(t)
	c := attach(t, b)
	c.room = 1
	sub := c.subscribe(t, "q", broker.Individual, 100)
	attach(t, b).publish(t, "q", 1, 5)
	c.next(t, 1)
	eventually(t, "stall", func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return len(c.stalled) == 1
	})
	require.Zero(t, c.count())
	c.mu.Lock()
	c.room = -1
	c.mu.Unlock()
	sub.Resume()
	require.Equal(t, "5", string(c.next(t, 4)[3].Message.Body))
}

// One old unacknowledged message does not make the delivery list grow.
func TestDeliveryListIsBounded(t *testing.T) {
	log := brokertest.NewLog()
	b := log.Broker(t)
	c := attach(t, b)
	sub := c.subscribe(t, "q", broker.Individual, 2)
	p := attach(t, b)
	p.publish(t, "q", 0, 0)
	old := c.next(t, 1)[0]
	for i := range 1000 {
		p.publish(t, "q", i, i)
		d := c.next(t, 1)[0]
		require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: d.Tag}, "", ""))
		require.NoError(t, c.sess.Flush())
		require.Less(t, broker.UnackedSlots(sub), 100)
	}
	require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: old.Tag}, "", ""))
	require.Zero(t, broker.UnackedSlots(sub))
}

func TestReadErrorStopsDelivery(t *testing.T) {
	broken := errors.New("disk is gone")
	for name, errs := range map[string][2]error{"log read error": {broken, nil}, "index read error": {nil, broken}} {
		t.Run(name, func(t *testing.T) {
			log := brokertest.NewLog()
			attach(t, log.Broker(t)).publish(t, "q", 1, 5)
			log.FailReads(errs[0], errs[1])
			failed := make(chan error, 10)
			b := log.Broker(t, func(c *broker.Config) { c.OnFailure = func(err error) { failed <- err } })
			c := attach(t, b)
			c.subscribe(t, "q", broker.Individual, 10)
			err := <-failed
			for ; !strings.Contains(err.Error(), `queue "q"`); err = <-failed { // the scheduler also reads the index
			}
			require.ErrorIs(t, err, broken)
			log.FailReads(nil, nil)
			attach(t, b).publish(t, "q", 6, 6) // the queue never skips an unreadable message
			require.Zero(t, c.count())
			require.Equal(t, 6, log.Depth("q"))
			d := attach(t, b) // a read error affects only its own queue
			d.subscribe(t, "other", broker.Individual, 10)
			d.publish(t, "other", 1, 1)
			d.next(t, 1)
		})
	}
}

func TestSnapshot(t *testing.T) { synctest.Test(t, testSnapshot) }

func testSnapshot(t *testing.T) {
	log := brokertest.NewLog()
	attach(t, log.Broker(t)).publish(t, "old", 1, 3)
	synctest.Sleep(3 * time.Second)
	b := log.Broker(t)
	c := attach(t, b)
	c.publish(t, "new", 1, 4)
	synctest.Sleep(2 * time.Second)
	sub := c.subscribe(t, "new", broker.Individual, 2)
	d := c.next(t, 2)
	c.subscribe(t, "empty", broker.Individual, 2)
	require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: d[0].Tag}, "", ""))
	require.NoError(t, c.sess.Flush())
	c.next(t, 1)
	rows := b.Admin().Snapshot()
	require.Len(t, rows, 3)
	require.Equal(t, "empty", rows[0].Name)
	require.Equal(t, 1, rows[0].Consumers)
	require.Zero(t, rows[0].OldestMS)
	require.Equal(t, "new", rows[1].Name)
	require.Equal(t, uint64(3), rows[1].Depth)
	require.Equal(t, uint64(4), rows[1].Enqueued)
	require.Equal(t, uint64(1), rows[1].Acked)
	require.Equal(t, 2, rows[1].Unacked)
	require.Equal(t, int64(2000), rows[1].OldestMS, "the producer's timestamp has no effect")
	require.Equal(t, "old", rows[2].Name)
	require.Equal(t, int64(5000), rows[2].OldestMS)
	require.Equal(t, uint64(3), rows[2].Depth)
	require.Zero(t, rows[2].Consumers)
	require.Equal(t, 2, b.Stats().Subscriptions)
	c.sess.Close(false)
	require.Len(t, b.Admin().Snapshot(), 2, "a queue that never had a message is forgotten")
	require.Equal(t, 3, log.Depth("new"))
	attach(t, b).publish(t, "empty", 1, 1)
	e := attach(t, b)
	e.subscribe(t, "empty", broker.Individual, 1)
	require.Equal(t, "1", string(e.next(t, 1)[0].Message.Body))
}

// Automatic acks are batched while a proposal is uncommitted, and are retried after a quorum
// timeout.
func TestAutoAcks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t)
		c := attach(t, b)
		sub := c.subscribe(t, "q", broker.Auto, 1000)
		attach(t, b).publish(t, "q", 1, 300)
		got := c.next(t, 300)
		log.Hold()
		before := log.Proposed()
		for _, d := range got {
			sub.Written(d.Tag)
		}
		eventually(t, "a proposal", func() bool { return log.Waiting() == 1 })
		require.Equal(t, before+1, log.Proposed())
		log.Fail(1, broker.ErrNoQuorum)
		log.Release()
		eventually(t, "all acks", func() bool {
			log.Release()
			return log.Depth("q") == 0
		})
		require.LessOrEqual(t, log.Proposed(), before+4)
		require.Zero(t, c.count(), "nothing was delivered twice")
	})
}

// Without a quorum, delivery pauses because acknowledgements cannot be stored.
func TestAckWindow(t *testing.T) {
	log := brokertest.NewLog()
	b := log.Broker(t, func(c *broker.Config) { c.AckWindow = 10 })
	c := attach(t, b)
	sub := c.subscribe(t, "q", broker.Individual, 5)
	attach(t, b).publish(t, "q", 1, 100)
	log.Hold()
	for range 10 {
		d := c.next(t, 1)[0]
		require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: d.Tag}, "", ""))
		require.NoError(t, c.sess.Flush())
	}
	rest := c.count()
	require.LessOrEqual(t, rest, 5)
	require.Equal(t, 10, log.Waiting())
	log.Release()
	c.next(t, 5)
}

func TestConfig(t *testing.T) {
	noIndex := func() broker.Index { return nil }
	_, err := broker.New(broker.Config{})
	require.Error(t, err)
	for _, prefix := range []string{"ID:x", "a b", "a\n"} {
		_, err = broker.New(broker.Config{
			Proposer: &emptyStore{},
			Index:    noIndex,
			Messages: &emptyStore{},
			SpoolFS:  vfstest.NewMem(),
			IDPrefix: prefix,
		})
		require.Error(t, err, prefix)
	}
	_, err = broker.New(broker.Config{
		Proposer: &emptyStore{},
		Index:    noIndex,
		Messages: &emptyStore{},
		SpoolFS:  vfstest.NewMem(),
		IDPrefix: "x",
		Window:   -1,
	})
	require.Error(t, err)
}

// The dispatcher is idle while all messages wait for the busy consumer of their group.
func TestDispatcherIdlesWhileGroupIsBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t)
		c := attach(t, b)
		first := c.subscribe(t, "q", broker.Individual, 1)
		group := []record.HeaderField{{Name: "JMSXGroupID", Value: "g"}}
		send := func() {
			require.NoError(t, c.sess.Send(queueNamed("q"), record.Message{Priority: 4, Timestamp: 1, Headers: group}, "", ""))
			require.NoError(t, c.sess.Flush())
		}
		send()
		d := c.next(t, 1)[0]
		c.subscribe(t, "q", broker.Individual, 1)
		synctest.Wait()
		send()
		require.NoError(t, c.sess.Drain())
		synctest.Wait() // does not return while the dispatcher runs
		require.NoError(t, c.sess.Ack(first, broker.Ref{Tag: d.Tag}, "", ""))
		require.NoError(t, c.sess.Flush())
		require.Same(t, first, c.next(t, 1)[0].Subscription)
	})
}
