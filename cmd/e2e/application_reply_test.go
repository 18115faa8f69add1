package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"baton/demo/fault"
	"baton/node/pkg/sleep"
)

const (
	appRequestQueue = "app.requests"
	// appRequestTimeout is how long a requester waits for a reply before it sends the next request.
	appRequestTimeout = time.Second
	// appAnswerTime is the time after an abandoned request in which each requester must get appAnswers answers. It is
	// shorter than the 6 s for which a JMS client retries one request.
	appAnswerTime = 5 * time.Second
	appAnswers    = 3
)

// appRequesters holds the names of the requesters. A name starts with the protocol.
var appRequesters = []string{"stomp/0", "stomp/1", "jms/0", "jms/1"}

// An appReplyPlan describes the requests and replies that follow the pipeline.
type appReplyPlan struct {
	// transacted makes the JMS responder roll back after a failed reply. Each JMS requester then keeps one reply
	// queue. Otherwise the responder recovers its session, and each JMS request has its own queue.
	transacted bool
	advisories bool   // value of jms.watchTopicAdvisories
	startsLate bool   // the responder starts after the leader change
	change     string // name of the fault that changes the leader

	factories map[string]jmsFactory // by JMS client
	container jmsContainer          // of the responder
}

func planAppReplies(rng *rand.Rand, framework *jmsFramework) appReplyPlan {
	factories := map[string]jmsFactory{}
	for _, name := range []string{"responder", "jms/0", "jms/1"} {
		factories[name] = framework.factory(name)
	}
	return appReplyPlan{
		transacted: rng.IntN(2) == 0,
		advisories: rng.IntN(2) == 0,
		startsLate: rng.IntN(3) == 0,
		change:     oneOf(rng, "transfer", "restart", "kill"),
		factories:  factories,
		container:  framework.container("responder", "client"),
	}
}

// checkReplies changes the leader while requests are in progress, and checks the time until the next answers.
func (r *appRun) checkReplies(ctx context.Context) {
	plan := r.plan.replies
	for _, name := range appRequesters {
		if strings.HasPrefix(name, "jms") {
			r.startReplyClient(name)
			continue
		}
		w := &stompWorker{name: name, addresses: r.cluster.StompAddresses(), ledger: r.ledger}
		r.tasks.Go(func() { w.sendRequests(ctx) })
	}
	if plan.startsLate {
		hasRequests := func() bool {
			stored, _ := r.leaderStoreSize(ctx)
			return stored > 0
		}
		require.Eventually(r.t, hasRequests, patience, appSampleEvery)
	} else {
		r.startReplyClient("responder")
		r.awaitAnswers(ctx, patience)
		r.abandonRequests(ctx)
		r.awaitAnswers(ctx, appAnswerTime)
	}

	r.changeLeader(ctx, plan.change)
	r.abandonRequests(ctx)
	if plan.startsLate {
		r.startReplyClient("responder")
	}
	r.awaitAnswers(ctx, appAnswerTime)
}

// changeLeader injects a fault that changes the leader.
func (r *appRun) changeLeader(ctx context.Context, name string) {
	f := fault.Fault{Name: name}
	if name != "transfer" {
		f.Node = fault.LeaderNode
	}
	node, err := r.cluster.Inject(ctx, f)
	require.NoError(r.t, err)
	r.logf("%s %s", name, node)
}

// abandonRequests waits for a leader, and stores requests whose reply queues are missing. The responder must pass them
// before it can answer a later request.
func (r *appRun) abandonRequests(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	probe := &stompWorker{name: "probe", addresses: r.cluster.StompAddresses(), ledger: r.ledger}
	for _, replyTo := range []string{"/remote-temp-queue/ID:exited:1", "/remote-temp-queue/ID-exited", "/temp-queue/closing"} {
		for stored := false; !stored; {
			c := probe.dial(ctx)
			require.NotNil(r.t, c, "no leader accepts requests")
			stored = c.write(appFrame("SEND", "destination", "/queue/"+appRequestQueue, "reply-to", replyTo), "wait") == nil
			c.close()
		}
	}
}

// startReplyClient starts the responder or a requester in testdata/application/ReplyClient.java.
func (r *appRun) startReplyClient(name string) {
	plan := r.plan.replies
	container := noContainer
	if name == "responder" {
		container = plan.container
	}
	_, err := fmt.Fprintln(r.jms, "reply", name, appRequestQueue, plan.transacted, plan.advisories, appRequestTimeout.Milliseconds(),
		plan.factories[name], container)
	require.NoError(r.t, err)
}

// awaitAnswers fails the test unless each requester gets appAnswers further answers within the limit. It counts
// its polls instead of reading the clock, so that a pause of the machine does not use up the limit.
func (r *appRun) awaitAnswers(ctx context.Context, limit time.Duration) {
	began := time.Now()
	var waited time.Duration
	before := r.ledger.answerCounts()
	for _, name := range appRequesters {
		for r.ledger.answerCounts()[name] < before[name]+appAnswers {
			if waited > limit {
				r.t.Errorf("the responder is stuck: in %v, the answers went from %v to %v", limit, before, r.ledger.answerCounts())
				return
			}
			sleep.For(ctx, appRetryPause)
			waited += appRetryPause
		}
	}
	r.logf("each requester got %d answers in %v", appAnswers, time.Since(began).Round(time.Millisecond))
}

// sendRequests sends one request at a time until ctx ends. It ignores write errors, which also close the connection.
func (w *stompWorker) sendRequests(ctx context.Context) {
	const replies = "/temp-queue/replies"
	defer w.readers.Wait()
	w.inbox = make(chan appDelivery, 1<<10)
	for c := w.dial(ctx); c != nil; c = w.dial(ctx) {
		_ = c.write(appFrame("SUBSCRIBE", "id", "replies", "destination", replies), "none")
		for n := 0; !c.isClosed(); n++ {
			id := strconv.Itoa(n)
			_ = c.write(appFrame("SEND", "destination", "/queue/"+appRequestQueue, "reply-to", replies, "correlation-id", id), "wait")
			w.awaitReply(c, id)
		}
	}
}

// awaitReply records the answer to a request, unless the request times out or its connection closes.
func (w *stompWorker) awaitReply(c *appConn, id string) {
	timeout := time.After(appRequestTimeout)
	for {
		select {
		case d := <-w.inbox:
			if d.conn == c && d.Get("correlation-id") == id {
				w.ledger.answer(w.name)
				return
			}
		case <-timeout:
			return
		case <-c.closed:
			return
		}
	}
}
