package xmlimport

import (
	"math"
	"strconv"
	"time"

	"baton/node/broker/destination"
)

const (
	queuesOnDisk   = "Baton keeps queues on disk, and limits the memory of all topics with topic-memory."
	someAdvisory   = "Baton does not send this advisory. Use an alarm in the destination's rule, or the metrics."
	fairDispatch   = "Baton delivers a queue's messages in turn to the consumers that have space, and a topic's messages in one order."
	storeLimitWait = "At store-limit, a persistent send waits for 30 seconds and then fails."
	auditingLimit  = "Baton deduplicates messages for all destinations; see dedup-window."
)

var deadLetterProperties = []Entry{
	converted("processExpired", "dead-letter.expired"),
	converted("processNonPersistent", "dead-letter.non-persistent"),
	converted("expiration", "dead-letter.expiry"),
	notNeeded("enableAudit maxAuditDepth maxProducersToAudit", "Baton dead-letters each message once."),
}

const exactGroups = "Baton tracks each message group separately. Beyond 100,000 groups without unacknowledged messages in all queues, " +
	"it forgets the consumers of the least recently used ones."

var policyBeans = []Entry{
	converted("policyMap", "Becomes the rules in destinations.").with(containers("policyEntries defaultEntry")),
	converted("policyEntry", "A rule for each destination in its name. An entry for temporary destinations is unsupported if it needs a rule.").with(
		converted("queue topic destination", "match"),
		containers("deadLetterStrategy pendingMessageLimitStrategy slowConsumerStrategy dispatchPolicy subscriptionRecoveryPolicy messageEvictionStrategy "+
			"pendingQueuePolicy pendingSubscriberPolicy pendingDurableSubscriberPolicy messageGroupMapFactory"),
		converted("prioritizedMessages", "ignore-priority"),
		converted("queuePrefetch topicPrefetch", "prefetch and jms-prefetch. 0 is unsupported."),
		converted("gcInactiveDestinations inactiveTimeoutBeforeGC inactiveTimoutBeforeGC", "inactive-timeout, if the broker sets schedulePeriodForDestinationPurge."),
		converted("producerFlowControl", "A slow topic subscriber blocks producers, unless the entry has a pending message limit. Queues need no flow control."),
		converted("sendFailIfNoSpace sendFailIfNoSpaceAfterTimeout", "slow-subscriber.timeout of a topic."),
		notNeeded("memoryLimit", "Limits ActiveMQ's cache, not the size of a persistent queue. "+queuesOnDisk+" To bound a queue, set limits.bytes."),
		notNeeded("durableTopicPrefetch queueBrowserPrefetch usePrefetchExtension", "Set the prefetch in the client, for example with jms.prefetchPolicy.all in its URI."),
		notNeeded("expireMessagesPeriod maxExpirePageSize", "Baton removes messages when they expire."),
		notNeeded("enableAudit maxAuditDepth maxQueueAuditDepth maxProducersToAudit sendDuplicateFromStoreToDLQ", auditingLimit),
		notNeeded("gcWithNetworkConsumers networkBridgeFilterFactory", networksOnly),
		notNeeded("alwaysRetroactive", "Has no effect without a subscriptionRecoveryPolicy."),
		notNeeded("includeBodyForAdvisory", "Has no effect without advisories for messages."),
		notNeeded("persistJMSRedelivered", "Baton stores the redelivery count of a message."),
		notNeeded("messageGroupMapFactoryType", exactGroups),
		notNeeded("maxPageSize maxBrowsePageSize useCache lazyDispatch optimizedDispatch minimumMessageSize cursorMemoryHighWaterMark storeUsageHighWaterMark "+
			"blockedProducerWarningInterval reduceMemoryFootprint doOptimzeMessageStorage optimizeMessageStoreInFlightLimit "+
			"useTopicSubscriptionInflightStats advancedNetworkStatisticsEnabled advancedMessageStatisticsEnabled", tuningOnly),
		unsupported("advisoryFor* advisoryWhenFull advisdoryForFastProducers sendAdvisoryIfNoConsumers", someAdvisory).unless("false"),
		unsupported("allConsumersExclusiveByDefault", "Baton has no such default. Add ?consumer.exclusive=true to the queue name in JMS clients, or the header activemq.exclusive in STOMP clients.").unless("false"),
		unsupported("strictOrderDispatch", "Baton delivers to the consumers of a queue in turn. To keep the order, use an exclusive consumer or message groups.").unless("false"),
		unsupported("useConsumerPriority", "Baton always prefers the consumers with the highest priority. Remove consumer.priority and activemq.priority from the clients.").unless("true"),
		unsupported("timeBeforeDispatchStarts consumersBeforeDispatchStarts", "Baton delivers as soon as a queue has a consumer. To delay delivery, use baton queue pause.").unless("0"),
		unsupported("maxDestinations", "Baton does not limit the number of destinations. Restrict the names with permissions, and remove unused queues with inactive-timeout.").unless("-1"),
		unsupported("messageInterceptorStrategy", "Baton cannot run Java classes. Set expiry in the destination's rule, or change the messages in the producer."),
	),
	converted("individualDeadLetterStrategy", "dead-letter.queue, with {name} for the source.").with(append([]Entry{
		converted("queuePrefix queueSuffix topicPrefix topicSuffix destinationPerDurableSubscriber", "dead-letter.queue"),
		converted("useQueueForQueueMessages useQueueForTopicMessages", "false is unsupported, because dead letters always go to a queue."),
	}, deadLetterProperties...)...),
	converted("sharedDeadLetterStrategy", "One dead-letter queue.").with(append([]Entry{converted("deadLetterQueue", "dead-letter.queue")}, deadLetterProperties...)...),
	converted("discarding", "dead-letter.discard").with(
		notNeeded("processExpired processNonPersistent expiration deadLetterQueue enableAudit maxAuditDepth maxProducersToAudit", "All dead letters are discarded."),
	),
	converted("constantPendingMessageLimitStrategy prefetchRatePendingMessageLimitStrategy", "slow-subscriber with the action drop-oldest.").with(
		converted("limit multiplier", "slow-subscriber.messages"),
	),
	unsupported("abortSlowConsumerStrategy abortSlowAckConsumerStrategy", "Baton does not disconnect a consumer for being slow for some time, so a stalled consumer keeps its prefetched messages. For a topic, set slow-subscriber with "+
		"the action disconnect and a number of messages. For a queue, set an alarm, and use baton client disconnect."),
	notNeeded("roundRobinDispatchPolicy simpleDispatchPolicy strictOrderDispatchPolicy", fairDispatch),
	notNeeded("priorityNetworkDispatchPolicy", networksOnly),
	unsupported("priorityDispatchPolicy clientIdFilterDispatchPolicy", "Baton delivers a topic message to every matching subscriber. Use a queue or a selector instead."),
	notNeeded("noSubscriptionRecoveryPolicy oldestMessageEvictionStrategy", "This is Baton's behavior."),
	unsupported("*SubscriptionRecoveryPolicy", "Baton keeps no messages for retroactive consumers. Use a durable subscription or a virtual topic."),
	unsupported("*EvictionStrategy", "Baton drops the oldest messages of a slow subscriber. Use a durable subscription if no message may be dropped."),
	notNeeded("*Cursor *StoragePolicy", queuesOnDisk),
	notNeeded("*MessageGroupMapFactory messageGroupHashBucketFactory", exactGroups),
}

