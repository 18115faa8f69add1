package broker_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/destination"
	"baton/node/broker/policy"
	"baton/store/record"
)

// Jobs pass through a random pipeline with small limits, and the leader changes at random. The last consumer
// starts only when everything else waits. Every job must arrive, and the store must stay within its bound.
func TestRandomPipelinesDrain(t *testing.T) {
	seed := batontest.Seed(t)
	runs := 300 / batontest.ExhaustiveStride(5)
	for run := 0; run < runs && !t.Failed(); run += batontest.Stride(15) {
		t.Run(strconv.Itoa(run), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				newPipeline(t, rand.New(rand.NewPCG(seed, uint64(run)))).run()
			})
		})
	}
}

const (
	pipelineStoreBytes = 100_000
	pipelineJobs       = 120
	// pipelineBatchMax is the most that one batch adds: the largest job, with the overhead of its record.
	pipelineBatchMax = 31_000
	// pipelineResultMax is the same for the batch that a worker can add beyond the reserve.
	pipelineResultMax = 2500

	// In a crowded pipeline, the first stage has many workers, and each splits a job into several results. All
	// workers use transactions. The commits that wait need more than the two limits of memory together.
	crowdWorkers           = 24
	crowdParts             = 5
	crowdWaitingBytes      = 16 << 10
	crowdTransactionMemory = 96 << 10

	// pipelineTopicMemory is the memory of the temporary queues. A few replies fill it.
	pipelineTopicMemory = 32 << 10
	pipelineReplyBytes  = 4 << 10
)

// A habit is how a worker sends its result and acknowledges its input.
type habit int

const (
	unconfirmed     habit = iota // sends and acknowledges without waiting
	confirmed                    // waits for the receipt of the send
	otherConnection              // waits for the receipt on a second connection
	transacted
	habits
)

// A stage is a worker, or the producer if it has no input.
type stage struct {
	Habit       habit
	ResultBytes int
	Prefetch    int
	Parts       int  // number of results of a transacted worker for one job
	Retries     bool // sends some jobs back to its input first
	Replies     bool // also sends a reply for each job to a temporary queue that nobody reads

	input, output string
	conn, sender  *consumer
	sub           *broker.Subscription
	receipt       string // the receipt that the stage waits for, or ""
	then          func() // runs after that receipt
	// reading receives the result when the broker has read the stage's transaction. It is nil at other times.
	reading chan error
	// retryReceipts holds the receipts of this connection's retries outside a transaction.
	retryReceipts []string
}

type pipeline struct {
	t          *testing.T
	rng        *rand.Rand
	log        *brokertest.Log
	b          *broker.Broker
	queueLimit int64
	crowded    bool
	stages     []*stage
	sink       *stage
	produced   int
	receipts   int
	finished   map[string]bool
	retried    map[string]bool

	reserveStart uint64 // largest size of the store, in bytes, at which the leader's reserve can begin
}

func newPipeline(t *testing.T, rng *rand.Rand) *pipeline {
	p := &pipeline{t: t, rng: rng, log: brokertest.NewLog(), finished: map[string]bool{}, retried: map[string]bool{}}
	p.queueLimit = pick[int64](rng, 0, 0, 3, 20)
	// A job can exceed the reserve, but a result cannot.
	p.stages = []*stage{{Habit: confirmed, ResultBytes: pick(rng, 1000, 4000, 30_000), output: "q0"}}
	for i := range 1 + rng.IntN(4) {
		p.stages = append(p.stages, &stage{
			Habit:       habit(rng.IntN(int(habits))),
			ResultBytes: pick(rng, 4, 500, 2000),
			Prefetch:    pick(rng, 1, 5, 1000),
			Parts:       1,
			input:       fmt.Sprint("q", i),
			output:      fmt.Sprint("q", i+1),
		})
		last := p.stages[i+1]
		last.Retries = last.Habit != otherConnection && p.stages[i].ResultBytes <= 4000 && rng.IntN(3) == 0
		last.Replies = last.Habit != transacted && rng.IntN(3) == 0
	}
	p.sink = &stage{Prefetch: 1, input: p.stages[len(p.stages)-1].output}
	if rng.IntN(15) == 0 {
		p.crowd()
	}
	return p
}

