package broker_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/adminapi"
	"baton/node/broker"
	"baton/node/broker/brokertest"
	"baton/node/broker/deliverytime"
	"baton/store/record"
)

// Each scheduled message is sent once and each expired message is removed once, despite log faults,
// clock changes and failovers.
//
// The log refuses some batches, and commits and applies others late. Messages with earlier
// deadlines arrive during deliveries. Some are removed just as they become due, and must then have
// been sent already or never be sent.
func TestRandomDeadlines(t *testing.T) {
	seed := batontest.Seed(t)
	runs := 10 / max(batontest.Stride(10), batontest.ExhaustiveStride(3))
	for i := range runs {
		seed := seed + uint64(i)
		if !t.Run(fmt.Sprintf("BATON_SEED=%d", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { newDueRun(t, seed).run() })
		}) {
			return
		}
	}
}

// dueRun is one test run with a single log and successive leaders.
type dueRun struct {
	t   *testing.T
	rng *rand.Rand
	log *brokertest.Log
	b   *broker.Broker

	clock  wallClock
	faulty atomic.Bool
	slow   slowLog

	jobs []dueJob
}

// dueJob is a scheduled or expiring message that the test sent.
type dueJob struct {
	expires bool
	times   int // expected number of deliveries or expiries
	err     error
	due     int64 // earliest allowed time by the leader's clock
	// removed is true if the job was removed from the schedule. The field times then counts its
	// earlier deliveries.
	removed bool
}

func newDueRun(t *testing.T, seed uint64) *dueRun {
	r := &dueRun{t: t, rng: rand.New(rand.NewPCG(seed, 0)), log: brokertest.NewLog()}
	r.slow.run, r.slow.rng, r.slow.more = r, rand.New(rand.NewPCG(seed, 1)), make(chan struct{}, 1)
	return r
}

// A wallClock is a leader's clock that a test can step. The scheduler scans the index in each second of a sleep,
// so a test jumps over long periods.
type wallClock struct {
	ahead atomic.Int64 // offset from the true time, in nanoseconds
}

func (c *wallClock) now() time.Time { return time.Now().Add(time.Duration(c.ahead.Load())) }

// jump advances the clock by d. It sleeps for the last two seconds, in which the scheduler notices the step.
func (c *wallClock) jump(d time.Duration) {
	const sleep = 2 * time.Second
	c.ahead.Add(int64(d - sleep))
	synctest.Sleep(sleep)
}

func (r *dueRun) lead() {
	r.slow.begin()
	r.b = r.log.Broker(r.t, func(c *broker.Config) {
		c.Proposer = &r.slow
		c.Now = r.clock.now
		c.CatchUp = r.slow.catchUp
	})
}

const (
	dueJobs   = 150
	duePeriod = 600_000 // period of an endlessly recurring job, in milliseconds
)

func (r *dueRun) run() {
	r.lead()
	client := attach(r.t, r.b)
	defer func() { r.slow.end() }()
	require.NoError(r.t, r.send(client, "for ever", deliverytime.Plan{Period: duePeriod, Repeat: deliverytime.Forever}, "ticks"))
	r.faulty.Store(true)
	for len(r.jobs) < dueJobs {
		switch n := r.rng.IntN(100); {
		case n < 4:
			r.slow.end()
			r.lead()
			client = attach(r.t, r.b)
		case n < 8:
			step := time.Duration(r.rng.IntN(20)-10) * []time.Duration{time.Millisecond, time.Second, time.Hour}[r.rng.IntN(3)]
			r.clock.ahead.Add(int64(step))
		case n < 14:
			r.remove()
		case n < 40:
			synctest.Sleep(time.Duration(r.rng.IntN([]int{400, 400, 400, 200_000}[r.rng.IntN(4)])) * time.Millisecond)
		default:
			r.job(client)
		}
	}
	r.faulty.Store(false)
	r.clock.jump(200 * time.Hour) // exceeds the total by which clocks were set back
	synctest.Sleep(time.Minute)   // lets a stalled commit and the repetitions end
	before := r.log.Depth("ticks")
	for range 100 {
		r.clock.jump(duePeriod * time.Millisecond)
	}
	require.InDelta(r.t, 100, r.log.Depth("ticks")-before, 1, "what goes on for ever goes on once")
	r.check()
}

