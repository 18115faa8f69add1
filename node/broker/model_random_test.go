package broker_test

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/broker"
	"baton/node/broker/limit"
	"baton/node/broker/selector"
	"baton/store/index"
	"baton/store/record"
)

// Clients send, consume, commit and disconnect at random, while proposals fail, the index lags and
// the leader changes. After each step, the test compares the store and the deliveries with the model
// in model_test.go.
//
// A failure prints the history of its run. BATON_SEED and the name of the subtest repeat the run. It
// can still take another course, because the broker's goroutines run concurrently within a step.
func TestRandomOperationsMatchModel(t *testing.T) {
	seed := batontest.Seed(t)
	runs := 100 / batontest.ExhaustiveStride(3)
	for run := 0; run < runs && !t.Failed(); run += batontest.Stride(9) {
		t.Run(strconv.Itoa(run), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newModelRun(t, rand.New(rand.NewPCG(seed, uint64(run))))
				defer r.close()
				for range 300 {
					r.runOperation()
				}
				r.consumeAll()
			})
		})
	}
}

var (
	modelDestinations = []string{
		"/queue/q.a", "/queue/q.b", "/queue/copy", "/queue/sort", "/queue/Consumer.A.VirtualTopic.v",
		"/topic/t.1", "/topic/t.2", "/topic/both", "/topic/nested", modelVirtualTopic, "/topic/VirtualTopic.w",
		modelVirtualTopic + ",/topic/VirtualTopic.w", "/queue/Consumer.C.VirtualTopic.*",
		"/queue/q.a,/queue/q.b", "/queue/q.a,/queue/copy", "/topic/t.1,/topic/t.2,/queue/q.b",
	}
	modelSources = []string{
		"/queue/q.a", "/queue/q.a", "/queue/q.b", "/queue/q.*", "/queue/copy,/queue/q.a",
		"/queue/DLQ",
		"/queue/Consumer.A.VirtualTopic.v", "/queue/Consumer.B.VirtualTopic.v",
		"/queue/Consumer.C.VirtualTopic.*", "/queue/Consumer.C.VirtualTopic.>",
	}
	modelTopics = []string{"/topic/t.1", "/topic/t.2", "/topic/t.*", "/topic/t.*", "/topic/both", modelVirtualTopic}
)

// A modelRun performs each random operation on both the broker and the model.
type modelRun struct {
	t       *testing.T
	rng     *rand.Rand
	leader  *modelLeader
	model   *model
	clients []*modelClient
	history []string

	// Each run concentrates on a few destinations, so that its operations interact.
	destinations, sources []string
	groups                int // number of group names

	sends    []*modelSend
	receipts map[string]*modelWork // work that has no outcome yet
	issued   int                   // number of receipts
	compared record.Position       // applied position at the last comparison with the store
	lagging  bool                  // committed batches are not applied
	retrying bool                  // the broker may be waiting to retry a proposal

	mu         sync.Mutex // guards the events of the current step
	answers    []modelAnswer
	deliveries []modelDelivery
}

// modelWork is the content of one send, acknowledgement or transaction. It is stored atomically.
type modelWork struct {
	sends []*modelSend
	acks  []*modelCopy
}

type modelAnswer struct {
	client  *modelClient
	receipt string
	outcome broker.Outcome
}

type modelDelivery struct {
	broker.Delivery
	at int64 // Unix milliseconds
}

// A modelClient is a connection with at most one consumer and one transaction.
type modelClient struct {
	r          *modelRun
	name, user string
	session    *broker.Session
	sub        *broker.Subscription
	consumer   *modelConsumer
	tx         *modelWork          // the open transaction
	fullTx     *modelWork          // the last transaction that the broker has reported as full
	committing *modelWork          // the transaction whose commit has no outcome yet
	lastStored map[*modelQueue]int // the last receipt that has added a copy to each queue
}

func (c *modelClient) Reserve(*broker.Subscription, int) bool { return true }

func (c *modelClient) Release(int) {}

