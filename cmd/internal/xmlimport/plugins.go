package xmlimport

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"baton/node/broker/destination"
)

var pluginBeans = []Entry{
	converted("redeliveryPlugin", "redelivery, with nack: redeliver and poison-ack: redeliver.").with(
		containers("redeliveryPolicyMap"),
		unsupported(
			"sendToDlqIfMaxRetriesExceeded fallbackToDeadLetter",
			"Baton keeps these messages in the dead-letter queue. "+
				"To drop all dead letters of a destination, set dead-letter.discard.",
		).unless("true"),
	),
	converted("redeliveryPolicyMap", "Combined with the rules of the policy map.").with(containers("redeliveryPolicyEntries defaultEntry")),
	converted("redeliveryPolicy", "The redelivery section of a rule.").with(
		converted("queue topic destination", "match"),
		converted("maximumRedeliveries", "redelivery.max"),
		converted("initialRedeliveryDelay", "redelivery.delay. With 0, redeliveryDelay replaces it, and the import warns."),
		converted(
			"redeliveryDelay useExponentialBackOff backOffMultiplier maximumRedeliveryDelay",
			"redelivery.multiplier and redelivery.max-delay",
		),
		warning(
			"useCollisionAvoidance",
			"Baton does not randomize the delays, so messages that fail together are redelivered together.",
		).unless("false"),
		notNeeded("collisionAvoidancePercent", "Applies only together with useCollisionAvoidance."),
		notNeeded("preDispatchCheck", "Applies only to the redelivery policy of a client."),
	),
	converted("timeStampingBrokerPlugin", "expiry of all destinations except dead-letter queues. Baton does not change timestamps.").with(
		converted("zeroExpirationOverride", "expiry.default"),
		converted("ttlCeiling", "expiry.max. It is unsupported without zeroExpirationOverride."),
		converted("futureOnly", "With true, ttlCeiling limits only expiry.default, because ActiveMQ then never shortens an expiry."),
		notNeeded("processNetworkMessages", networksOnly),
	),
	converted("discardingDLQBrokerPlugin", "dead-letter.discard").with(
		converted(
			"dropAll dropOnly",
			"The destinations that discard dead letters. In dropOnly, only names and the suffix \\..* are supported.",
		),
		warning("dropTemporaryQueues",
			"Baton keeps the dead letters of temporary queues. Purge them, or set dead-letter.expiry.").unless("false"),
		warning("dropTemporaryTopics",
			"Baton never dead-letters the messages of a temporary topic. Use a queue to keep them.").unless("true"),
		notNeeded("reportInterval", "Baton counts discarded messages in its metrics."),
	),
	warning("loggingBrokerPlugin", "Baton does not log each operation of a client. Use baton trace, baton client list and the audit log."),
	warning("connectionDotFilePlugin destinationDotFilePlugin", "Baton writes no DOT file. Use baton attach."),
	warning(
		"runtimeConfigurationPlugin",
		"Baton reloads only users, certificates, and store and queue limits while it runs. Other changes need baton cluster restart.",
	),
	notNeeded("destinationsPlugin", "Baton's store keeps the queues. List other destinations in declare."),
	warning(
		"traceBrokerPathPlugin",
		"Baton does not add the property with the broker's name, BrokerPath by default, to messages. "+
			"Check that consumers do not read it.",
	),
	unsupported(
		"statisticsBrokerPlugin",
		"Baton does not answer requests to ActiveMQ.Statistics.*. "+
			"Read the statistics from the metrics or baton queue list.",
	),
	unsupported(
		"forcePersistencyModeBrokerPlugin forcePersistencyModeBroker",
		"Baton keeps the delivery mode that the producer chose. Set it in each producer.",
	),
	unsupported(
		"virtualSelectorCacheBrokerPlugin",
		"Baton does not remember the selectors of disconnected consumers, "+
			"so a selector-aware group misses messages while it has no consumer. "+
			"Remove selector-aware, or use a route whose target has a selector.",
	),
	unsupported("destinationPathSeparatorPlugin", "Baton separates the segments of a name only with dots. Use dots in the clients."),
	unsupported("multicastTraceBrokerPlugin udpTraceBrokerPlugin", "Baton does not send traces over UDP. Use baton trace."),
	unsupported(
		"openTelemetryPlugin",
		"Baton emits no OpenTelemetry spans. Instrument the clients; Baton delivers their trace headers unchanged.",
	),
	unsupported("partitionBrokerPlugin", "Baton does not assign clients to brokers. Give each client the addresses of its cluster."),
}