// send returns the outcome of the send.
func (r *dueRun) send(c *consumer, body string, p deliverytime.Plan, queue string) error {
	require.NoError(r.t, c.sess.Schedules.Send(queueNamed(queue), record.Message{
		Priority:  4,
		Timestamp: r.clock.now().UnixMilli(),
		Body:      []byte(body),
	}, p, "", "r"))
	return r.outcome(c)
}

func (r *dueRun) outcome(c *consumer) error {
	require.NoError(r.t, c.sess.Flush())
	require.NoError(r.t, c.sess.Drain())
	c.mu.Lock()
	defer c.mu.Unlock()
	require.NotEmpty(r.t, c.errs)
	return c.errs[len(c.errs)-1]
}

func (r *dueRun) job(c *consumer) {
	name := strconv.Itoa(len(r.jobs))
	now := r.clock.now().UnixMilli()
	first := 1 + r.rng.Int64N([]int64{20, 2000, 600_000}[r.rng.IntN(3)])
	j := dueJob{times: 1, due: now + first}
	j.expires = r.rng.IntN(4) == 0
	if j.expires {
		m := record.Message{Priority: 4, Timestamp: now, Deadline: j.due, Body: []byte(name)}
		require.NoError(r.t, c.sess.Send(queueNamed("short"), m, "", "r"))
		j.err = r.outcome(c)
	} else {
		p := deliverytime.Plan{Delay: first}
		if r.rng.IntN(2) == 0 {
			p.Repeat = r.rng.Int64N(4)
			p.Period = 1 + r.rng.Int64N(300)
		}
		j.times += int(p.Repeat)
		j.err = r.send(c, name, p, "later")
	}
	r.jobs = append(r.jobs, j)
}

// remove deletes a job from the schedule. The job may be about to become due.
func (r *dueRun) remove() {
	page, err := r.b.Admin().Schedules(adminapi.ListSchedules{Limit: 1000, Body: 100})
	require.NoError(r.t, err)
	if len(page.Schedules) == 0 {
		return
	}
	x := page.Schedules[r.rng.IntN(min(3, len(page.Schedules)))]
	i, err := strconv.Atoi(x.Text)
	if err != nil {
		return // the job recurs endlessly
	}
	j := &r.jobs[i]
	_, j.err = r.b.Admin().RemoveSchedules(r.t.Context(), adminapi.ScheduleFilter{ID: x.ID})
	if j.err != nil {
		j.err = errDoubt
		return
	}
	j.times = r.sent(x.Text)
	j.removed = true
}

// errDoubt marks a job whose removal is in doubt.
var errDoubt = errors.New("removed, or not")

// sent returns the number of deliveries of a job so far.
func (r *dueRun) sent(body string) (n int) {
	info, _ := r.log.Queue("later")
	list, err := r.log.Scan("later", 0, int(info.Depth))
	require.NoError(r.t, err)
	for _, e := range list {
		m, err := r.log.Enqueued(e.Position)
		require.NoError(r.t, err)
		if string(m.Message.Body) == body {
			n++
		}
	}
	return n
}

// check verifies the number of deliveries and expiries.
func (r *dueRun) check() {
	require.Zero(r.t, r.log.Depth("short"))
	require.Equal(r.t, 1, r.log.Depth("\x03schedule"))
	c := attach(r.t, r.b)
	for _, queue := range []string{"later", "DLQ"} {
		c.subscribe(r.t, queue, broker.Individual, 10000)
		times, first := map[string]int{}, map[string]int64{}
		for _, d := range c.next(r.t, r.log.Depth(queue)) {
			body := string(d.Message.Body)
			times[body]++
			if times[body] == 1 {
				first[body] = d.Message.Timestamp
			}
		}
		for i, j := range r.jobs {
			name := strconv.Itoa(i)
			if j.expires != (queue == "DLQ") {
				continue
			}
			switch {
			case j.err == nil:
				require.Equal(r.t, j.times, times[name], "job %d of %s: %+v", i, queue, j)
			case errors.Is(j.err, errDoubt):
				require.LessOrEqual(r.t, times[name], j.times, "job %d of %s: %+v", i, queue, j)
			case errors.Is(j.err, broker.ErrNoQuorum):
				require.Contains(r.t, []int{0, j.times}, times[name], "job %d of %s: %+v", i, queue, j)
			default:
				require.Zero(r.t, times[name], "job %d of %s: %+v", i, queue, j)
			}
			if times[name] > 0 && !j.expires {
				require.GreaterOrEqual(r.t, first[name], j.due, "job %d came too early", i)
			}
		}
	}
}

