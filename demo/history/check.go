package history

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"
)

// Kinds of violations. The package comment defines them.
const (
	Lost       = "lost"
	Phantom    = "phantom"
	Corrupted  = "corrupt"
	NotRefused = "refused"
	Twice      = "twice"
	AfterAck   = "after ack"
	Unmarked   = "unmarked"
	Torn       = "torn"
	TooEarly   = "too early"
	TooLate    = "too late"
	DeadLetter = "dead letter"
	TwoLeaders = "two leaders"
	OutOfOrder = "order"
)

const (
	// clockSlack is the tolerance for schedule and expiry times. It covers clock drift between
	// processes and rounding to milliseconds.
	clockSlack = 20 * time.Millisecond
	// expirySlack is how long after its expiry a message may still arrive. The leader may have been
	// paused between dispatching and sending it.
	expirySlack = 15 * time.Second
)

// Violation is a broken delivery guarantee. Story holds the timeline of the affected message.
type Violation struct {
	Kind    string `json:"kind"`
	Message int    `json:"message,omitempty"`
	Text    string `json:"text"`
	Story   string `json:"story,omitempty"`
}

// String returns the kind and description of the violation, followed by the message timeline.
func (v Violation) String() string { return fmt.Sprintf("%s: %s\n%s", v.Kind, v.Text, v.Story) }

// Counts summarizes a history. A message counts once, regardless of the number of its copies.
type Counts struct {
	Messages     int `json:"messages"`
	Confirmed    int `json:"confirmed"`
	InDoubt      int `json:"in_doubt"`
	Refused      int `json:"refused"` // rejected messages, including those of aborted transactions
	Scheduled    int `json:"scheduled"`
	Transactions int `json:"transactions"`
	Deliveries   int `json:"deliveries"`
	Redelivered  int `json:"redelivered"`
	DeadLetters  int `json:"dead_letters"`
	Expired      int `json:"expired"`
}

// Add adds the given counts to the receiver.
func (c *Counts) Add(o Counts) {
	c.Messages += o.Messages
	c.Confirmed += o.Confirmed
	c.InDoubt += o.InDoubt
	c.Refused += o.Refused
	c.Scheduled += o.Scheduled
	c.Transactions += o.Transactions
	c.Deliveries += o.Deliveries
	c.Redelivered += o.Redelivered
	c.DeadLetters += o.DeadLetters
	c.Expired += o.Expired
}

// copyKey identifies one stored copy of a message.
type copyKey struct{ place, id string }

// evidence records which effects of an in-doubt operation were observed and which were missing.
type evidence struct{ observed, missing []string }

type checker struct {
	h            *History
	counts       Counts
	violations   []Violation
	sends        map[*Message]*evidence     // observed effects of each in-doubt send outside a transaction
	commits      map[*Transaction]*evidence // observed effects of each in-doubt commit
	firstMessage map[*Transaction]*Message  // first message of each transaction, used in violation reports
	transactions map[*Transaction]bool
	stories      map[*Message]string // shared by a message's violations, of which each copy can have one
}

// Check returns the counts of the history and its violations, ordered by message number.
func (h *History) Check() (Counts, []Violation) {
	ch := &checker{
		h:            h,
		sends:        map[*Message]*evidence{},
		commits:      map[*Transaction]*evidence{},
		firstMessage: map[*Transaction]*Message{},
		transactions: map[*Transaction]bool{},
		stories:      map[*Message]string{},
	}
	for _, d := range h.Unknown {
		ch.violations = append(ch.violations, Violation{
			Kind: Phantom,
			Text: "unknown message (never sent): " + d.describe() + " at " + formatTime(d.At),
		})
	}
	for _, m := range h.Messages {
		ch.checkMessage(m)
	}
	for m, e := range ch.sends {
		ch.checkAtomicity(m, "the SEND", e)
	}
	for t, e := range ch.commits {
		ch.checkAtomicity(ch.firstMessage[t], fmt.Sprintf("the COMMIT at %s", formatTime(t.Began)), e)
	}
	for place := range h.Ordered {
		ch.checkOrder(place)
	}
	ch.counts.Transactions = len(ch.transactions)
	slices.SortStableFunc(ch.violations, func(a, b Violation) int { return cmp.Compare(a.Message, b.Message) })
	return ch.counts, ch.violations
}