func (c *modelClient) Evict(why string) { c.r.t.Errorf("%s was disconnected: %s", c.name, why) }

func (c *modelClient) Deliver(d broker.Delivery) {
	c.r.mu.Lock()
	defer c.r.mu.Unlock()
	c.r.deliveries = append(c.r.deliveries, modelDelivery{d, time.Now().UnixMilli()})
}

func (c *modelClient) Answer(ops []broker.Op, o broker.Outcome) {
	c.r.mu.Lock()
	defer c.r.mu.Unlock()
	for _, op := range ops {
		if op.Receipt != "" {
			c.r.answers = append(c.r.answers, modelAnswer{c, op.Receipt, o})
		}
	}
}

func newModelRun(t *testing.T, rng *rand.Rand) *modelRun {
	r := &modelRun{
		t:        t,
		rng:      rng,
		leader:   newModelLeader(t),
		receipts: map[string]*modelWork{},
		groups:   pick(rng, 2, 6, 1000),
	}
	r.model = &model{fatalf: t.Fatalf, queues: map[string]*modelQueue{}, optionalDeadLetters: map[int][]*modelCopy{}}
	for range 5 {
		r.destinations, r.sources = append(r.destinations, pick(rng, modelDestinations...)), append(r.sources, pick(rng, modelSources...))
	}
	for i := range 6 {
		r.clients = append(r.clients, r.connect(fmt.Sprint("c", i), []string{"", "alice", "bob"}[i%3]))
	}
	return r
}

func (r *modelRun) connect(name, user string) *modelClient {
	c := &modelClient{r: r, name: name, user: user, lastStored: map[*modelQueue]int{}}
	c.session = r.leader.broker.NewSession(c)
	c.session.Identity.SetUser(user, "", nil)
	c.session.Identity.SetClientID(name)
	c.session.JMS.SetSource(0, true) // the client sees each refusal, so none closes its connection
	return c
}

func (r *modelRun) close() {
	if r.t.Failed() {
		r.t.Logf("history:\n%s", strings.Join(r.history, "\n"))
	}
	for _, c := range r.clients {
		c.session.Abort()
	}
	r.leader.close()
}

func pick[T any](rng *rand.Rand, list ...T) T { return list[rng.IntN(len(list))] }

func (r *modelRun) oneIn(n int) bool { return r.rng.IntN(n) == 0 }

func (r *modelRun) logf(format string, args ...any) {
	r.history = append(r.history, fmt.Sprintf(format, args...))
}

func (r *modelRun) runOperation() {
	switch c, n := pick(r.rng, r.clients...), r.rng.IntN(100); {
	case n < 25:
		r.send(c, r.newSend(c))
	case n < 33:
		r.resend()
	case n < 34:
		r.sendBurst(c)
	case n < 62 && c.consumer == nil:
		r.subscribe(c)
	case n < 62:
		for range 1 + r.rng.IntN(6) {
			r.settle(c)
		}
	case n < 68:
		r.beginOrEndTransaction(c)
	case n < 72:
		r.reconnect(c, r.oneIn(2))
	case n < 73:
		r.deleteSubscription(c)
	case n < 83:
		r.flush(c)
		for r.leader.countPending() > 0 && !r.oneIn(4) {
			r.endProposal(pick(r.rng, nil, nil, nil, broker.ErrNoQuorum, broker.ErrBusy))
		}
	case n < 85:
		r.logf("the index lags")
		r.lagging = true
	case n < 87:
		r.advance(time.Duration(1+r.rng.IntN(1000)) * time.Millisecond)
	case n < 90:
		r.expireIDsAndCompact()
	case n < 91:
		r.failOver()
	default:
		r.quiesce()
	}
}

