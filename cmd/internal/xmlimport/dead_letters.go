package xmlimport

import (
	"baton/node/broker/destination"
)

// sharedDeadLetterQueue is the default dead-letter queue of ActiveMQ, and of like: activemq.
const sharedDeadLetterQueue = "ActiveMQ.DLQ"

// parseDeadLetterStrategy returns the dead-letter section of a rule for one kind of destination.
// It returns nil for a missing or unknown strategy, and for a queue name that Baton rejects.
func (c *converter) parseDeadLetterStrategy(strategies *node, kind destination.Kind) (section mapping) {
	list := strategies.beans()
	if len(list) == 0 {
		return nil
	}
	strategy := list[0]
	var queue string
	switch strategy.beanType() {
	case "discarding":
		strategy.convert("dead-letter.discard: true")
		return mapping{{"discard", true}}
	case "individualDeadLetterStrategy":
		queue = c.parseIndividualQueue(strategy, kind)
	case "sharedDeadLetterStrategy":
		queue = parseSharedQueue(strategy.property("deadLetterQueue"))
	default:
		return nil
	}

	if queue != sharedDeadLetterQueue {
		section.set("queue", queue)
		if err := checkRule(kind, mapping{{"dead-letter", section}}); err != nil {
			strategy.unsupported("Dead letters go to %s, because Baton rejects this queue: %v.", sharedDeadLetterQueue, err)
			return nil
		}
	}

	explanation := "dead-letter.queue: " + queue
	// An entry that matches queues and topics converts the same strategy twice.
	if strategy.status == Converted && strategy.explanation != explanation {
		strategy.convert("%s for topics; %s", explanation, strategy.explanation)
	} else {
		strategy.convert("%s", explanation)
	}
	convertDeadLetterOptions(strategy, &section)
	return section
}

// convertDeadLetterOptions adds to section which messages become dead letters, and when those expire.
func convertDeadLetterOptions(strategy *node, section *mapping) {
	expired := strategy.property("processExpired")
	nonPersistent := strategy.property("processNonPersistent")
	expiration := strategy.property("expiration")
	setRuleKey(expired, section, "dead-letter.", "expired", expired.boolOr(true))
	setRuleKey(nonPersistent, section, "dead-letter.", "non-persistent", nonPersistent.boolOr(false))
	expiry := expiration.millisOr(0)
	if expiry > 0 {
		setRuleKey(expiration, section, "dead-letter.", "expiry", formatDuration(expiry))
	} else {
		ignore("Dead letters do not expire, which is Baton's default.", expiration)
	}
}

// parseIndividualQueue returns the template for the names of individual dead-letter queues.
// It reads the properties for the given kind of destination, and reports those for the other kind as not
// needed.
func (c *converter) parseIndividualQueue(strategy *node, kind destination.Kind) string {
	queueProperties := []*node{
		strategy.property("queuePrefix"),
		strategy.property("queueSuffix"),
		strategy.property("useQueueForQueueMessages"),
	}
	topicProperties := []*node{
		strategy.property("topicPrefix"),
		strategy.property("topicSuffix"),
		strategy.property("useQueueForTopicMessages"),
		strategy.property("destinationPerDurableSubscriber"),
	}

	own := queueProperties
	other := topicProperties
	defaultPrefix := "ActiveMQ.DLQ.Queue."
	source := "{name}"
	if kind == destination.Topic {
		own = topicProperties
		other = queueProperties
		defaultPrefix = "ActiveMQ.DLQ.Topic."
		if strategy.property("destinationPerDurableSubscriber").boolOr(false) {
			source += ".{subscription}"
		}
	}

	// Both lists begin with these three properties.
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
			"If a consumer of a virtual topic uses a pattern that ends with >, its dead letters go to %s, "+
				"because nothing may follow > in a name. "+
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
// It returns the default queue unless the property names exactly one queue.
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
