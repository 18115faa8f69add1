package broker_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/deliverytime"
	"baton/node/broker/destination"
	"baton/node/broker/policy"
	"baton/store/record"
)

// A fullOutput is a broker whose queue "out" is full. The worker holds all three messages of the queue "in".
type fullOutput struct {
	*testing.T
	log    *brokertest.Log
	b      *broker.Broker
	worker *consumer
	input  *broker.Subscription
}

func newFullOutput(t *testing.T, wait string) *fullOutput {
	f := &fullOutput{T: t, log: brokertest.NewLog()}
	f.b = f.log.Broker(t, withRules(t, `{match: /queue/out, limits: {messages: 1, wait: `+wait+`}}`))
	f.worker = attach(t, f.b)
	f.worker.send(t, "out", "fills the queue")
	f.worker.publish(t, "in", 1, 3)
	f.input = f.worker.subscribe(t, "in", broker.Individual, 3)
	f.worker.next(t, 3)
	return f
}

func (f *fullOutput) ack(tag uint64) {
	require.NoError(f, f.worker.sess.Ack(f.input, broker.Ref{Tag: tag}, "", ""))
	require.NoError(f, f.worker.sess.Flush())
	synctest.Wait()
}

// commit acknowledges a message in a transaction, and sends one to each of the queues.
func (f *fullOutput) commit(tag uint64, queues ...string) {
	s := f.worker.sess
	require.NoError(f, s.Begin("t", ""))
	for _, queue := range queues {
		require.NoError(f, s.Send(queueNamed(queue), record.Message{Priority: 4}, "t", ""))
	}
	require.NoError(f, s.Ack(f.input, broker.Ref{Tag: tag}, "t", ""))
	require.NoError(f, s.Commit("t", "commit"))
	synctest.Wait()
}

// requireNoFailedDelivery closes the worker's connection. All its messages must return without a failed delivery.
func (f *fullOutput) requireNoFailedDelivery() {
	require.NoError(f, f.worker.sess.Close(true))
	next := attach(f, f.b)
	next.subscribe(f, "in", broker.Individual, 3)
	for _, d := range next.next(f, 3) {
		require.Zero(f, d.Redeliveries)
	}
}

// acknowledgements holds each way in which the worker can remove its first message.
var acknowledgements = map[string]func(*fullOutput){
	"ack":                  func(f *fullOutput) { f.ack(1) },
	"commit without sends": func(f *fullOutput) { f.commit(1) },
	"commit with a send":   func(f *fullOutput) { f.commit(1, "other") },
}

func TestAckWaitsForEarlierSend(t *testing.T) {
	for name, acknowledge := range acknowledgements {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFullOutput(t, "unlimited")
				f.worker.send(t, "out", "result")
				acknowledge(f)
				require.Equal(t, 3, f.log.Depth("in"))
				purge(t, f.b, "out")
				synctest.Wait()
				require.Equal(t, []int{2, 1}, []int{f.log.Depth("in"), f.log.Depth("out")})
				require.Zero(t, f.b.Stats().WaitingBytes)
			})
		})
	}
}

func TestNoAckTakesEffectAfterAFailedSend(t *testing.T) {
	failures := map[string]func(f *fullOutput, acknowledge func(*fullOutput)){
		"timeout after the ack": func(f *fullOutput, acknowledge func(*fullOutput)) {
			f.worker.send(f, "out", "result")
			acknowledge(f)
			synctest.Sleep(time.Minute)
		},
		"timeout before the ack": func(f *fullOutput, acknowledge func(*fullOutput)) {
			f.worker.send(f, "out", "result")
			synctest.Sleep(time.Minute)
			acknowledge(f)
		},
		"full disk": func(f *fullOutput, acknowledge func(*fullOutput)) {
			f.log.FailProposals(broker.ErrDiskFull)
			f.worker.send(f, "other", "result")
			f.log.FailProposals(nil)
			acknowledge(f)
		},
		"refusal by the server": func(f *fullOutput, acknowledge func(*fullOutput)) {
			f.worker.sess.SendFailed(broker.ErrFull)
			acknowledge(f)
		},
		"timeout of a send with a callback": func(f *fullOutput, acknowledge func(*fullOutput)) {
			f.worker.sess.JMS.SetSource(1, true)
			f.worker.send(f, "out", "result")
			f.worker.sess.JMS.SetSource(1, false)
			acknowledge(f)
			synctest.Sleep(time.Minute)
		},
	}
	for failure, fail := range failures {
		for name, acknowledge := range acknowledgements {
			t.Run(failure+"/"+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					f := newFullOutput(t, "10s")
					fail(f, acknowledge)
					f.ack(2)
					require.Equal(t, 3, f.log.Depth("in"))
					require.Len(t, f.worker.evictions(), 1)
					f.requireNoFailedDelivery()
				})
			})
		}
	}
}

