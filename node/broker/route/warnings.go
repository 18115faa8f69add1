package route

import (
	"fmt"
	"slices"
	"strings"

	"baton/node/broker/destination"
	"baton/node/broker/selector"
)

const advisoryTopics = "ActiveMQ.Advisory.>"

// systemTopics matches the topics whose messages the broker produces or consumes itself. These
// messages are not routed.
var systemTopics = []string{advisoryTopics, "ActiveMQ.Scheduler.Management"}

// Warnings describes the routes and options that have no effect. Each warning starts with the line
// number. The arguments are the names or templates of the dead-letter queues.
func (t *Table) Warnings(deadLetterQueues ...string) []string {
	return t.findWarnings(false, deadLetterQueues)
}

// WarningsWithoutLines is like [Table.Warnings] for generated routes, whose line numbers the user
// does not see.
func (t *Table) WarningsWithoutLines(deadLetterQueues ...string) []string {
	return t.findWarnings(true, deadLetterQueues)
}

func (t *Table) findWarnings(omitLines bool, deadLetterQueues []string) (warnings []string) {
	warn := func(line int, format string, args ...any) {
		text := fmt.Sprintf(format, args...)
		if !omitLines {
			text = fmt.Sprintf("line %d: %s", line, text)
		}
		warnings = append(warnings, text)
	}
	for _, r := range t.rules {
		if r.isDefault() {
			continue
		}
		if r.from.Kind == destination.Topic && slices.ContainsFunc(systemTopics, func(p string) bool { return destination.Matches(p, r.from.Name) }) {
			warn(r.line, "the route from %s can never match, because the messages of system topics are not routed", r.from)
		}
		if i := slices.IndexFunc(deadLetterQueues, r.namesQueue); i >= 0 {
			warn(r.line, "the route from %s never matches the dead letters in %s, because dead letters are not routed",
				r.from, deadLetterQueues[i])
		}
		if i := slices.IndexFunc(t.rules, func(o *rule) bool { return !o.forwardOnly && o.covers(r) }); r.forwardOnly && i >= 0 {
			warn(r.line, "forward-only has no effect, because the route from %s%s also matches and is not forward-only",
				t.rules[i].from, t.rules[i].location(omitLines))
		}
		for _, target := range r.targets {
			if target.template.Kind == destination.Topic && destination.Matches(advisoryTopics, target.template.Name) {
				warn(target.line, "the target %s is an advisory topic, and advisory consumers do not receive routed messages",
					target.template)
			} else if neverMatches(target.selector) {
				warn(target.line, "the target %s can never match, because its selector is never true", target.template)
			} else if o := t.findCovering(target); o != nil {
				warn(target.line, "the target %s has no effect, because the route from %s%s already sends every message there",
					target.template, o.from, o.location(omitLines))
			}
		}
	}
	return warnings
}

// namesQueue reports whether the source matches a queue and does not consist only of wildcards.
func (r *rule) namesQueue(name string) bool {
	return r.from.Kind == destination.Queue && strings.Trim(r.from.Name, "*>.") != "" && destination.Matches(r.from.Name, name)
}

// covers reports whether r matches every source of another route.
func (r *rule) covers(other *rule) bool {
	return r.from.Kind == other.from.Kind && destination.Matches(r.from.Name, other.from.Name)
}

// findCovering returns a route that sends all of a target's messages to the same destination, or
// nil. Of two equivalent targets, the earlier one covers the later one.
func (t *Table) findCovering(target *Target) *rule {
	earlier := true
	for _, r := range t.rules {
		for _, o := range r.targets {
			earlier = earlier && o != target
			if o != target && o.covers(target) && (earlier || !target.covers(o)) {
				return r
			}
		}
	}
	return nil
}

func (t *Target) covers(other *Target) bool {
	return t.template == other.template && t.selector == nil && !t.rule.selectorAware && t.rule.covers(other.rule)
}

// neverMatches reports whether a selector rejects a message without reading a property.
func neverMatches(s *selector.Selector) bool {
	var p propertyProbe
	return s != nil && !s.Matches(&p) && !p.read
}

type propertyProbe struct{ read bool }

func (p *propertyProbe) Property(string) selector.Value {
	p.read = true
	return selector.Null
}
