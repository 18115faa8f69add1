package broker_test

import (
	"errors"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/deliverytime"
	"baton/node/broker/destination"
	"baton/store/record"
	"baton/store/vfs"
	"baton/store/vfs/vfstest"
)

// A spoolFixture is a broker in which a producer holds half of the transaction memory, so workers spool all messages.
type spoolFixture struct {
	t      *testing.T
	log    *brokertest.Log
	b      *broker.Broker
	faults *vfstest.Faults // of the spool's disk
	worker *consumer       // its transaction "t" acknowledges the only message of the queue "in"
}

var (
	eventsTopic  = []destination.Destination{{Kind: destination.Topic, Name: "events"}}
	errBrokenIO  = errors.New("input/output error")
	failedWrites = vfstest.Rule{Match: func(op vfs.Op) bool { return op.Kind == vfs.OpWrite }, Times: -1, Err: errBrokenIO}
	damagedRead  = vfstest.Rule{Match: func(op vfs.Op) bool { return op.Kind == vfs.OpRead }, Flip: true, Bit: 4000}
)

func withSpool(t *testing.T, test func(*testing.T, spoolFixture), change ...func(*broker.Config)) {
	synctest.Test(t, func(t *testing.T) {
		f := spoolFixture{t: t, log: brokertest.NewLog(), faults: vfstest.NewFaults(vfstest.NewMem())}
		f.b = f.log.Broker(t, append(change, func(c *broker.Config) {
			c.TransactionMemory = poolMemory
			c.SpoolFS = f.faults
		})...)
		p := attach(t, f.b)
		p.sess.Identity.SetUser("holder", "", replyPermissions{}) // keeps the message in memory
		require.NoError(t, p.sess.Begin("t", ""))
		require.NoError(t, p.sess.Send(queueNamed("other"), record.Message{Priority: 4, Body: make([]byte, poolMemory/2)}, "t", ""))
		p.send(t, "in", strings.Repeat("x", poolMemory))

		f.worker = attach(t, f.b)
		sub := f.worker.subscribe(t, "in", broker.Individual, 1)
		require.NoError(t, f.worker.sess.XA.Join("t", ""))
		require.NoError(t, f.worker.sess.Ack(sub, broker.Ref{Tag: f.worker.next(t, 1)[0].Tag}, "t", ""))
		test(t, f)

		require.NoError(t, p.sess.Close(false))
		_ = f.worker.sess.Close(false) // fails if the test has aborted the session
		synctest.Wait()
		require.Zero(t, f.b.Stats().SpoolBytes)
		require.Zero(t, f.b.Stats().TransactionBytes)
	})
}

// send sends a message in the worker's transaction. Its body repeats one letter.
func (f spoolFixture) send(to []destination.Destination, letter string, size int) error {
	return f.worker.sess.Send(to, record.Message{Priority: 4, Body: []byte(strings.Repeat(letter, size))}, "t", "")
}

// requireBodies checks that the next deliveries of c are the messages that send makes for the letters.
func (f spoolFixture) requireBodies(c *consumer, letters string, size int) {
	f.t.Helper()
	for i, d := range c.next(f.t, len(letters)) {
		isIntact := string(d.Message.Body) == strings.Repeat(letters[i:i+1], size)
		require.True(f.t, isIntact, "message %d of %q", i, letters)
	}
}

func (f spoolFixture) prepare() {
	hasWork, err := f.worker.sess.XA.Prepare("t", "")
	require.NoError(f.t, err)
	require.True(f.t, hasWork)
	require.NoError(f.t, f.worker.sess.Drain())
}

// A message that the disk refuses stays in memory. The transaction keeps the order of all messages.
func TestSpooledTransactionKeepsItsMessages(t *testing.T) {
	const size = 100_000
	for name, commit := range map[string]func(spoolFixture) error{
		"one phase": func(f spoolFixture) error { return f.worker.sess.Commit("t", "") },
		"two phases": func(f spoolFixture) error {
			f.prepare()
			require.NotZero(f.t, f.b.Stats().SpoolBytes, "the publications wait for the decision")
			return f.worker.sess.XA.Decide("t", true, "")
		},
	} {
		t.Run(name, func(t *testing.T) {
			withSpool(t, func(t *testing.T, f spoolFixture) {
				subscriber := attach(t, f.b)
				subscriber.subscribeTo(t, "/topic/events", 20)
				to := append(append(queueNamed("out"), queueNamed("copy")...), eventsTopic...)
				for letter := range strings.SplitSeq("abCdefghijK", "") {
					f.faults.Set()
					if letter == strings.ToUpper(letter) {
						f.faults.Set(failedWrites)
					}
					require.NoError(t, f.send(to, letter, size))
				}
				require.NoError(t, commit(f))

				f.requireBodies(subscriber, "abCdefghijK", size)
				for _, queue := range []string{"out", "copy"} {
					c := attach(t, f.b)
					c.subscribe(t, queue, broker.Individual, 20)
					f.requireBodies(c, "abCdefghijK", size)
				}
				require.Zero(t, f.log.Depth("in"))
			})
		})
	}
}

