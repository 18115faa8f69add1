package e2e

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"baton/demo/fault"
	"baton/demo/torture"
)

const (
	appJobs       = 200
	appPartsMax   = 4               // maximum number of results of one job, over all stages
	appFaultTime  = 6 * time.Second // all faults end and all workers run after this time
	appStoreLimit = 1 << 20
	appReserve    = appStoreLimit / 10

	// appOverhead is an upper bound of the stored size of a message without its body, in bytes.
	appOverhead = 1 << 10
	// appBatchBytesMax limits the results of one batch of jobs. The batches of all stages then fit into
	// the reserve together. Larger results can wait without end.
	appBatchBytesMax = appReserve / 4

	// appCopySuffix ends the name of a subscriber, and the paths that the ledger records for it.
	appCopySuffix = "/copy"
)

// An appPattern is a situation in stage 1 that independent random choices would produce too rarely.
type appPattern string

const (
	// Transactions replace large jobs with small results, while the store is full.
	appShrinkingTransaction appPattern = "shrinking transaction"
	// STOMP handlers are busy during the leader changes, and acknowledge their jobs on the next connection.
	appLateAck appPattern = "late acknowledgement"
	// JMS workers send non-persistent results outside a transaction, and acknowledge without a confirmation.
	appNonPersistent appPattern = "non-persistent results"
	// Workers commit only their acknowledgements, while their unconfirmed results wait for a full queue.
	appCommitWithoutSends appPattern = "commit without sends"
)

// appPatterns holds the patterns of consecutive seeds. Its length is at most appSeeds, so the exhaustive run has
// every pattern. The length is odd, so each pattern occurs in both modes of the broker.
var appPatterns = [...]appPattern{"none", appShrinkingTransaction, appLateAck, appNonPersistent, "none", appCommitWithoutSends, "none"}

// An appPlan describes one run of the application test. It depends only on the seed.
//
// Stage 0 produces the jobs. Every later stage i consumes its input queue. Every stage but the last sends
// to the input of the next stage.
//
// The header "job" holds the path of a message. The path starts with the job's number, and each stage
// appends the number of the part. For example, stage 2 receives "17.0" and sends "17.0.0" and "17.0.1".
type appPlan struct {
	pattern            appPattern
	likeActiveMQ       bool
	flagsAfterFailover bool   // value of the policy redelivered-after-failover
	shortOfMemory      bool   // a producer holds half of the memory for transactions, so those of the workers are spooled
	wait               string // value of the policy limits.wait; "" selects the default
	stages             []appStage
	faults             []fault.Fault
	replies            appReplyPlan
}

// An appStage is one step of the pipeline. All its workers treat a job in the same way.
type appStage struct {
	limitMessages int // limit of the input queue; 0 means no limit
	limitBytes    int // limit of the input queue; 0 means no limit

	inputSize   int // body size of an input in bytes
	parts       int // number of results for each input; 0 in the last stage
	size        int // body size of a result in bytes
	retryEvery  int // the stage retries a job once if this value divides the job's number; 0 means never
	rejectEvery int // the stage rejects a job if this value divides the job's number; 0 means never

	start   time.Duration // time at which the workers start
	workers []appHabits

	// subscriber is the second consumer group if the input is a virtual topic, and otherwise nil. It has one
	// worker, and sends nothing. The queues of both groups share their message bodies.
	subscriber   *appStage
	isSubscriber bool
}

// appHabits describes how one worker uses the broker. The test passes the exported fields to
// testdata/application/Workers.java, and prints them.
type appHabits struct {
	Protocol string // "stomp" or "jms"
	// Ack is "client" or "individual". JMS also has "auto", "dups-ok" and "optimized", which is "auto" with
	// jms.optimizeAcknowledge.
	Ack         string
	Transaction bool
	Batch       int // jobs for each acknowledgement or commit; an idle worker ends its batch early
	Prefetch    int
	// Confirm is "wait" if the worker waits for the confirmation of each send, and "none" if it requests
	// none. With "ignore", a STOMP worker requests receipts but does not wait for them.
	Confirm string
	// NonPersistent makes a JMS worker send non-persistent messages, which are asynchronous by default.
	NonPersistent bool
	// SendOn is "same" for the consumer's session, "session" for another JMS session, and "connection"
	// for a new connection for each send, which a pool takes from its one connection. Opening a JMS connection is slow, so a JMS
	// worker then sends three of four messages on another session.
	// With "session", a STOMP worker sends outside its transaction.
	SendOn string
	// Headers is "new", "copied" for a copy of all received headers, or "dedup" for new headers with a
	// deduplication ID.
	Headers    string
	RetryDelay bool // a retry is a delayed message
	Listener   bool // a JMS worker uses a MessageListener instead of receive
	// Outlives names the jobs that a STOMP handler finishes after a reconnect, and acknowledges on the new
	// connection: "none", the "started" ones, or all "received" ones. With "last", the worker finishes the
	// started jobs and then restarts. A JMS handler finishes its started job.
	Outlives     string
	ClientID     bool
	RestartAfter int          // the worker closes its connection once, after this number of jobs; 0 means never
	PauseMS      int          // processing time of a job
	Factory      jmsFactory   // of a JMS worker
	Container    jmsContainer // of a JMS worker; it ends each batch in place of the worker
}

