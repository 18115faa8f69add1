package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/demo/cluster"
	"baton/demo/fault"
	"baton/node/pkg/sleep"
	"baton/node/protocol/stomp"
)

const (
	listenerResultQueue = "listeners.results"
	listenerRoundJobs   = 5 // number of jobs for each consumer before each break, and after the last one
	// listenerDisconnect is the break in which the Java program closes its sockets. The other breaks are faults of the leader.
	listenerDisconnect = "disconnect"
)

// listenerAckModes holds the values of listenerConsumer.Ack. The mode "optimized" is "auto" with jms.optimizeAcknowledge.
var listenerAckModes = []string{"auto", "dups-ok", "optimized", "client", "individual", "transacted"}

// A listenerPlan describes one run of the busy listeners. It depends only on the seed.
//
// The plan has two or three breaks, and each break ends all connections. More breaks could reach the redelivery
// limit, because each counts as a failed delivery. Round i sends jobs to all consumers, and ends with break i.
// The last round has no break.
type listenerPlan struct {
	likeActiveMQ bool
	breaks       []string
	consumers    []listenerConsumer
	// limitsPrefetch gives the policy jms-prefetch to the queues of the modes "auto" and "optimized".
	limitsPrefetch bool
}

// A listenerConsumer describes one JMS consumer, which has its own session and destination. The test passes the
// fields to testdata/application/Listeners.java.
type listenerConsumer struct {
	Name       string // also the name of the destination
	Connection string
	Factory    jmsFactory
	Container  jmsContainer
	Ack        string
	Durable    bool // the consumer is a durable subscriber of a topic, and does not read a queue
	Listener   bool // the consumer uses a MessageListener instead of receive

	// The listener has one long job if Busy is true. That job has the index LongJob in round FirstBreak. It ends
	// when the client has reconnected after LastBreak.
	Busy       bool
	LongJob    int
	FirstBreak int
	LastBreak  int
	Batch      bool // the listener acknowledges or commits its earlier jobs together with the long job
}

// newListenerPlan returns the plan for a seed. For each acknowledgement mode, it has a busy listener on its own
// connection, a busy listener on a shared connection, and a consumer of short jobs on a shared connection.
func newListenerPlan(seed uint64) *listenerPlan {
	rng := rand.New(rand.NewPCG(seed, 1))
	p := &listenerPlan{likeActiveMQ: rng.IntN(2) == 0}
	for range 2 + rng.IntN(2) {
		p.breaks = append(p.breaks, oneOf(rng, "kill", "stop", "transfer", listenerDisconnect))
	}

	const sharedConnections = 4 // two have one busy listener, and two have two
	busyOrder := rng.Perm(len(listenerAckModes))
	shortOrder := rng.Perm(len(listenerAckModes))
	for i, ack := range listenerAckModes {
		p.addConsumer(rng, fmt.Sprintf("own%d", i), ack, true)
		p.addConsumer(rng, fmt.Sprintf("shared%d", busyOrder[i]%sharedConnections), ack, true)
		p.addConsumer(rng, fmt.Sprintf("shared%d", shortOrder[i]%sharedConnections), ack, false)
	}
	p.limitsPrefetch = rng.IntN(2) == 0

	framework := newJMSFramework(seed)
	for i := range p.consumers {
		c := &p.consumers[i]
		c.Factory = framework.factory(c.Connection)
		c.Container = framework.container(c.Connection, c.Ack)
		if c.Container != noContainer {
			c.Listener = true
			c.Batch = false
		}
	}
	return p
}

func (p *listenerPlan) addConsumer(rng *rand.Rand, connection, ack string, busy bool) {
	c := listenerConsumer{
		Name:       connection + ".short." + ack,
		Connection: connection,
		Ack:        ack,
		Durable:    rng.IntN(4) == 0,
		Listener:   busy || rng.IntN(2) == 0,
		Busy:       busy,
	}
	if busy {
		outlasted := 2 + rng.IntN(len(p.breaks)-1)
		c.Name = connection + ".busy." + ack
		c.LongJob = rng.IntN(listenerRoundJobs)
		c.FirstBreak = rng.IntN(len(p.breaks) - outlasted + 1)
		if c.waitsForBusyListeners() {
			c.FirstBreak = 0 // a later job would not start before the other long jobs end
		}
		c.LastBreak = c.FirstBreak + outlasted - 1
		c.Batch = rng.IntN(2) == 0
	}
	p.consumers = append(p.consumers, c)
}

