package selector

import (
	"iter"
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
		g = &shapeGroup[V]{f.Shape, map[Key][]V{}}
		s.shapes[f.Shape.id] = g
	}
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
		if g.byKey[k] = slices.DeleteFunc(g.byKey[k], is); len(g.byKey[k]) == 0 {
			delete(g.byKey, k)
		}
	}
	if len(g.byKey) == 0 {
		delete(s.shapes, f.Shape.id)
	}
}

// Candidates returns each value whose selector may match a message once. The caller must still
// evaluate the selectors. The properties function is called only if the set needs properties.
func (s *Set[V]) Candidates(properties func() Properties) iter.Seq[V] {
	return func(yield func(V) bool) {
		for _, v := range s.unfiltered {
			if !yield(v) {
				return
			}
		}
		for _, g := range s.shapes {
			key, ok := g.shape.KeyOf(properties())
			if !ok {
				continue
			}
			for _, v := range g.byKey[key] {
				if !yield(v) {
					return
				}
			}
		}
	}
}

// All returns all values, in no particular order.
func (s *Set[V]) All() []V {
	all, seen := slices.Clone(s.unfiltered), map[V]bool{}
	for _, g := range s.shapes {
		for _, list := range g.byKey {
			for _, v := range list {
				if !seen[v] {
					all, seen[v] = append(all, v), true
				}
			}
		}
	}
	return all
}