// crowd makes the pipeline a crowded one.
func (p *pipeline) crowd() {
	p.crowded = true
	for _, s := range p.stages[1:] {
		s.Habit = transacted
		s.Retries = false
		s.Replies = false
	}
	p.stages[0].ResultBytes = 1000 // the store has room for a job of every worker
	first := p.stages[1]
	first.Parts = crowdParts
	first.ResultBytes = 1500 // the results of one job fit into the reserve
	first.Prefetch = 1
	for range crowdWorkers - 1 {
		worker := *first
		p.stages = append(p.stages, &worker)
	}
}

func (p *pipeline) run() {
	defer func() {
		if p.t.Failed() {
			for _, s := range p.stages {
				p.t.Logf("%+v", *s)
			}
			p.t.Logf("queue limit %d, depths %v, %d bytes", p.queueLimit, depths(p.b), p.log.TotalLiveBytes())
			p.b.Close() // ends the goroutines of transact
		}
	}()
	p.failOver()
	p.runUntilIdle()
	if p.rng.IntN(2) == 0 {
		p.failOver()
		p.runUntilIdle()
	}
	p.stages = append(p.stages, p.sink)
	p.connect(p.sink)
	p.runUntilIdle()
	if p.hasUnsafeRetry() {
		p.retryInTransactions()
		p.runUntilIdle()
	}
	require.Len(p.t, p.finished, pipelineJobs)
	require.Zero(p.t, p.log.TotalLiveBytes())
	require.Zero(p.t, p.b.Stats().WaitingBytes)
	require.Empty(p.t, broker.Reservations(p.b))
}

// hasUnsafeRetry reports whether a retry outside a transaction waits while half of the reserve can be in use.
func (p *pipeline) hasUnsafeRetry() bool {
	if p.log.TotalLiveBytes() < pipelineStoreBytes+pipelineStoreBytes/20 {
		return false
	}
	for _, s := range p.stages {
		outcomes := s.sender.outcomes()
		for _, receipt := range s.retryReceipts {
			_, answered := outcomes[receipt]
			if !answered {
				return true
			}
		}
	}
	return false
}

// retryInTransactions applies the remedy of "Unsafe habits" in the manual. The workers that retry restart with
// transactions. The other stages and the broker keep running, so a stall with another cause remains.
func (p *pipeline) retryInTransactions() {
	p.t.Log("a retry outside a transaction waits at a full store")
	for _, s := range p.stages {
		if len(s.retryReceipts) == 0 {
			continue
		}
		s.conn.sess.Abort()          // discards the waiting sends
		_ = s.conn.sess.Close(false) // fails because of the abort
		s.Habit = transacted
		s.Replies = false
		p.connect(s)
	}
}

// failOver starts a new broker, and connects all stages to it.
func (p *pipeline) failOver() {
	if p.b != nil {
		p.b.Close()
	}
	p.reserveStart = pipelineStoreBytes + pipelineBatchMax
	stored := p.log.TotalLiveBytes()
	if stored > pipelineStoreBytes*11/10+uint64(p.stages[0].ResultBytes) { // the new leader may renew the reserve
		p.reserveStart = max(p.reserveStart, stored)
	}
	queueLimits := limited(policy.Limits{Messages: p.queueLimit, Wait: policy.Unlimited})
	p.b = p.log.Broker(p.t, storeLimit(pipelineStoreBytes), queueLimits, func(c *broker.Config) {
		c.MemoryBytes = pipelineTopicMemory
		if p.crowded {
			c.WaitingBytes = crowdWaitingBytes
			c.TransactionMemory = crowdTransactionMemory
		}
	})
	for _, s := range p.stages {
		p.connect(s)
	}
}

func (p *pipeline) connect(s *stage) {
	if s.reading != nil {
		<-s.reading // the closed broker has ended the wait
		s.reading = nil
	}
	s.receipt = ""
	s.retryReceipts = nil
	s.conn = attach(p.t, p.b)
	s.sender = s.conn
	if s.Habit == otherConnection {
		s.sender = attach(p.t, p.b)
	}
	if s.input != "" {
		s.sub = s.conn.subscribe(p.t, s.input, broker.Individual, s.Prefetch)
	}
}

