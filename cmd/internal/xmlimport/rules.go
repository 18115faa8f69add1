package xmlimport

import (
	"slices"
	"strings"

	"baton/node/broker/destination"
	"baton/node/broker/policy"
)

// A rule is one item of the key "destinations". The first rule that matches a destination applies.
type rule struct {
	match    destination.Destination
	settings mapping

	// entry is the bean that defines the rule, and name is its complete destination name, which may
	// be a list. ActiveMQ's order of entries depends on that name.
	entry *node
	name  string
}

var bothKinds = []destination.Kind{destination.Queue, destination.Topic}

func matchAll(kind destination.Kind) destination.Destination {
	return destination.Destination{Kind: kind, Pattern: true, Name: ">"}
}

// parseDestinationMap returns the rules of a policyMap or a redeliveryPolicyMap, in the order in
// which ActiveMQ prefers them. entries is the property with the list of entries. settings converts
// an entry for one kind of destination.
func (c *converter) parseDestinationMap(b *node, entries, entryType string, settings func(*node, destination.Kind) mapping) (rules []rule) {
	b.accept()
	for _, entry := range b.property(entries).beans() {
		if entry.beanType() == entryType {
			rules = append(rules, c.entryRules(entry, settings)...)
		}
	}

	// Convert the settings only of the rules that can apply.
	rules = c.removeHiddenRules(sortBySpecificity(rules))
	for i, r := range rules {
		rules[i].settings = settings(r.entry, r.match.Kind)
	}

	// The default entry comes last.
	if entry := b.property("defaultEntry").bean(entryType); entry != nil {
		entry.convert("Applies to the queues and topics that match no other entry.")
		entry.property("queue").notNeeded("ActiveMQ ignores the destination of a default entry.")
		entry.property("topic").notNeeded("ActiveMQ ignores the destination of a default entry.")
		for _, kind := range bothKinds {
			rules = append(rules, rule{match: matchAll(kind), settings: settings(entry, kind)})
		}
	}
	return rules
}

// entryRules returns a rule without settings for each destination of a map entry. An entry for temporary
// destinations has no rules, and is only reported.
func (c *converter) entryRules(entry *node, settings func(*node, destination.Kind) mapping) (rules []rule) {
	if p := entry.property("tempQueue", "tempTopic"); p != nil {
		reportTemporaryEntry(entry, p, settings)
		return nil
	}
	list, nameProperty := c.selectedDestinations(entry)
	if list == nil {
		entry.unsupported("The entry was omitted, because it has no usable queue or topic.")
		return nil
	}
	entry.accept()
	for _, d := range list {
		r := rule{match: d, entry: entry, name: d.Name}
		fullName := nameProperty.valueNode().rawText()
		if strings.Contains(fullName, ",") { // ActiveMQ orders the entry by the whole list
			r.name = strings.TrimSpace(fullName)
		}
		rules = append(rules, r)
	}
	return rules
}

// removeHiddenRules removes and reports the rules that can never apply.
func (c *converter) removeHiddenRules(rules []rule) (kept []rule) {
	winningLines := map[*node]int{} // line of an entry that takes precedence, by hidden entry
	for _, r := range rules {
		i := findCovering(kept, r.match)
		if i < 0 {
			kept = append(kept, r)
			continue
		}
		winningLines[r.entry] = kept[i].entry.line
		switch {
		case kept[i].entry == r.entry: // one name of the entry covers another, which needs no warning
		case kept[i].name == r.name:
			c.warn(
				r.entry,
				"The entry on line %d has the same destination. "+
					"ActiveMQ applies either of them, and Baton applies the first. Merge the entries if you need both.",
				winningLines[r.entry],
			)
		default:
			c.warn(r.entry, "As in ActiveMQ, this entry never applies to %s, because the entry on line %d takes precedence.",
				r.match, winningLines[r.entry])
		}
	}
	// An entry remains converted if any of its rules is kept.
	for _, r := range kept {
		delete(winningLines, r.entry)
	}
	for entry, line := range winningLines {
		entry.undoConversion()
		entry.notNeeded("The entry on line %d takes precedence.", line)
	}
	return kept
}

