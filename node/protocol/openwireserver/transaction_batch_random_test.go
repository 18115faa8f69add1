package openwireserver_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/batontest/memnet"
	"baton/node/broker"
	"baton/node/protocol/openwire"
)

// Jobs with several consumers receive in random order, and end their transactions at random times. Each commit must
// succeed, a consumer may pause only after an error, and only a rejected message may become a dead letter.
func TestRandomTransactionsCommit(t *testing.T) {
	batontest.RunSeeds(t, 40/batontest.Stride(10), "BATON_APPLICATION_SECONDS", func(t *testing.T, seed uint64) {
		memnet.Test(t, func(t *testing.T) { runRandomJobs(t, rand.New(rand.NewPCG(seed, 0))) })
	})
}

// A jobSource is a destination of a randomJob, with the options of its consumer.
type jobSource struct {
	from                  openwire.Destination
	prefetch, resultBytes int
	remaining             int    // messages that are neither committed nor rejected
	input                 *input // the latest consumer; nil before the first
}

// A randomJob is a job that chooses its next step at random.
type randomJob struct {
	*job
	rng        *rand.Rand
	sources    []*jobSource
	inTurn     bool         // the job takes one message from each consumer in turn, like a session with listeners
	active     []*jobSource // sources that may still deliver to this transaction
	reopens    bool         // the job creates its consumers in each transaction, and closes them
	isPrepared bool
	hasError   bool // the connection has had an error since the last commit of the job
	seenErrors int
	// keepsLimits is true from a rollback until a commit in which every consumer with messages takes part.
	keepsLimits bool

	results, rejected int
}

func runRandomJobs(t *testing.T, rng *rand.Rand) {
	maxSize := pick(rng, 16<<10, 64<<10)
	isMemoryShort := rng.IntN(3) == 0
	s := serveJobs(t, func(c *broker.Config) {
		c.TransactionBytes = int64(maxSize)
		c.TransactionMemory = int64(2*maxSize + 32<<10)
		if isMemoryShort {
			c.ConnectionBytes = 448 << 10
			c.BatchReserve = 64 << 10
		}
	})
	var jobs []*randomJob
	c := s.connect()
	for range 1 + rng.IntN(4) {
		if rng.IntN(2) == 0 {
			c = s.connect()
		}
		jobs = append(jobs, newRandomJob(s, c, rng, maxSize))
	}

	results, rejected := 0, 0
	for steps := 0; len(jobs) > 0; steps++ {
		require.Less(t, steps, 100_000, "the jobs do not end")
		j := pick(rng, jobs...)
		if done := j.step(isMemoryShort); done {
			results += j.results
			rejected += j.rejected
			jobs = slices.DeleteFunc(jobs, func(other *randomJob) bool { return other == j })
		}
		stats := s.broker.Stats()
		require.LessOrEqual(t, stats.TransactionBytes, s.broker.Limits().TransactionMemory)
		require.LessOrEqual(t, stats.BatchReserve, s.broker.Limits().BatchReserve+16<<10)
	}
	require.Eventually(t, func() bool { return s.log.Depth("DLQ") >= rejected }, patience, time.Millisecond)
	synctest.Wait()
	require.Equal(t, rejected, s.log.Depth("DLQ"))
	require.Equal(t, results, s.log.Depth("results"))
	require.Zero(t, s.broker.Stats().TransactionBytes+s.broker.Stats().BatchReserve)
}