// lastPlugin returns the last plugin of a type, or nil.
func (c *converter) lastPlugin(beanType string) (last *node) {
	for _, b := range c.broker.property("plugins").beans() {
		if b.beanType() == beanType {
			last = b
		}
	}
	return last
}

// parseRedeliveryPlugin returns rules with only the section "redelivery".
func (c *converter) parseRedeliveryPlugin() []rule {
	b := c.lastPlugin("redeliveryPlugin")
	if b == nil {
		return nil
	}
	b.convert("redelivery, with nack: redeliver and poison-ack: redeliver")
	c.warn(
		b,
		"Baton also applies maximumRedeliveries if a consumer disconnects without acknowledging a message. "+
			"ActiveMQ redelivers such a message without limit.",
	)
	policies := b.property("redeliveryPolicyMap").bean("redeliveryPolicyMap")
	if policies.property("defaultEntry") != nil {
		b.property("fallbackToDeadLetter").notNeeded("Has no effect, because the default entry matches every destination.")
	}
	return c.parseDestinationMap(policies, "redeliveryPolicyEntries", "redeliveryPolicy", c.parseRedeliveryPolicy)
}

// parseRedeliveryPolicy converts a RedeliveryPolicy. In ActiveMQ, the first delay is
// initialRedeliveryDelay. Each further delay is either redeliveryDelay or a multiple of the last.
func (c *converter) parseRedeliveryPolicy(b *node, _ destination.Kind) mapping {
	const (
		noLimit               = 365 * 24 * time.Hour
		defaultRedeliveries   = 6
		unlimitedRedeliveries = -1
	)
	count := b.property("maximumRedeliveries")
	initialDelay := b.property("initialRedeliveryDelay")
	furtherDelay := b.property("redeliveryDelay")
	backoff := b.property("useExponentialBackOff")
	factor := b.property("backOffMultiplier")
	ceiling := b.property("maximumRedeliveryDelay")

	maxRedeliveries := min(max(count.intOr(defaultRedeliveries), unlimitedRedeliveries), math.MaxInt32)
	delay := initialDelay.millisOr(time.Second)
	maxDelay := furtherDelay.millisOr(time.Second)
	multiplier := parseBackoffMultiplier(factor)
	if delay == 0 && maxDelay > 0 { // Baton's 0 disables all delays
		delay = maxDelay
		c.warn(
			initialDelay,
			"ActiveMQ redelivers a message at once the first time. "+
				"Baton starts with the second delay, %s, so each redelivery is later.",
			formatDuration(delay),
		)
	}

	// Express the further delays as Baton's multiplier and max-delay.
	if backoff.boolOr(false) && multiplier > 1 {
		limit := ceiling.millisOr(0)
		if limit == 0 {
			maxDelay = noLimit
		} else {
			maxDelay = max(maxDelay, limit)
		}
	} else {
		ignore("Has no effect without exponential backoff.", factor, ceiling)
		multiplier = 1
		if maxDelay > delay { // the second delay reaches max-delay
			multiplier = min(math.Ceil(float64(maxDelay)/float64(delay)), multiplierMax)
		} else if maxDelay < delay {
			c.warn(b, "Baton never shortens the redelivery delay, so every redelivery waits for %s.", formatDuration(delay))
		}
	}
	maxDelay = max(maxDelay, delay)

	// Report the result at each property.
	count.convert("redelivery.max: %d", maxRedeliveries)
	initialDelay.convert("redelivery.delay: %s", formatDuration(delay))
	for _, p := range []*node{furtherDelay, backoff, factor, ceiling} {
		if p != nil && p.status == "" {
			p.convert("redelivery.multiplier: %v, redelivery.max-delay: %s", multiplier, formatDuration(maxDelay))
		}
	}
	return mapping{{"redelivery", mapping{
		{"nack", "redeliver"},
		{"poison-ack", "redeliver"},
		{"max", maxRedeliveries},
		{"delay", formatDuration(delay)},
		{"multiplier", multiplier},
		{"max-delay", formatDuration(maxDelay)},
	}}}
}

