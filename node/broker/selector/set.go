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
	f := sel.Filter()
	if f == nil {
		s.unfiltered = append(s.unfiltered, v)
		return
	}
	g := s.shapes[f.Shape.id]
	if g == nil {
		if s.shapes == nil {
			s.shapes = map[string]*shapeGroup[V]{}
		}
		g = &shapeGroup[V]{shape: f.Shape, byKey: map[Key][]V{}, all: map[V]struct{}{}}
		s.shapes[f.Shape.id] = g
	}
	g.all[v] = struct{}{}
	for _, k := range f.Keys {
		g.byKey[k] = append(g.byKey[k], v)
	}
}

// Remove removes a value that was added with the same selector. It ignores an unknown value.
func (s *Set[V]) Remove(v V, sel *Selector) {
	is := func(x V) bool { return x == v }
	f := sel.Filter()
	if f == nil {
		s.unfiltered = slices.DeleteFunc(s.unfiltered, is)
		return
	}
	g := s.shapes[f.Shape.id]
	if g == nil {
		return
	}
	for _, k := range f.Keys {
		g.byKey[k] = slices.DeleteFunc(g.byKey[k], is)
		if len(g.byKey[k]) == 0 {
			delete(g.byKey, k)
		}
	}
	delete(g.all, v)
	if len(g.byKey) == 0 {
		delete(s.shapes, f.Shape.id)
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
