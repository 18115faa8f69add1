package route

import (
	"regexp"
	"slices"
	"strings"

	"baton/node/broker/destination"
)

// A Group is the subscription of a consumer group's queue to the source of one group target.
type Group struct {
	Target *Target
	Queue  string // the name of the group's queue; may contain wildcards
	Topic  string // the topic that the group receives; may be a pattern
}

// SelectorAware reports whether the target's groups get only the messages that their consumers select.
func (t *Target) SelectorAware() bool { return t.rule.selectorAware }

// SelectorAware reports whether the group gets only the messages that its consumers select.
func (g Group) SelectorAware() bool { return g.Target.SelectorAware() }

// compileGroup makes t a group target. It sets the regular expression and the literal prefix that
// recognize the names of the group's queues.
func (t *Target) compileGroup() {
	segments := strings.Split(t.template.Name, ".")
	for i, s := range segments {
		if s == "*" {
			segments[i] = `[^.]*`
		} else {
			segments[i] = strings.Replace(regexp.QuoteMeta(s), regexp.QuoteMeta(placeholder), `(.+)`, 1)
		}
	}
	t.group = regexp.MustCompile("^" + strings.Join(segments, `\.`) + "$")
	beforePlaceholder, _, _ := strings.Cut(t.template.Name, placeholder)
	t.prefix, _, _ = strings.Cut(beforePlaceholder, "*")
}

// GroupTargets returns all group targets. The caller must not modify the slice.
func (t *Table) GroupTargets() []*Target { return t.groups }

// Groups returns the group subscriptions that a queue name denotes, or nil for an ordinary queue. As
// in ActiveMQ, the name may have wildcards after the literal start of a target. It then names one
// queue for all matching topics, called a wildcard queue.
func (t *Table) Groups(queue string) (groups []Group) {
	for _, target := range t.groups {
		if !strings.HasPrefix(queue, target.prefix) {
			continue
		}
		requested, ok := target.parseTopic(queue)
		if !ok {
			continue
		}
		if topic, ok := commonPattern(target.rule.from.Name, requested); ok {
			groups = append(groups, Group{Target: target, Queue: queue, Topic: topic})
		}
	}
	return groups
}

// parseTopic returns the topic name or pattern that replaces the placeholder in a queue name. ok is false if
// the name does not have the form of the target. A target without the placeholder receives all topics of its
// route, so the result is ">".
func (t *Target) parseTopic(queue string) (topic string, ok bool) {
	before, after, hasPlaceholder := strings.Cut(t.template.Name, placeholder)
	segments := strings.Split(queue, ".")
	if !hasPlaceholder {
		return ">", t.group.MatchString(queue) && countWildcards(segments) == 0
	}

	// The topic is in segments[first:end].
	first := strings.Count(before, ".")
	end := len(segments) - strings.Count(after, ".")
	if strings.HasSuffix(queue, ".>") {
		tailIndex := len(segments) - 1
		if tailIndex <= first { // the ">" includes the whole topic
			return ">", overlaps(t.queuePattern(), queue)
		}
		// The ">" includes the end of the target.
		queue += after
		end = len(segments)
	}
	match := t.group.FindStringSubmatch(queue)
	if match == nil {
		return "", false
	}

	// With the target S_{name}, the * in S_* is not a wildcard of the queue name. It must not become one
	// of the topic, because the permissions apply to the queue name.
	topic = match[1]
	topicWildcards := countWildcards(strings.Split(topic, "."))
	return topic, topicWildcards == countWildcards(segments[first:end])
}

// UsesSelectorOf reports whether a consumer of a queue name or pattern can receive from the queue
// of a selector-aware group. Routing then depends on the consumer's selector.
func (t *Table) UsesSelectorOf(d destination.Destination) bool {
	if d.Kind != destination.Queue {
		return false
	}
	if !d.Pattern {
		return slices.ContainsFunc(t.Groups(d.Name), Group.SelectorAware)
	}
	return slices.ContainsFunc(t.groups, func(target *Target) bool {
		return target.rule.selectorAware && overlaps(target.queuePattern(), d.Name)
	})
}

// queuePattern returns a pattern that matches at least all queues of a group target.
func (t *Target) queuePattern() string {
	segments := strings.Split(t.template.Name, ".")
	hasPlaceholder := func(segment string) bool { return strings.Contains(segment, placeholder) }
	i := slices.IndexFunc(segments, hasPlaceholder)
	if i >= 0 {
		// The placeholder can stand for any number of segments.
		segments = append(segments[:i], ">")
	}
	return strings.Join(segments, ".")
}

func countWildcards(segments []string) (n int) {
	for _, segment := range segments {
		if segment == "*" || segment == ">" {
			n++
		}
	}
	return n
}

// overlaps reports whether some name matches both patterns.
func overlaps(a, b string) bool {
	_, ok := commonPattern(a, b)
	return ok
}

// commonPattern returns the pattern for the names that match both a and b. ok is false if there are
// no such names.
func commonPattern(a, b string) (pattern string, ok bool) {
	x := strings.Split(a, ".")
	y := strings.Split(b, ".")
	// Invariant: x[:i] equals y[:i], because a "*" is replaced by the other pattern's segment.
	for i := 0; ; i++ {
		switch {
		case i < len(x) && x[i] == ">":
			return strings.Join(y, "."), true
		case i < len(y) && y[i] == ">":
			return strings.Join(x, "."), true
		case i == len(x) || i == len(y):
			return strings.Join(x, "."), len(x) == len(y)
		case x[i] == "*":
			x[i] = y[i]
		case y[i] == "*":
			y[i] = x[i]
		case x[i] != y[i]:
			return "", false
		}
	}
}
