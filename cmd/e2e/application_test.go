package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/cluster"
	"baton/demo/fault"
	"baton/node/pkg/sleep"
	"baton/node/protocol/stomp"
)

const (
	appSeeds = 7 // number of seeds of the exhaustive run

	// appStallTime is how long the pipeline may make no progress after the faults. It is shorter than the
	// default of limits.wait, so a send that continues only after its timeout counts as stuck.
	appStallTime = 25 * time.Second
	// appLossTime is how long the test waits for missing results while the store is empty.
	appLossTime    = 5 * time.Second
	appSampleEvery = 100 * time.Millisecond
)

// TestApplication passes jobs through a random pipeline of STOMP and JMS workers, with small limits, faults
// and planned leader changes. Duplicates are allowed. The test checks six properties:
//
//   - Every confirmed job ends in its results, or in a dead letter that the application has caused. There is no other dead letter.
//   - No JMS connection gets an error, after which a pool would close it. The exception is a refused asynchronous send.
//   - When the faults have ended and the last consumer runs, everything drains without an operator.
//   - Every repeated delivery to a JMS worker has JMSRedelivered, unless the policy omits that flag after a failover.
//   - The store and the queues stay within their stated bounds.
//   - Requesters with temporary reply queues get answers soon after another requester has left, and after a leader change.
//
// In all subtests, half of the JMS connections come from a pool, with or without Spring's containers; see jmsFramework.
// If BATON_EARLIER is set, the pipeline and the subscribers of half of the seeds start on a mixed cluster; see appUpgrade.
//
// The subtest "listeners" then runs JMS listeners whose jobs outlast two or three reconnects, with a fault plan of
// their own. It checks that every consumer receives again after the last fault, and that every job is done.
//
// The subtest "subscribers" checks what non-durable JMS subscribers miss; see runSubscribers.
//
// The test runs consecutive seeds from BATON_SEED, each on new clusters. If BATON_APPLICATION_SECONDS is set,
// it starts new seeds for that time. A seed determines the plan and the Java client, but not the timing.
func TestApplication(t *testing.T) {
	batontest.Long(t, "launches a cluster for each seed")
	seeds := 2
	if batontest.ExhaustiveEnabled() {
		seeds = appSeeds
	}
	batontest.RunSeeds(t, seeds, "BATON_APPLICATION_SECONDS", func(t *testing.T, seed uint64) {
		t.Logf("repeat with: BATON_TESTS=all BATON_SEED=%d BATON_APPLICATION_SECONDS=0 go test ./cmd/e2e -run '^TestApplication$'", seed)
		client := appClients[seed%uint64(len(appClients))]
		t.Log("JMS client:", client)
		java := javac(t, filepath.Join("testdata", "application"), client)
		t.Run("pipeline", func(t *testing.T) {
			plan := newAppPlan(seed)
			t.Log(plan)
			runApplication(t, plan, java("Workers"), newAppUpgrade(t, seed))
		})
		t.Run("listeners", func(t *testing.T) {
			plan := newListenerPlan(seed)
			t.Log(plan)
			runListeners(t, plan, java("Listeners"))
		})
		t.Run("subscribers", func(t *testing.T) { runSubscribers(t, seed, java("Subscribers"), newAppUpgrade(t, seed)) })
	})
}

// An appRun is the state of the application test for one seed.
type appRun struct {
	t       *testing.T
	plan    *appPlan
	cluster *cluster.Cluster
	ledger  *appLedger
	began   time.Time
	jms     io.Writer      // standard input of the Java program
	tasks   sync.WaitGroup // the STOMP workers and the sampler

	// needsFlag reports whether each repeated delivery to a JMS consumer must have JMSRedelivered.
	needsFlag func(consumer string) bool
	// allowsErrors is true while the leader runs the earlier release, which can send errors that this build omits.
	allowsErrors atomic.Bool

	// Only the sampler uses these fields until it has exited.
	storePeak  int64
	spoolPeak  int64
	queuePeaks map[string]appQueueSize
}

type appQueueSize struct{ messages, bytes int }