// endStep waits until the broker is idle, and checks the events since the previous step.
// It compares the store with the model if batches were applied in this step.
func (r *modelRun) endStep() {
	synctest.Wait()
	r.mu.Lock()
	answers, deliveries := r.answers, r.deliveries
	r.answers, r.deliveries = nil, nil
	r.mu.Unlock()
	for _, a := range answers {
		r.applyAnswer(a)
	}
	if applied, _ := r.leader.store.Applied(); applied != r.compared {
		r.compared = applied
		r.model.checkStore(r.leader.readQueues(), time.Now().UnixMilli())
	}
	r.model.markForgettableGroups()
	for _, d := range deliveries {
		r.checkDelivery(d)
	}
	r.model.step++
}

func (r *modelRun) applyAnswer(a modelAnswer) {
	c, w := a.client, r.receipts[a.receipt]
	require.NotNil(r.t, w, "receipt %s has two outcomes", a.receipt)
	delete(r.receipts, a.receipt)
	if c.committing == w {
		c.committing = nil
	}
	if !isInLog(a.outcome) {
		r.logf("    receipt %s: not stored", a.receipt)
		if a.outcome.End == broker.Refused {
			require.ErrorIs(r.t, a.outcome.Why, broker.ErrBusy, "the broker refused valid work")
			for _, x := range w.acks {
				r.model.requeue(x)
			}
		}
		return
	}
	for _, x := range w.acks {
		r.logf("    receipt %s: %v is removed from %v", a.receipt, x, x.queue)
		r.model.remove(x)
	}
	order, _ := strconv.Atoi(a.receipt)
	for _, s := range w.sends {
		if !r.model.store(s) {
			r.logf("    receipt %s: #%d is a duplicate", a.receipt, s.number)
			continue
		}
		var queues []*modelQueue
		for _, x := range s.copies {
			require.LessOrEqual(r.t, c.lastStored[x.queue], order, "a later send of %s has overtaken %v", c.name, x)
			c.lastStored[x.queue] = order
			queues = append(queues, x.queue)
		}
		r.logf("    receipt %s: #%d is stored in %v", a.receipt, s.number, queues)
	}
}

func (r *modelRun) checkDelivery(d modelDelivery) {
	k := d.Subscription.Data.(*modelConsumer)
	q := k.queues[0]
	s := describeCopy(d.Message)
	if name, ok := strings.CutPrefix(d.Destination, "/queue/"); ok {
		q = r.model.queueNamed(name)
	}
	s.failures = d.Redeliveries
	r.logf("    %s receives %v from %v", k.name, s, q)
	require.True(r.t, slices.Contains(r.model.consumers, k) && slices.Contains(k.queues, q), "%s does not consume from %v", k.name, q)
	c := r.model.checkDelivery(k, q, s, d.Tag, d.First, d.at)
	if c.deliveredEarlier && q.name != modelDLQ { // dead letters can have equal names
		require.True(r.t, d.Marked, "an earlier leader has delivered %v, but it is not marked", c)
	}
}

// call runs a method of a session. While backpressure blocks it, the leader commits and applies.
func (r *modelRun) call(f func() error) error {
	result := make(chan error, 1)
	go func() { result <- f() }()
	for r.endStep(); len(result) == 0; {
		require.True(r.t, r.makeProgress(), "the call is blocked, although the leader is idle")
	}
	return <-result
}

// makeProgress performs the leader's next task. It returns false if there is none.
func (r *modelRun) makeProgress() bool {
	switch {
	case r.lagging:
		r.catchUp()
	case r.leader.countPending() > 0:
		r.endProposal(nil)
	case r.retrying:
		r.retrying = false
		r.advance(time.Second)
	default:
		return false
	}
	return true
}

// quiesce completes all work, and checks that the broker has delivered everything that it can.
func (r *modelRun) quiesce() {
	r.logf("quiesce")
	for _, c := range r.clients {
		r.flush(c)
		if c.consumer != nil {
			c.consumer.isPaused = c.tx != nil && c.tx == c.fullTx
		}
	}
	for n := 0; r.makeProgress(); n++ {
		require.Less(r.t, n, 10_000, "the broker never becomes idle")
	}
	require.Empty(r.t, r.receipts, "these receipts have no outcome")
	r.model.checkProgress(time.Now().UnixMilli())
}

