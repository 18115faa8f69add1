package queue

import "baton/node/broker/policy"

// The default redelivery limit, policy.AutoMax, does not count the attempts that the policy of a JMS client governs.
// These exempt attempts still raise Message.Redeliveries, which the client compares with its own limit.
//
// The log has one count per message. Under the default limit, it has this meaning:
//
//   - A count within the limit holds no exempt attempts.
//   - A count above the limit is the total. All of it is exempt, because the message would otherwise be dead.
//
// The total is stored only while all attempts are exempt. A new leader therefore counts exactly the attempts that
// its predecessor counted, but can lose exempt ones.

// hasDefaultLimit reports whether the operator has set no redelivery limit for the queue. A dead-letter queue has no limit.
func (q *Queue) hasDefaultLimit() bool {
	return q.cfg.Policy.Redelivery.Max == policy.AutoMax && !q.cfg.DeadLetters
}

// addAttempts adds n unsuccessful deliveries to m.Redeliveries. byClient is true if the policy of a JMS client
// governs them.
func (q *Queue) addAttempts(m *Message, n uint32, byClient bool) {
	if q.hasDefaultLimit() {
		if q.cfg.Policy.Redelivery.Exhausted(m.Redeliveries - m.exempt) { // the count comes from the log
			m.exempt = m.Redeliveries
		}
		if byClient {
			m.exempt += n
		}
	}
	m.Redeliveries += n
}

// exceedsLimit reports whether m has exceeded the redelivery limit. justFailed is true if the caller has just counted
// a failed delivery. Only such a failure can exceed the default limit. That limit does not apply to an in-memory
// queue, which would drop the message.
func (q *Queue) exceedsLimit(m *Message, justFailed bool) bool {
	if q.hasDefaultLimit() && (!justFailed || q.isInMemory()) {
		return false
	}
	return q.cfg.Policy.Redelivery.Exhausted(m.Redeliveries - m.exempt)
}

// CountToStore returns the redelivery count of m for the log.
func (q *Queue) CountToStore(m *Message) uint32 {
	if m.exempt == m.Redeliveries && q.cfg.Policy.Redelivery.Exhausted(m.Redeliveries) {
		return m.Redeliveries
	}
	return m.Redeliveries - m.exempt
}