func TestScheduledMessagesReturnFromTheSpool(t *testing.T) {
	const size = 100_000
	withSpool(t, func(t *testing.T, f spoolFixture) {
		for i, letter := range []string{"c", "b", "a"} {
			m := record.Message{Priority: 4, Timestamp: time.Now().UnixMilli(), Body: []byte(strings.Repeat(letter, size))}
			plan := deliverytime.Plan{Delay: 3000 - 1000*int64(i)}
			require.NoError(t, f.worker.sess.Schedules.Send(queueNamed("out"), m, plan, "t", ""))
		}
		require.GreaterOrEqual(t, f.b.Stats().SpoolBytes, int64(3*size))
		require.NoError(t, f.worker.sess.Commit("t", ""))
		require.NoError(t, f.worker.sess.Drain())
		require.Zero(t, f.log.Depth("out"))

		synctest.Sleep(4 * time.Second)
		c := attach(t, f.b)
		c.subscribe(t, "out", broker.Individual, 20)
		f.requireBodies(c, "abc", size)
	})
}

// Each of the messages and copies counts as CopyBytes, so together they exceed the memory for transactions.
func TestSpoolTakesEmptyMessagesAndManyCopies(t *testing.T) {
	const messages, copies = 10_000, 1000
	withSpool(t, func(t *testing.T, f spoolFixture) {
		subscriber := attach(t, f.b)
		subscriber.subscribeTo(t, "/topic/events", 2)
		var queues []destination.Destination
		for i := range copies {
			queues = append(queues, queueNamed("copy"+strconv.Itoa(i))...)
		}
		for range messages {
			require.NoError(t, f.send(queueNamed("out"), "", 0))
		}
		require.NoError(t, errors.Join(f.send(queues, "", 0), f.send(eventsTopic, "", 0), f.send(eventsTopic, "a", 1)))
		require.NoError(t, f.worker.sess.Commit("t", ""))
		synctest.Wait()

		require.Equal(t, messages, f.log.Depth("out"))
		for _, queue := range queues {
			require.Equal(t, 1, f.log.Depth(queue.Name))
		}
		f.requireBodies(subscriber, "a", 0)
		f.requireBodies(subscriber, "a", 1)
	})
}

func TestLargestTransactionReturnsFromTheSpool(t *testing.T) {
	batontest.Long(t, "commits a transaction of the largest size")
	const size = 1 << 20
	const messages = broker.TransactionMax / (size + 1000) // a record has less than 1,000 further bytes
	withSpool(t, func(t *testing.T, f spoolFixture) {
		for range messages {
			require.NoError(t, f.send(queueNamed("out"), "a", size))
		}
		require.NoError(t, f.worker.sess.Commit("t", ""))
		synctest.Wait()
		require.Equal(t, messages, f.log.Depth("out"))
	}, func(c *broker.Config) { c.TransactionBytes = broker.TransactionMax })
}

// The acknowledgement of a transaction frees the space that its results need.
func TestSpooledTransactionDrainsAFullStore(t *testing.T) {
	withSpool(t, func(t *testing.T, f spoolFixture) {
		attach(t, f.b).send(t, "reserve", strings.Repeat("x", poolMemory))
		synctest.Wait()
		for range 8 {
			require.NoError(t, f.send(queueNamed("out"), "a", 100_000))
		}
		require.NoError(t, f.worker.sess.Commit("t", ""))
		synctest.Wait()
		require.Equal(t, 8, f.log.Depth("out"))
	}, func(c *broker.Config) { c.StoreBytes = poolMemory })
}

func TestSpooledMessagesCountTowardTheTransactionSize(t *testing.T) {
	withSpool(t, func(t *testing.T, f spoolFixture) {
		require.NoError(t, f.send(queueNamed("out"), "a", poolMemory/2))
		require.ErrorContains(t, f.send(queueNamed("out"), "a", poolMemory/2), "--max-transaction-size")
		require.Zero(t, f.b.Stats().SpoolBytes)
	}, func(c *broker.Config) { c.TransactionBytes = poolMemory })
}

func TestTransactionFailsWithoutMemoryAndDisk(t *testing.T) {
	withSpool(t, func(t *testing.T, f spoolFixture) {
		f.faults.Set(failedWrites)
		err := f.send(queueNamed("out"), "a", poolMemory)
		require.ErrorIs(t, err, errBrokenIO)
		f.worker.sess.SendFailed(err)
		require.Len(t, f.worker.evictions(), 1, "the input returns without a failed delivery")
	})
}