// reportTemporaryEntry reports an entry for temporary destinations, which Baton's rules cannot match.
// flag is its property tempQueue or tempTopic. The entry is unsupported only if it would set something.
func reportTemporaryEntry(entry, flag *node, settings func(*node, destination.Kind) mapping) {
	kind := destination.Queue
	if flag.propertyName() == "tempTopic" {
		kind = destination.Topic
	}
	setsNothing := len(settings(entry, kind)) == 0
	if setsNothing {
		flag.notNeeded("Selects temporary destinations.")
		entry.setStatus(NotNeeded, nodeOnly, "The entry changes nothing that Baton needs.")
		return
	}
	entry.undoConversion()
	entry.unsupported(
		"Baton has no separate policies for temporary destinations. The rule for /queue/> or /topic/> applies to them. " +
			"Use a regular destination if you need this policy.",
	)
}

// sortBySpecificity orders rules so that the first match is the entry that ActiveMQ chooses.
//
// ActiveMQ compares only the entries that match one destination, and its comparison is not
// transitive in general. This function therefore sorts topologically, by the pairs of rules that
// overlap. Otherwise it keeps the order of the file. If the pairs form a cycle, it adds rules for
// the overlapping parts.
func sortBySpecificity(rules []rule) (sorted []rule) {
	visited := make([]bool, len(rules))
	added := make([]bool, len(rules))
	// visit adds the rules that must come before rule i, and then rule i.
	var visit func(i int)
	visit = func(i int) {
		if visited[i] {
			return
		}
		visited[i] = true
		for j := range rules {
			if added[j] {
				continue
			}
			comesFirst := overlaps(rules[j].match, rules[i].match) && precedes(rules[j], rules[i])
			if !comesFirst {
				continue
			}
			visit(j)
			isCycle := !added[j] // the visit of j began earlier and has not returned
			if isCycle {
				sorted = appendOverlap(sorted, rules, rules[i].match, []int{i, j})
			}
		}
		sorted = append(sorted, rules[i])
		added[i] = true
	}
	for i := range rules {
		visit(i)
	}
	return sorted
}

// overlapsMax bounds the number of rules that cycles add, which hostile input could make exponential.
const overlapsMax = 1000

// appendOverlap appends rules for the destinations that match both part and the last rule in path.
// path holds indexes of rules, and ActiveMQ prefers each of these rules to the one before it. If all
// rules of a cycle match a destination, ActiveMQ's own choice depends on hash codes.
func appendOverlap(sorted, rules []rule, part destination.Destination, path []int) []rule {
	last := rules[path[len(path)-1]]
	overlap, ok := intersect(part, last.match)
	tooMany := len(sorted) > len(rules)+overlapsMax
	if !ok || tooMany || findCovering(sorted, overlap) >= 0 {
		return sorted
	}

	// The rules that ActiveMQ prefers to last come first. One of them may cover the whole overlap.
	for j := range rules {
		if precedes(rules[j], last) && !slices.Contains(path, j) {
			sorted = appendOverlap(sorted, rules, overlap, append(path, j))
		}
	}
	if findCovering(sorted, overlap) >= 0 {
		return sorted
	}
	narrowed := last
	narrowed.match = overlap
	return append(sorted, narrowed)
}

// precedes reports whether ActiveMQ prefers a to b for a destination that both match. It follows
// DestinationMap.chooseValue and ActiveMQDestination.compare of ActiveMQ 5.17: an exact name comes
// first, a pattern comes after the names that it matches, and other names are in lexical order.
func precedes(a, b rule) bool {
	isList := func(r rule) bool { return r.name != r.match.Name }
	isExact := func(r rule) bool { return !r.match.Pattern && !isList(r) }
	if a.name == b.name || isExact(b) {
		return false
	}
	if isExact(a) {
		return true
	}

	aCoversB := !isList(a) && filterMatches(a.name, b.name)
	bCoversA := !isList(b) && filterMatches(b.name, a.name)
	switch {
	case aCoversB && bCoversA: // ActiveMQ's choice is arbitrary
		return destination.Matches(b.name, a.name)
	case aCoversB:
		return false
	case bCoversA:
		return true
	}
	return a.name < b.name
}

