package health

import (
	"cmp"
	"slices"
	"time"

	"baton/node/adminapi"
	"baton/node/pkg/textfmt"
)

const (
	// gracePeriod is how long a condition must last before it is reported. It applies to a queue without
	// consumers, a full queue, a subscriber that blocks producers, and a prepared transaction.
	gracePeriod = 30 * time.Second
	// durableGracePeriod replaces gracePeriod for a durable subscription without a consumer, because such
	// a subscriber is expected to be offline at times.
	durableGracePeriod = 5 * time.Minute
	// stuckFullGracePeriod replaces gracePeriod for a full queue from which nothing is consumed.
	stuckFullGracePeriod = 10 * time.Second
	// waitingGracePeriod replaces gracePeriod for scheduled messages and dead letters that wait for space.
	waitingGracePeriod = 5 * time.Second
	// A queue without consumers is growing if its first and last increase are at least growthPeriod
	// apart, and the last is at most growthQuietPeriod old. A single burst does not qualify.
	growthPeriod      = 10 * time.Second
	growthQuietPeriod = 2 * time.Minute
	// maxPerKind is the maximum number of symptoms of one kind in a status.
	maxPerKind = 10
)

// GracePeriod returns how long the clients of a queue can cause a problem of the kind before it is listed. It returns 0
// for a kind that is listed within seconds, or that does not concern a queue or its clients.
func GracePeriod(kind Kind) time.Duration {
	switch kind {
	case BacklogGrowing:
		return backlogPeriod
	case QueueFull, NoConsumers, ConsumerStalled:
		return gracePeriod
	case ConnectionChurn:
		return churnPeriod
	}
	return 0
}

// Workload is a sample of the leader's destinations, transactions and clients.
type Workload struct {
	// Cleanup lists the configured policy keys that free the objects of a limit, by [Count.Setting].
	Cleanup map[string][]string

	Queues   []adminapi.Queue
	Prepared []adminapi.Transaction
	Losses   []Loss
	// Stalled holds one symptom for each queue that has stalled consumers.
	Stalled []adminapi.Symptom
	// Blocking holds one symptom for each topic subscriber that blocks producers. Since is unset.
	Blocking []adminapi.Symptom
	// Waiting holds one symptom for each destination whose scheduled messages wait for space. Since is the
	// due time of the first such message.
	Waiting []adminapi.Symptom
	// Clients is the result of [ClientLog.Symptoms], and the [BlockSymptom] of each block.
	Clients []adminapi.Symptom
	// Counts holds the counts that have a limit for the whole cluster.
	Counts []Count
}

// Findings is the result of [WorkloadTracker.Observe].
type Findings struct {
	Symptoms []adminapi.Symptom // at most 10 per kind, oldest first
	Omitted  map[string]int     // number of further symptoms by kind

	affected map[objectKey]Kind // includes the objects of omitted symptoms
}

type objectKey struct {
	object Object
	name   string
}

// SymptomOf returns the kind of an object's most important symptom, or "" if it has none. It is the
// value of the field Symptom in the lists of queues, topics and clients. A client has several names,
// such as its client ID and its address.
func (f *Findings) SymptomOf(object Object, names ...string) string {
	for _, name := range names {
		if kind := f.affected[objectKey{object, name}]; kind != "" {
			return string(kind)
		}
	}
	return ""
}

// mark records that an object has a symptom, unless it already has a more important one. A kind is more
// important if it comes earlier in Kinds.
func (f *Findings) mark(object Object, name string, kind Kind) {
	if name == "" {
		return
	}
	key := objectKey{object: object, name: name}
	old := f.affected[key]
	if old == "" || slices.Index(Kinds, kind) < slices.Index(Kinds, old) {
		f.affected[key] = kind
	}
}

// WorkloadTracker finds the symptoms of destinations and transactions during one leadership. It
// keeps state only for queues that are paused, full, above an alarm threshold, not empty, or
// that have had an expiry. The zero value is ready to use. It is not safe for concurrent use.
type WorkloadTracker struct {
	conditions map[conditionKey]*condition
	round      uint64 // number of samples
	now        time.Time
}

type conditionKey struct {
	kind Kind
	name string
}

// A condition is a state, such as a full queue, that every sample has shown since its start.
type condition struct {
	since time.Time
	round uint64 // last sample in which it held

	// These fields track the increases of one counter: the queue's depth or its acknowledgements.
	value                   uint64
	firstValue              uint64 // value at firstChange
	firstChange, lastChange time.Time

	acked       uint64 // the queue's acknowledgements in the last sample
	deadLetters bool   // the queue has received dead letters

	backlog *backlog // set only for BacklogGrowing
	expiry  *expiry  // set only for MessagesExpiring
}