func (r *modelRun) endProposal(err error) {
	if err != nil {
		r.logf("a proposal fails: %v", err)
		r.retrying = true
	}
	r.leader.endProposal(err)
	r.endStep()
	if !r.lagging && !r.leader.isApplied() {
		r.apply(r.leader.broker)
	}
}

func (r *modelRun) catchUp() {
	if r.lagging {
		r.logf("the index catches up")
		r.lagging = false
		r.apply(r.leader.broker)
	}
}

// apply applies the whole log to the index.
func (r *modelRun) apply(sink index.Sink) {
	require.NoError(r.t, r.leader.store.Apply(r.leader.end, sink))
	r.endStep()
}

func (r *modelRun) advance(d time.Duration) {
	batontest.AdvanceClock(d)
	r.logf("the time is %s", time.Now().UTC().Format(modelTimeFormat))
	r.endStep()
}

const modelTimeFormat = "04:05.000"

func (r *modelRun) expireIDsAndCompact() {
	r.catchUp()
	r.logf("the leader expires all but the newest %d IDs, and compacts the log", modelDedupCount)
	r.leader.expireIDs()
	r.apply(r.leader.broker)
	r.model.retainIDs(max(modelDedupCount, int(r.leader.store.Index().DedupIDs()))) // the store may retain more
	r.leader.compact()
}

// failOver replaces the broker. The next leader has a random prefix of the uncommitted batches.
func (r *modelRun) failOver() {
	kept := r.rng.IntN(r.leader.countPending() + 1)
	restart := pick(r.rng, "keeps its store open", "reopens its store", "rebuilds its index")
	r.logf("failover: the next leader has %d of %d uncommitted batches, and %s", kept, r.leader.countPending(), restart)
	r.leader.broker.Close()
	for _, c := range r.clients {
		c.session.Abort()
		c.session.Close(true) // fails if the session has unflushed operations
	}
	for i := 0; r.leader.countPending() > 0; i++ {
		if i < kept {
			r.leader.endProposal(errDeposedStored)
		} else {
			r.leader.endProposal(errDeposedLost)
		}
		r.endStep()
	}
	if restart != "keeps its store open" {
		r.leader.reopenStore(restart == "rebuilds its index")
		r.compared = 0
	}
	r.apply(nil)
	r.model.failOver(r.leader.readQueues())
	r.lagging, r.retrying = false, false
	clear(r.receipts)
	r.leader.startBroker(!r.oneIn(4))
	for i, c := range r.clients {
		r.clients[i] = r.connect(c.name, c.user)
	}
	r.endStep()
	for range r.rng.IntN(6) {
		r.resend()
	}
}

// expect returns a new receipt for the work.
func (r *modelRun) expect(w *modelWork) string {
	r.issued++
	r.receipts[strconv.Itoa(r.issued)] = w
	return strconv.Itoa(r.issued)
}

func (r *modelRun) flush(c *modelClient) { require.NoError(r.t, r.call(c.session.Flush)) }

func (r *modelRun) newSend(c *modelClient) modelSend {
	s := modelSend{color: pick(r.rng, modelSelectors[""]...), priority: pick[uint8](r.rng, 4, 4, 4, 4, 0, 9)}
	s.dedupKey = dedupKey{c.user, pick(r.rng, r.destinations...), pick(r.rng, "", "x", "y", fmt.Sprint("id", len(r.sends)+1))}
	if r.oneIn(2) {
		s.group, s.closesGroup = fmt.Sprint("g", r.rng.IntN(r.groups)), r.oneIn(10)
	}
	if r.oneIn(5) {
		s.deadline = time.Now().UnixMilli() + pick[int64](r.rng, -1, 100, 500, 3000)
	}
	return s
}

