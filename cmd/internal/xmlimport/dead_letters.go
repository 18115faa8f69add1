package xmlimport

import (
	"baton/node/broker/destination"
)

// sharedDeadLetterQueue is the default dead-letter queue of ActiveMQ, and of like: activemq.
const sharedDeadLetterQueue = "ActiveMQ.DLQ"

// parseDeadLetterStrategy returns the dead-letter section of a rule for one kind of destination.
func (c *converter) parseDeadLetterStrategy(strategies *node, kind destination.Kind) (section mapping) {
	list := strategies.beans()
	if len(list) == 0 {
		return nil
	}
	b, queue := list[0], ""
	switch b.beanType() {
	case "discarding":
		b.convert("dead-letter.discard: true")
		return mapping{{"discard", true}}
	case "individualDeadLetterStrategy":
		queue = c.parseIndividualQueue(b, kind)
	case "sharedDeadLetterStrategy":
		queue = parseSharedQueue(b.property("deadLetterQueue"))
	default:
		return nil
	}
	if queue != sharedDeadLetterQueue {
		section.set("queue", queue)
		if err := checkRule(kind, mapping{{"dead-letter", section}}); err != nil {
			b.unsupported("Dead letters go to %s, because Baton rejects this queue: %v.", sharedDeadLetterQueue, err)
			return nil
		}
	}
	if explanation := "dead-letter.queue: " + queue; b.status == Converted && b.explanation != explanation {
		b.convert("%s for topics; %s", explanation, b.explanation)
	} else {
		b.convert("%s", explanation)
	}
	expired := b.property("processExpired")
	nonPersistent := b.property("processNonPersistent")
	expiration := b.property("expiration")
	setRuleKey(expired, &section, "dead-letter.", "expired", expired.boolOr(true))
	setRuleKey(nonPersistent, &section, "dead-letter.", "non-persistent", nonPersistent.boolOr(false))
	if d := expiration.millisOr(0); d > 0 {
		setRuleKey(expiration, &section, "dead-letter.", "expiry", formatDuration(d))
	}
	ignore("Dead letters do not expire, which is Baton's default.", expiration)
	return section
}

// parseIndividualQueue returns the template for the names of individual dead-letter queues.
func (c *converter) parseIndividualQueue(b *node, kind destination.Kind) string {
	queue := []*node{b.property("queuePrefix"), b.property("queueSuffix"), b.property("useQueueForQueueMessages")}
	topic := []*node{
		b.property("topicPrefix"),
		b.property("topicSuffix"),
		b.property("useQueueForTopicMessages"),
		b.property("destinationPerDurableSubscriber"),
	}
	own := queue
	other := topic
	defaultPrefix := "ActiveMQ.DLQ.Queue."
	source := "{name}"
	if kind == destination.Topic {
		own = topic
		other = queue
		defaultPrefix = "ActiveMQ.DLQ.Topic."
		if b.property("destinationPerDurableSubscriber").boolOr(false) {
			source += ".{subscription}"
		}
	}
	prefix := own[0]
	suffix := own[1]
	useQueue := own[2]
	template := prefix.textOr(defaultPrefix) + source + suffix.textOr("")
	if !useQueue.boolOr(true) {
		useQueue.unsupported("Baton never sends dead letters to a topic. They go to the queue %s, so consume them from there.", template)
	}
	if kind == destination.Queue && suffix.textOr("") != "" {
		c.warn(
			suffix,
			"If a consumer of a virtual topic uses a pattern that ends with >, its dead letters go to %s, because nothing may follow > in a name. "+
				"Use queuePrefix for such consumers.",
			sharedDeadLetterQueue,
		)
	}
	for _, p := range own {
		p.accept()
	}
	ignore(otherKind, other...)
	return template
}

// parseSharedQueue returns the queue that the property deadLetterQueue names.
func parseSharedQueue(p *node) string {
	list := p.destinations(destination.Queue)
	if len(list) == 1 && list[0].Kind == destination.Queue {
		return list[0].Name
	}
	if list != nil {
		p.unsupported("Baton sends dead letters to a single queue, so they go to %s. Name one queue.", sharedDeadLetterQueue)
	}
	return sharedDeadLetterQueue
}