// multiplierMax is the largest redelivery multiplier that the importer writes.
const multiplierMax = 1000

// parseBackoffMultiplier returns the value of backOffMultiplier. It reports an invalid value as
// unsupported, and then returns 1.
func parseBackoffMultiplier(factor *node) float64 {
	const defaultMultiplier = "5"
	multiplier, err := strconv.ParseFloat(factor.textOr(defaultMultiplier), 64)
	if err != nil || math.IsNaN(multiplier) || multiplier > multiplierMax {
		factor.unsupported("Baton needs a number of at most %d. Correct it.", multiplierMax)
		multiplier = 1
	}
	return multiplier
}

// parseTimeStampingPlugin returns rules with only the section "expiry". As in ActiveMQ, the
// dead-letter queues of the given rules are exempt.
func (c *converter) parseTimeStampingPlugin(policies []rule) (rules []rule) {
	b := c.lastPlugin("timeStampingBrokerPlugin")
	if b == nil {
		return nil
	}
	c.warn(
		b,
		"Baton does not replace the timestamp of a message, and computes no new expiry from it. "+
			"Synchronize the clocks of the producers and the nodes.",
	)
	override := b.property("zeroExpirationOverride")
	expiry := convertExpiryLimits(b, override)
	if expiry == nil {
		b.setStatus(NotNeeded, nodeOnly, "Baton keeps the timestamp that the producer set.")
		return nil
	}
	b.convert("expiry of all destinations except dead-letter queues")
	c.warn(
		override,
		"Baton also expires messages without a timestamp, which ActiveMQ keeps. "+
			"Check that no producer calls setDisableMessageTimestamp.",
	)

	for _, queue := range listDeadLetterQueues(policies) {
		rules = append(rules, rule{match: queue}) // an earlier rule without settings exempts the queue
	}
	for _, kind := range bothKinds {
		rules = append(rules, rule{match: matchAll(kind), settings: mapping{{"expiry", expiry}}})
	}
	return rules
}

// convertExpiryLimits returns the section "expiry" for the timeStampingBrokerPlugin b, or nil if the plugin
// changes no expiry. override is its property zeroExpirationOverride.
func convertExpiryLimits(b, override *node) mapping {
	ceiling := b.property("ttlCeiling")
	futureOnly := b.property("futureOnly")
	var expiry mapping
	if d := override.millisOr(0); d > 0 {
		setRuleKey(override, &expiry, "expiry.", "default", formatDuration(d))
	}
	maxTTL := ceiling.millisOr(0)
	switch {
	case maxTTL == 0: // there is no ceiling
	case futureOnly.boolOr(false): // the ceiling limits only the default expiry
		if override.millisOr(0) > maxTTL {
			override.accept()
			setRuleKey(ceiling, &expiry, "expiry.", "default", formatDuration(maxTTL))
		}
		ignore("With futureOnly, ActiveMQ does not shorten the expiry of a message.", ceiling)
	default:
		hasDefaultExpiry := expiry != nil
		if !hasDefaultExpiry {
			ceiling.unsupported(
				"ActiveMQ applies the ceiling only to messages that have an expiry. " +
					"Baton's expiry.max also expires all other messages, so set it only if that is acceptable.",
			)
		}
		setRuleKey(ceiling, &expiry, "expiry.", "max", formatDuration(maxTTL)) // does nothing if ceiling is unsupported
	}
	ignore("0 disables this setting.", override, ceiling) // applies only to a property without a status
	futureOnly.accept()
	return expiry
}