// addViolation records a violation with the timeline of the message, which it formats only once.
func (ch *checker) addViolation(kind string, m *Message, format string, args ...any) {
	if ch.stories[m] == "" {
		ch.stories[m] = m.Text()
	}
	ch.violations = append(ch.violations, Violation{
		Kind:    kind,
		Message: m.Number,
		Text:    fmt.Sprintf(format, args...),
		Story:   ch.stories[m],
	})
}

// checkAtomicity reports a violation if an in-doubt operation took effect only in part.
func (ch *checker) checkAtomicity(m *Message, what string, e *evidence) {
	if len(e.observed) > 0 && len(e.missing) > 0 {
		ch.addViolation(Torn, m, "%s was not atomic: %s took effect, but %s did not", what, e.observed[0], e.missing[0])
	}
}

// outcome returns the combined outcome of all attempts to send the message. For a transactional
// send, it returns the outcome of the transaction.
func (m *Message) outcome() Outcome {
	if m.Transaction != nil {
		return m.Transaction.Outcome
	}
	outcome := Refused
	for _, s := range m.Sends {
		switch s.Outcome {
		case Done:
			return Done
		case InDoubt:
			outcome = InDoubt
		}
	}
	return outcome
}

// checkMessage counts a message, and checks its sends, the deliveries of each copy, and the number of
// copies in each place.
func (ch *checker) checkMessage(m *Message) {
	outcome := m.outcome()
	ch.countMessage(m, outcome)
	for _, s := range m.Sends {
		ch.checkFencing(m, s)
	}
	arrivals := ch.checkCopies(m)
	for _, p := range ch.placesOf(m) {
		ch.checkArrivals(m, outcome, p, arrivals[p.name])
		delete(arrivals, p.name)
	}
	// The remaining places delivered the message without being one of its destinations.
	for place := range arrivals {
		ch.addViolation(Phantom, m, "delivered from %s, but not sent to that destination", place)
	}
}

// checkCopies checks the deliveries of each copy of a message. It returns the time of the first delivery
// of each copy, by queue or subscription.
func (ch *checker) checkCopies(m *Message) map[string][]time.Duration {
	copies := map[copyKey][]*Delivery{}
	for _, d := range m.Deliveries {
		k := copyKey{d.Place, d.ID}
		copies[k] = append(copies[k], d)
		if d.Corrupt {
			ch.addViolation(Corrupted, m, "delivered from %s with a modified body", d.Place)
		}
	}
	arrivals := map[string][]time.Duration{}
	for k, deliveries := range copies {
		slices.SortFunc(deliveries, func(a, b *Delivery) int { return cmp.Compare(a.At, b.At) })
		arrivals[k.place] = append(arrivals[k.place], deliveries[0].At)
		ch.checkDeliveries(m, k, deliveries)
	}
	return arrivals
}

// countMessage adds a message and its deliveries to ch.counts, and notes its transaction.
func (ch *checker) countMessage(m *Message, outcome Outcome) {
	c := &ch.counts
	c.Messages++
	switch outcome {
	case Done:
		c.Confirmed++
	case InDoubt:
		c.InDoubt++
	default:
		c.Refused++
	}
	if m.Delay > 0 || m.Period > 0 {
		c.Scheduled++
	}
	if m.Transaction != nil {
		ch.transactions[m.Transaction] = true
	}
	c.Deliveries += len(m.Deliveries)
	for _, d := range m.Deliveries {
		if d.Redelivered {
			c.Redelivered++
		}
		switch {
		case d.Dead != nil && d.Dead.Expired:
			c.Expired++
		case d.Dead != nil:
			c.DeadLetters++
		}
	}
}

// place is a queue or subscription that may receive a message. Its required field is true if
// delivery of the stored message is mandatory.
type place struct {
	name     string
	required bool
}