// slowLog is a leader's log that appends, times out, commits and applies batches in separate steps.
type slowLog struct {
	run  *dueRun
	more chan struct{} // signals pending work; capacity 1
	stop chan struct{}
	done sync.WaitGroup

	applying sync.Mutex // held while committed batches are applied to the index
	mu       sync.Mutex
	rng      *rand.Rand
	over     bool
	open     []slowBatch     // batches that are appended but not committed
	ready    []*record.Batch // batches that are committed but not applied
}

type slowBatch struct {
	batch *record.Batch
	at    time.Time
	tell  func(error) // nil once the outcome has been reported
}

var errOver = errors.New("this leadership is over")

// Propose implements broker.Proposer.
func (l *slowLog) Propose(b *record.Batch, told func(broker.Outcome)) {
	done := func(err error) { told(brokertest.OutcomeOf(err)) }
	if err := l.append(b, done); err != nil {
		done(err)
		return
	}
	select {
	case l.more <- struct{}{}:
	default:
	}
}

func (l *slowLog) append(b *record.Batch, done func(error)) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.over {
		return errOver
	}
	if l.run.faulty.Load() && l.rng.IntN(12) == 0 {
		return []error{broker.ErrDiskFull, broker.ErrBusy}[l.rng.IntN(2)]
	}
	l.open = append(l.open, slowBatch{b, time.Now(), done})
	return nil
}

func (l *slowLog) begin() {
	l.over = false
	l.stop = make(chan struct{})
	l.done.Go(l.runCommit)
}

func (l *slowLog) runCommit() {
	for {
		l.mu.Lock()
		idle := len(l.open)+len(l.ready) == 0
		pause := time.Duration(l.rng.IntN(8)) * time.Millisecond
		if l.run.faulty.Load() && l.rng.IntN(60) == 0 {
			pause = 12 * time.Second // simulates stalled followers
		}
		l.mu.Unlock()
		if idle {
			select {
			case <-l.more:
			case <-l.stop:
				return
			}
		}
		select {
		case <-time.After(pause):
			l.step()
		case <-l.stop:
			return
		}
	}
}

// step commits some appended batches and applies some committed ones.
func (l *slowLog) step() {
	l.mu.Lock()
	var doubtful, committed []func(error)
	for i := range l.open {
		if x := &l.open[i]; x.tell != nil && time.Since(x.at) > 5*time.Second {
			doubtful = append(doubtful, x.tell)
			x.tell = nil
		}
	}
	n := len(l.open)
	if l.run.faulty.Load() {
		n = l.rng.IntN(n + 1)
	}
	for _, x := range l.open[:n] {
		l.ready = append(l.ready, x.batch)
		if x.tell != nil {
			committed = append(committed, x.tell)
		}
	}
	l.open = l.open[n:]
	apply := len(l.ready)
	if l.run.faulty.Load() {
		apply = l.rng.IntN(apply + 1)
	}
	l.mu.Unlock()
	for _, tell := range doubtful {
		tell(broker.ErrNoQuorum)
	}
	for _, tell := range committed {
		tell(nil)
	}
	l.apply(apply)
}

// apply applies a limited number of committed batches.
func (l *slowLog) apply(count int) {
	l.applying.Lock()
	defer l.applying.Unlock()
	l.mu.Lock()
	count = min(count, len(l.ready))
	list := l.ready[:count]
	l.ready = l.ready[count:]
	l.mu.Unlock()
	for _, b := range list {
		l.run.log.Propose(b, func(broker.Outcome) {})
	}
}

func (l *slowLog) catchUp() { l.apply(1 << 30) }

// end ends a leadership term. Committed batches survive, and some uncommitted ones may.
func (l *slowLog) end() {
	l.mu.Lock()
	l.over = true
	l.mu.Unlock()
	close(l.stop)
	l.done.Wait()
	l.mu.Lock() // the broker still runs, and may catch up
	open := l.open
	l.open = nil
	for i, x := range open {
		if i > 0 && l.rng.IntN(3) == 0 {
			break // this batch and all later ones are lost
		}
		l.ready = append(l.ready, x.batch)
	}
	l.mu.Unlock()
	for _, x := range open {
		if x.tell != nil {
			x.tell(errOver)
		}
	}
	l.run.b.Close()
	l.catchUp()
}
