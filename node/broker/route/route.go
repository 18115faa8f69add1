package route

import (
	"fmt"
	"regexp"
	"strings"

	"baton/node/broker/destination"
	"baton/node/broker/selector"
)

// placeholder stands for the name of the source in the name of a target.
const placeholder = "{name}"

// A rule is one route.
type rule struct {
	from          destination.Destination
	targets       []*Target
	forwardOnly   bool
	selectorAware bool
	line          int // line in the configuration file; 0 for the default route
}

func (r *rule) isDefault() bool { return r.line == 0 }

// location returns a suffix that identifies the route in errors and warnings. It is empty if it
// would be a line number and omitLine is true.
func (r *rule) location(omitLine bool) string {
	switch {
	case r.isDefault():
		return " (default-virtual-topics)"
	case omitLine:
		return ""
	}
	return fmt.Sprintf(" (line %d)", r.line)
}

// A Target is one item of a route's "to" list. It is either a single destination or a group target.
// A group target stands for the queues of all consumer groups that have subscribed to the source.
type Target struct {
	rule     *rule
	template destination.Destination // the name may contain the placeholder and "*" segments
	selector *selector.Selector      // nil selects all messages
	line     int

	// group matches the queue names of a group target, and is nil for other targets. Its first
	// submatch is the part of the name that replaces the placeholder.
	group  *regexp.Regexp
	prefix string // literal start of these queue names
}

// isGroup reports whether t is a group target.
func (t *Target) isGroup() bool { return t.group != nil }

// expandName returns the target's name for a source. Any "*" segments remain.
func (t *Target) expandName(source string) string {
	return strings.Replace(t.template.Name, placeholder, source, 1)
}

// A Table is an immutable set of routes without cycles. It is safe for concurrent use.
type Table struct {
	rules    []*rule
	bySource [2]destination.Tree[*rule] // indexed by destination.Queue and destination.Topic
	groups   []*Target                  // all group targets
}

func newTable(rules []*rule) *Table {
	t := &Table{rules: rules}
	for _, r := range rules {
		t.bySource[r.from.Kind].Add(r.from.Name, r)
		for _, target := range r.targets {
			if target.isGroup() {
				t.groups = append(t.groups, target)
			}
		}
	}
	return t
}

// defaultRule is ActiveMQ's default virtual topic.
var defaultRule = func() *rule {
	r := &rule{from: destination.Destination{Kind: destination.Topic, Pattern: true, Name: "VirtualTopic.>"}}
	t := &Target{
		rule:     r,
		template: destination.Destination{Kind: destination.Queue, Pattern: true, Name: "Consumer.*." + placeholder},
	}
	t.compileGroup()
	r.targets = []*Target{t}
	return r
}()

var defaultTable = newTable([]*rule{defaultRule})

// Default returns the table of a node that configures no routes. Its only route leads from
// /topic/VirtualTopic.> to /queue/Consumer.*.{name}.
func Default() *Table { return defaultTable }

// Matches reports whether a route applies to messages that are sent to d.
func (t *Table) Matches(d destination.Destination) bool {
	if d.Temporary() || t.bySource[d.Kind].Len() == 0 {
		return false
	}
	for range t.bySource[d.Kind].PatternsMatching(d.Name) {
		return true
	}
	return false
}

// Describe returns one line for each route, in the order of the file. The result does not depend on
// the layout of the file. Nodes compare its digest, so a change of the format would report a
// configuration mismatch during a rolling upgrade.
func (t *Table) Describe() []string {
	lines := make([]string, len(t.rules))
	for i, r := range t.rules {
		var targets []string
		for _, target := range r.targets {
			text := target.template.String()
			if target.selector != nil {
				text += fmt.Sprintf(" if %q", target.selector)
			}
			targets = append(targets, text)
		}
		lines[i] = fmt.Sprintf("%s -> %s", r.from, strings.Join(targets, ", "))
		if r.forwardOnly {
			lines[i] += " (forward-only)"
		}
		if r.selectorAware {
			lines[i] += " (selector-aware)"
		}
	}
	return lines
}