// placesOf returns the queues and subscriptions that may have received a copy of the message. It omits a
// subscription that certainly did not exist when the message was stored.
func (ch *checker) placesOf(m *Message) []place {
	var places []place
	for _, to := range m.To {
		isTopic := false
		for _, s := range ch.h.Subscriptions {
			if s.Topic != to {
				continue
			}
			isTopic = true
			if p, ok := subscriptionPlace(m, s); ok {
				places = append(places, p)
			}
		}
		if !isTopic {
			places = append(places, place{name: to, required: !ch.mayLoseMessages(to)})
		}
	}
	return places
}

// subscriptionPlace returns the place of a subscription to a topic of the message. It reports false if the
// subscription certainly did not exist when the message was stored. A copy is required only in a durable
// subscription that certainly existed and was never removed.
func subscriptionPlace(m *Message, s *Subscription) (place, bool) {
	earliest, latest := m.storeInterval()
	removedBefore := s.Removed.Outcome == Done && s.Removed.Ended < earliest
	madeAfter := s.Made.Began > latest
	if s.Made.Outcome == Refused || madeAfter || removedBefore {
		return place{}, false
	}
	madeBefore := s.Made.Outcome == Done && s.Made.Ended < earliest
	neverRemoved := s.Removed.Began == 0
	keepsMessages := s.Durable && neverRemoved // removing a subscription discards its messages
	return place{name: s.Name, required: madeBefore && keepsMessages}, true
}

// storeInterval returns the period in which the broker may have stored the message. The period is
// unbounded for an in-doubt message.
func (m *Message) storeInterval() (first, last time.Duration) {
	first = m.Sends[0].Began
	last = m.Sends[len(m.Sends)-1].Ended
	if t := m.Transaction; t != nil {
		first, last = t.Began, t.Ended
	}
	if m.outcome() == InDoubt {
		last = math.MaxInt64
	}
	return first, last
}

// checkArrivals checks how many copies of a message a queue or subscription delivered, and that no scheduled
// copy arrived early. arrivals holds the time of each copy's first delivery. For an in-doubt send, it
// records whether the message arrived, for checkAtomicity.
func (ch *checker) checkArrivals(m *Message, outcome Outcome, p place, arrivals []time.Duration) {
	copies := len(arrivals)
	maxCopies := m.Times * ch.maxStores(m)
	slices.Sort(arrivals)
	switch {
	case copies > maxCopies:
		ch.addViolation(Twice, m, "%d copies were delivered from %s, expected %d", copies, p.name, m.Times)
	case copies > 0 && outcome == Refused:
		ch.addViolation(NotRefused, m, "delivered from %s, although the send was rejected or its transaction was aborted", p.name)
	case copies > 0 && copies < m.Times:
		ch.addViolation(Lost, m, "only %d of %d copies were delivered from %s", copies, m.Times, p.name)
	case copies == 0 && p.required && outcome == Done:
		ch.addViolation(Lost, m, "never delivered from %s", p.name)
	}
	if outcome == InDoubt && p.required {
		ch.sendEvidence(m).addEffect(copies > 0, fmt.Sprintf("message %d to %s", m.Number, p.name))
	}
	scheduled := m.Delay != 0 || m.Period != 0
	if scheduled && copies <= maxCopies {
		ch.checkSchedule(m, p.name, arrivals)
	}
}

// maxStores returns how many times the broker may have stored a message.
func (ch *checker) maxStores(m *Message) int {
	first, last := m.storeInterval()
	overlapsSends := func(p Period) bool { return p.Began <= last && first <= p.Ended }
	if slices.ContainsFunc(ch.h.FullDisks, overlapsSends) {
		return len(m.Sends)
	}
	return 1
}

// checkSchedule checks that no copy of a scheduled message arrived early. The arrival times must be
// sorted.
func (ch *checker) checkSchedule(m *Message, place string, arrivals []time.Duration) {
	delayBegan, _ := m.storeInterval()
	if m.Transaction != nil {
		delayBegan = m.Sends[0].Began // the scheduling delay starts at the SEND, not at the COMMIT
	}
	firstDue := delayBegan + cmp.Or(m.Delay, m.Period) // without a delay, the first copy is due after one period
	copiesPerPeriod := ch.maxStores(m)
	for i, arrival := range arrivals {
		due := firstDue + time.Duration(i/copiesPerPeriod)*m.Period
		if arrival < due-clockSlack {
			ch.addViolation(TooEarly, m, "copy %d was delivered from %s at %s, but was not due before %s",
				i+1, place, formatTime(arrival), formatTime(due))
			return
		}
	}
}