// String returns the settings, the breaks and the consumers, on several lines.
func (p *listenerPlan) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "like ActiveMQ: %v\nbreaks: %v\n", p.likeActiveMQ, p.breaks)
	fmt.Fprintf(&b, "limits the prefetch: %v\n", p.limitsPrefetch)
	for _, c := range p.consumers {
		fmt.Fprintf(&b, "  %s\n", c)
	}
	return b.String()
}

// String returns the fields as NAME:VALUE pairs, separated by spaces.
func (c listenerConsumer) String() string {
	type fields listenerConsumer // has no String method
	return strings.Trim(fmt.Sprintf("%+v", fields(c)), "{}")
}

// waitsForBusyListeners reports whether a reconnect can pause the consumer until the other listeners of its connection
// return. The client ends the redelivery delay of a rollback on the connection's timer thread. After a reconnect,
// that thread waits for each busy listener.
func (c listenerConsumer) waitsForBusyListeners() bool {
	return c.Ack == "transacted" && strings.HasPrefix(c.Connection, "shared")
}

// needsFlag reports whether each repeated delivery to the named consumer must have JMSRedelivered. With "like: activemq", that
// applies only to the automatic modes. Their client would hide the repeat, if the broker did not bypass its duplicate check.
func (p *listenerPlan) needsFlag(consumer string) bool {
	i := slices.IndexFunc(p.consumers, func(c listenerConsumer) bool { return c.Name == consumer })
	return !p.likeActiveMQ || slices.Contains([]string{"auto", "dups-ok", "optimized"}, p.consumers[i].Ack)
}

// job returns the ID of job n of a round.
func (c listenerConsumer) job(round, n int) string { return fmt.Sprintf("%s/%d.%d", c.Name, round, n) }

// A listenerRun is the state of the busy listeners for one seed.
type listenerRun struct {
	appRun
	plan *listenerPlan
}

// runListeners runs one plan and checks it. The command runs the JMS consumers.
func runListeners(t *testing.T, plan *listenerPlan, java *exec.Cmd) {
	r := &listenerRun{appRun: appRun{t: t, ledger: newAppLedger(nil), needsFlag: plan.needsFlag}, plan: plan}
	r.cluster = launch(t, func(cfg *cluster.Config) {
		cfg.DataDir = memoryDir(t)
		if plan.likeActiveMQ {
			cfg.Policies = "like: activemq\n"
		}
		if plan.limitsPrefetch {
			cfg.Policies += "destinations:\n" +
				"  - {match: '/queue/*.*.auto', jms-prefetch: 1}\n" +
				"  - {match: '/queue/*.*.optimized', jms-prefetch: 1}\n"
		}
	})
	r.startJava(java)

	ctx, cancel := context.WithCancel(t.Context())
	defer r.tasks.Wait()
	defer cancel()
	defer func() {
		if t.Failed() {
			r.logBrokerState(ctx)
			t.Logf("errors and events of the consumers:\n%s", r.ledger.describeNotes())
		}
	}()
	r.began = time.Now()
	var subscriptions []string
	for _, c := range plan.consumers {
		r.command("consume", c)
		subscriptions = append(subscriptions, c.Name+" subscribed")
	}
	r.awaitEvents(ctx, patience, "the consumers have not started", subscriptions...)

	for round := range plan.breaks {
		r.finishLongJobs(round - 1)
		r.sendJobs(ctx, round)
		r.awaitLongJobs(ctx, round)
		r.breakConnections(ctx, round)
	}
	r.checkJobs(ctx)
	r.checkNoDeadLetters(ctx)
	assert.Empty(t, r.cluster.TakeUnexpectedExits())
}

// command sends one command to the Java program.
func (r *listenerRun) command(words ...any) {
	_, err := fmt.Fprintln(r.jms, words...)
	require.NoError(r.t, err)
}

// sendJobs stores the jobs of a round.
func (r *listenerRun) sendJobs(ctx context.Context, round int) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	producer := &stompWorker{name: "producer", addresses: r.cluster.StompAddresses(), ledger: r.ledger}
	conn := producer.dial(ctx)
	require.NotNil(r.t, conn, "no leader accepts jobs")
	defer conn.close()
	for n := range listenerRoundJobs {
		for _, c := range r.plan.consumers {
			destination := "/queue/" + c.Name
			if c.Durable {
				destination = "/topic/" + c.Name
			}
			headers := []string{"destination", destination, "persistent", "true", "job", c.job(round, n)}
			if c.Busy && round == c.FirstBreak && n == c.LongJob {
				headers = append(headers, "long", "true")
			}
			require.NoError(r.t, conn.write(appFrame("SEND", headers...), "wait"))
		}
	}
}

