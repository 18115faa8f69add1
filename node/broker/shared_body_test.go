package broker_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/deliverytime"
	"baton/node/broker/policy"
	"baton/store/record"
)

var sharedBody = bytes.Repeat([]byte("shared body "), 100)

func sharedMessage() record.Message {
	return record.Message{
		Priority:  4,
		Timestamp: 1,
		Body:      sharedBody,
		Headers:   []record.HeaderField{{Name: "mine", Value: "yes"}},
	}
}

// storedBodies returns how often the log contains sharedBody.
func storedBodies(log *brokertest.Log) int {
	return bytes.Count(bytes.Join(log.Raw(), nil), sharedBody)
}

func addDurables(t *testing.T, log *brokertest.Log, n int) {
	for i := range n {
		appendRecord(t, log, record.TypeSubscribe, record.Subscribe{
			ClientID:    "c",
			Name:        fmt.Sprint(i),
			Destination: "t",
		}.AppendTo)
	}
}

// Every way to send a message to several queues stores its body once. Consumers see ordinary
// messages.
func TestFanOutStoresOneBody(t *testing.T) {
	const to = "/queue/a,/topic/t,/topic/VirtualTopic.v"
	type run struct {
		*consumer
		failOver func()
	}
	send := func(t *testing.T, r *run, tx string) {
		require.NoError(t, r.sess.Send(destinations(t, to), sharedMessage(), tx, "send"))
	}
	paths := map[string]struct {
		staged int // how often the log holds the body before it reaches the queues
		send   func(*testing.T, *run)
	}{
		"send": {0, func(t *testing.T, r *run) { send(t, r, "") }},
		"transaction": {0, func(t *testing.T, r *run) {
			require.NoError(t, r.sess.Begin("tx", ""))
			send(t, r, "tx")
			require.NoError(t, r.sess.Commit("tx", "commit"))
		}},
		"scheduled": {1, func(t *testing.T, r *run) {
			require.NoError(t, r.sess.Schedules.Send(destinations(t, to), sharedMessage(), deliverytime.Plan{Delay: 1000}, "", ""))
		}},
		"prepared": {2, func(t *testing.T, r *run) { // once for all queues, and once for the non-durable subscribers
			require.NoError(t, r.sess.Begin("tx", ""))
			send(t, r, "tx")
			_, err := r.sess.XA.Prepare("tx", "prepare")
			require.NoError(t, err)
			r.failOver()
			require.NoError(t, r.sess.XA.Decide("tx", true, "decide"))
		}},
	}
	for name, path := range paths {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				log := brokertest.NewLog()
				addDurables(t, log, 2)
				appendRecord(t, log, record.TypeSubscribe, record.Subscribe{
					Name:        "Consumer.g.VirtualTopic.v",
					Destination: "VirtualTopic.v",
				}.AppendTo)
				b := log.Broker(t)
				r := &run{consumer: attach(t, b)}
				r.failOver = func() {
					b.Close()
					b = log.Broker(t)
					r.consumer = attach(t, b)
					require.Equal(t, 4, b.Admin().Prepared()[0].Sends)
				}
				path.send(t, r)
				require.NoError(t, r.sess.Finish())
				require.NoError(t, errors.Join(r.errs...))
				synctest.Sleep(2 * time.Second)
				require.Equal(t, 1+path.staged, storedBodies(log))

				b.Close()
				b = log.Broker(t)
				origins := map[string]int{}
				for _, q := range b.Admin().Snapshot() {
					found, err := log.Scan(broker.StoredName(b, q.Name), 1, 2)
					require.NoError(t, err)
					require.Len(t, found, 1)
					e, err := log.Enqueued(found[0].Position)
					require.NoError(t, err)
					require.Equal(t, sharedBody, e.Message.Body)
					require.Equal(t, "yes", header(&e.Message, "mine"))
					require.Greater(t, q.Bytes, uint64(len(sharedBody)), "each queue counts the body")
					origins[header(&e.Message, "destination")+" "+header(&e.Message, broker.HeaderOriginalDestination)]++
				}
				require.Equal(t, map[string]int{" " + to: 1, "/topic/t " + to: 2, " /topic/VirtualTopic.v": 1}, origins)
			})
		})
	}
}