// newRandomJob fills the destinations of a new job. The results for its prefetched messages fit into a transaction.
func newRandomJob(s *jobServer, c *jobConn, rng *rand.Rand, maxSize int) *randomJob {
	j := &randomJob{job: c.newJob(), rng: rng, inTurn: rng.IntN(2) == 0}
	j.xa = rng.IntN(4) == 0
	j.individualAck = rng.IntN(5) == 0
	j.reopens = rng.IntN(3) == 0
	consumers := pick(rng, 2, 2, 3, 5, 12)
	resultBytes := 0
	prefetchMax := 1000
	if rng.IntN(2) == 0 && !j.individualAck {
		resultBytes = 50 + rng.IntN(300)
		prefetchMax = maxSize / 2 / (resultBytes + broker.CopyBytes) / consumers
	}
	for i := range consumers {
		name := fmt.Sprintf("c%d.s%d.%d", connections.Load(), j.session, i)
		source := &jobSource{
			prefetch:    min(pick(rng, 0, 1, 2, 10, 100, 1000), prefetchMax),
			resultBytes: resultBytes,
		}
		parts := []openwire.Destination{queue(name + ".a"), queue(name + ".b")}
		switch rng.IntN(4) {
		case 0:
			source.from = queue(name + ".*")
		case 1:
			source.from = queue(name + ".a," + name + ".b")
		case 2:
			source.from = topic(name)
			parts = []openwire.Destination{source.from}
			j.open(source.from, 0, 0).closed = true // creates the durable subscription
			j.endTransaction()
		default:
			parts = parts[:1]
			source.from = parts[0]
		}
		for _, to := range parts {
			n := 1 + rng.IntN(600/consumers)
			s.fill(to, n)
			source.remaining += n
		}
		j.sources = append(j.sources, source)
		if !j.reopens {
			source.input = j.open(source.from, source.prefetch, resultBytes)
		}
	}
	j.active = slices.Clone(j.sources)
	return j
}

// step receives a message, or takes a step to end the transaction. It reports whether the job has finished. If memory is
// short, a consumer can also wait for other consumers, without an error.
func (j *randomJob) step(isMemoryShort bool) (done bool) {
	switch {
	case j.isPrepared:
		return j.finishCommit()
	case len(j.active) == 0 || j.rng.IntN(500) == 0:
		j.endRound()
		return false
	}
	source := j.active[0]
	if !slices.Contains(j.inputs, source.input) {
		source.input = j.open(source.from, source.prefetch, source.resultBytes)
		source.input.closed = true
	}
	if j.receive(source.input) {
		if j.inTurn {
			j.active = append(j.active[1:], source)
		}
		return false
	}
	j.hasError = j.hasError || len(j.c.errors) > j.seenErrors
	if len(source.input.received) < source.remaining && !isMemoryShort {
		require.True(j.c.t, j.hasError, "%v has paused without an error", source.from)
	}
	j.active = j.active[1:]
	return false
}

// endRound prepares the commit, or rolls back. After a rollback, the job may reject a message.
func (j *randomJob) endRound() {
	j.active = slices.Clone(j.sources)
	if j.xa || j.individualAck || j.rng.IntN(4) > 0 {
		j.prepare()
		j.isPrepared = true
		return
	}
	j.rollBack()
	j.keepsLimits = true
	source := pick(j.rng, j.sources...)
	if in := source.input; slices.Contains(j.inputs, in) && len(in.prefetched) == 1 {
		in.ack(poison, nil, in.prefetched[0], nil)
		in.prefetched = nil
		source.remaining--
		j.rejected++
		j.hasError = true // the client omits its next report, which can stop a small prefetch until the commit
	}
}

// finishCommit commits after endRound, and reports whether all messages are processed.
func (j *randomJob) finishCommit() (done bool) {
	for _, source := range j.sources {
		if source.input == nil {
			continue
		}
		n := len(source.input.received)
		source.remaining -= n
		j.results += n * min(source.resultBytes, 1)
	}
	j.c.collect()
	j.seenErrors = len(j.c.errors)
	isLeftOut := func(in *input) bool { return len(in.received) == 0 && len(in.prefetched) > 0 }
	j.keepsLimits = j.keepsLimits && slices.ContainsFunc(j.inputs, isLeftOut)
	j.hasError = j.keepsLimits && len(j.c.errors) > 0
	j.isPrepared = false
	if j.decide() == 0 {
		synctest.Sleep(time.Second) // a throttled consumer retries
	}
	return !slices.ContainsFunc(j.sources, func(source *jobSource) bool { return source.remaining > 0 })
}