// awaitLongJobs waits until the long jobs of a round have started.
func (r *listenerRun) awaitLongJobs(ctx context.Context, round int) {
	var events []string
	for _, c := range r.plan.consumers {
		if c.Busy && c.FirstBreak == round {
			events = append(events, c.Name+" busy")
		}
	}
	r.awaitEvents(ctx, appStallTime, "listeners have not received their long jobs", events...)
}

// finishLongJobs ends the long jobs whose last break has the given index.
func (r *listenerRun) finishLongJobs(lastBreak int) {
	for _, c := range r.plan.consumers {
		if c.Busy && c.LastBreak == lastBreak {
			r.command("finish", c.Name)
		}
	}
}

// breakConnections injects the break of a round. It returns when the cluster is healthy, and all clients have been
// connected again for a second.
func (r *listenerRun) breakConnections(ctx context.Context, round int) {
	name := r.plan.breaks[round]
	if name == listenerDisconnect {
		r.command(name)
		r.logf("%s", name)
	} else {
		r.changeLeader(ctx, name)
	}
	r.command("await-reconnect", round)

	healthy := func() bool {
		// This action fails if all nodes run. It is repeated, because the old leader may still be stopping.
		_, _ = r.cluster.Inject(ctx, fault.Fault{Name: "restart"})
		attempt, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		return r.cluster.WaitHealthy(attempt) == nil
	}
	require.Eventually(r.t, healthy, patience, appSampleEvery, "the cluster has not recovered from the break")
	r.awaitEvents(ctx, patience, "a client has not reconnected", fmt.Sprint("reconnected ", round))
}

// checkJobs sends the last round, and waits for the results of all rounds.
func (r *listenerRun) checkJobs(ctx context.Context) {
	results := &stompWorker{
		appHabits: appHabits{Ack: "individual", Batch: 1, Prefetch: 100, Confirm: "none", Outlives: "none"},
		name:      "results",
		queue:     listenerResultQueue,
		record:    func(f *stomp.Frame) { r.ledger.event(f.Get("job") + " done") },
		addresses: r.cluster.StompAddresses(),
		ledger:    r.ledger,
	}
	r.tasks.Go(func() { results.run(ctx, nil) })
	lastRound := len(r.plan.breaks)
	r.sendJobs(ctx, lastRound)

	independent := slices.DeleteFunc(slices.Clone(r.plan.consumers), func(c listenerConsumer) bool {
		return c.Busy || c.waitsForBusyListeners()
	})
	r.awaitResults(ctx, "busy listeners stop other consumers of their connections", independent)
	r.finishLongJobs(lastRound - 1)
	r.awaitResults(ctx, "consumers have stopped, or jobs were lost", r.plan.consumers)
	r.logf("all jobs are done")
}

// awaitResults waits until the consumers have done the jobs of all rounds.
func (r *listenerRun) awaitResults(ctx context.Context, problem string, consumers []listenerConsumer) {
	r.t.Helper()
	var events []string
	for _, c := range consumers {
		for round := range len(r.plan.breaks) + 1 {
			for n := range listenerRoundJobs {
				events = append(events, c.job(round, n)+" done")
			}
		}
	}
	r.awaitEvents(ctx, appStallTime, problem, events...)
}

// awaitEvents waits until the ledger has all events. It ends the test if none of the missing events occurs within
// the limit. It counts its polls instead of reading the clock, so that a pause of the machine does not use up the limit.
func (r *listenerRun) awaitEvents(ctx context.Context, limit time.Duration, problem string, events ...string) {
	r.t.Helper()
	var waited time.Duration
	for len(events) > 0 {
		if r.t.Failed() {
			r.t.FailNow() // the events of a closed connection never occur
		}
		if waited > limit {
			r.t.Fatalf("%s: no progress for %v, and %d events are missing:\n%s", problem, limit, len(events), strings.Join(events, ", "))
		}
		sleep.For(ctx, appRetryPause)
		waited += appRetryPause
		before := len(events)
		events = slices.DeleteFunc(events, r.ledger.hasEvent)
		if len(events) < before {
			waited = 0
		}
	}
}