// convertPolicies converts everything that becomes a rule in "destinations". ActiveMQ looks up the
// policy map and each plugin independently, so each of them yields a separate list of rules. It
// returns the merged rules.
func (c *converter) convertPolicies() []rule {
	topics := rule{match: matchAll(destination.Topic)}
	c.convertSendTimeout(c.systemUsage(), &topics.settings)
	if p := c.broker.property("offlineDurableSubscriberTimeout"); p.millisOr(0) > 0 {
		setRuleKey(p, &topics.settings, "", "offline-timeout", formatDuration(p.millisOr(0)))
	} else {
		p.notNeeded("This value disables the timeout, which is Baton's default.")
	}
	c.broker.property("schedulePeriodForDestinationPurge").notNeeded("No queue has an inactive-timeout.")
	policies := c.parseDestinationMap(c.broker.property("destinationPolicy").bean("policyMap"), "policyEntries", "policyEntry", c.parsePolicyEntry)
	rules := overlay([]rule{{match: matchAll(destination.Queue)}, topics}, policies)
	rules = overlay(rules, c.parseRedeliveryPlugin())
	rules = overlay(rules, c.parseTimeStampingPlugin(rules))
	rules = overlay(rules, c.parseDiscardingPlugin())
	if rules = removeRedundant(rules); len(rules) > 0 {
		c.output.config.set("destinations", rules)
	}
	return rules
}

