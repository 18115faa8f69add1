package selector

import (
	"maps"
	"slices"
)

// A Set holds values with selectors, and finds those that may match a message. A search costs one
// hash lookup per distinct [Shape]. The zero value is an empty set. Concurrent searches are safe.
type Set[V comparable] struct {
	unfiltered []V // values without a selector or without a Filter
	shapes     map[string]*shapeGroup[V]
}

type shapeGroup[V comparable] struct {
	shape *Shape
	byKey map[Key][]V
	all   map[V]struct{}
}

// Empty reports whether the set has no values.
func (s *Set[V]) Empty() bool { return len(s.unfiltered) == 0 && len(s.shapes) == 0 }

// Add adds a value with its selector, which may be nil.
func (s *Set[V]) Add(v V, sel *Selector) {
	filter := sel.Filter()
	if filter == nil {
		s.unfiltered = append(s.unfiltered, v)
		return
	}
	group := s.shapes[filter.Shape.id]
	if group == nil {
		if s.shapes == nil {
			s.shapes = map[string]*shapeGroup[V]{}
		}
		group = &shapeGroup[V]{shape: filter.Shape, byKey: map[Key][]V{}, all: map[V]struct{}{}}
		s.shapes[filter.Shape.id] = group
	}
	group.all[v] = struct{}{}
	for _, k := range filter.Keys {
		group.byKey[k] = append(group.byKey[k], v)
	}
}

// Remove removes a value that was added with the same selector. It ignores an unknown value.
func (s *Set[V]) Remove(v V, sel *Selector) {
	isValue := func(x V) bool { return x == v }
	filter := sel.Filter()
	if filter == nil {
		s.unfiltered = slices.DeleteFunc(s.unfiltered, isValue)
		return
	}
	group := s.shapes[filter.Shape.id]
	if group == nil {
		return
	}
	for _, k := range filter.Keys {
		group.byKey[k] = slices.DeleteFunc(group.byKey[k], isValue)
		if len(group.byKey[k]) == 0 {
			delete(group.byKey, k)
		}
	}
	delete(group.all, v)
	if len(group.byKey) == 0 {
		delete(s.shapes, filter.Shape.id)
	}
}

// AppendCandidates appends each value whose selector may match a message once. It evaluates no selector,
// and the allowance bounds its work on the message, so the caller may hold a lock.
func (s *Set[V]) AppendCandidates(list []V, p Properties, a *Allowance) []V {
	list = append(list, s.unfiltered...)
	for _, g := range s.shapes {
		key, verdict := a.KeyOf(g.shape, p)
		switch verdict {
		case Match:
			list = append(list, g.byKey[key]...)
		case Undecided:
			list = slices.AppendSeq(list, maps.Keys(g.all))
		}
	}
	return list
}

// All returns all values, in no particular order.
func (s *Set[V]) All() []V {
	all := slices.Clone(s.unfiltered)
	for _, g := range s.shapes {
		all = slices.AppendSeq(all, maps.Keys(g.all))
	}
	return all
}