// trackCondition records that a condition is true in this sample, and returns it. A new condition starts
// with the given value. For an existing one, it also records when the value increases. The value is 0
// if the condition tracks no counter.
func (t *WorkloadTracker) trackCondition(kind Kind, name string, value uint64) *condition {
	c := t.conditions[conditionKey{kind, name}]
	if c == nil {
		c = &condition{since: t.now, value: value}
		t.conditions[conditionKey{kind, name}] = c
	}
	c.round = t.round
	if value > c.value {
		startsNewSeries := t.now.Sub(c.lastChange) > growthQuietPeriod
		if startsNewSeries {
			c.firstChange = t.now
			c.firstValue = value
		}
		c.lastChange = t.now
	}
	c.value = value
	return c
}

// Observe takes a periodic sample and returns the current symptoms.
func (t *WorkloadTracker) Observe(now time.Time, w Workload) Findings {
	t.now = now
	t.round++
	if t.conditions == nil {
		t.conditions = map[conditionKey]*condition{}
	}

	// Collect the symptoms that do not depend on other symptoms.
	findings := Findings{affected: map[objectKey]Kind{}}
	expiring := t.observeExpiry(w.Queues)
	losses := t.reportedLosses(w)
	symptoms := slices.Concat(summarizeLosses(losses), w.Stalled, w.Clients)
	for _, l := range losses {
		findings.mark(workloadKinds[l.Kind].object, l.Name, l.Kind)
	}
	symptoms = t.appendAllQueueSymptoms(symptoms, w)
	symptoms = t.appendBlockedTopics(symptoms, w)
	symptoms = t.appendWaitingSchedules(symptoms, w.Waiting)
	symptoms = t.appendWaitingDeadLetters(symptoms, w.Queues, &findings)
	symptoms = t.appendOldTransactions(symptoms, w)
	symptoms = t.appendNearLimits(symptoms, w)

	// Expiry and growth come last, because they count only if no other symptom explains them.
	for _, symptom := range symptoms {
		findings.mark(workloadKinds[Kind(symptom.Kind)].object, symptom.Name, Kind(symptom.Kind))
		findings.mark(OnClient, symptom.Remote, Kind(symptom.Kind))
	}
	symptoms = appendUnexplainedExpiry(symptoms, expiring, &findings)
	symptoms = t.appendGrowingBacklogs(symptoms, w, &findings)

	t.forgetEndedConditions()
	findings.Symptoms, findings.Omitted = limitSymptoms(symptoms)
	return findings
}

// appendAllQueueSymptoms appends the symptoms of every queue. A queue that is the target of a loss counts
// as a dead-letter queue.
func (t *WorkloadTracker) appendAllQueueSymptoms(symptoms []adminapi.Symptom, w Workload) []adminapi.Symptom {
	deadLetterQueues := map[string]bool{}
	for _, l := range w.Losses {
		deadLetterQueues[l.Target] = true
	}
	for i := range w.Queues {
		symptoms = t.appendQueueSymptoms(symptoms, &w.Queues[i], deadLetterQueues[w.Queues[i].Name])
	}
	return symptoms
}

// appendBlockedTopics appends the symptoms in w.Blocking that have lasted for gracePeriod. It tracks each
// pair of a topic and a subscriber separately.
func (t *WorkloadTracker) appendBlockedTopics(symptoms []adminapi.Symptom, w Workload) []adminapi.Symptom {
	for _, symptom := range w.Blocking {
		topicAndSubscriber := symptom.Name + "\x00" + symptom.Remote
		blocked := t.trackCondition(TopicBlocked, topicAndSubscriber, 0)
		symptom.Since = blocked.since
		if t.now.Sub(symptom.Since) >= gracePeriod {
			symptoms = append(symptoms, symptom)
		}
	}
	return symptoms
}

// appendOldTransactions appends a symptom for each transaction that has been prepared for gracePeriod.
func (t *WorkloadTracker) appendOldTransactions(symptoms []adminapi.Symptom, w Workload) []adminapi.Symptom {
	for _, tx := range w.Prepared {
		since := tx.Prepared.Time()
		if t.now.Sub(since) >= gracePeriod {
			symptoms = append(symptoms, adminapi.Symptom{
				Kind:     string(OldTransaction),
				Name:     tx.ID,
				Since:    since,
				Messages: uint64(tx.Sends + tx.Acks),
			})
		}
	}
	return symptoms
}

// appendUnexplainedExpiry appends the expiry symptoms that no other finding explains, and marks their
// queues in findings.
func appendUnexplainedExpiry(symptoms, expiring []adminapi.Symptom, findings *Findings) []adminapi.Symptom {
	for _, symptom := range expiring {
		if !findings.explainsExpiry(symptom.Name) {
			symptoms = append(symptoms, symptom)
			findings.mark(OnQueue, symptom.Name, MessagesExpiring)
		}
	}
	return symptoms
}