// The size of a message times the number of its queues is not limited. Transaction and store limits
// count the body once.
func TestLargeFanOut(t *testing.T) {
	log := brokertest.NewLog()
	addDurables(t, log, 1000)
	c := attach(t, log.Broker(t, func(c *broker.Config) {
		var calls atomic.Int64 // the clock advances, so that the store size is never cached
		c.Now = func() time.Time { return time.Now().Add(time.Duration(calls.Add(1)) * time.Second) }
		c.TransactionBytes, c.StoreBytes = 2<<20, 4<<20
	}))
	m := record.Message{
		ID:       "ID:" + strings.Repeat("h", 200),
		DedupID:  strings.Repeat("d", 200),
		Priority: 4,
		Body:     make([]byte, 1<<20),
	}
	require.NoError(t, c.sess.Begin("tx", ""))
	require.NoError(t, c.sess.Send(destinations(t, "/topic/t"), m, "tx", ""))
	require.NoError(t, c.sess.Commit("tx", ""))
	require.NoError(t, c.sess.Finish())
	raw := log.Raw()
	require.Less(t, len(raw[len(raw)-1]), 1<<20+64*1000)
	c.send(t, "q", "the store is not full")
	require.Equal(t, 1, log.Depth("q"))
}

// Online queues hold one body in memory. Each reference is acknowledged, redelivered and purged
// independently.
func TestReferencesAreIndependent(t *testing.T) {
	log := brokertest.NewLog()
	b := log.Broker(t)
	p := attach(t, b)
	x := attach(t, b)
	y := attach(t, b)
	subX := x.subscribe(t, "x", broker.Individual, 1)
	subY := y.subscribe(t, "y", broker.Individual, 1)
	require.NoError(t, p.sess.Send(destinations(t, "/queue/x,/queue/y,/queue/purged,/queue/kept"), sharedMessage(), "", ""))
	require.NoError(t, p.sess.Flush())
	dx := x.next(t, 1)[0]
	dy := y.next(t, 1)[0]
	require.Same(t, &dx.Message.Body[0], &dy.Message.Body[0])

	_, err := b.Admin().Remove(t.Context(), "purged", nil, nil)
	require.NoError(t, err)
	require.NoError(t, x.sess.Ack(subX, broker.Ref{Tag: dx.Tag}, "", ""))
	require.NoError(t, y.sess.Nack(subY, broker.Ref{Tag: dy.Tag}, "", ""))
	require.NoError(t, errors.Join(x.sess.Flush(), y.sess.Flush()))
	require.Equal(t, 1, y.next(t, 1)[0].Redeliveries)
	p.subscribe(t, "kept", broker.Individual, 1)
	kept := p.next(t, 1)[0]
	require.Zero(t, kept.Redeliveries)
	require.Equal(t, sharedBody, kept.Message.Body)
	require.Zero(t, log.Depth("x")+log.Depth("purged"))
}

// The references of a message that expire together share a body in the dead-letter queue, and again
// when an operator moves them back.
func TestDeadLettersShareBody(t *testing.T) {
	const queues, messages = 40, 20
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, with(func(p *policy.Policy) { p.DeadLetter.Expired = true }))
		var to []string
		for i := range queues {
			to = append(to, fmt.Sprint("/queue/q", i))
		}
		c, m := attach(t, b), sharedMessage()
		m.Deadline = time.Now().Add(time.Second).UnixMilli()
		for i := range messages {
			m.ID = fmt.Sprint(i)
			require.NoError(t, c.sess.Send(destinations(t, strings.Join(to, ",")), m, "", ""))
		}
		require.NoError(t, c.sess.Finish())
		synctest.Sleep(2 * time.Second)
		require.Equal(t, queues*messages, log.Depth("DLQ"))
		require.Equal(t, 2*messages, storedBodies(log))

		_, err := b.Admin().Move(t.Context(), "DLQ", "", nil, nil)
		require.NoError(t, err)
		require.LessOrEqual(t, storedBodies(log), 3*messages+3, "a batch may end inside a message")
		for i := range queues {
			c.subscribe(t, fmt.Sprint("q", i), broker.Individual, messages)
			for n, d := range c.next(t, messages) {
				require.Equal(t, fmt.Sprint(n), d.Message.ID)
				require.Equal(t, sharedBody, d.Message.Body)
				require.Equal(t, "yes", header(d.Message, "mine"))
				require.Equal(t, to[i], header(d.Message, broker.HeaderOriginalDestination))
			}
		}
	})
}