// A JMS client redelivers the input of each failed commit, and dead-letters it after seven failures. They would
// all happen before the connection has closed.
func TestJMSCommitGetsNoAnswerAfterAFailedSend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFullOutput(t, "10s")
		f.worker.sess.JMS.SetSource(1, false)
		f.worker.sendMany(queueNamed("out"), 1, 1) // without a producer window
		f.worker.sess.JMS.SetSource(0, true)
		f.commit(1)
		synctest.Sleep(time.Minute)
		require.ErrorIs(t, f.worker.outcomes()[""], broker.ErrFull)
		f.commit(2)
		require.NotContains(t, f.worker.outcomes(), "commit")
		require.Len(t, f.worker.evictions(), 1)
		f.requireNoFailedDelivery()
	})
}

// The job would return without end if a permanent refusal closed the connection.
func TestAckTakesEffectAfterAPermanentRefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFullOutput(t, "10s")
		f.worker.sess.SendFailed(broker.ErrNoTemporary)
		f.ack(1)
		require.Equal(t, 2, f.log.Depth("in"))
		require.Empty(t, f.worker.evictions())
	})
}

func TestOtherJMSSessionsOvertakeASynchronousSend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFullOutput(t, "10s")
		f.worker.sess.JMS.SetSource(1, true)
		f.worker.send(t, "out", "blocked")
		f.worker.sess.JMS.SetSource(2, false)
		f.worker.send(t, "other", "passes")
		f.ack(1)
		require.Equal(t, []int{2, 1}, []int{f.log.Depth("in"), f.log.Depth("other")})

		synctest.Sleep(time.Minute)
		require.ErrorIs(t, f.worker.outcomes()["blocked"], broker.ErrFull)
		require.Empty(t, f.worker.evictions(), "the exception tells the sender")
		f.ack(2)
		require.Equal(t, 1, f.log.Depth("in"))
	})
}

func TestAckWaitsForAnotherJMSSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFullOutput(t, "unlimited")
		f.worker.sess.JMS.SetSource(1, false)
		f.worker.sendMany(queueNamed("out"), 1, 1) // without a producer window
		f.worker.sess.JMS.SetSource(2, false)
		f.ack(1)
		require.Equal(t, 3, f.log.Depth("in"))
	})
}

func TestFullOutputSlowsItsWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFullOutput(t, "unlimited")
		attach(t, f.b).publish(t, "in", 4, 10)
		f.worker.send(t, "out", "result")
		f.ack(1)
		require.Zero(t, f.worker.count(), "a waiting ack frees no prefetch")
		purge(t, f.b, "out")
		synctest.Wait()
		require.Equal(t, 1, f.worker.count())
	})
}

func TestCommitWithAcksWaitsWithoutTimeLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFullOutput(t, "10s")
		f.commit(1, "out", "out")
		synctest.Sleep(10 * time.Minute)
		require.NotContains(t, f.worker.outcomes(), "commit")
		require.Equal(t, 2, f.b.Stats().WaitingSends)
		purge(t, f.b, "out")
		synctest.Wait()
		require.Equal(t, []int{2, 2}, []int{f.log.Depth("in"), f.log.Depth("out")})
		require.Zero(t, f.b.Stats().TransactionBytes)
	})
}

// The commits that wait for a full output must not make the transactions of further workers fail. A JMS client
// dead-letters a job after a few failed transactions.
func TestTransactedWorkersWaitForMemory(t *testing.T) {
	t.Run("immediate results", func(t *testing.T) {
		runTransactedWorkers(t, func(s *broker.Session, result record.Message) error {
			return s.Send(queueNamed("out"), result, "t", "")
		})
	})
	t.Run("delayed results", func(t *testing.T) {
		runTransactedWorkers(t, func(s *broker.Session, result record.Message) error {
			return s.Schedules.Send(queueNamed("out"), result, deliverytime.Plan{Delay: time.Hour.Milliseconds()}, "t", "")
		})
	})
}