var trailingPlaceholders = regexp.MustCompile(`\.\{name\}(\.\{subscription\})?$`)

// listDeadLetterTemplates returns the default dead-letter queue, and the values of dead-letter.queue
// in some rules.
func listDeadLetterTemplates(rules []rule) []string {
	templates := []string{sharedDeadLetterQueue}
	for _, r := range rules {
		section, _ := r.settings.get("dead-letter").(mapping)
		if template, ok := section.get("queue").(string); ok {
			templates = append(templates, template)
		}
	}
	return templates
}

// listDeadLetterQueues returns the dead-letter queues of some rules. It omits templates that no
// pattern can describe, such as {name}.DLQ.
func listDeadLetterQueues(rules []rule) (list []destination.Destination) {
	for _, template := range listDeadLetterTemplates(rules) {
		name := trailingPlaceholders.ReplaceAllString(template, ".*.>")
		hasOtherPlaceholder := strings.Contains(name, "{")
		if hasOtherPlaceholder {
			continue
		}
		queues, err := parseDestinations(name, destination.Queue)
		if err == nil {
			list = append(list, queues...)
		}
	}
	return list
}

// namePattern matches the regular expressions in dropOnly that a destination pattern can express.
var namePattern = regexp.MustCompile(`^([\w-]+(?:\\?\.[\w-]+)*)(\\?\.\.[*+])?$`)

// parseDiscardingPlugin returns rules that discard dead letters.
func (c *converter) parseDiscardingPlugin() (rules []rule) {
	b := c.lastPlugin("discardingDLQBrokerPlugin")
	if b == nil {
		return nil
	}
	b.convert("dead-letter.discard: true")
	plugins := c.broker.property("plugins").beans()
	redeliveryIndex := slices.Index(plugins, c.lastPlugin("redeliveryPlugin"))
	followsRedelivery := redeliveryIndex >= 0 && redeliveryIndex < slices.Index(plugins, b)
	if followsRedelivery {
		c.warn(
			b,
			"This plugin follows redeliveryPlugin, so ActiveMQ discards a message without redelivering it. "+
				"Baton redelivers it first. Remove the redelivery settings if that is unwanted.",
		)
	}
	names := parseDiscardedNames(b)
	for _, name := range names {
		for _, kind := range bothKinds {
			match := destination.Destination{Kind: kind, Pattern: strings.HasSuffix(name, ">"), Name: name}
			rules = append(rules, rule{match: match, settings: mapping{{"dead-letter", mapping{{"discard", true}}}}})
		}
	}
	return rules
}

// parseDiscardedNames returns the destination names and patterns whose dead letters the plugin b discards. It
// sets the status of the plugin's properties.
func parseDiscardedNames(b *node) []string {
	dropAll := b.property("dropAll")
	dropOnly := b.property("dropOnly")
	if dropAll.boolOr(true) && dropAll.isUsable() {
		dropAll.convert("All destinations discard dead letters.")
		ignore("Has no effect unless dropAll is false.", dropOnly, b.property("dropTemporaryQueues"), b.property("dropTemporaryTopics"))
		return []string{">"}
	}

	dropAll.convert("Only the destinations in dropOnly discard dead letters.")
	var names []string
	for expression := range strings.FieldsSeq(dropOnly.textOr("")) {
		match := namePattern.FindStringSubmatch(expression)
		if match == nil {
			dropOnly.unsupported(
				"Baton matches destinations with wildcards, not with regular expressions such as %s. "+
					"It keeps their dead letters. Add rules with dead-letter.discard.",
				expression,
			)
			continue
		}
		name := strings.ReplaceAll(match[1], `\`, "")
		hasWildcardSuffix := match[2] != "" // \..* or \..+
		if hasWildcardSuffix {
			name += ".*.>"
		}
		names = append(names, name)
	}
	dropOnly.convert("Discards the dead letters of: %s", strings.Join(names, ", "))
	return names
}