// setRuleKey sets a key in one section of a rule, and reports the property as converted. It does
// nothing if the property is missing or unsupported.
func setRuleKey(p *node, settings *mapping, section, key string, value any) {
	if p != nil && p.isUsable() {
		settings.set(key, value)
		p.convert("%s%s: %v", section, key, value)
	}
}

// ignore reports properties as not needed, unless they were converted for another destination.
func ignore(explanation string, properties ...*node) {
	for _, p := range properties {
		if p != nil && p.status == "" {
			p.notNeeded("%s", explanation)
		}
	}
}

// parsePolicyEntry returns the settings of a policyEntry for one kind of destination.
func (c *converter) parsePolicyEntry(b *node, kind destination.Kind) (settings mapping) {
	if deadLetter := parseDeadLetterStrategy(b.property("deadLetterStrategy"), kind); len(deadLetter) > 0 {
		settings.set("dead-letter", deadLetter)
	}
	if p := b.property("prioritizedMessages"); p.boolOr(false) {
		setRuleKey(p, &settings, "", "ignore-priority", false)
	} else {
		ignore("With like: activemq, Baton ignores priorities by default.", p)
	}
	convertPrefetch(b, kind, &settings)
	c.convertInactivity(b, kind, &settings)
	if kind == destination.Topic {
		c.convertSlowSubscriber(b, &settings)
		return settings
	}
	ignore("Baton keeps queues on disk. "+storeLimitWait, b.property("producerFlowControl"), b.property("sendFailIfNoSpace"), b.property("sendFailIfNoSpaceAfterTimeout"))
	c.parseSendTimeout(b)
	ignore("Applies only to topics.", b.property("pendingMessageLimitStrategy").beans()...)
	return settings
}

func convertPrefetch(b *node, kind destination.Kind, settings *mapping) {
	name, other := "queuePrefetch", "topicPrefetch"
	if kind == destination.Topic {
		name, other = other, name
	}
	ignore("Applies to the other kind of destination.", b.property(other))
	p := b.property(name)
	n := min(p.intOr(0), math.MaxInt32)
	if n < 1 {
		p.unsupported("Baton needs a prefetch of at least 1. For a prefetch of 0, add jms.prefetchPolicy.%s=0 to the URI of JMS clients.", name)
	}
	setRuleKey(p, settings, "", "prefetch", n)
	setRuleKey(p, settings, "", "jms-prefetch", n)
	p.convert("prefetch: %d, jms-prefetch: %[1]d", n)
}

func (c *converter) convertInactivity(b *node, kind destination.Kind, settings *mapping) {
	enabled, period := b.property("gcInactiveDestinations"), c.broker.property("schedulePeriodForDestinationPurge")
	timeout := b.property("inactiveTimeoutBeforeGC", "inactiveTimoutBeforeGC")
	switch d := timeout.millisOr(time.Minute); {
	case !enabled.boolOr(false):
		ignore("The entry does not remove inactive destinations.", enabled, timeout)
	case kind == destination.Topic:
		ignore("Baton keeps no state for an unused topic.", enabled, timeout)
	case period.millisOr(0) == 0:
		ignore("ActiveMQ removes no queues, because the broker does not set schedulePeriodForDestinationPurge. To remove them in Baton, set inactive-timeout.", enabled, timeout)
	case !timeout.isUsable():
		enabled.unsupported("Inactive queues are kept, because the timeout is not usable.")
	default:
		if d == 0 {
			d = period.millisOr(0)
		}
		setRuleKey(enabled, settings, "", "inactive-timeout", formatDuration(d))
		timeout.convert("inactive-timeout: %s", formatDuration(d))
		period.convert("Enables inactive-timeout. Baton checks the timeout continuously.")
	}
}