// runTransactedWorkers lets each worker pass its results to send, and then send a last result to the full queue.
// It requires that all workers commit when that queue is emptied.
func runTransactedWorkers(t *testing.T, send func(*broker.Session, record.Message) error) {
	const workers, resultsPerJob = 12, 10
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, withRules(t, `{match: /queue/out, limits: {messages: 1}}`), func(c *broker.Config) {
			c.WaitingBytes = 64 << 10
			c.TransactionMemory = 256 << 10
			c.TransactionTimeout = time.Minute
		})
		producer := attach(t, b)
		producer.send(t, "out", "fills the queue")
		result := record.Message{Priority: 4, Body: make([]byte, 4<<10)}
		for i := range workers {
			worker := attach(t, b)
			s := worker.sess
			queue := fmt.Sprint("in", i)
			producer.publish(t, queue, 1, 1)
			input := worker.subscribe(t, queue, broker.Individual, 1)
			job := broker.Ref{Tag: worker.next(t, 1)[0].Tag}
			go func() {
				errs := []error{s.Begin("t", ""), s.Ack(input, job, "t", "")}
				for range resultsPerJob {
					errs = append(errs, send(s, result), worker.awaitRoom())
				}
				errs = append(errs, s.Send(queueNamed("out"), result, "t", ""))
				errs = append(errs, s.Commit("t", "commit"), worker.awaitRoom())
				assert.NoError(t, errors.Join(errs...))
			}()
			synctest.Wait()
		}

		synctest.Sleep(2 * time.Minute) // beyond the transaction timeout
		for range workers {
			purge(t, b, "out")
			synctest.Sleep(time.Second)
		}
		synctest.Wait()
		for i := range workers {
			require.Zero(t, log.Depth(fmt.Sprint("in", i)), "worker %d has committed", i)
		}
		require.Zero(t, b.Stats().TransactionBytes)
	})
}

// Only the owner can empty a temporary queue. If the refusal closed the server's connection, the same request would
// return without end, and would delay the requests of all other clients.
func TestReplyToFullTemporaryQueueKeepsTheServerConnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, func(c *broker.Config) { c.MemoryBytes = 64 << 10 })
		server := attach(t, b)
		server.publish(t, "requests", 1, 1)
		requests := server.subscribe(t, "requests", broker.Individual, 1)
		request := broker.Ref{Tag: server.next(t, 1)[0].Tag}

		replies := []destination.Destination{{Kind: destination.TempQueue, Name: "replies"}}
		var err error
		for err == nil {
			err = server.sess.Send(replies, record.Message{Priority: 4, Body: make([]byte, 4<<10)}, "", "")
		}
		require.ErrorContains(t, err, "temporary queue is full")
		server.sess.SendFailed(err)

		require.NoError(t, server.sess.Ack(requests, request, "", ""))
		require.NoError(t, server.sess.Flush())
		synctest.Wait()
		require.Zero(t, log.Depth("requests"))
	})
}

func TestCommitFailsAtOnceWithoutAWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFullOutput(t, "0s")
		f.commit(1, "out")
		require.ErrorIs(t, f.worker.outcomes()["commit"], broker.ErrFull)
	})
}

// A closed connection returns its messages. Its sends keep waiting, and its commits that acknowledge do not.
func TestCloseDropsWaitingAcks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFullOutput(t, "unlimited")
		f.worker.send(t, "out", "result")
		f.ack(1)
		f.commit(2, "other")
		f.requireNoFailedDelivery()
		require.Equal(t, 1, f.b.Stats().WaitingSends)
		purge(t, f.b, "out")
		synctest.Wait()
		require.Equal(t, []int{3, 1, 0}, []int{f.log.Depth("in"), f.log.Depth("out"), f.log.Depth("other")})
		require.Zero(t, f.b.Stats().WaitingBytes)
	})
}

