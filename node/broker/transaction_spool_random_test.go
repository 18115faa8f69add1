package broker_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/policy"
	"baton/store/record"
)

// A workerPool describes transacted JMS workers whose results need more than the transaction memory together.
type workerPool struct {
	Connections int
	Sessions    int   // for each connection; their transactions are open at the same time
	Parts       int   // results of one job
	EventBytes  int   // size of a message that a transaction first sends to a topic with a subscriber; 0 for none
	JobBytes    int   // size of the results of one job
	Holder      bool  // another worker keeps a large transaction open all the time
	XA          bool  // a session prepares its transaction before the next session sends
	OneStage    bool  // the consumer of the results sends nothing
	QueueLimit  int64 // messages
}

const poolMemory = 1 << 20 // the memory for transactions, and that for waiting sends

// No transaction of a worker fails or waits for ever, although a second stage needs the same memory.
func TestRandomWorkersShareTheTransactionMemory(t *testing.T) {
	seed := batontest.Seed(t)
	for run := 0; run < 60/batontest.ExhaustiveStride(2) && !t.Failed(); run += batontest.Stride(15) {
		t.Run(strconv.Itoa(run), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, uint64(run)))
			pool := workerPool{
				Connections: pick(rng, 3, 10),
				Sessions:    pick(rng, 1, 1, 4),
				Parts:       pick(rng, 1, 4),
				EventBytes:  pick(rng, 0, 1000, 100_000),
				JobBytes:    pick(rng, 100_000, 400_000),
				Holder:      pick(rng, false, true),
				QueueLimit:  pick[int64](rng, 0, 1, 5),
				XA:          pick(rng, false, true),
				OneStage:    pick(rng, false, true),
			}
			t.Logf("%+v", pool)
			synctest.Test(t, func(t *testing.T) { pool.run(t, rng) })
		})
	}
}

func (p workerPool) run(t *testing.T, rng *rand.Rand) {
	log := brokertest.NewLog()
	b := log.Broker(t, limited(policy.Limits{Messages: p.QueueLimit, Wait: policy.Unlimited}), func(c *broker.Config) {
		c.WaitingBytes = poolMemory
		c.TransactionMemory = poolMemory
		c.TransactionBytes = poolMemory / 2
	})
	var workers sync.WaitGroup
	defer workers.Wait()
	defer b.Close()

	holder := attach(t, b)
	holder.subscribe(t, "idle", broker.Individual, 1)
	if p.Holder {
		require.NoError(t, holder.sess.Begin("t", ""))
		require.NoError(t, holder.sess.Send(queueNamed("held"), resultOf(400_000), "t", ""))
	}
	subscriber := attach(t, b)
	subscriber.subscribeTo(t, "/topic/events", p.Connections*p.Sessions)

	size := p.JobBytes / p.Parts
	for range p.Connections {
		w := attach(t, b)
		var inputs []*broker.Subscription
		for range p.Sessions {
			queue := "in" + strconv.Itoa(rng.Int())
			attach(t, b).publish(t, queue, 1, 1)
			inputs = append(inputs, w.subscribe(t, queue, broker.Individual, 1))
			synctest.Wait()
		}
		jobs := w.next(t, p.Sessions)
		pause := time.Duration(rng.IntN(100)) * time.Millisecond
		workers.Go(func() { assert.NoError(t, p.work(w, inputs, jobs, "results", size, pause)) })
	}
	synctest.Sleep(pick(rng, 0, 10*time.Second))

	watchdog := time.AfterFunc(5*time.Minute, b.Close)
	defer watchdog.Stop()
	second := workerPool{Parts: 1}
	w := attach(t, b)
	inputs := []*broker.Subscription{w.subscribe(t, "results", broker.Individual, 1)}
	for i := range p.Connections * p.Sessions * p.Parts {
		result := w.next(t, 1)
		require.True(t, bytes.Equal(resultOf(size).Body, result[0].Message.Body))
		if p.OneStage {
			require.NoError(t, errors.Join(w.sess.Ack(inputs[0], broker.Ref{Tag: result[0].Tag}, "", ""), w.sess.Flush()))
			continue
		}
		output := "out" + strconv.Itoa(i)
		require.NoError(t, second.work(w, inputs, result, output, size, 0))
		synctest.Wait()
		require.Equal(t, 1, log.Depth(output))
		require.LessOrEqual(t, b.Stats().TransactionBytes, int64(poolMemory*3/2))
	}
	synctest.Sleep(time.Second)
	if p.EventBytes > 0 {
		for _, event := range subscriber.next(t, p.Connections*p.Sessions) {
			require.True(t, bytes.Equal(resultOf(p.EventBytes).Body, event.Message.Body))
		}
	}
	require.NoError(t, errors.Join(holder.sess.Close(false), subscriber.sess.Close(false)))
	require.Zero(t, b.Stats().TransactionBytes)
	require.Zero(t, b.Stats().SpoolBytes)
	require.Zero(t, b.Stats().WaitingBytes)
	require.Empty(t, broker.Reservations(b))
}

