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
	Topic  string // the topic that the group receives; may be a pattern

	name          string // the queue name or pattern that the group has subscribed with
	before, after string // the parts of that name around the topic
}

// SelectorAware reports whether the group gets only the messages that its consumers select.
func (g Group) SelectorAware() bool { return g.Target.rule.selectorAware }

// Queue returns the name of the group's queue for the messages of a topic that matches g.Topic. A
// group that has subscribed to a pattern has one queue per topic.
func (g Group) Queue(topic string) string {
	if topic == g.Topic || !strings.Contains(g.Target.template.Name, placeholder) {
		return g.name
	}
	return g.before + topic + g.after
}

// compileGroup makes t a group target.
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
	t.prefix, _, _ = strings.Cut(t.template.Name, placeholder)
	t.prefix, _, _ = strings.Cut(t.prefix, "*")
}

// GroupTargets returns all group targets. The caller must not modify the slice.
func (t *Table) GroupTargets() []*Target { return t.groups }

// Groups returns the group subscriptions that a queue name denotes, or nil for an ordinary queue. The
// name may have wildcards in the topic, but not in the name of the group.
func (t *Table) Groups(queue string) (groups []Group) {
	for _, target := range t.groups {
		if !strings.HasPrefix(queue, target.prefix) {
			continue
		}
		if g, ok := target.parseGroup(queue); ok {
			groups = append(groups, g)
		}
	}
	return groups
}

func (t *Target) parseGroup(queue string) (g Group, ok bool) {
	at, from := t.group.FindStringSubmatchIndex(queue), t.rule.from.Name
	if at == nil {
		return g, false
	}
	g, topicWildcards := Group{Target: t, Topic: from, name: queue}, 0
	if len(at) > 2 {
		g.before, g.Topic, g.after = queue[:at[2]], queue[at[2]:at[3]], queue[at[3]:]
		topicWildcards = countWildcards(g.Topic)
	}
	switch {
	case countWildcards(g.before+"topic"+g.after) > 0 || countWildcards(queue) != topicWildcards:
		return g, false // the wildcards of the name and of the topic must be the same
	case t.rule.isDefault():
		// A consumer of Consumer.A.> is a plain wildcard consumer. A configuration without routes must
		// not subscribe it to every virtual topic.
		rest, ok := strings.CutPrefix(g.Topic, strings.TrimSuffix(from, ">"))
		return g, ok && rest != ""
	}
	return g, overlaps(from, g.Topic)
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
	if i := slices.IndexFunc(segments, func(s string) bool { return strings.Contains(s, placeholder) }); i >= 0 {
		segments = append(segments[:i], ">")
	}
	return strings.Join(segments, ".")
}

func countWildcards(name string) (n int) {
	for segment := range strings.SplitSeq(name, ".") {
		if segment == "*" || segment == ">" {
			n++
		}
	}
	return n
}

// overlaps reports whether some name matches both patterns.
func overlaps(a, b string) bool {
	x, y := strings.Split(a, "."), strings.Split(b, ".")
	for ; len(x) > 0 && len(y) > 0; x, y = x[1:], y[1:] {
		if x[0] == ">" || y[0] == ">" {
			return true
		}
		if x[0] != y[0] && x[0] != "*" && y[0] != "*" {
			return false
		}
	}
	rest := append(x, y...)
	return len(rest) == 0 || rest[0] == ">"
}