// Neither a long list nor single sends delay another connection for more than one turn.
func TestWaitingSendersTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, limited(policy.Limits{Messages: 1, Wait: policy.Unlimited}))
		first := attach(t, b)
		for _, body := range []string{"a0", "a1", "a2", "a3"} {
			first.send(t, "q", body)
		}
		synctest.Wait()
		second := attach(t, b)
		require.NoError(t, second.sess.Begin("t", ""))
		for _, body := range []string{"t0", "t1"} {
			require.NoError(t, second.sess.Send(queueNamed("q"), record.Message{Priority: 4, Body: []byte(body)}, "t", ""))
		}
		require.NoError(t, second.sess.Commit("t", ""))
		synctest.Wait()
		attach(t, b).send(t, "q", "c0")

		c := attach(t, b)
		c.subscribe(t, "q", broker.Individual, 1)
		var order []string
		for range 7 {
			synctest.Wait()
			order = append(order, c.ackNext(t))
		}
		require.Equal(t, []string{"a0", "a1", "t0", "t1", "c0", "a2", "a3"}, order)
	})
}

// limits.wait does not end a list that advances.
func TestWaitRestartsWhenTheListAdvances(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, limited(policy.Limits{Messages: 1, Wait: 10 * time.Second}))
		attach(t, b).publish(t, "q", 1, 5)
		c := attach(t, b)
		c.subscribe(t, "q", broker.Individual, 1)
		for i := 1; i <= 5; i++ {
			synctest.Sleep(8 * time.Second)
			require.Equal(t, fmt.Sprint(i), c.ackNext(t))
		}
	})
}

func TestSetLimitsAppliesToWaitingSends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, func(c *broker.Config) { c.Policies = nil })
		limitedTo := func(messages int64) policy.Table {
			return brokertest.Policies(func(p *policy.Policy) { p.Limits.Messages = messages })
		}
		p := attach(t, b)
		p.publish(t, "q", 1, 1)
		b.SetLimits(0, limitedTo(2))
		p.publish(t, "q", 2, 6)
		synctest.Wait()
		require.Equal(t, 2, log.Depth("q"))
		require.Equal(t, "2 messages (limit 2)", row(b, "q").Full)

		b.SetLimits(0, limitedTo(4))
		synctest.Wait()
		require.Equal(t, 4, log.Depth("q"))
		b.SetLimits(100, nil)
		synctest.Wait()
		require.Contains(t, b.Stats().StoreFull, "limit 100")
		b.SetLimits(0, nil)
		synctest.Wait()
		require.Equal(t, 6, log.Depth("q"))
	})
}

// A send counts from its admission, also while the log or the index lags.
func TestStoreLimitCountsUnappliedSends(t *testing.T) {
	for name, lag := range map[string]func(*brokertest.Log){
		"uncommitted": (*brokertest.Log).Hold,
		"unapplied":   func(l *brokertest.Log) { l.DelayApply(nil) },
		"in doubt":    func(l *brokertest.Log) { l.DelayApply(broker.ErrNoQuorum) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				log := brokertest.NewLog()
				b := log.Broker(t, storeLimit(10_000))
				lag(log)
				for range 30 {
					attach(t, b).send(t, "q", strings.Repeat("x", 1000))
				}
				log.CatchUp()
				log.Release()
				synctest.Wait()
				require.InDelta(t, 10, log.Depth("q"), 1)
			})
		})
	}
}

// The reader pauses when the memory for waiting sends is full. A large send then waits before its body is read.
func TestFullWaitingMemoryPausesReaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 100_000
		log := brokertest.NewLog()
		b := log.Broker(t, func(c *broker.Config) {
			limited(policy.Limits{Messages: 1, Wait: policy.Unlimited})(c)
			c.WaitingBytes = 10 * size / 3
		})
		read := make(chan struct{}, 10)
		for range cap(read) {
			p := attach(t, b)
			go func() {
				require.NoError(t, p.sess.AwaitSpace(queueNamed("q"), size, "", true))
				read <- struct{}{}
				p.send(t, "q", strings.Repeat("x", size))
				require.NoError(t, p.awaitRoom())
			}()
			synctest.Wait()
		}
		require.Len(t, read, 1+2, "one send is stored, and two fit into the memory")
		require.Equal(t, 9, b.Stats().WaitingSends)
		require.NoError(t, attach(t, b).sess.AwaitSpace(queueNamed("other"), size, "", true))

		c := attach(t, b)
		c.subscribe(t, "q", broker.Individual, 1)
		for range cap(read) {
			synctest.Wait()
			require.Equal(t, 1, log.Depth("q"))
			c.ackNext(t)
		}
		synctest.Wait()
		require.Zero(t, b.Stats().WaitingBytes)
	})
}