// resend repeats a recent send from any connection of its user. The original may be stored, lost,
// uncommitted, or in an open transaction.
func (r *modelRun) resend() {
	if len(r.sends) == 0 {
		return
	}
	s := pick(r.rng, r.sends[max(len(r.sends)-pick(r.rng, 3, 30), 0):]...)
	clients := slices.DeleteFunc(slices.Clone(r.clients), func(c *modelClient) bool { return c.user != s.user })
	r.send(pick(r.rng, clients...), *s)
}

// sendBurst sends distinct messages with the same destination, priority and deadline. Either all or
// none of them have IDs.
func (r *modelRun) sendBurst(c *modelClient) {
	first := r.newSend(c)
	for range pick(r.rng, 10, 10, 20, 20, 40, modelBurst) {
		s := r.newSend(c)
		s.to = first.to
		s.priority = first.priority
		s.deadline = first.deadline
		s.id = ""
		if first.id != "" {
			s.id = fmt.Sprint("id", len(r.sends)+1)
		}
		r.send(c, s)
	}
}

func (r *modelRun) send(c *modelClient, s modelSend) {
	s.number, s.copies = len(r.sends)+1, nil
	r.sends = append(r.sends, &s)
	r.model.joinConsumerGroups(s.to)
	if c.tx == nil {
		r.model.route(&s)
	}
	m := record.Message{
		Priority: s.priority,
		Deadline: s.deadline,
		DedupID:  s.id,
		Headers:  []record.HeaderField{{Name: "color", Value: s.color}},
	}
	m.Body = fmt.Appendf(nil, "%-*d", pick(r.rng, 1, 300), s.number) // only large bodies are shared
	text := fmt.Sprintf("#%d to %s: user %q, ID %q, %s, priority %d", s.number, s.to, s.user, s.id, s.color, s.priority)
	if s.group != "" {
		m.Headers = append(m.Headers, record.HeaderField{Name: "JMSXGroupID", Value: s.group})
		text = text + ", group " + s.group
	}
	if s.closesGroup {
		m.Headers = append(m.Headers, record.HeaderField{Name: "JMSXGroupSeq", Value: "-1"})
		text += " (last)"
	}
	if s.deadline != 0 {
		text += ", expires at " + time.UnixMilli(s.deadline).UTC().Format(modelTimeFormat)
	}
	tx, receipt := r.addWork(c, modelWork{sends: []*modelSend{&s}}, "sends "+text)
	to := destinations(r.t, s.to)
	r.callWithinLimits(c, receipt, func() error { return c.session.Send(to, m, tx, receipt) })
}

// addWork adds work to the client's transaction, or gives it a receipt if there is no transaction.
func (r *modelRun) addWork(c *modelClient, w modelWork, what string) (tx, receipt string) {
	if c.tx != nil {
		r.logf("%s %s, in its transaction", c.name, what)
		c.tx.sends = append(c.tx.sends, w.sends...)
		c.tx.acks = append(c.tx.acks, w.acks...)
		return "tx", ""
	}
	receipt = r.expect(&w)
	r.logf("%s %s, with receipt %s", c.name, what, receipt)
	return "", receipt
}

// callWithinLimits is like call, but the broker may refuse the operation because it exceeds a limit.
// The operation and its transaction must then have no effect.
func (r *modelRun) callWithinLimits(c *modelClient, receipt string, f func() error) {
	err := r.call(f)
	if _, exceeded := errors.AsType[*limit.Error](err); !exceeded {
		require.NoError(r.t, err)
		return
	}
	r.logf("    refused: %v", err)
	delete(r.receipts, receipt)
	if c.tx != nil {
		r.rollBack(c)
	}
}

