package broker_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/policy"
)

// Random applications share one connection between an asynchronous producer and a slower consumer of the same queue,
// while the store or the queue is full and the leader changes. An application with a window continues without an error.
// One without a window can also get an error, or wait if it has no time limit and a close would discard unread sends.
// No message is lost or dead-lettered, and the store and the queues stay within their bounds.
func TestRandomSharedConnectionsDrain(t *testing.T) {
	seed := batontest.Seed(t)
	runs := 300 / batontest.ExhaustiveStride(5)
	for run := 0; run < runs && !t.Failed(); run += batontest.Stride(6) {
		t.Run(strconv.Itoa(run), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				newSharedRun(t, rand.New(rand.NewPCG(seed, uint64(run)))).run()
			})
		})
	}
}

const (
	sharedStoreBytes = 40_000
	sharedQueueLimit = 15
	sharedJobs       = 100
	sharedJobBytes   = 1000
	sharedRecordMax  = sharedJobBytes + 100
	// sharedListMax is the number of waiting sends at which the broker stops reading a connection.
	sharedListMax = 20
)

// JMS sessions of a sharedApplication.
const (
	producerSession = 1
	consumerSession = 2
)

// A sharedApplication is a JMS client with one connection.
type sharedApplication struct {
	Window     int // in messages; 0 if the producer has none
	Prefetch   int
	Transacted bool
	Reports    bool // the consumer sends a confirmed message to an empty queue before it acknowledges

	queue    string
	conn     *consumer
	sub      *broker.Subscription
	frames   chan func()  // what the client has written, and the broker has not read
	paused   *atomic.Bool // flow control has stopped the reading of frames
	unsent   []string     // jobs that the producer has not sent on this connection
	unacked  []string     // receipts that fill the window
	awaited  string       // the receipt that blocks the consumer, or ""
	then     func()       // runs after that receipt
	finished map[string]bool
}

type sharedRun struct {
	t            *testing.T
	rng          *rand.Rand
	log          *brokertest.Log
	b            *broker.Broker
	limit        func(*broker.Config)
	waitsForEver bool
	storeBound   uint64
	depthBound   func(*sharedApplication) int
	applications []*sharedApplication
	receipts     int
}

func newSharedRun(t *testing.T, rng *rand.Rand) *sharedRun {
	r := &sharedRun{t: t, rng: rng, log: brokertest.NewLog()}
	windows := 0
	for i := range 1 + rng.IntN(3) {
		a := &sharedApplication{
			Window:     pick(rng, 0, 1, 5, 12, sharedListMax+10),
			Prefetch:   pick(rng, 1, 10, 30),
			Transacted: rng.IntN(2) == 0,
			Reports:    rng.IntN(4) == 0,
			queue:      fmt.Sprint("q", i),
			finished:   map[string]bool{},
		}
		windows += a.Window
		r.applications = append(r.applications, a)
	}

	// The bounds of package capacity allow an excess of 8 MiB. These applications must stay within their windows, which
	// each of the two leaders can grant once.
	r.storeBound = 1 << 30
	r.depthBound = func(*sharedApplication) int { return 3 * sharedJobs }
	if rng.IntN(2) == 0 {
		r.limit = storeLimit(sharedStoreBytes)
		r.storeBound = sharedStoreBytes*12/10 + uint64(2*windows+4)*sharedRecordMax
	} else {
		r.limit = limited(policy.Limits{Messages: sharedQueueLimit, Wait: policy.Unlimited})
		r.waitsForEver = true
		r.depthBound = func(a *sharedApplication) int { return sharedQueueLimit + 2*(a.Prefetch+a.Window) + sharedListMax }
	}
	return r
}

func (r *sharedRun) run() {
	defer func() {
		for _, a := range r.applications {
			if r.t.Failed() {
				r.t.Logf("%s: window %d, prefetch %d, transacted %t, reports %t, unsent %d, finished %d, depth %d",
					a.queue, a.Window, a.Prefetch, a.Transacted, a.Reports, len(a.unsent), len(a.finished), r.log.Depth(a.queue))
			}
			close(a.frames)
		}
		r.b.Close()
	}()
	r.failOver()
	failOverAt := r.rng.IntN(2 * sharedJobs) // half of the runs end before that step
	idle := time.Duration(0)
	for step := 0; idle < 40*time.Second; step++ {
		if step == failOverAt {
			r.failOver()
		}
		if r.step() || (idle > 35*time.Second && r.restartBlocked()) {
			idle = 0
		} else {
			idle += time.Second
			synctest.Sleep(time.Second)
		}
	}

	for _, a := range r.applications {
		require.Len(r.t, a.finished, sharedJobs, "the application has stopped without an error")
	}
	require.Empty(r.t, depths(r.b), "a message is left or dead-lettered")
	require.Zero(r.t, r.b.Stats().WaitingBytes)
}

// step lets each application act, and reports whether any could.
func (r *sharedRun) step() (acted bool) {
	for _, i := range r.rng.Perm(len(r.applications)) {
		a := r.applications[i]
		if reasons := a.conn.evictions(); len(reasons) > 0 {
			require.Zero(r.t, a.Window, "%s", reasons)
			r.restartWithWindow(a)
			acted = true
		}
		for range 1 + r.rng.IntN(6) {
			acted = r.produce(a) || acted
		}
		acted = r.consume(a) || acted
		synctest.Wait()
		require.LessOrEqual(r.t, r.log.TotalLiveBytes(), r.storeBound)
		require.LessOrEqual(r.t, r.log.Depth(a.queue), r.depthBound(a))
	}
	if r.log.Depth("reports") > 0 {
		purge(r.t, r.b, "reports")
	}
	return acted
}