// A full list stops the acknowledgements that the connection's own backlog needs.
func TestSendToOwnBacklogFailsWhenTheReaderStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, slowPolicy(policy.Block, 1), func(c *broker.Config) { c.InFlight = 4 })
		c := attach(t, b)
		c.subscribeTo(t, "/topic/t", 1)
		for _, body := range sequence(7) {
			c.post(t, "/topic/t", body, "")
			synctest.Wait()
		}
		require.NoError(t, c.awaitRoom())
		require.ErrorIs(t, c.outcomes()["2"], broker.ErrFull)
	})
}

// The remedy for a stalled consumer would not help a worker that waits for its output.
func TestWaitingWorkerIsNotStalled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFullOutput(t, "unlimited")
		f.commit(1, "out")
		synctest.Sleep(5 * time.Minute)
		require.Empty(t, f.b.Admin().Workload().Stalled)
	})
}

// A client cannot multiply its waiting sends through JMS sessions.
func TestSynchronousSendsFillTheList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, func(c *broker.Config) {
			limited(policy.Limits{Messages: 1, Wait: policy.Unlimited})(c)
			c.InFlight = 10
		})
		p := attach(t, b)
		go func() {
			for session := int64(1); session <= 100 && p.awaitRoom() == nil; session++ {
				p.sess.JMS.SetSource(session, true)
				p.send(t, "q", "x")
			}
		}()
		synctest.Wait()
		require.Equal(t, 11, b.Stats().WaitingSends)
		p.sess.Abort()
		synctest.Wait()
	})
}

// The commits of many workers wait for a full queue. The worker that empties that queue still gets memory.
func TestWaitingCommitsLeaveMemoryToTheNextStage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, jobs = 100_000, 20
		log := brokertest.NewLog()
		b := log.Broker(t, withRules(t, `{match: /queue/b, limits: {messages: 1}}`), func(c *broker.Config) {
			c.WaitingBytes = 2 * size
			c.TransactionMemory = 6 * size
		})
		attach(t, b).publish(t, "a", 1, 2*jobs) // each worker prefetches a second job
		work := func(from, to string, count int) {
			w := attach(t, b)
			sub := w.subscribe(t, from, broker.Individual, 1)
			for range count {
				d := w.next(t, 1)[0]
				require.NoError(t, w.sess.Begin("t", ""))
				require.NoError(t, w.sess.Ack(sub, broker.Ref{Tag: d.Tag}, "t", ""))
				require.NoError(t, w.sess.AwaitSpace(queueNamed(to), size, "t", true))
				require.NoError(t, w.sess.Send(queueNamed(to), record.Message{Priority: 4, Body: make([]byte, size)}, "t", ""))
				require.NoError(t, w.awaitRoom())
				require.NoError(t, w.sess.Commit("t", ""))
				require.NoError(t, w.awaitRoom())
			}
		}
		for range jobs {
			go work("a", "b", 1)
			synctest.Wait()
		}
		synctest.Sleep(10 * time.Second)
		work("b", "c", jobs)
		synctest.Wait()
		require.Equal(t, jobs, log.Depth("c"))
		require.Zero(t, b.Stats().TransactionBytes)
		require.Empty(t, broker.Reservations(b))
	})
}

// A consumer's connection is still read when producers have filled the memory for waiting sends.
func TestProducersLeaveWaitingMemoryToConsumers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.NewLog().Broker(t, limited(policy.Limits{Messages: 1, Wait: policy.Unlimited}), func(c *broker.Config) {
			c.WaitingBytes = 20_000
		})
		for range 20 {
			attach(t, b).send(t, "q", "x")
		}
		c := attach(t, b)
		c.subscribe(t, "in", broker.Individual, 1)
		c.sess.JMS.SetSource(1, true)
		c.send(t, "q", "waits")
		time.AfterFunc(time.Minute, c.sess.Abort)
		require.NoError(t, c.awaitRoom())
	})
}

