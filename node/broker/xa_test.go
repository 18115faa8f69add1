package broker_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/destination"
	"baton/node/broker/policy"
	"baton/store/record"
)

// prepare takes the first of a queue's messages, sends one to queue out, and prepares both.
func (c *consumer) prepare(t *testing.T, id, queue string) {
	t.Helper()
	sub := c.subscribe(t, queue, broker.Individual, 1)
	d := c.next(t, 1)[0]
	require.NoError(t, c.sess.Begin(id, ""))
	require.NoError(t, c.sess.Ack(sub, broker.Ref{Tag: d.Tag}, id, ""))
	require.NoError(t, c.sess.Send(queueNamed("out"), record.Message{Priority: 4, Body: d.Message.Body}, id, ""))
	work, err := c.sess.XA.Prepare(id, "")
	require.NoError(t, err)
	require.True(t, work)
	require.NoError(t, c.sess.Drain())
	sub.Resume()
}

// contents returns the bodies of all messages that a new consumer receives from a queue.
func contents(t *testing.T, b *broker.Broker, log *brokertest.Log, queue string, less int) (list []string) {
	c := attach(t, b)
	defer c.sess.Close(false)
	c.subscribe(t, queue, broker.Individual, 100)
	for _, d := range c.next(t, log.Depth(queue)-less) {
		list = append(list, string(d.Message.Body))
	}
	return list
}

// A prepared transaction survives its client and a failover until it is decided.
func TestPreparedTransactions(t *testing.T) {
	for _, x := range []struct{ gone, deposed, commit bool }{
		{false, false, true}, {true, false, true}, {true, true, true}, {false, false, false}, {true, false, false}, {true, true, false},
	} {
		t.Run(fmt.Sprintf("client disconnected=%t, failover=%t, commit=%t", x.gone, x.deposed, x.commit), func(t *testing.T) {
			log := brokertest.NewLog()
			bounded := with(func(p *policy.Policy) { p.Limits.Messages = 100 })
			b := log.Broker(t, bounded)
			c := attach(t, b)
			c.publish(t, "in", 1, 2)
			c.prepare(t, "x:1", "in")
			require.Equal(t, "2", string(c.next(t, 1)[0].Message.Body), "an ack in a transaction frees its place")
			if x.gone {
				require.NoError(t, c.sess.Close(true))
			}
			if x.deposed {
				b.Close()
				b = log.Broker(t, bounded)
			}
			require.Zero(t, log.Depth("out"))
			if x.gone {
				require.Equal(t, []string{"2"}, contents(t, b, log, "in", 1), "nobody gets what it has acknowledged")
			}
			list := b.Admin().Prepared()
			require.Len(t, list, 1)
			require.Equal(t, []any{"x:1", 1, 1}, []any{list[0].ID, list[0].Sends, list[0].Acks})
			d := attach(t, b)
			require.Equal(t, []string{"x:1"}, d.sess.XA.Prepared())
			require.True(t, d.sess.XA.IsPrepared("x:1"))
			require.NoError(t, d.sess.XA.Decide("x:1", x.commit, "r"))
			require.NoError(t, d.sess.Drain())
			require.ErrorIs(t, d.sess.XA.Decide("x:1", x.commit, ""), broker.ErrTransaction)
			require.Empty(t, b.Admin().Prepared())
			require.Zero(t, log.Depth(destination.Prepared))
			if !x.gone { // it still has both
				require.NoError(t, c.sess.Close(false))
			}
			if x.commit {
				require.Equal(t, []string{"1"}, contents(t, b, log, "out", 0))
				require.Equal(t, []string{"2"}, contents(t, b, log, "in", 0))
			} else {
				require.Zero(t, log.Depth("out"))
				require.Equal(t, []string{"1", "2"}, contents(t, b, log, "in", 0))
			}
			require.Zero(t, b.Stats().TransactionBytes)
		})
	}
}