// settle acks, nacks or rejects a random delivery.
func (r *modelRun) settle(c *modelClient) {
	k := c.consumer
	if len(k.awaitingAck) == 0 || c.committing != nil {
		return
	}
	to := 1 + r.rng.IntN(len(k.awaitingAck))
	from := 0
	if k.mode == broker.Individual {
		from = to - 1
	}
	list := slices.Clone(k.awaitingAck[from:to])
	ref := broker.Ref{Tag: k.awaitingAck[to-1].tag}
	k.awaitingAck = slices.Delete(k.awaitingAck, from, to)
	switch n := r.rng.IntN(10); {
	case k.mode == broker.Auto:
		r.logf("%s has written %v", c.name, list)
		for _, x := range list {
			x.state = copyAutoAcked
		}
		c.sub.Written(ref.Tag)
		r.endStep()
	case n < 7:
		tx, receipt := r.addWork(c, modelWork{acks: r.model.acknowledge(k, list)}, fmt.Sprint("acks ", list))
		r.callWithinLimits(c, receipt, func() error { return c.session.Ack(c.sub, ref, tx, receipt) })
	case n < 9:
		r.logf("%s nacks %v", c.name, list)
		for _, x := range list {
			x.failures++
			r.model.requeue(x)
		}
		require.NoError(r.t, r.call(func() error { return c.session.Nack(c.sub, ref, "", "") }))
	default:
		r.logf("%s rejects %v", c.name, list)
		for _, x := range list {
			x.failures, x.rejected = x.failures+1, true
			r.model.requeue(x)
		}
		require.NoError(r.t, r.call(func() error { return c.session.JMS.Reject(c.sub, ref, "poison", "") }))
	}
}

func (r *modelRun) beginOrEndTransaction(c *modelClient) {
	switch {
	case c.committing != nil:
	case c.tx == nil:
		r.logf("%s begins a transaction", c.name)
		c.tx = &modelWork{}
		require.NoError(r.t, r.call(func() error { return c.session.Begin("tx", "") }))
	case r.oneIn(4):
		r.rollBack(c)
	default:
		r.commit(c)
	}
}

// commit routes the sends of the client's transaction. Their copies can make it too large.
func (r *modelRun) commit(c *modelClient) {
	tx := c.tx
	for _, s := range tx.sends {
		r.model.route(s)
	}
	receipt := r.expect(tx)
	r.logf("%s commits, with receipt %s", c.name, receipt)
	c.tx, c.committing = nil, tx
	err := r.call(func() error { return c.session.Commit("tx", receipt) })
	if _, exceeded := errors.AsType[*limit.Error](err); !exceeded {
		require.NoError(r.t, err)
		return
	}
	r.logf("    refused: %v", err)
	delete(r.receipts, receipt)
	c.committing = nil
	for _, x := range tx.acks {
		r.model.restoreUnrequested(x)
	}
}

func (r *modelRun) rollBack(c *modelClient) {
	r.logf("%s rolls back", c.name)
	for _, x := range c.tx.acks {
		r.model.restore(x)
	}
	c.tx = nil
	require.NoError(r.t, r.call(func() error { return c.session.Rollback("tx", "") }))
}

// subscribe starts a consumer of queues or of a durable subscription.
func (r *modelRun) subscribe(c *modelClient) {
	from := modelFilter{destination: pick(r.rng, r.sources...)}
	durable := ""
	if r.oneIn(2) {
		from.selector = pick(r.rng, slices.Sorted(maps.Keys(modelSelectors))...)
	}
	if r.oneIn(3) {
		from.destination, durable = pick(r.rng, modelTopics...), pick(r.rng, "s1", "s2")
		if name := r.leader.subscriptionQueue(c.name, durable); name != "" && !r.oneIn(4) { // otherwise, it is replaced
			from = r.model.queues[name].subscription
		}
	}
	r.startConsumer(c, from, durable, pick(r.rng, broker.Individual, broker.Individual, broker.Cumulative, broker.Auto),
		pick(r.rng, 1, 3, 10, modelBurst))
}