func TestDamagedSpoolRollsTheTransactionBack(t *testing.T) {
	for name, end := range map[string]func(*broker.Session) error{
		"commit": func(s *broker.Session) error { return s.Commit("t", "") },
		"prepare": func(s *broker.Session) error {
			_, err := s.XA.Prepare("t", "")
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			withSpool(t, func(t *testing.T, f spoolFixture) {
				require.NoError(t, f.send(queueNamed("out"), "a", 1000))
				f.faults.Set(damagedRead)
				err := end(f.worker.sess)
				require.ErrorIs(t, err, broker.ErrTransaction)
				require.ErrorContains(t, err, "checksum")
				require.NoError(t, f.worker.sess.Drain())
				require.Zero(t, f.log.Depth("out"))
				require.Equal(t, 1, f.log.Depth("in"))
			})
		})
	}
}

func TestFailedDecisionKeepsTheSpooledPublications(t *testing.T) {
	withSpool(t, func(t *testing.T, f spoolFixture) {
		subscriber := attach(t, f.b)
		subscriber.subscribeTo(t, "/topic/events", 1)
		require.NoError(t, f.send(eventsTopic, "a", 1000))
		f.prepare()

		f.faults.Set(damagedRead)
		require.ErrorContains(t, f.worker.sess.XA.Decide("t", true, ""), "checksum")
		f.log.FailProposals(broker.ErrBusy)
		require.NoError(t, f.worker.sess.XA.Decide("t", true, ""))
		f.log.FailProposals(nil)
		require.NoError(t, f.worker.sess.XA.Decide("t", true, ""))
		f.requireBodies(subscriber, "a", 1000)
	})
}

func TestProducerSpools(t *testing.T) {
	withSpool(t, func(t *testing.T, f spoolFixture) {
		c := attach(t, f.b)
		require.NoError(t, c.sess.Begin("own", ""))
		require.NoError(t, c.sess.Send(queueNamed("out"), resultOf(poolMemory), "own", ""))
		require.NoError(t, c.sess.Commit("own", ""))
		require.NoError(t, c.sess.Drain())
		require.Equal(t, 1, f.log.Depth("out"))
	})
}

// replyPermissions are those of a user who has no send permission, but whose destination needs none.
type replyPermissions struct{ prefixPermissions }

func (replyPermissions) HasSendPermission() bool { return false }

func TestSpoolNeedsSendPermission(t *testing.T) {
	withSpool(t, func(t *testing.T, f spoolFixture) {
		f.worker.sess.Identity.SetUser("", "", replyPermissions{})
		require.NoError(t, f.send(queueNamed("out"), "a", 1000))
		require.Zero(t, f.b.Stats().SpoolBytes)
		require.ErrorContains(t, f.send(queueNamed("out"), "a", poolMemory), "no send permission")
	})
}

// A worker that does not wait for its receipts cannot fill the spool with waiting commits.
func TestSpooledCommitsPauseTheReader(t *testing.T) {
	withSpool(t, func(t *testing.T, f spoolFixture) {
		attach(t, f.b).send(t, "out", "fills the queue")
		commits := 0
		go func() {
			var err error
			for ; err == nil && commits < 100; commits++ {
				err = errors.Join(f.send(queueNamed("out"), "a", poolMemory), f.worker.sess.Commit("t", ""), f.worker.awaitRoom(),
					f.worker.sess.Begin("t", ""))
			}
		}()
		synctest.Wait()
		require.Equal(t, 8, commits)
		f.worker.sess.Abort()
		synctest.Wait()
	}, withRules(t, `{match: /queue/out, limits: {messages: 1}}`))
}

// A closeCounter counts the files that are open.
type closeCounter struct {
	vfs.FS
	open atomic.Int32
}

type countedFile struct {
	vfs.File
	counter *closeCounter
}

func (c *closeCounter) Create(name string) (vfs.File, error) {
	f, err := c.FS.Create(name)
	c.open.Add(1)
	return countedFile{f, c}, err
}

func (f countedFile) Close() error {
	f.counter.open.Add(-1)
	return f.File.Close()
}

// Nothing ends a prepared transaction or a waiting commit when the leader steps down.
func TestClosedBrokerFreesTheSpool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files := &closeCounter{FS: vfstest.NewMem()}
		b := brokertest.NewLog().Broker(t, func(c *broker.Config) {
			c.TransactionMemory = poolMemory
			c.SpoolFS = files
		})
		w := attach(t, b)
		w.start(t, broker.SubscribeOptions{From: eventsTopic, Mode: broker.Individual, Prefetch: 1})
		for _, tx := range []string{"prepared", "open"} {
			require.NoError(t, w.sess.XA.Join(tx, ""))
			require.NoError(t, w.sess.Send(eventsTopic, resultOf(poolMemory), tx, ""))
		}
		_, err := w.sess.XA.Prepare("prepared", "")
		require.NoError(t, err)
		require.EqualValues(t, 1, files.open.Load())

		b.Close()
		require.NoError(t, w.sess.Close(false))
		synctest.Wait()
		require.Zero(t, files.open.Load())
	})
}