func TestPrepareIsIdempotent(t *testing.T) {
	log := brokertest.NewLog()
	b := log.Broker(t)
	c := attach(t, b)
	require.NoError(t, c.sess.Begin("empty", ""))
	work, err := c.sess.XA.Prepare("empty", "")
	require.NoError(t, err)
	require.False(t, work, "it is over")
	_, err = c.sess.XA.Prepare("empty", "")
	require.ErrorIs(t, err, broker.ErrTransaction)

	c.publish(t, "in", 1, 1)
	c.prepare(t, "x", "in")
	d := attach(t, b)
	work, err = d.sess.XA.Prepare("x", "")
	require.NoError(t, err)
	require.True(t, work, "the same answer")
	require.NoError(t, d.sess.Begin("x", ""))
	require.NoError(t, d.sess.Rollback("x", ""), "one that is open is another one")

	log.Hold()
	require.NoError(t, d.sess.XA.Decide("x", true, "commit"))
	log.Fail(1, broker.ErrBusy)
	require.True(t, d.sess.XA.IsPrepared("x"), "a refused end changes nothing")
	require.NoError(t, d.sess.XA.Decide("x", true, ""))
	log.Commit(1)
	log.Release()
	require.Equal(t, []string{"1"}, contents(t, b, log, "out", 0))

	require.NoError(t, c.sess.Begin("refused", ""))
	require.NoError(t, c.sess.Send(queueNamed("out"), record.Message{Priority: 4}, "refused", ""))
	log.Hold()
	_, err = c.sess.XA.Prepare("refused", "")
	require.NoError(t, err)
	log.Fail(1, broker.ErrBusy)
	log.Release()
	require.False(t, c.sess.XA.IsPrepared("refused"), "it is rolled back")
	require.Zero(t, b.Stats().TransactionBytes)
}

// A login can list and decide only the transactions that it prepared.
func TestPreparedTransactionBelongsToLogin(t *testing.T) {
	log := brokertest.NewLog()
	b := log.Broker(t)
	c := attach(t, b)
	c.sess.Identity.SetUser("ann", "", nil)
	c.publish(t, "in", 1, 1)
	c.prepare(t, "x", "in")
	for _, b := range []*broker.Broker{b, log.Broker(t)} {
		d := attach(t, b)
		d.sess.Identity.SetUser("bob", "", nil)
		require.Empty(t, d.sess.XA.Prepared())
		require.ErrorIs(t, d.sess.XA.Decide("x", true, ""), broker.ErrTransaction)
		require.Equal(t, "ann", b.Admin().Prepared()[0].Login)
	}
}

// A new leader serves despite malformed prepared transactions, and an operator can roll them back.
func TestRecoveryOfMalformedPreparedTransaction(t *testing.T) {
	log := brokertest.NewLog()
	b := log.Broker(t)
	attach(t, b).publish(t, "in", 1, 1)
	for id, body := range map[string]string{"garbage": "\x42TN1 no batch", "empty": "", "twice": "x"} {
		batch := &record.Batch{}
		batch.Add(record.TypeEnqueue, record.Enqueue{
			Queue:   destination.Prepared,
			Message: record.Message{ID: id, Body: []byte(body)},
		}.AppendTo)
		batch.Add(record.TypeEnqueue, record.Enqueue{
			Queue:   destination.Prepared,
			Message: record.Message{ID: "twice", Body: []byte(body)},
		}.AppendTo)
		log.Propose(batch, func(broker.Outcome) {})
	}
	b.Close()
	b = log.Broker(t)
	require.Equal(t, []string{"1"}, contents(t, b, log, "in", 0))
	require.Len(t, b.Admin().Prepared(), 3)
	require.ErrorContains(t, b.Admin().DecidePrepared(t.Context(), "garbage", true), "can only be rolled back")
	require.NoError(t, b.Admin().DecidePrepared(t.Context(), "garbage", false))
	require.NoError(t, b.Admin().DecidePrepared(t.Context(), "empty", true))
}

func TestPreparedTransactionLimit(t *testing.T) {
	c := attach(t, brokertest.NewLog().Broker(t))
	prepare := func(id string) error {
		require.NoError(t, c.sess.XA.Join(id, ""))
		require.NoError(t, c.sess.Send(queueNamed("out"), record.Message{Priority: 4}, id, ""))
		_, err := c.sess.XA.Prepare(id, "")
		return err
	}
	for i := range 1000 {
		require.NoError(t, prepare(fmt.Sprint(i)))
	}
	require.ErrorContains(t, prepare("one more"), "the maximum of 1000 prepared transactions")
	require.NoError(t, c.sess.XA.Decide("0", false, ""))
	require.NoError(t, c.sess.Drain())
	require.NoError(t, prepare("one more"))
}