func (e *evidence) addEffect(happened bool, what string) {
	if happened {
		e.observed = append(e.observed, what)
	} else {
		e.missing = append(e.missing, what)
	}
}

// sendEvidence returns the evidence for the operation that stored m, which is a SEND or a COMMIT. It
// creates the evidence on first use.
func (ch *checker) sendEvidence(m *Message) *evidence {
	if m.Transaction != nil {
		return ch.commitEvidence(m.Transaction, m)
	}
	if ch.sends[m] == nil {
		ch.sends[m] = &evidence{}
	}
	return ch.sends[m]
}

// commitEvidence returns the evidence for the COMMIT of t. It creates the evidence on first use, and then
// notes m as the message that a violation names.
func (ch *checker) commitEvidence(t *Transaction, m *Message) *evidence {
	if ch.commits[t] == nil {
		ch.commits[t] = &evidence{}
		ch.firstMessage[t] = m
	}
	return ch.commits[t]
}

// effectiveOutcome returns the outcome of the ACK or NACK, or of its transaction if it has one.
func (s *Settlement) effectiveOutcome() Outcome {
	if s.Transaction != nil {
		return s.Transaction.Outcome
	}
	return s.Outcome
}

// isStaleLeader reports whether the leader that accepted the connection had been replaced by the
// given time. The evidence is a client connection to a leader of a later epoch.
func (ch *checker) isStaleLeader(connection int, when time.Duration) bool {
	epoch := ch.epochOf(connection)
	epochIsKnown := epoch > 0
	return epochIsKnown && slices.ContainsFunc(ch.h.Connections, func(c Connection) bool {
		return c.Epoch > epoch && c.Opened < when
	})
}

// epochOf returns the epoch of the leader that accepted a connection, or 0 if it is unknown.
func (ch *checker) epochOf(connection int) uint64 {
	if connection < 1 || connection > len(ch.h.Connections) {
		return 0
	}
	return ch.h.Connections[connection-1].Epoch
}

// checkFencing reports a violation if a stale leader confirmed the operation.
func (ch *checker) checkFencing(m *Message, o Operation) {
	if o.Outcome == Done && ch.isStaleLeader(o.Connection, o.Began) {
		ch.addViolation(TwoLeaders, m, "the leader of epoch %d confirmed a request sent at %s, after a newer leader had taken over",
			ch.epochOf(o.Connection), formatTime(o.Began))
	}
}

// checkDeliveries checks the deliveries of one copy of a message, which must be sorted by time.
func (ch *checker) checkDeliveries(m *Message, key copyKey, deliveries []*Delivery) {
	ch.checkAckFencing(m, key.place, deliveries)

	// A disconnecting consumer or a stale leader can cause a delivery that appears out of order.
	// Ignore such deliveries, unless there are no others.
	ordered := slices.DeleteFunc(slices.Clone(deliveries), func(d *Delivery) bool {
		return d.Left || ch.isStaleLeader(d.Connection, d.At)
	})
	if len(ordered) > 0 {
		deliveries = ordered
	}

	lastIsAcked := false
	for i, d := range deliveries {
		var next *Delivery
		if i+1 < len(deliveries) {
			next = deliveries[i+1]
		}
		lastIsAcked = ch.checkSettlements(m, key.place, d, next)
		ch.checkDelivery(m, key.place, d, deliveries[:i])
	}
	if !lastIsAcked && !ch.mayLoseMessages(key.place) {
		ch.addViolation(Lost, m, "delivered from %s, but neither acknowledged nor redelivered", key.place)
	}
	ch.checkDeadLetter(m, key.place, deliveries)
}