// runApplication runs one plan and checks it. The command runs the JMS workers. upgrade may be nil.
func runApplication(t *testing.T, plan *appPlan, java *exec.Cmd, upgrade *appUpgrade) {
	r := &appRun{
		t:          t,
		plan:       plan,
		ledger:     newAppLedger(plan),
		queuePeaks: map[string]appQueueSize{},
		needsFlag:  func(string) bool { return plan.flagsAfterFailover },
	}
	r.cluster = launch(t, func(cfg *cluster.Config) {
		cfg.DataDir = memoryDir(t)
		cfg.ElectionTimeout = 0 // the default, so that short faults cause elections
		cfg.Policies = plan.policies()
		if upgrade != nil {
			cfg.Binary = upgrade.link
		}
	})
	r.startJava(java)

	ctx, cancel := context.WithCancel(t.Context())
	defer r.tasks.Wait()
	defer cancel()
	r.began = time.Now()
	if upgrade != nil {
		r.allowsErrors.Store(true)
		upgrade.upgradeFollowers(ctx, r)
		r.began = time.Now()
	}
	r.tasks.Go(func() { r.sampleSizes(ctx) })
	if plan.shortOfMemory {
		holder := &stompWorker{name: "memory", addresses: r.cluster.StompAddresses(), ledger: r.ledger}
		r.tasks.Go(func() { holder.holdTransactionMemory(ctx) })
	}
	r.startStages(ctx)
	if upgrade != nil {
		upgrade.upgradeLeader(ctx, r)
		r.allowsErrors.Store(false)
	}
	r.injectFaults(ctx)
	r.checkDrain(ctx)
	if !t.Failed() {
		r.checkReplies(ctx)
	}
	if t.Failed() {
		r.logBrokerState(ctx)
	}
	cancel()
	r.tasks.Wait()

	r.checkBounds()
	for _, text := range r.ledger.unexpectedDeadLetters() {
		t.Error(text)
	}
	for _, exit := range r.cluster.TakeUnexpectedExits() {
		// A node exits if its disk fills while it starts.
		if !strings.Contains(exit, "baton: open data directory") || !strings.Contains(exit, syscall.ENOSPC.Error()) {
			t.Error(exit)
		}
	}
	r.logf("%s; the store reached %d%% of its limit, and the spool %d bytes",
		r.ledger.summary(), 100*r.storePeak/appStoreLimit, r.spoolPeak)
	if t.Failed() {
		t.Logf("errors and events of the workers:\n%s", r.ledger.describeNotes())
	}
}

func (r *appRun) logf(format string, args ...any) {
	r.t.Helper()
	r.t.Logf("%5.1fs %s", time.Since(r.began).Seconds(), fmt.Sprintf(format, args...))
}

// startJava starts a program of testdata/application, and copies its records to the ledger.
func (r *appRun) startJava(java *exec.Cmd) {
	java.Args = append(java.Args, openWire(r.cluster))
	var stderr strings.Builder
	java.Stderr = &stderr
	stdin, err := java.StdinPipe()
	require.NoError(r.t, err)
	stdout, err := java.StdoutPipe()
	require.NoError(r.t, err)
	require.NoError(r.t, java.Start())
	r.jms = stdin

	lines := make(chan string, 1000)
	go eachLine(stdout, lines)
	var copying sync.WaitGroup
	r.t.Cleanup(func() {
		stdin.Close() // ends the program
		copying.Wait()
		assert.NoError(r.t, java.Wait(), "the JMS workers failed:\n%s", &stderr)
	})
	require.Equal(r.t, "ready", <-lines)
	copying.Go(func() {
		for line := range lines {
			kind, rest, _ := strings.Cut(line, " ")
			worker, text, _ := strings.Cut(rest, " ")
			switch kind {
			case "confirmed":
				r.ledger.confirm(text)
			case "received":
				r.ledger.receive(worker, text)
			case "unflagged":
				if r.needsFlag(worker) {
					r.t.Errorf("%s has received %s again without JMSRedelivered", worker, text)
				}
			case "error":
				r.reportConnectionError(worker, text)
			case "answered":
				r.ledger.answer(worker)
			case "event":
				r.ledger.event(rest)
			default:
				r.ledger.note(worker, text)
			}
		}
	})
}