// oneOf returns a random element of choices.
func oneOf[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

// newAppPlan returns the plan for a seed. Consecutive seeds alternate between the two modes of the broker.
func newAppPlan(seed uint64) *appPlan {
	rng := rand.New(rand.NewPCG(seed, 0))
	p := &appPlan{
		pattern:            appPatterns[seed%uint64(len(appPatterns))],
		likeActiveMQ:       seed%2 == 0,
		flagsAfterFailover: seed%4 != 0, // the earlier release refuses the key, so the seeds of appUpgrade keep the default
		shortOfMemory:      seed%4 == 1 || seed%4 == 2,
		wait:               oneOf(rng, "", "", "500ms", "unlimited"),
		faults:             planAppFaults(rng),
	}
	p.addProducers(rng)
	for range 1 + rng.IntN(3) {
		p.addStage(rng, oneOf(rng, 1, 1, 2))
	}
	p.addStage(rng, 0)
	if p.pattern != appShrinkingTransaction && rng.IntN(2) == 0 { // queue limits usually keep the store from filling
		p.limitQueues(rng)
	}
	if p.pattern == appCommitWithoutSends { // the results wait during all leader changes
		p.stages[2].limitMessages = 10
		p.stages[2].start = appFaultTime
	}
	framework := newJMSFramework(seed)
	for i, s := range p.stages {
		s.useFramework(framework, strconv.Itoa(i))
	}
	p.replies = planAppReplies(rng, framework)
	return p
}

// useFramework selects the factories and containers of the JMS workers of the named stage, and of its subscriber.
func (s appStage) useFramework(framework *jmsFramework, name string) {
	if s.subscriber != nil {
		s.subscriber.useFramework(framework, name+appCopySuffix)
	}
	for n := range s.workers {
		h := &s.workers[n]
		if h.Protocol != "jms" {
			continue
		}
		connection := fmt.Sprint(name, "/", n)
		h.Factory = framework.factory(connection)
		h.Container = noContainer
		if s.inputSize == 0 && !s.isSubscriber { // a producer
			continue
		}
		ack := h.Ack
		if h.Transaction || s.parts > 0 {
			ack = "client" // in the automatic modes, a container does not redeliver a job whose listener has failed
		}
		h.Container = framework.container(connection, ack)
		if h.Container != noContainer {
			h.Ack = ack
			h.Listener = true
			h.Batch = 1
			h.RestartAfter = 0
		}
	}
}

// mayRefuseAsyncSends reports whether a send of a JMS worker can exceed limits.wait, with no call that could throw the error.
func (p *appPlan) mayRefuseAsyncSends(h appHabits) bool {
	isInTransaction := h.Transaction && h.SendOn == "same"
	hasTimeLimit := p.wait == "500ms" || p.wait == "" && !p.likeActiveMQ
	return h.Confirm == "none" && !isInTransaction && hasTimeLimit
}

// planAppFaults returns a plan of the torture test at three times its speed, with two planned leader changes.
func planAppFaults(rng *rand.Rand) []fault.Fault {
	const speed = 3
	const warmUp = time.Second
	const length = appFaultTime - warmUp
	faults := torture.Plan(rng, speed*length, 3, false)
	// A wipe is safe only while the other nodes are intact, which this test does not track.
	faults = slices.DeleteFunc(faults, func(f fault.Fault) bool { return f.Name == "wipe" })
	for i := range faults {
		faults[i].At = (warmUp + faults[i].At/speed).Round(time.Millisecond)
	}
	for range 2 {
		planned := oneOf(rng, fault.Fault{Name: "transfer"}, fault.Fault{Name: "restart", Node: fault.LeaderNode})
		planned.At = warmUp + randomMillis(rng, length)
		faults = append(faults, planned)
	}
	slices.SortStableFunc(faults, func(a, b fault.Fault) int { return cmp.Compare(a.At, b.At) })
	return faults
}

// randomMillis returns a whole number of milliseconds in [0, limit).
func randomMillis(rng *rand.Rand, limit time.Duration) time.Duration {
	return time.Duration(rng.Int64N(limit.Milliseconds())) * time.Millisecond
}

// addProducers adds stage 0. Producers set a deduplication ID, and repeat a send until it is confirmed.
func (p *appPlan) addProducers(rng *rand.Rand) {
	s := appStage{parts: 1, size: oneOf(rng, 4, 10000, 10000)}
	if p.pattern == appShrinkingTransaction {
		s.size = 10000 // the jobs need twice the limit of the store
	}
	for range 1 + rng.IntN(2) {
		s.workers = append(s.workers, appHabits{
			Protocol: oneOf(rng, "stomp", "stomp", "jms"),
			Batch:    1,
			Confirm:  "wait",
			SendOn:   oneOf(rng, "same", "same", "connection"),
			Headers:  "dedup",
			PauseMS:  oneOf(rng, 0, 0, 20),
		})
	}
	p.stages = append(p.stages, s)
}

// addStage adds a stage that sends the given number of results for each input, or fewer to stay within appPartsMax.
func (p *appPlan) addStage(rng *rand.Rand, parts int) {
	inputs := appJobs
	for _, earlier := range p.stages {
		inputs *= earlier.parts
	}
	s := appStage{parts: min(parts, appJobs*appPartsMax/inputs), inputSize: p.stages[len(p.stages)-1].size}
	if s.parts == 0 {
		s.start = oneOf(rng, appFaultTime/2, appFaultTime, appFaultTime)
	} else {
		s.start = oneOf(rng, 0, randomMillis(rng, appFaultTime))
		s.size = oneOf(rng, 4, 4, 1000, 10000, 10000)
		s.retryEvery = oneOf(rng, 0, 0, 7)
		s.rejectEvery = oneOf(rng, 0, 0, 19+len(p.stages))
	}
	pattern := p.nextPattern()
	switch pattern {
	case appShrinkingTransaction:
		s.start = appFaultTime // the producers fill the store first
		s.size = 4
	case appLateAck, appNonPersistent, appCommitWithoutSends:
		s.start = 0 // the workers run during the faults
	}
	for range oneOf(rng, 1, 1, 2) {
		s.workers = append(s.workers, p.drawHabits(rng, s, inputs))
	}
	if pattern == "none" && rng.IntN(3) == 0 {
		s.subscriber = &appStage{isSubscriber: true, start: randomMillis(rng, appFaultTime)}
		s.subscriber.workers = []appHabits{p.drawHabits(rng, *s.subscriber, inputs)}
	}
	p.stages = append(p.stages, s)
}

// nextPattern returns the pattern of the next stage.
func (p *appPlan) nextPattern() appPattern {
	if len(p.stages) == 1 {
		return p.pattern
	}
	return "none"
}

// limitQueues gives most queues a limit.
func (p *appPlan) limitQueues(rng *rand.Rand) {
	for i := 1; i < len(p.stages); i++ {
		switch rng.IntN(4) {
		case 0, 1:
			p.stages[i].limitMessages = oneOf(rng, 10, 50)
		case 2:
			p.stages[i].limitBytes = 100 << 10
		}
	}
}

// drawHabits returns random habits for a worker of the next stage, which receives the given number of messages.
// It omits the combinations that clients.md and reference/flow-control.md list as unsafe.
func (p *appPlan) drawHabits(rng *rand.Rand, s appStage, inputs int) appHabits {
	h := appHabits{
		Protocol:     oneOf(rng, "stomp", "jms"),
		Ack:          oneOf(rng, "client", "individual"),
		Transaction:  rng.IntN(3) == 0,
		Batch:        oneOf(rng, 1, 1, 5, 20),
		Prefetch:     oneOf(rng, 1, 10, 100, 1000, 1000),
		Confirm:      oneOf(rng, "wait", "none"),
		SendOn:       oneOf(rng, "same", "same", "same", "same", "connection"),
		Headers:      oneOf(rng, "new", "copied", "copied", "dedup"),
		RetryDelay:   rng.IntN(3) == 0,
		ClientID:     rng.IntN(2) == 0,
		RestartAfter: oneOf(rng, 0, 0, 1+rng.IntN(inputs/2)),
		PauseMS:      oneOf(rng, 0, 1, 2) * int(appFaultTime.Milliseconds()) / 3 / inputs,
	}
	pattern := p.nextPattern()
	switch pattern {
	case appShrinkingTransaction, appCommitWithoutSends:
		h.Transaction = true
	case appLateAck:
		h.Protocol = "stomp"
		h.Transaction = false
	case appNonPersistent:
		h.Protocol = "jms"
		h.Transaction = false
	}
	if h.Protocol == "jms" {
		h.drawJMSHabits(rng, s)
	} else {
		h.Outlives = oneOf(rng, "none", "started", "received", "last", "last")
		h.Confirm = oneOf(rng, h.Confirm, h.Confirm, "ignore")
	}
	switch pattern {
	case appShrinkingTransaction:
		h.SendOn = "same"
	case appCommitWithoutSends:
		h.SendOn = "session"
		h.Confirm = "none"
	case appLateAck:
		h.Confirm = "wait"
		h.Outlives = "last"
		h.PauseMS = int(appFaultTime.Milliseconds()) / inputs
	case appNonPersistent:
		h.SendOn = oneOf(rng, "same", "session")
		h.NonPersistent = true
		h.Confirm = "none"
		h.PauseMS = int(appFaultTime.Milliseconds()) / inputs
	}

	if h.SendOn == "connection" && inputs*s.parts > appJobs {
		h.SendOn = "same" // so many connections would double the time of a seed
	}
	if h.SendOn == "connection" {
		h.Confirm = "wait" // otherwise the acknowledgement can overtake the send
	}
	if !h.Transaction || h.SendOn != "same" {
		h.RetryDelay = true // an immediate retry outside a transaction can wait without end
	}
	if s.parts > 0 {
		h.Batch = min(h.Batch, appBatchBytesMax/s.jobBytes())
	}
	h.Prefetch = max(h.Prefetch, h.Batch)
	return h
}

// drawJMSHabits adds the habits that only a JMS worker has.
func (h *appHabits) drawJMSHabits(rng *rand.Rand, s appStage) {
	if h.SendOn == "same" {
		h.SendOn = oneOf(rng, "same", "same", "session")
	}
	if !h.Transaction {
		h.Ack = oneOf(rng, "client", "individual", "auto", "dups-ok")
	}
	if s.parts > 0 && rng.IntN(2) == 0 {
		h.NonPersistent = true
		h.Confirm = "none"
	}
	// The timer of jms.optimizeAcknowledge also acknowledges the job that the listener is processing. That is
	// unsafe for a worker that sends results.
	if !h.Transaction && s.parts == 0 {
		h.Ack = oneOf(rng, h.Ack, "optimized")
	}
	// In the automatic modes, receive would acknowledge a job before the worker has sent its results.
	isAutomatic := h.Ack != "client" && h.Ack != "individual"
	h.Listener = isAutomatic || rng.IntN(4) == 0
	if h.Listener {
		h.Batch = 1 // a listener cannot end a batch while it is idle
		h.RestartAfter = 0
	}
	if s.rejectEvery > 0 {
		h.Batch = 1 // rollback and recover would reject the whole batch
	}
}

// jobBytes returns an upper bound of the stored size of the messages that a stage sends for one input.
func (s appStage) jobBytes() int {
	results := s.parts * (s.size + appOverhead)
	if s.retryEvery == 0 {
		return results
	}
	return max(results, s.inputSize+appOverhead)
}

// largestBatch returns the largest number of inputs that a worker of the stage acknowledges together.
func (s appStage) largestBatch() int {
	largest := 0
	for _, h := range s.workers {
		largest = max(largest, h.Batch)
	}
	return largest
}

// storeBound returns the stated bound of the store in bytes: its limit, the reserve and two batches.
func (p *appPlan) storeBound() int {
	batch := 0
	for _, s := range p.stages {
		batch = max(batch, s.largestBatch()*s.jobBytes())
	}
	return appStoreLimit + appReserve + 2*batch
}

// queueExcess returns how far the input queue of a stage may exceed its limit: by one batch, and by the
// messages that one connection holds. Those count only if the stage sends to its own queue.
func (p *appPlan) queueExcess(stage int) (messages, bytes int) {
	sender := p.stages[stage-1]
	messages = sender.largestBatch() * sender.parts
	if p.stages[stage].retryEvery > 0 {
		held := 0
		for _, h := range p.stages[stage].workers {
			held = max(held, h.Prefetch+h.Batch)
		}
		messages = held + max(messages, p.stages[stage].largestBatch())
	}
	return messages, messages * (sender.size + appOverhead)
}

// An appOutcome is a message that a stage must receive, or must reject.
type appOutcome struct {
	stage    int
	path     string
	rejected bool
}

// outcomes returns the results and dead letters in which a message for the given stage must end.
func (p *appPlan) outcomes(stage int, path string) []appOutcome {
	s := p.stages[stage]
	var all []appOutcome
	if s.subscriber != nil {
		all = append(all, appOutcome{stage: stage, path: path + appCopySuffix})
	}
	rejected := dividesJob(s.rejectEvery, path)
	if rejected || s.parts == 0 {
		return append(all, appOutcome{stage: stage, path: path, rejected: rejected})
	}
	for part := range s.parts {
		all = append(all, p.outcomes(stage+1, partPath(path, part))...)
	}
	return all
}

func partPath(path string, part int) string { return path + "." + strconv.Itoa(part) }

// dividesJob reports whether n divides the job number in path. It returns false if n is 0.
func dividesJob(n int, path string) bool {
	number, _, _ := strings.Cut(path, ".")
	job, err := strconv.Atoi(number)
	return err == nil && n > 0 && job%n == 0
}

// queue returns the name of the input queue of a stage.
func (p *appPlan) queue(stage int) string {
	if p.stages[stage].subscriber != nil {
		return fmt.Sprintf("Consumer.workers.VirtualTopic.app.%d", stage)
	}
	return fmt.Sprintf("app.%d", stage)
}

// appCopyQueue returns the name of the queue of a stage's subscriber.
func appCopyQueue(stage int) string { return fmt.Sprintf("Consumer.copy.VirtualTopic.app.%d", stage) }

// output returns the STOMP destination of a stage's results, or "" for the last stage.
func (p *appPlan) output(stage int) string {
	next := stage + 1
	switch {
	case next == len(p.stages):
		return ""
	case p.stages[next].subscriber != nil:
		return fmt.Sprintf("/topic/VirtualTopic.app.%d", next)
	}
	return "/queue/" + p.queue(next)
}

func (p *appPlan) deadLetterQueue() string {
	if p.likeActiveMQ {
		return "ActiveMQ.DLQ"
	}
	return "DLQ"
}

// policies returns the configuration file of the nodes.
func (p *appPlan) policies() string {
	var b strings.Builder
	if p.likeActiveMQ {
		b.WriteString("like: activemq\n")
	}
	if p.shortOfMemory {
		b.WriteString("memory: 256MiB\n") // 8 MiB for transactions
	}
	fmt.Fprintf(&b, "store-limit: %d\ndestinations:\n", appStoreLimit)
	var declared []string // consumer groups that must collect messages before their workers start
	var flag string
	if p.likeActiveMQ && p.flagsAfterFailover {
		flag = ", redelivered-after-failover: true"
	}
	common := "redelivery: {delay: 10ms}, dead-letter: {non-persistent: true}" + flag
	for i := 1; i < len(p.stages); i++ {
		limits := fmt.Sprintf("messages: %d, bytes: %d", p.stages[i].limitMessages, p.stages[i].limitBytes)
		if p.wait != "" {
			limits += ", wait: " + p.wait
		}
		fmt.Fprintf(&b, "  - {match: /queue/%s, %s, limits: {%s}}\n", p.queue(i), common, limits)
		if p.stages[i].subscriber != nil {
			fmt.Fprintf(&b, "  - {match: /queue/%s%s}\n", appCopyQueue(i), flag)
			declared = append(declared, "/queue/"+p.queue(i), "/queue/"+appCopyQueue(i))
		}
	}
	fmt.Fprintf(&b, "declare: [%s]\n", strings.Join(declared, ", "))
	return b.String()
}

// String returns the configuration, the faults, the stages and the habits, on several lines.
func (p *appPlan) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%spattern: %s\nfaults: %s\n", p.policies(), p.pattern, fault.FormatPlan(p.faults))
	fmt.Fprintf(&b, "replies: %+v\n", p.replies)
	for i, s := range p.stages {
		fmt.Fprintf(&b, "stage %d: start %v, parts %d, size %d, retry every %d, reject every %d\n",
			i, s.start, s.parts, s.size, s.retryEvery, s.rejectEvery)
		for n, h := range s.workers {
			fmt.Fprintf(&b, "  worker %d/%d: %s\n", i, n, h)
		}
		if s.subscriber != nil {
			fmt.Fprintf(&b, "  worker %d%s: start %v, %s\n", i, appCopySuffix, s.subscriber.start, s.subscriber.workers[0])
		}
	}
	return b.String()
}

// String returns the habits as NAME:VALUE pairs, separated by spaces.
func (h appHabits) String() string {
	type fields appHabits // has no String method
	return strings.Trim(fmt.Sprintf("%+v", fields(h)), "{}")
}
