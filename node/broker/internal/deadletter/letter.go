package deadletter

import (
	"slices"
	"strconv"
	"time"

	"baton/node/broker/failure"
	"baton/node/broker/internal/message"
	"baton/node/broker/internal/queue"
	"baton/node/broker/jms"
	"baton/node/broker/policy"
	"baton/store/record"
)

// Build returns the dead letter for a message from a destination in STOMP notation. The letter keeps
// the message ID, and notes the original destination, redelivery count and cause. As in ActiveMQ, a
// dead letter is always persistent. The policy must be resolved.
func Build(p *policy.DeadLetter, from string, m *record.Message, redeliveries uint32, cause queue.Cause, now time.Time) record.Message {
	dead := *m
	dead.Deadline = 0
	dead.Redeliveries = 0
	dead.DedupID = ""
	dead.NonPersistent = false
	if p.TTL > 0 {
		dead.Deadline = now.Add(p.TTL).UnixMilli()
	}

	if p.ActiveMQCause && cause.Expired() { // ActiveMQ has no other sign of an expiry, so applications search for these words
		cause.Text = "java.lang.Throwable: Message Expired. Expiration:" + strconv.FormatInt(m.Deadline, 10)
	}
	dead.Headers = failureHeaders(from, m, redeliveries, cause, now)

	for _, h := range m.Headers { // the producer's headers come last, because only trailing headers can be shared
		describesDelivery := h.Name == jms.HeaderDestination || h.Name == jms.HeaderRedelivered
		if !describesDelivery && !slices.Contains(deadLetterHeaders, h.Name) {
			dead.Headers = append(dead.Headers, h)
		}
	}
	return dead
}

// failureHeaders returns the headers that record the origin of a dead letter and the cause of its failure. The
// result has spare capacity for the headers of m.
func failureHeaders(from string, m *record.Message, redeliveries uint32, cause queue.Cause, now time.Time) []record.HeaderField {
	headers := make([]record.HeaderField, 0, len(deadLetterHeaders)+len(m.Headers))
	add := func(name, value string) {
		headers = append(headers, record.HeaderField{Name: name, Value: value})
	}
	if from != "" {
		add(failure.HeaderOrigin, from)
	}
	add(failure.HeaderCause, cause.Text)
	add(failure.HeaderKind, string(cause.Kind))
	if cause.Summary != "" {
		add(failure.HeaderReason, cause.Summary)
	}
	add(failure.HeaderTime, strconv.FormatInt(now.UnixMilli(), 10))
	if limit, ok := failure.ClientLimit(cause.Text); ok {
		redeliveries = max(redeliveries, limit+1) // a JMS client redelivers a message without the broker
	}
	add(headerCount, strconv.FormatUint(uint64(redeliveries), 10))
	add(jms.HeaderOriginalExpiration, strconv.FormatInt(m.Deadline, 10))
	if cause.Client != "" {
		add(failure.HeaderClient, cause.Client)
	}
	if m.NonPersistent && message.HeaderIndex(m.Headers, headerOriginalMode) < 0 {
		add(headerOriginalMode, "NON_PERSISTENT")
	}
	if m.NonPersistent && message.HeaderIndex(m.Headers, jms.Header) < 0 { // jms.Plain adds this header to a JMS message
		add(jms.HeaderPersistent, "true")
	}
	return headers
}

var deadLetterHeaders = []string{
	failure.HeaderOrigin, failure.HeaderCause, failure.HeaderTime, headerCount, jms.HeaderOriginalExpiration,
	failure.HeaderKind, failure.HeaderReason, failure.HeaderClient, failure.HeaderSubscription, failure.HeaderGeneration,
}

const (
	headerCount        = "dead-letter-redeliveries"
	headerOriginalMode = "originalDeliveryMode" // header name used by ActiveMQ
)