// convertSlowSubscriber converts the pending message limit and the flow control of a topic.
func (c *converter) convertSlowSubscriber(b *node, settings *mapping) {
	flowControl := b.property("producerFlowControl")
	if limit := parsePendingLimit(b); limit > 0 {
		settings.set("slow-subscriber", mapping{{"action", "drop-oldest"}, {"messages", limit}})
		ignore("The pending message limit drops messages instead of blocking producers.", flowControl, b.property("sendFailIfNoSpace"), b.property("sendFailIfNoSpaceAfterTimeout"))
		return
	}
	c.convertSendTimeout(b, settings)
	if flowControl.boolOr(true) {
		flowControl.convert("With like: activemq, a slow subscriber blocks producers.")
	} else {
		flowControl.convert("Producers are not blocked until the backlogs of slow subscribers reach topic-memory.")
		c.warn(flowControl, "Baton never spools the backlog of a non-durable subscriber to disk. At topic-memory, producers wait. To drop messages instead, set slow-subscriber to drop-oldest.")
	}
}

// parsePendingLimit returns the backlog above which a topic drops messages, or 0 for no limit.
func parsePendingLimit(entry *node) int64 {
	const defaultPrefetch, defaultMultiplier = math.MaxInt16, "0.5"
	strategies := entry.property("pendingMessageLimitStrategy")
	var limit int64
	var p *node
	b := strategies.bean("constantPendingMessageLimitStrategy")
	if b != nil {
		p = b.property("limit")
		limit = p.intOr(-1)
	} else if b = strategies.bean("prefetchRatePendingMessageLimitStrategy"); b != nil {
		p = b.property("multiplier")
		factor, err := strconv.ParseFloat(p.textOr(defaultMultiplier), 64)
		if err != nil || math.IsNaN(factor) {
			p.unsupported("The value is not a number. Correct it.")
		}
		limit = int64(min(max(factor*float64(entry.property("topicPrefetch").intOr(defaultPrefetch)), -1), math.MaxInt32))
	}
	if b == nil || limit < 0 || !p.isUsable() {
		b.setStatus(NotNeeded, false, "Sets no limit, which is the default with like: activemq.")
		p.notNeeded("A negative value means no limit.")
		return 0
	}
	limit = max(limit, 1) // Baton's 0 means no limit
	b.convert("slow-subscriber.action: drop-oldest")
	p.convert("slow-subscriber.messages: %d", limit)
	return limit
}

// convertSendTimeout converts sendFailIfNoSpace and sendFailIfNoSpaceAfterTimeout for topics.
func (c *converter) convertSendTimeout(b *node, settings *mapping) {
	if p, timeout := c.parseSendTimeout(b); timeout > 0 {
		settings.set("slow-subscriber", mapping{{"action", "block"}, {"timeout", formatDuration(timeout)}})
		p.convert("slow-subscriber.timeout: %s for topics. %s", formatDuration(timeout), storeLimitWait)
	}
}

// parseSendTimeout returns the time after which a blocked send fails, or 0, and the property that
// sets it. It warns that Baton does not apply this time to queues.
func (c *converter) parseSendTimeout(b *node) (p *node, timeout time.Duration) {
	immediate, delayed := b.property("sendFailIfNoSpace"), b.property("sendFailIfNoSpaceAfterTimeout")
	p, timeout = delayed, delayed.millisOr(0)
	if immediate.boolOr(false) {
		p, timeout = immediate, time.Millisecond // Baton's 0 means no limit
	}
	if timeout > 0 {
		c.warn(p, "Baton applies this timeout only to topics with a slow subscriber. %s", storeLimitWait)
	}
	ignore("This value has no effect.", immediate, delayed)
	return p, timeout
}