// startStages starts each worker at the time of its stage. The consumer of the dead letters starts with the
// last stage.
func (r *appRun) startStages(ctx context.Context) {
	for i, s := range r.plan.stages {
		for n := range s.workers {
			r.tasks.Go(func() { r.runWorker(ctx, i, s, n) })
		}
		if s.subscriber != nil {
			r.tasks.Go(func() { r.runWorker(ctx, i, *s.subscriber, 0) })
		}
	}
	deadLetters := &stompWorker{
		appHabits: appHabits{Ack: "individual", Batch: 1, Prefetch: 100, Confirm: "none", Outlives: "none"},
		name:      "dead-letters",
		queue:     r.plan.deadLetterQueue(),
		record:    func(f *stomp.Frame) { r.ledger.deadLetter(f.Get("job"), f.Get("dlqDeliveryFailureCause")) },
		addresses: r.cluster.StompAddresses(),
		ledger:    r.ledger,
	}
	r.tasks.Go(func() {
		if sleep.For(ctx, r.plan.stages[len(r.plan.stages)-1].start) {
			deadLetters.run(ctx, nil)
		}
	})
}

// runWorker runs worker n of s, which is the given stage or its subscriber, from the start time of s. For a JMS
// worker, it returns when it has passed the worker to the Java program.
func (r *appRun) runWorker(ctx context.Context, stage int, s appStage, n int) {
	if !sleep.For(ctx, s.start) {
		return
	}
	name := fmt.Sprintf("%d/%d", stage, n)
	queue := r.plan.queue(stage)
	if s.isSubscriber {
		name = strconv.Itoa(stage) + appCopySuffix
		queue = appCopyQueue(stage)
	}
	output := r.plan.output(stage)
	var jobs []int
	for job := 1 + n; stage == 0 && job <= appJobs; job += len(s.workers) {
		jobs = append(jobs, job)
	}

	if s.workers[n].Protocol == "jms" {
		jobList := strings.ReplaceAll(strings.Trim(fmt.Sprint(jobs), "[]"), " ", ",")
		_, err := fmt.Fprintf(r.jms,
			"Name:%s Stage:%d Queue:%s Output:%s InputSize:%d Parts:%d Size:%d RetryEvery:%d RejectEvery:%d Refusable:%v Jobs:%s %s\n",
			name, stage, queue, output, s.inputSize, s.parts, s.size, s.retryEvery, s.rejectEvery,
			r.plan.mayRefuseAsyncSends(s.workers[n]), jobList, s.workers[n])
		assert.NoError(r.t, err)
		return
	}
	w := &stompWorker{
		appHabits: s.workers[n],
		name:      name,
		stage:     stage,
		task:      s,
		output:    output,
		record:    func(f *stomp.Frame) { r.ledger.receive(name, f.Get("job")) },
		addresses: r.cluster.StompAddresses(),
		ledger:    r.ledger,
	}
	if stage > 0 {
		w.queue = queue
	}
	w.run(ctx, jobs)
}

// injectFaults injects the planned faults, undoes them, and waits until the cluster is healthy.
func (r *appRun) injectFaults(ctx context.Context) {
	for _, f := range r.plan.faults {
		sleep.For(ctx, time.Until(r.began.Add(f.At)))
		// A fault can wait for a leader, which only a later step of the plan makes possible.
		faultCtx, cancel := context.WithTimeout(ctx, 2*time.Second)
		node, err := r.cluster.Inject(faultCtx, f)
		cancel()
		if err != nil {
			r.logf("%s was not injected: %v", f, err)
			continue
		}
		r.logf("%s %s", f.Name, node)
	}

	sleep.For(ctx, time.Until(r.began.Add(appFaultTime)))
	healthy := func() bool {
		// These actions fail if there is nothing to undo. They are repeated, because a node may still be stopping.
		for _, undo := range []string{"resume", "heal", "resume-zookeeper", "start-zookeeper", "restart"} {
			_, _ = r.cluster.Inject(ctx, fault.Fault{Name: undo})
		}
		attempt, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		return r.cluster.WaitHealthy(attempt) == nil
	}
	require.Eventually(r.t, healthy, patience, appSampleEvery, "the cluster has not recovered from the faults")
	r.logf("the faults have ended, and the cluster is healthy")
}