// failOver starts a new leader.
func (r *sharedRun) failOver() {
	if r.b != nil {
		r.b.Close()
	}
	r.b = r.log.Broker(r.t, r.limit, func(c *broker.Config) {
		c.InFlight = sharedListMax
		c.BatchRecords = sharedListMax
	})
	for _, a := range r.applications {
		r.connect(a)
	}
}

// restartBlocked restarts the applications without a window that the broker keeps waiting, and reports whether there were any.
func (r *sharedRun) restartBlocked() (found bool) {
	for _, a := range r.applications {
		if r.waitsForEver && a.Window == 0 && a.paused.Load() {
			a.conn.sess.Unsubscribe(a.sub) // an orderly stop is no failed delivery
			r.restartWithWindow(a)
			found = true
		}
	}
	return found
}

// restartWithWindow restarts an application that has stopped.
func (r *sharedRun) restartWithWindow(a *sharedApplication) {
	a.conn.sess.Abort()
	synctest.Wait()
	_ = a.conn.sess.Close(true) // fails because of the abort
	a.Window = 1
	r.storeBound += 2 * sharedRecordMax
	r.connect(a)
}

// connect opens a connection, on which the producer repeats all unfinished jobs. Like a server, a goroutine passes the
// frames to the broker, and flow control can pause it.
func (r *sharedRun) connect(a *sharedApplication) {
	if a.frames != nil {
		close(a.frames)
		synctest.Wait()
	}
	conn := attach(r.t, r.b)
	frames := make(chan func(), 10*sharedJobs)
	a.conn = conn
	a.frames = frames
	paused := &atomic.Bool{}
	a.paused = paused
	a.sub = conn.subscribe(r.t, a.queue, broker.Individual, a.Prefetch)
	a.unacked = nil
	a.awaited = ""
	a.unsent = slices.DeleteFunc(sequence(sharedJobs), func(job string) bool { return a.finished[job] })
	go func() {
		for handle := range frames {
			handle()
			paused.Store(true)
			if conn.sess.Flush() != nil || conn.awaitRoom() != nil {
				return
			}
			paused.Store(false)
		}
	}()
}

func (r *sharedRun) newReceipt() string {
	r.receipts++
	return strconv.Itoa(r.receipts)
}

func (r *sharedRun) isAnswered(a *sharedApplication, receipt string) bool {
	synctest.Wait()
	a.conn.mu.Lock()
	defer a.conn.mu.Unlock()
	for i, settled := range slices.Backward(a.conn.settled) {
		if settled == receipt {
			require.NoError(r.t, a.conn.errs[i])
			return true
		}
	}
	return false
}

// produce sends a job if the window has room.
func (r *sharedRun) produce(a *sharedApplication) bool {
	var unacked []string
	for _, receipt := range a.unacked {
		if !r.isAnswered(a, receipt) {
			unacked = append(unacked, receipt)
		}
	}
	a.unacked = unacked
	if len(a.unsent) == 0 || (a.Window > 0 && len(unacked) >= a.Window) {
		return false
	}
	receipt := ""
	if a.Window > 0 {
		receipt = r.newReceipt()
		a.unacked = append(a.unacked, receipt)
	}
	s := a.conn.sess
	job := jobMessage(a.unsent[0], sharedJobBytes)
	a.unsent = a.unsent[1:]
	a.frames <- func() {
		s.JMS.SetSource(producerSession, false)
		_ = s.Send(queueNamed(a.queue), job, "", receipt) // a failed send shows as a missing job
	}
	return true
}

// consume processes a job, unless the consumer waits for a receipt.
func (r *sharedRun) consume(a *sharedApplication) bool {
	synctest.Wait()
	if a.awaited != "" {
		if !r.isAnswered(a, a.awaited) {
			return false
		}
		a.awaited = ""
		a.then()
		return true
	}
	if a.conn.count() == 0 {
		return false
	}
	d := a.conn.next(r.t, 1)[0]
	require.Zero(r.t, d.Redeliveries, "flow control has caused a failed delivery")
	if !a.Reports {
		r.acknowledge(a, d)
		return true
	}
	s := a.conn.sess
	receipt := r.newReceipt()
	a.awaited = receipt
	a.then = func() { r.acknowledge(a, d) }
	a.frames <- func() {
		s.JMS.SetSource(consumerSession, true)
		_ = s.Send(queueNamed("reports"), jobMessage("report", 10), "", receipt)
	}
	return true
}

func (r *sharedRun) acknowledge(a *sharedApplication, d broker.Delivery) {
	a.finished[d.Message.Headers[0].Value] = true
	s := a.conn.sess
	sub := a.sub
	ref := broker.Ref{Tag: d.Tag}
	if !a.Transacted {
		a.frames <- func() {
			s.JMS.SetSource(consumerSession, false)
			_ = s.Ack(sub, ref, "", "") // a failed acknowledgement shows as a message that is left
		}
		return
	}
	receipt := r.newReceipt()
	a.awaited = receipt
	a.then = func() {}
	a.frames <- func() {
		s.JMS.SetSource(consumerSession, false)
		_ = s.Begin("t", "")
		_ = s.Ack(sub, ref, "t", "")
		s.JMS.SetSource(0, true)
		_ = s.Commit("t", receipt)
	}
}
