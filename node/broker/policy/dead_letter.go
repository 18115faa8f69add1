package policy

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"baton/node/broker/destination"
)

// Placeholders in DeadLetter.Queue.
const (
	placeholderName         = "{name}"         // name of the source queue or topic
	placeholderSubscription = "{subscription}" // durable subscription, as CLIENT-ID:NAME
)

// DeadLetter controls which undeliverable messages are kept, and in which queue.
type DeadLetter struct {
	// Queue is the name of the dead-letter queue. With a placeholder, it is a template that gives
	// each source an individual dead-letter queue; see [DeadLetter.Resolve].
	Queue         string
	Expired       bool // also keep expired messages
	NonPersistent Keep // which non-persistent messages are kept
	Discard       bool // drop all dead letters

	TTL time.Duration // time to live of a dead letter; 0 is no expiry
	// Shared is the queue for the dead letters that cannot have an individual dead-letter queue. It
	// is set if and only if Queue is a template.
	Shared string
	// ActiveMQCause gives an expired dead letter the cause that ActiveMQ writes.
	ActiveMQCause bool
}

// Keep selects the non-persistent messages that become dead letters.
type Keep int8

// Values of DeadLetter.NonPersistent.
const (
	KeepUnexpired Keep = iota // the default
	KeepAll
	KeepNone
)

// isTemplate reports whether d.Queue has a placeholder.
func (d DeadLetter) isTemplate() bool { return d.Shared != "" }

// Accepts reports whether an undeliverable message goes to the dead-letter queue instead of being
// dropped.
func (d DeadLetter) Accepts(expired, persistent bool) bool {
	if d.Discard {
		return false
	}
	if expired && !d.Expired {
		return false
	}
	return persistent || d.NonPersistent == KeepAll || (d.NonPersistent == KeepUnexpired && !expired)
}

// Resolve returns d with Queue set to the dead-letter queue of one source. The source is the name of
// a queue or topic, and subscription is "" or a durable subscription as CLIENT-ID:NAME. If the
// template yields no valid queue name, Resolve selects the shared queue. The result has wildcards only
// if the source is a queue with wildcards in its name.
func (d DeadLetter) Resolve(source, subscription string) DeadLetter {
	if !d.isTemplate() {
		return d
	}
	if subscription == "" && strings.Contains(d.Queue, placeholderSubscription) {
		return d.UseShared()
	}

	name := strings.NewReplacer(placeholderName, source, placeholderSubscription, subscription).Replace(d.Queue)
	hasWildcards, err := destination.CheckName(name)
	if err != nil || strings.HasSuffix(name, " ") {
		return d.UseShared()
	}
	if hasWildcards && subscription != "" {
		return d.UseShared()
	}
	d.Queue = name
	d.Shared = ""
	return d
}

// UseShared returns d with the shared queue in place of a template.
func (d DeadLetter) UseShared() DeadLetter {
	if d.isTemplate() {
		d.Queue = d.Shared
		d.Shared = ""
	}
	return d
}

// fitsTemplate reports whether d.Queue is a template whose prefix and suffix match a name.
func (d DeadLetter) fitsTemplate(name string) bool {
	if !d.isTemplate() {
		return false
	}
	prefix, suffix, _ := splitTemplate(d.Queue)
	if len(name) <= len(prefix)+len(suffix) {
		return false // nothing remains for the placeholders
	}
	return strings.HasPrefix(name, prefix) && strings.HasSuffix(name, suffix)
}

// splitTemplate returns the text before the first placeholder and after the last one. ok is false
// if the text has no placeholder.
func splitTemplate(text string) (prefix, suffix string, ok bool) {
	text = strings.ReplaceAll(text, placeholderSubscription, placeholderName)
	parts := strings.Split(text, placeholderName)
	return parts[0], parts[len(parts)-1], len(parts) > 1
}

// IsIndividualDeadLetterQueue reports whether a queue name fits the template of any rule.
func (t Table) IsIndividualDeadLetterQueue(name string) bool {
	return slices.ContainsFunc(t, func(r Rule) bool { return r.Policy.DeadLetter.fitsTemplate(name) })
}

// IsDeadLetterQueue reports whether the rules send dead letters to a queue.
func (t Table) IsDeadLetterQueue(name string) bool {
	ownPolicy := t.Lookup(destination.Queue, name)
	if ownPolicy.DeadLetter.Queue == name || t.IsIndividualDeadLetterQueue(name) {
		return true
	}
	return slices.ContainsFunc(t, func(r Rule) bool { return r.Policy.DeadLetter.Queue == name })
}

// DeletesExpiredDeadLetters reports whether a queue deletes its expired dead letters, as ActiveMQ does. An
// individual dead-letter queue does so if its own rule has a template and an expiry. That happens when one rule
// covers all queues. The dead letters would otherwise get a second time to live in the shared queue.
func (t Table) DeletesExpiredDeadLetters(queue string) bool {
	i := t.findRule(destination.Queue, queue)
	if i < 0 {
		return false
	}
	own := &t[i].Policy.DeadLetter
	return own.isTemplate() && own.TTL > 0 && t.IsIndividualDeadLetterQueue(queue)
}

// preventChain selects the shared queue if the source is itself a dead-letter queue. This prevents
// names such as DLQ.DLQ.orders.
func (t Table) preventChain(queue string, d DeadLetter) DeadLetter {
	if !d.isTemplate() {
		return d
	}
	if queue == d.Shared || t.IsIndividualDeadLetterQueue(queue) {
		return d.UseShared()
	}
	return d
}

// checkTemplate validates the placeholders of a rule for the given kind of destination.
func checkTemplate(template string, kind destination.Kind) error {
	prefix, suffix, _ := splitTemplate(template)
	if strings.Trim(prefix+suffix, ".") == "" {
		return fmt.Errorf("the dead-letter queue %q has no fixed prefix or suffix: use a name such as DLQ.{name} or {name}.DLQ", template)
	}
	if kind != destination.Topic && strings.Contains(template, placeholderSubscription) {
		return errors.New("{subscription} applies to topics, but the rule matches queues: use {name}")
	}
	return nil
}