// checkDelivery checks that a delivery has the redelivered flag if it repeats an earlier one on the same
// connection, and that the message had not expired.
func (ch *checker) checkDelivery(m *Message, place string, d *Delivery, earlier []*Delivery) {
	if !d.Redelivered && repeatsOnConnection(d, earlier) {
		ch.addViolation(Unmarked, m, "redelivered from %s at %s on the same connection without the redelivered flag",
			place, formatTime(d.At))
	}
	expired := m.Expires > 0 && d.At > m.Expires+expirySlack
	if expired && d.Dead == nil {
		ch.addViolation(TooLate, m, "delivered from %s at %s, after it had expired", place, formatTime(d.At))
	}
}

// checkAckFencing checks that no stale leader confirmed an ACK. It skips non-durable subscriptions,
// because a stale leader may confirm an operation that is not replicated.
func (ch *checker) checkAckFencing(m *Message, place string, deliveries []*Delivery) {
	inMemory := slices.ContainsFunc(ch.h.Subscriptions, func(s *Subscription) bool {
		return s.Name == place && !s.Durable
	})
	if inMemory {
		return
	}
	for _, d := range deliveries {
		for _, s := range d.Settled {
			if !s.Nack {
				ch.checkFencing(m, s.Operation)
			}
		}
	}
}

// checkSettlements checks the ACKs of delivery d against the next delivery of the same copy, which is
// nil if there is none. It reports whether d has an ACK that may have taken effect.
// For an in-doubt COMMIT, it records whether the ACK took effect, for checkAtomicity.
func (ch *checker) checkSettlements(m *Message, place string, d, next *Delivery) (acked bool) {
	for _, s := range d.Settled {
		if s.Transaction != nil {
			ch.transactions[s.Transaction] = true
		}
		outcome := s.effectiveOutcome()
		if s.Nack || outcome == Refused {
			continue
		}
		acked = true
		if outcome == Done && next != nil {
			undoneByFailover := s.Auto && ch.epochOf(next.Connection) > ch.epochOf(d.Connection)
			if !undoneByFailover {
				ch.addViolation(AfterAck, m, "delivered from %s at %s, although its ACK was confirmed on connection %d",
					place, formatTime(next.At), d.Connection)
			}
		}
		if outcome == InDoubt && s.Transaction != nil {
			effect := fmt.Sprintf("the ACK of message %d from %s", m.Number, place)
			tookEffect := next == nil
			ch.commitEvidence(s.Transaction, m).addEffect(tookEffect, effect)
		}
	}
	return acked
}

// repeatsOnConnection reports whether one of the earlier deliveries came from the same queue as d, on
// the same connection.
func repeatsOnConnection(d *Delivery, earlier []*Delivery) bool {
	return slices.ContainsFunc(earlier, func(before *Delivery) bool {
		return before.Connection == d.Connection && isDeadLetter(before) == isDeadLetter(d)
	})
}

func isDeadLetter(d *Delivery) bool { return d.Dead != nil }

// mayLoseMessages reports whether a queue or subscription is allowed to lose messages. Loss is
// allowed for removed or non-durable subscriptions, and after an auto-acknowledge consumer has lost
// its connection.
func (ch *checker) mayLoseMessages(place string) bool {
	if ch.h.Auto[place] && ch.h.Losses[place] > 0 {
		return true
	}
	return slices.ContainsFunc(ch.h.Subscriptions, func(s *Subscription) bool {
		removalAttempted := s.Removed.Began > 0
		mayEnd := removalAttempted || !s.Durable
		return s.Name == place && mayEnd
	})
}