func (r *modelRun) startConsumer(c *modelClient, from modelFilter, durable string, mode broker.Mode, prefetch int) {
	r.logf("%s subscribes to %s: selector %q, durable name %q, %s acks, prefetch %d", c.name, from.destination, from.selector, durable,
		map[broker.Mode]string{
			broker.Auto:       "automatic",
			broker.Cumulative: "cumulative",
			broker.Individual: "individual",
		}[mode], prefetch)
	k := &modelConsumer{name: c.name, mode: mode, prefetch: prefetch}
	o := broker.SubscribeOptions{
		From:     destinations(r.t, from.destination),
		Durable:  durable,
		Mode:     mode,
		Prefetch: prefetch,
		Data:     k,
	}
	var err error
	if from.selector != "" {
		o.Selector, err = selector.Parse(from.selector)
		require.NoError(r.t, err)
	}
	previous := r.model.queues[r.leader.subscriptionQueue(c.name, durable)]
	require.NoError(r.t, r.call(func() (err error) {
		c.sub, err = c.session.Subscribe(o)
		return err
	}))
	if durable != "" {
		q := r.model.queueNamed(r.leader.subscriptionQueue(c.name, durable))
		if previous != nil {
			previous.removed = previous.subscription != from
			require.Equal(r.t, previous.removed, q != previous, "a subscription gets a new queue if and only if it changes")
		}
		q.subscription, k.queues = from, []*modelQueue{q}
	} else {
		r.model.joinConsumerGroups(from.destination)
		k.selector = from.selector
		for d := range strings.SplitSeq(strings.Replace(from.destination, "/queue/q.*", "/queue/q.a,/queue/q.b", 1), ",") {
			k.queues = append(k.queues, r.model.queueNamed(strings.TrimPrefix(d, "/queue/")))
		}
	}
	c.consumer = k
	r.model.consumers = append(r.model.consumers, k)
	c.sub.OnFullTransaction = func(why error) {
		if why != nil {
			c.fullTx = c.tx
		}
	}
	c.session.Start(c.sub)
	c.sub.Resume()
	r.endStep()
}

// reconnect closes the client's connection, which rolls its transaction back, and opens a new one.
func (r *modelRun) reconnect(c *modelClient, broken bool) *modelClient {
	r.logf("%s reconnects (broken connection: %t)", c.name, broken)
	r.flush(c)
	if c.tx != nil {
		for _, x := range c.tx.acks {
			r.model.requeue(x)
		}
	}
	if c.consumer != nil {
		r.model.removeConsumer(c.consumer, broken)
	}
	require.NoError(r.t, r.call(func() error { return c.session.Close(broken) }))
	next := r.connect(c.name, c.user)
	r.clients[slices.Index(r.clients, c)] = next
	return next
}

func (r *modelRun) deleteSubscription(c *modelClient) {
	durable := pick(r.rng, "s1", "s2")
	if name := r.leader.subscriptionQueue(c.name, durable); name != "" {
		c = r.reconnect(c, false)
		r.logf("%s deletes its subscription %s", c.name, durable)
		require.NoError(r.t, r.call(func() error { return c.session.Durables.Delete(durable) }))
		r.model.queues[name].removed = true
	}
}

// consumeAll checks that every remaining copy can be consumed, and that the store is then empty.
func (r *modelRun) consumeAll() {
	for _, c := range r.clients {
		r.reconnect(c, false)
	}
	r.quiesce()
	consume := func(c *modelClient, from modelFilter, durable string) {
		r.startConsumer(c, from, durable, broker.Auto, modelBurst)
		for r.quiesce(); len(c.consumer.awaitingAck) > 0; r.quiesce() {
			for len(c.consumer.awaitingAck) > 0 {
				r.settle(c)
			}
		}
		r.reconnect(c, false)
	}
	for i := range r.clients {
		for _, durable := range []string{"s1", "s2"} {
			if q := r.model.queues[r.leader.subscriptionQueue(r.clients[i].name, durable)]; q != nil && len(q.copies) > 0 {
				consume(r.clients[i], q.subscription, durable)
			}
		}
	}
	consume(r.clients[0], modelFilter{destination: strings.Join(modelSources, ",")}, "")
	require.Empty(r.t, r.leader.readQueues())
}