// resultOf returns a message whose body depends only on its size.
func resultOf(size int) record.Message {
	const pattern = "0123456"
	return record.Message{Priority: 4, Body: bytes.Repeat([]byte(pattern), size/len(pattern))}
}

// work processes one job in each session. All sends precede the commits. Local commits arrive in the reverse order.
func (p workerPool) work(
	w *consumer, inputs []*broker.Subscription, jobs []broker.Delivery, output string, size int, pause time.Duration,
) error {
	var errs []error
	for i := range jobs {
		tx := strconv.Itoa(i)
		w.sess.JMS.SetSource(int64(i+1), false)
		if p.XA {
			tx = branchName(w, i)
			errs = append(errs, w.sess.XA.Join(tx, ""))
		} else {
			errs = append(errs, w.sess.Begin(tx, ""))
		}
		if p.EventBytes > 0 {
			errs = append(errs, w.sess.Send(eventsTopic, resultOf(p.EventBytes), tx, ""))
		}
		for range p.Parts {
			errs = append(errs, w.sess.Send(queueNamed(output), resultOf(size), tx, ""), w.awaitRoom())
			batontest.AdvanceClock(pause)
		}
		if p.XA {
			errs = append(errs, w.sess.Ack(inputs[i], broker.Ref{Tag: jobs[i].Tag}, tx, ""))
			w.sess.JMS.SetSource(0, true)
			_, err := w.sess.XA.Prepare(tx, tx)
			errs = append(errs, err, w.awaitRoom())
		}
	}
	if p.XA {
		return errors.Join(append(errs, commitBranches(w, len(jobs)))...)
	}
	for i, job := range slices.Backward(jobs) {
		tx := strconv.Itoa(i)
		errs = append(errs, w.sess.Ack(inputs[i], broker.Ref{Tag: job.Tag}, tx, ""))
		w.sess.JMS.SetSource(0, true)
		errs = append(errs, w.sess.Commit(tx, ""), w.awaitRoom())
	}
	return errors.Join(errs...)
}

func branchName(w *consumer, session int) string { return fmt.Sprintf("%p-%d", w, session) }

// commitBranches commits the branch of each session when its prepare is confirmed.
func commitBranches(w *consumer, sessions int) error {
	committed := map[string]bool{}
	deadline := time.Now().Add(5 * time.Minute)
	for len(committed) < sessions {
		if time.Now().After(deadline) {
			return fmt.Errorf("%d of %d prepares were confirmed", len(committed), sessions)
		}
		for branch, err := range w.outcomes() {
			if err == nil && branch != "" && !committed[branch] {
				committed[branch] = true
				err = errors.Join(w.sess.XA.Decide(branch, true, ""), w.awaitRoom())
			}
			if err != nil {
				return err
			}
		}
		batontest.AdvanceClock(100 * time.Millisecond)
	}
	return nil
}