// checkDeadLetter checks that a message was dead-lettered only after it exceeded the redelivery
// limit or expired.
func (ch *checker) checkDeadLetter(m *Message, place string, deliveries []*Delivery) {
	// The message must be dead-lettered when it exceeds the redelivery limit.
	nacks, confirmedNacks := countNacks(deliveries)
	maxRedeliveries, limited := ch.h.Redeliveries[place]
	maxFailures := maxRedeliveries + 1 // including the first delivery
	lostConnections := ch.h.Losses[place]
	toleratedNacks := maxFailures + lostConnections
	if limited && confirmedNacks > toleratedNacks {
		ch.addViolation(DeadLetter, m, "rejected %d times in %s, but should have been dead-lettered after %d rejections",
			confirmedNacks, place, maxFailures)
	}

	// A dead letter must not return to its original place.
	firstDead := slices.IndexFunc(deliveries, isDeadLetter)
	if firstDead < 0 {
		return
	}
	if slices.ContainsFunc(deliveries[firstDead:], func(d *Delivery) bool { return !isDeadLetter(d) }) {
		ch.addViolation(DeadLetter, m, "delivered from %s again after it was dead-lettered", place)
		return
	}

	// The reason of the dead letter must match the history.
	dead := deliveries[firstDead].Dead
	switch {
	case dead.Expired:
		neverExpires := m.Expires == 0
		if neverExpires || deliveries[firstDead].At < m.Expires-clockSlack {
			ch.addViolation(DeadLetter, m, "dead-lettered from %s as expired before its expiry time", place)
		}
	case !limited || dead.Count != maxFailures:
		ch.addViolation(DeadLetter, m, "dead-lettered from %s after %d failed deliveries, expected %d", place, dead.Count, maxFailures)
	case nacks+lostConnections < dead.Count: // each failed delivery needs a NACK or a lost connection
		ch.addViolation(DeadLetter, m,
			"dead-lettered from %s after %d failed deliveries, but there were only %d NACKs and %d consumer disconnects",
			place, dead.Count, nacks, lostConnections)
	}
}

// countNacks returns how many NACKs may have taken effect, and how many of those were confirmed. It
// ignores deliveries from the dead-letter queue.
func countNacks(deliveries []*Delivery) (possible, confirmed int) {
	for _, d := range deliveries {
		if isDeadLetter(d) {
			continue
		}
		for _, s := range d.Settled {
			if !s.Nack || s.effectiveOutcome() == Refused {
				continue
			}
			possible++
			if s.effectiveOutcome() == Done {
				confirmed++
			}
		}
	}
	return possible, confirmed
}

// checkOrder checks the delivery order of a queue that has one producer and one consumer.
func (ch *checker) checkOrder(place string) {
	byNumber := func(a, b *Message) int { return cmp.Compare(a.Number, b.Number) }
	var latestAt time.Duration // latest first delivery so far
	var latestNumber int
	for _, m := range slices.SortedFunc(slices.Values(ch.h.Messages), byNumber) {
		if !slices.Contains(m.To, place) || m.outcome() != Done {
			continue
		}
		first, delivered := firstDeliveryTime(m, place)
		if !delivered {
			continue
		}
		if first < latestAt {
			ch.addViolation(OutOfOrder, m, "first delivered from %s before message %d, which was sent earlier", place, latestNumber)
			continue
		}
		latestAt = first
		latestNumber = m.Number
	}
}

// firstDeliveryTime returns the time of the earliest delivery of a message from a place, if there is one.
func firstDeliveryTime(m *Message, place string) (at time.Duration, delivered bool) {
	var times []time.Duration
	for _, d := range m.Deliveries {
		if d.Place == place {
			times = append(times, d.At)
		}
	}
	if len(times) == 0 {
		return 0, false
	}
	return slices.Min(times), true
}

// Missing returns the number of confirmed messages that have not been delivered yet. A message
// counts once for each copy that the broker must deliver.
func (h *History) Missing() int {
	missing := 0
	ch := checker{h: h}
	for _, m := range h.Messages {
		if m.outcome() != Done {
			continue
		}
		deliveredIDs := map[string]map[string]bool{}
		for _, d := range m.Deliveries {
			if deliveredIDs[d.Place] == nil {
				deliveredIDs[d.Place] = map[string]bool{}
			}
			deliveredIDs[d.Place][d.ID] = true
		}
		for _, p := range ch.placesOf(m) {
			if p.required {
				missing += max(0, m.Times-len(deliveredIDs[p.name]))
			}
		}
	}
	return missing
}

// LongestGap returns the longest interval between two consecutive send confirmations.
func (h *History) LongestGap() time.Duration {
	var confirmed []time.Duration
	for _, m := range h.Messages {
		for _, s := range m.Sends {
			if s.Outcome == Done {
				confirmed = append(confirmed, s.Ended)
			}
		}
	}
	slices.Sort(confirmed)
	longest := time.Duration(0)
	for i := 1; i < len(confirmed); i++ {
		longest = max(longest, confirmed[i]-confirmed[i-1])
	}
	return longest
}