// Whatever has made the store exceed its reserve, a worker can still send its small results.
func TestWorkerPassesAnOverfullStore(t *testing.T) {
	const limit = 100_000
	for name, overfill := range map[string]func(*testing.T, *brokertest.Log, *broker.Broker) *broker.Broker{
		"large commit into an empty queue": func(t *testing.T, _ *brokertest.Log, b *broker.Broker) *broker.Broker {
			p := attach(t, b)
			p.fillStore(t, limit)
			require.NoError(t, p.sess.Begin("t", ""))
			for range 30 {
				require.NoError(t, p.sess.Send(queueNamed("large"), kilobyteMessage, "t", ""))
			}
			require.NoError(t, p.sess.Commit("t", ""))
			return b
		},
		"failover after the limit was lowered": func(t *testing.T, log *brokertest.Log, b *broker.Broker) *broker.Broker {
			b.SetLimits(0, nil)
			attach(t, b).publish(t, "a", 1, 1300)
			attach(t, b).publish(t, "b", 1, 1300)
			b.Close()
			return log.Broker(t, storeLimit(limit))
		},
		"headers of dead letters": func(t *testing.T, _ *brokertest.Log, b *broker.Broker) *broker.Broker {
			p := attach(t, b)
			for range 800 {
				m := record.Message{Priority: 4, Deadline: time.Now().Add(time.Second).UnixMilli()}
				require.NoError(t, p.sess.Send(queueNamed("expires"), m, "", ""))
			}
			require.NoError(t, p.sess.Flush())
			synctest.Sleep(time.Minute)
			return b
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				log := brokertest.NewLog()
				b := overfill(t, log, log.Broker(t, storeLimit(limit)))
				require.Greater(t, log.TotalLiveBytes(), uint64(limit*12/10))
				attach(t, b).send(t, "results", "small")
				synctest.Wait()
				require.Equal(t, 1, log.Depth("results"))
			})
		})
	}
}

// One job for an empty queue takes most of the reserve.
func TestWorkerPassesAfterALargeJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := brokertest.NewLog()
		b := log.Broker(t, storeLimit(100_000))
		body := strings.Repeat("x", 9000)
		for range 12 {
			attach(t, b).send(t, "jobs", body)
			synctest.Wait()
		}
		attach(t, b).send(t, "other", body)
		synctest.Wait()
		require.Equal(t, 1, log.Depth("other"))

		worker := attach(t, b)
		worker.subscribe(t, "jobs", broker.Individual, 1)
		worker.send(t, "results", body)
		synctest.Wait()
		require.Equal(t, 1, log.Depth("results"))
	})
}

// Without memory to wait in, only a producer that learns of the refusal and has a time limit is refused.
func TestFullWaitingMemoryRefusesAConfirmedSend(t *testing.T) {
	for name, c := range map[string]struct {
		receipt string
		wait    time.Duration
		refused bool
	}{
		"receipt":        {"r", time.Minute, true},
		"no receipt":     {"", time.Minute, false},
		"unlimited wait": {"r", policy.Unlimited, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := brokertest.NewLog().Broker(t, limited(policy.Limits{Messages: 1, Wait: c.wait}), func(c *broker.Config) {
					c.WaitingBytes = 1
				})
				attach(t, b).send(t, "q", "fills the queue")
				require.NoError(t, attach(t, b).sess.Send(queueNamed("q"), kilobyteMessage, "", c.receipt))
				synctest.Wait()
				require.Equal(t, c.refused, b.Stats().WaitingSends == 0)
			})
		})
	}
}

// The send of another JMS session overtakes a send with a callback, but the later acknowledgement must not overtake it.
func TestWaitingAckFollowsAnUnflushedSend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFullOutput(t, "unlimited")
		s := f.worker.sess
		s.JMS.SetSource(1, true)
		f.worker.send(t, "out", "result")
		s.JMS.SetSource(2, false)
		require.NoError(t, s.Send(queueNamed("other"), kilobyteMessage, "", ""))
		s.JMS.SetSource(1, false)
		require.NoError(t, s.Ack(f.input, broker.Ref{Tag: 1}, "", ""))
		purge(t, f.b, "out")
		require.Equal(t, map[string]uint64{"in": 2, "out": 1, "other": 1}, depths(f.b))
	})
}