// filterMatches reports whether ActiveMQ's DestinationFilter for a pattern matches a name, which may
// itself be a pattern or a list. In contrast to [destination.Matches], a wildcard in the name can
// match a literal in the pattern.
func filterMatches(pattern, name string) bool {
	want := strings.Split(pattern, ".")
	have := strings.Split(name, ".")
	if want[len(want)-1] != ">" {
		return slices.EqualFunc(want, have, func(w, h string) bool { return w == "*" || w == h })
	}
	prefix := want[:len(want)-1]
	if len(have) < len(prefix) {
		return false
	}
	return slices.EqualFunc(prefix, have[:len(prefix)], func(w, h string) bool {
		return w == "*" || h == "*" || w == h
	})
}

// intersect returns the pattern for the destinations that match both a and b, if there are any.
func intersect(a, b destination.Destination) (both destination.Destination, ok bool) {
	if a.Kind != b.Kind {
		return both, false
	}
	segments, ok := intersectSegments(strings.Split(a.Name, "."), strings.Split(b.Name, "."))
	if !ok {
		return both, false
	}
	both = destination.Destination{Kind: a.Kind, Name: strings.Join(segments, ".")}
	var err error
	both.Pattern, err = destination.CheckName(both.Name)
	return both, err == nil
}

// intersectSegments is like intersect, for the segments of two patterns.
func intersectSegments(x, y []string) (segments []string, ok bool) {
	for len(x) > 0 || len(y) > 0 {
		switch {
		case len(x) > 0 && x[0] == ">":
			return append(segments, y...), true
		case len(y) > 0 && y[0] == ">":
			return append(segments, x...), true
		case len(x) == 0 || len(y) == 0:
			return nil, false
		case x[0] == "*":
			segments = append(segments, y[0])
		case y[0] == "*" || y[0] == x[0]:
			segments = append(segments, x[0])
		default:
			return nil, false
		}
		x = x[1:]
		y = y[1:]
	}
	return segments, true
}

// overlaps reports whether some destination matches both a and b.
func overlaps(a, b destination.Destination) bool {
	if !a.Pattern && !b.Pattern {
		return a == b
	}
	_, ok := intersect(a, b)
	return ok
}

// findCovering returns the index of the first rule that matches everything that d matches, or -1.
func findCovering(rules []rule, d destination.Destination) int {
	return slices.IndexFunc(rules, func(r rule) bool {
		return r.match.Kind == d.Kind && destination.Matches(r.match.Name, d.Name)
	})
}

// overlay combines two independent lists of rules into one. A destination gets the settings of its
// rule in base, and then those of its rule in top. A key of top replaces the same key of base.
func overlay(base, top []rule) (rules []rule) {
	catchAll := []rule{{match: matchAll(destination.Queue)}, {match: matchAll(destination.Topic)}}
	top = slices.Concat(top, catchAll)
	for _, baseRule := range slices.Concat(base, catchAll) {
		for _, topRule := range top {
			match, ok := intersect(baseRule.match, topRule.match)
			reachable := ok && findCovering(rules, match) < 0
			if reachable {
				settings := slices.Clone(baseRule.settings)
				for _, setting := range topRule.settings {
					settings.set(setting.key, setting.value)
				}
				rules = append(rules, rule{match: match, settings: settings})
			}
		}
	}
	return rules
}

// removeRedundant removes each rule that sets nothing and hides no later rule.
func removeRedundant(rules []rule) (kept []rule) {
	for _, r := range slices.Backward(rules) {
		hides := func(later rule) bool { return overlaps(r.match, later.match) }
		if len(r.settings) > 0 || slices.ContainsFunc(kept, hides) {
			kept = append(kept, r)
		}
	}
	slices.Reverse(kept)
	return kept
}

// MarshalYAML implements yaml.Marshaler.
func (r rule) MarshalYAML() (any, error) {
	return append(mapping{{"match", r.match.String()}}, r.settings...), nil
}

// checkRule returns an error if Baton rejects the settings for a kind of destination.
func checkRule(kind destination.Kind, settings mapping) error {
	rules := []rule{{match: matchAll(kind), settings: settings}}
	return checkSection(mapping{{"destinations", rules}}, func(text []byte) error {
		_, err := policy.Parse(text, policy.Default())
		return err
	})
}