// appendGrowingBacklogs samples the backlog of every queue. It appends a symptom for each growing queue
// that has no other symptom, and marks that queue in findings.
func (t *WorkloadTracker) appendGrowingBacklogs(symptoms []adminapi.Symptom, w Workload, findings *Findings) []adminapi.Symptom {
	for i := range w.Queues {
		q := &w.Queues[i]
		symptom, growing := t.observeBacklog(q)
		if growing && findings.SymptomOf(OnQueue, q.Name) == "" { // another symptom explains the growth better
			symptoms = append(symptoms, symptom)
			findings.mark(OnQueue, q.Name, BacklogGrowing)
		}
	}
	return symptoms
}

// forgetEndedConditions removes the conditions that did not hold in the current sample.
func (t *WorkloadTracker) forgetEndedConditions() {
	for key, c := range t.conditions {
		if c.round != t.round {
			delete(t.conditions, key)
		}
	}
}

// appendQueueSymptoms appends the symptoms that a queue has according to its own statistics.
func (t *WorkloadTracker) appendQueueSymptoms(list []adminapi.Symptom, q *adminapi.Queue, receivesDeadLetters bool) []adminapi.Symptom {
	add := func(kind Kind, c *condition, rate float64, detail string) {
		list = append(list, adminapi.Symptom{
			Kind:     string(kind),
			Name:     q.Name,
			Since:    c.since,
			Messages: q.Depth,
			Rate:     rate,
			Details:  detail,
		})
	}

	// Report a pause and an alarm at once, and a full queue after a grace period.
	if q.Paused {
		add(QueuePaused, t.trackCondition(QueuePaused, q.Name, 0), 0, "")
	}
	if len(q.Alarms) > 0 {
		add(QueueAlarm, t.trackCondition(QueueAlarm, q.Name, 0), 0, q.AlarmText())
	}
	if q.Full != "" {
		c := t.trackCondition(QueueFull, q.Name, q.Acked)
		fullFor := t.now.Sub(c.since)
		stuckFor := min(fullFor, t.now.Sub(c.lastChange)) // time without an acknowledgement
		if fullFor >= gracePeriod || stuckFor >= stuckFullGracePeriod {
			add(QueueFull, c, 0, describeFullQueue(q))
		}
	}

	// Report a growing queue without consumption, unless it is paused or full.
	if q.Paused || q.Full != "" || !isUnconsumed(q) {
		return list
	}
	c, growing := t.observeUnconsumed(q, receivesDeadLetters)
	if growing {
		var detail string
		if q.Consumers > 0 {
			detail = q.Waiting
		}
		rate := float64(q.Depth-c.firstValue) / t.now.Sub(c.firstChange).Seconds()
		add(NoConsumers, c, rate, detail)
	}
	return list
}

// describeFullQueue returns the detail of the symptom QueueFull.
func describeFullQueue(q *adminapi.Queue) string {
	detail := q.Full
	if q.BlockedProducers > 0 {
		detail += "; " + textfmt.Count(q.BlockedProducers, "producer") + " blocked"
	}
	if q.Consumers == 0 {
		detail += "; no consumers"
	}
	return detail
}

// isUnconsumed reports whether a queue has messages but no consumers. Consumers that receive
// nothing, for example because of their selectors, count as absent.
func isUnconsumed(q *adminapi.Queue) bool {
	receiveNothing := q.Unacked == 0 && q.Waiting != ""
	return q.Depth > 0 && (q.Consumers == 0 || receiveNothing)
}

// observeUnconsumed updates the condition of an unconsumed queue, and reports whether the queue has
// grown for long enough to be a problem. A queue that has received dead letters is never a problem.
func (t *WorkloadTracker) observeUnconsumed(q *adminapi.Queue, receivesDeadLetters bool) (c *condition, growing bool) {
	c = t.trackCondition(NoConsumers, q.Name, q.Depth)
	if q.Acked != c.acked { // a consumer came and went between two samples
		*c = condition{since: t.now, round: t.round, value: q.Depth, deadLetters: c.deadLetters}
	}
	c.acked = q.Acked
	c.deadLetters = c.deadLetters || receivesDeadLetters

	grace := gracePeriod
	if q.Subscription != "" {
		grace = durableGracePeriod
	}
	if c.deadLetters || t.now.Sub(c.since) < grace {
		return c, false
	}
	grewLongEnough := c.lastChange.Sub(c.firstChange) >= growthPeriod
	grewRecently := t.now.Sub(c.lastChange) <= growthQuietPeriod
	return c, grewLongEnough && grewRecently && q.Depth > c.firstValue
}