// checkDrain waits until all jobs are confirmed and done, and the store is empty. It fails the test if the
// pipeline stops before that.
func (r *appRun) checkDrain(ctx context.Context) {
	var mostRecords int
	smallestStore := int64(r.plan.storeBound())
	progressAt := time.Now()
	storedAt := time.Now() // last time at which the store was not known to be empty
	for sleep.For(ctx, appSampleEvery) {
		confirmed, records := r.ledger.progress()
		stored, known := r.leaderStoreSize(ctx)
		// Redeliveries are no progress. Duplicates add no records, but their removal shrinks the store.
		if records > mostRecords || (known && stored < smallestStore) {
			progressAt = time.Now()
			mostRecords = records
			if known {
				smallestStore = stored
			}
		}
		isDrained := known && stored == 0 && confirmed == appJobs
		if !isDrained {
			storedAt = time.Now()
		}

		missing := r.ledger.missing()
		switch {
		case isDrained && len(missing) == 0:
			return
		case time.Since(storedAt) > appLossTime:
			r.t.Errorf("work was lost: the store is empty, but %s", describeMissing(missing))
			return
		case !isDrained && time.Since(progressAt) > appStallTime:
			r.t.Errorf("the pipeline is stuck: no progress for %v; %d of %d jobs are confirmed, the store holds %d bytes, and %s",
				appStallTime, confirmed, appJobs, stored, describeMissing(missing))
			return
		}
	}
}

// describeMissing returns the number of missing outcomes, and an even sample of them.
func describeMissing(missing []string) string {
	const sampleSize = 20
	text := fmt.Sprintf("%d results or dead letters are missing", len(missing))
	for i := 0; i < len(missing); i += 1 + len(missing)/sampleSize {
		text += "\n  " + missing[i]
	}
	return text
}

// leaderStoreSize returns the size of all queues and scheduled messages in bytes. It returns false if no leader responds.
func (r *appRun) leaderStoreSize(ctx context.Context) (int64, bool) {
	leader, err := r.cluster.Leader(ctx)
	if err != nil {
		return 0, false
	}
	statuses := r.cluster.Statuses()
	i := slices.IndexFunc(statuses, func(s cluster.NodeStatus) bool { return s.Node == leader })
	return statuses[i].Status.Usage.Store.Used, statuses[i].Err == nil
}

// sampleSizes records the largest sizes of the store and the queues until ctx ends.
func (r *appRun) sampleSizes(ctx context.Context) {
	for sleep.For(ctx, appSampleEvery) {
		sampleCtx, cancel := context.WithTimeout(ctx, time.Second)
		queues, _ := r.cluster.Queues(sampleCtx) // fails during a failover
		cancel()
		for _, q := range queues {
			peak := r.queuePeaks[q.Name]
			r.queuePeaks[q.Name] = appQueueSize{messages: max(peak.messages, int(q.Depth)), bytes: max(peak.bytes, int(q.Bytes))}
		}
		for _, s := range r.cluster.Statuses() {
			r.storePeak = max(r.storePeak, s.Status.Usage.Store.Used)
			r.spoolPeak = max(r.spoolPeak, s.Status.Clients.SpoolBytes)
		}
	}
}

// checkBounds compares the largest sampled sizes with the stated bounds.
func (r *appRun) checkBounds() {
	if bound := r.plan.storeBound(); r.storePeak > int64(bound) {
		r.t.Errorf("a bound was exceeded: the store held %d bytes; its limit is %d, and its bound %d", r.storePeak, appStoreLimit, bound)
	}
	for i := 1; i < len(r.plan.stages); i++ {
		s := r.plan.stages[i]
		peak := r.queuePeaks[r.plan.queue(i)]
		messages, bytes := r.plan.queueExcess(i)
		if s.limitMessages > 0 && peak.messages > s.limitMessages+messages {
			r.t.Errorf("a bound was exceeded: %s held %d messages; its limit is %d, and its bound %d",
				r.plan.queue(i), peak.messages, s.limitMessages, s.limitMessages+messages)
		}
		if s.limitBytes > 0 && peak.bytes > s.limitBytes+bytes {
			r.t.Errorf("a bound was exceeded: %s held %d bytes; its limit is %d, and its bound %d",
				r.plan.queue(i), peak.bytes, s.limitBytes, s.limitBytes+bytes)
		}
	}
}

// logBrokerState logs the queues, and the status and the clients as an operator sees them.
func (r *appRun) logBrokerState(ctx context.Context) {
	queues, err := r.cluster.Queues(ctx)
	if err != nil {
		r.t.Logf("cannot list the queues: %v", err)
	}
	for _, q := range queues {
		text, err := json.Marshal(q)
		require.NoError(r.t, err)
		r.t.Logf("%s", text)
	}
	for _, command := range []string{"status", "client list", "schedule list"} {
		o := baton(r.t, "", strings.Fields(command+" "+r.cluster.CLIFlags())...)
		r.t.Logf("baton %s:\n%s%s", command, o.stdout, o.stderr)
	}
}