// runUntilIdle lets the stages act in random order, until none can although time passes.
func (p *pipeline) runUntilIdle() {
	for idle := 0; idle < 2; {
		acted := false
		for _, i := range p.rng.Perm(len(p.stages)) {
			synctest.Wait()
			require.LessOrEqual(p.t, p.log.TotalLiveBytes(), p.reserveStart+pipelineStoreBytes/10+pipelineResultMax)
			acted = p.step(p.stages[i]) || acted
		}
		switch {
		case !acted:
			idle++
			synctest.Sleep(time.Second)
		case p.rng.IntN(200) == 0:
			p.failOver()
			idle = 0
		default:
			idle = 0
		}
	}
}

// step lets a stage do one thing, and reports whether it could.
func (p *pipeline) step(s *stage) bool {
	if s.reading != nil {
		select {
		case err := <-s.reading:
			require.NoError(p.t, err)
			s.reading = nil
			return true
		default:
			return false
		}
	}
	if s.receipt != "" {
		err, answered := s.sender.outcomes()[s.receipt]
		if answered {
			require.NoError(p.t, err)
			s.receipt = ""
			s.then()
		}
		return answered
	}
	if s.input == "" {
		if p.produced == pipelineJobs {
			return false
		}
		s.receipt = p.send(s, s.output, strconv.Itoa(p.produced), s.ResultBytes)
		s.then = func() { p.produced++ }
		return true
	}
	if s.conn.count() == 0 {
		return false
	}
	p.work(s, s.conn.next(p.t, 1)[0])
	return true
}

// work processes one job.
func (p *pipeline) work(s *stage, d broker.Delivery) {
	job := d.Message.Headers[0].Value
	session := s.conn.sess
	ack := func() {
		require.NoError(p.t, session.Ack(s.sub, broker.Ref{Tag: d.Tag}, "", ""))
		require.NoError(p.t, session.Flush())
	}
	output := s.output
	size := s.ResultBytes
	if s.Retries && !p.retried[s.input+job] && p.rng.IntN(4) == 0 {
		p.retried[s.input+job] = true
		output = s.input
		size = len(d.Message.Body) + 10 // a retry has one more header
	}

	if s.Replies {
		p.reply(s)
	}

	switch {
	case s == p.sink:
		p.finished[job] = true
		ack()
	case s.Habit == unconfirmed:
		p.send(s, output, job, size)
		ack()
	case s.Habit == transacted:
		p.transact(s, d, output, jobMessage(job, size))
	default:
		s.receipt = p.send(s, output, job, size)
		s.then = func() { ack() }
	}
}

// transact sends the results of a job and acknowledges it in one transaction. Like a server, it passes the
// requests to the broker in a goroutine that flow control can pause.
func (p *pipeline) transact(s *stage, job broker.Delivery, output string, result record.Message) {
	s.receipt = p.newReceipt()
	s.then = func() {}
	s.reading = make(chan error, 1)
	go func(worker stage) {
		conn := worker.conn
		errs := []error{conn.sess.Begin("t", "")}
		for range worker.Parts {
			errs = append(errs, conn.sess.Send(queueNamed(output), result, "t", ""), conn.awaitRoom())
		}
		errs = append(errs, conn.sess.Ack(worker.sub, broker.Ref{Tag: job.Tag}, "t", ""))
		errs = append(errs, conn.sess.Commit("t", worker.receipt), conn.awaitRoom())
		worker.reading <- errors.Join(errs...)
	}(*s)
}

// reply sends to a temporary queue, and reports a refusal to the broker like a server.
func (p *pipeline) reply(s *stage) {
	replies := []destination.Destination{{Kind: destination.TempQueue, Name: "replies"}}
	err := s.conn.sess.Send(replies, record.Message{Priority: 4, Body: make([]byte, pipelineReplyBytes)}, "", "")
	if err != nil {
		s.conn.sess.SendFailed(err)
	}
}

// send sends a message for a job, and returns its receipt.
func (p *pipeline) send(s *stage, queue, job string, size int) string {
	receipt := p.newReceipt()
	if queue == s.input {
		s.retryReceipts = append(s.retryReceipts, receipt)
	}
	require.NoError(p.t, s.sender.sess.Send(queueNamed(queue), jobMessage(job, size), "", receipt))
	require.NoError(p.t, s.sender.sess.Flush())
	return receipt
}

func (p *pipeline) newReceipt() string {
	p.receipts++
	return strconv.Itoa(p.receipts)
}

func jobMessage(job string, size int) record.Message {
	return record.Message{Priority: 4, Headers: []record.HeaderField{{Name: "job", Value: job}}, Body: make([]byte, size)}
}
