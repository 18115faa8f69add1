package route

import (
	"fmt"
	"slices"
	"strings"

	"baton/node/broker/destination"
	"baton/node/pkg/strictyaml"
)

// Limits on the search for cycles.
const (
	// repeatsMax is the number of hops by which a path may exceed the number of routes. A finite path
	// can use a route more than once, because the placeholder changes the name at each hop.
	repeatsMax = 64
	statesMax  = 200_000
)

// A cycleSearch follows the routes for sets of names, depth first. A set is a list of segments, in
// which "*" is any segment. The search assumes that all selectors match and that all consumer
// groups exist.
//
// No source pattern can distinguish two names that agree in their first width segments. Names are
// therefore truncated to that width, and a final ">" becomes a finite number of sets.
type cycleSearch struct {
	rules   []*rule
	sources [][]string // segments of each rule's source
	width   int
	acyclic map[destination.Destination]bool // sets from which all paths end
	path    []*Target
}

// checkCycles returns an error if a message could be routed forever. It also fails if the routes are too
// complex to check.
func checkCycles(rules []*rule) error {
	s := &cycleSearch{rules: rules, acyclic: map[destination.Destination]bool{}}
	for _, r := range rules {
		segments := strings.Split(r.from.Name, ".")
		s.sources = append(s.sources, segments)
		s.width = max(s.width, len(segments)+1) // one more segment stands for all longer names
	}
	for i, r := range rules {
		if err := s.visitSource(r.from.Kind, s.sources[i]); err != nil {
			return err
		}
	}
	return nil
}

// visitSource visits the names that the source of a route matches. A final ">" stands for zero or more segments, so
// visitSource visits each length up to s.width.
func (s *cycleSearch) visitSource(kind destination.Kind, name []string) error {
	last := len(name) - 1
	if name[last] != ">" {
		return s.visit(kind, name)
	}
	expanded := slices.Clone(name[:last])
	for {
		if err := s.visit(kind, expanded); err != nil {
			return err
		}
		if len(expanded) == s.width {
			return nil
		}
		expanded = append(expanded, "*")
	}
}

// visit follows all routes from a set of names and records the set as acyclic. It returns an error if a
// path is too long to be finite, or if the search exceeds statesMax.
func (s *cycleSearch) visit(kind destination.Kind, name []string) error {
	name = name[:min(len(name), s.width)]
	key := destination.Destination{Kind: kind, Name: strings.Join(name, ".")}
	switch {
	case len(name) == 0 || s.acyclic[key]:
		return nil
	case len(s.path) > len(s.rules)+repeatsMax:
		return cycleError(s.path)
	case len(s.acyclic) > statesMax:
		lastRule := s.rules[len(s.rules)-1]
		return strictyaml.Errorf(lastRule.line,
			"the routes are too complex to check for cycles: use fewer chained routes with %s", placeholder)
	}
	for i, r := range s.rules {
		if r.from.Kind != kind {
			continue
		}
		source, ok := intersect(name, s.sources[i])
		if !ok {
			continue
		}
		for _, t := range r.targets {
			s.path = append(s.path, t)
			if err := s.visit(t.template.Kind, t.expandSet(source)); err != nil {
				return err
			}
			s.path = s.path[:len(s.path)-1]
		}
	}
	s.acyclic[key] = true
	return nil
}

// intersect returns a copy of name in which each "*" is replaced by the pattern's segment at that position. It
// returns false if no expansion of name matches the pattern. Both are lists of segments, in which "*" is any
// segment.
func intersect(name, pattern []string) ([]string, bool) {
	last := len(pattern) - 1
	hasTail := pattern[last] == ">" // matches zero or more further segments
	if hasTail && len(name) >= last {
		pattern = pattern[:last]
	} else if len(name) != len(pattern) {
		return nil, false
	}
	for i, segment := range pattern {
		hasWildcard := segment == "*" || name[i] == "*"
		if !hasWildcard && name[i] != segment {
			return nil, false
		}
	}

	name = slices.Clone(name)
	for i, segment := range pattern {
		if segment != "*" {
			name[i] = segment
		}
	}
	return name, true
}

// expandSet returns the target's names for a set of source names. A set is a list of segments, in which "*" is
// any segment. If the target adds text to a "*", the whole segment becomes "*".
func (t *Target) expandSet(source []string) []string {
	expanded := t.expandName(strings.Join(source, "."))
	name := strings.Split(expanded, ".")
	for i := range name {
		if strings.Contains(name[i], "*") {
			name[i] = "*"
		}
	}
	return name
}

// cycleError describes the cycle at the end of a path that uses a route more than once. The
// description starts with the first of these routes in the file.
func cycleError(path []*Target) error {
	cycle := lastCycle(path)
	first := 0
	for i, t := range cycle {
		earliest := cycle[first].rule
		isEarlier := !t.rule.isDefault() && t.rule.line < earliest.line
		if earliest.isDefault() || isEarlier { // the default route is not in the file
			first = i
		}
	}
	return strictyaml.LineError{
		Line: cycle[first].rule.line,
		Err:  CycleError{targets: slices.Concat(cycle[first:], cycle[:first])},
	}
}

// lastCycle returns the last part of a path that starts with a route and ends before the next use of
// that route. It returns nil if the path uses no route twice.
func lastCycle(path []*Target) []*Target {
	for end := len(path) - 1; end > 0; end-- {
		for start := end - 1; start >= 0; start-- {
			if path[start].rule == path[end].rule {
				return path[start:end]
			}
		}
	}
	return nil
}

// CycleError means that the routes would forward a message forever.
type CycleError struct {
	OmitLines bool // the text contains no line numbers
	targets   []*Target
}

func (e CycleError) Error() string {
	var hops []string
	for _, t := range e.targets {
		hops = append(hops, fmt.Sprintf("%s -> %s%s", t.rule.from, t.template, t.rule.location(e.OmitLines)))
	}
	return fmt.Sprintf("routing cycle: %s: a message would be forwarded forever; remove a target or narrow a source",
		strings.Join(hops, ", "))
}