// appendWaitingSchedules appends one symptom for all destinations whose scheduled messages have waited for
// the grace period. It names the destination that has waited longest.
func (t *WorkloadTracker) appendWaitingSchedules(list, waiting []adminapi.Symptom) []adminapi.Symptom {
	var oldest adminapi.Symptom
	destinations := map[string]bool{}
	for _, x := range waiting {
		if t.now.Sub(x.Since) < waitingGracePeriod {
			continue
		}
		isFirst := len(destinations) == 0
		destinations[x.Name] = true
		order := cmp.Or(x.Since.Compare(oldest.Since), cmp.Compare(x.Name, oldest.Name))
		if isFirst || order < 0 {
			oldest = x
		}
	}
	if len(destinations) == 0 {
		return list
	}
	oldest.Others = len(destinations) - 1
	return append(list, oldest)
}

// appendWaitingDeadLetters appends one symptom for all queues whose dead letters wait for space in the store.
// It names the first of those queues, and marks all of them.
func (t *WorkloadTracker) appendWaitingDeadLetters(list []adminapi.Symptom, queues []adminapi.Queue, out *Findings) []adminapi.Symptom {
	symptom := adminapi.Symptom{Kind: string(DeadLettersWaiting)}
	var names []string
	for i := range queues {
		q := &queues[i]
		if q.WaitingDeadLetters > 0 {
			names = append(names, q.Name)
			symptom.Messages += uint64(q.WaitingDeadLetters)
		}
	}
	if len(names) == 0 {
		return list
	}
	symptom.Since = t.trackCondition(DeadLettersWaiting, "", 0).since
	if t.now.Sub(symptom.Since) < waitingGracePeriod {
		return list
	}
	for _, name := range names {
		out.mark(OnQueue, name, DeadLettersWaiting)
	}
	symptom.Name = slices.Min(names)
	symptom.Others = len(names) - 1
	return append(list, symptom)
}

// observeBacklog returns the symptom of a queue whose backlog grows steadily.
func (t *WorkloadTracker) observeBacklog(q *adminapi.Queue) (x adminapi.Symptom, growing bool) {
	neverConsumed := q.Consumers == 0 && q.Acked == 0
	if q.Depth == 0 || q.Paused || neverConsumed {
		return x, false
	}
	c := t.trackCondition(BacklogGrowing, q.Name, 0)
	if c.backlog == nil {
		c.backlog = &backlog{}
	}
	return c.backlog.observe(t.now, q)
}

// summarizeLosses returns one symptom per dead-letter queue, and one for each destination that
// discards its messages. A dead-letter queue's symptom names the origin with the highest rate.
func summarizeLosses(losses []Loss) (list []adminapi.Symptom) {
	losses = slices.SortedFunc(slices.Values(losses), func(a, b Loss) int {
		return cmp.Or(cmp.Compare(b.Rate, a.Rate), cmp.Compare(b.Messages, a.Messages), cmp.Compare(a.Name, b.Name))
	})
	byTarget := map[string]int{} // index into list, by dead-letter queue
	for _, loss := range losses {
		if i, ok := byTarget[loss.Target]; ok {
			mergeLoss(&list[i], loss)
			continue
		}
		symptom := adminapi.Symptom{
			Kind:     string(loss.Kind),
			Name:     loss.Name,
			Since:    loss.Since,
			Messages: loss.Messages,
			Rate:     loss.Rate,
			Details:  loss.Reason,
		}
		if loss.Target != "" {
			symptom.Name = loss.Target
			symptom.Origin = loss.Name
			byTarget[loss.Target] = len(list)
		}
		list = append(list, symptom)
	}
	return list
}

// mergeLoss adds the loss of one more origin to the symptom of a dead-letter queue.
func mergeLoss(symptom *adminapi.Symptom, loss Loss) {
	symptom.Messages += loss.Messages
	symptom.Rate += loss.Rate
	symptom.Others++
	if loss.Since.Before(symptom.Since) {
		symptom.Since = loss.Since
	}
}

// limitSymptoms keeps the oldest symptoms of each kind, and counts the others.
func limitSymptoms(all []adminapi.Symptom) (kept []adminapi.Symptom, omitted map[string]int) {
	slices.SortFunc(all, func(a, b adminapi.Symptom) int {
		return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.Name, b.Name))
	})
	omitted = map[string]int{}
	count := map[string]int{}
	for _, x := range all {
		count[x.Kind]++
		if count[x.Kind] <= maxPerKind {
			kept = append(kept, x)
		} else {
			omitted[x.Kind]++
		}
	}
	return kept, omitted
}
