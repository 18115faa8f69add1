package destination

import (
	"iter"
	"slices"
	"strings"
)

// A Tree is a trie that maps names or patterns to values. The cost of a search depends on its
// matches, not on the size of the tree. The zero value is an empty tree.
type Tree[V comparable] struct {
	root node[V]
	size int
}

type node[V comparable] struct {
	children map[string]*node[V]
	values   []V
}

// Len returns the number of values in the tree.
func (t *Tree[V]) Len() int { return t.size }

// Add stores v under a name or pattern. A value may be stored under several names.
func (t *Tree[V]) Add(name string, v V) {
	n := &t.root
	for level := range strings.SplitSeq(name, ".") {
		next := n.children[level]
		if next == nil {
			next = &node[V]{}
			if n.children == nil {
				n.children = map[string]*node[V]{}
			}
			n.children[level] = next
		}
		n = next
	}
	n.values = append(n.values, v)
	t.size++
}

// Remove removes v from a name and reports whether it was present.
func (t *Tree[V]) Remove(name string, v V) bool {
	if !t.root.removeValue(name, true, v) {
		return false
	}
	t.size--
	return true
}

func (n *node[V]) removeValue(name string, more bool, v V) bool {
	if !more {
		i := slices.Index(n.values, v)
		if i >= 0 {
			n.values = slices.Delete(n.values, i, i+1)
		}
		return i >= 0
	}
	level, rest, more := strings.Cut(name, ".")
	next := n.children[level]
	if next == nil || !next.removeValue(rest, more, v) {
		return false
	}
	if len(next.children) == 0 && len(next.values) == 0 {
		delete(n.children, level)
	}
	return true
}

// Matching returns the values whose names match pattern. The tree must not be modified during the
// iteration.
func (t *Tree[V]) Matching(pattern string) iter.Seq[V] {
	return func(yield func(V) bool) { t.root.yieldMatches(pattern, true, yield) }
}

func (n *node[V]) yieldMatches(pattern string, more bool, yield func(V) bool) bool {
	if !more {
		return n.yieldValues(yield)
	}
	level, rest, more := strings.Cut(pattern, ".")
	switch {
	case level == ">" && !more:
		return n.yieldSubtree(yield)
	case level == "*":
		for _, next := range n.children {
			if !next.yieldMatches(rest, more, yield) {
				return false
			}
		}
		return true
	}
	if next := n.children[level]; next != nil {
		return next.yieldMatches(rest, more, yield)
	}
	return true
}

func (n *node[V]) yieldValues(yield func(V) bool) bool {
	for _, v := range n.values {
		if !yield(v) {
			return false
		}
	}
	return true
}

func (n *node[V]) yieldSubtree(yield func(V) bool) bool {
	if !n.yieldValues(yield) {
		return false
	}
	for _, next := range n.children {
		if !next.yieldSubtree(yield) {
			return false
		}
	}
	return true
}

// PatternsMatching returns the values whose patterns match name. The tree must not be modified
// during the iteration.
func (t *Tree[V]) PatternsMatching(name string) iter.Seq[V] {
	return func(yield func(V) bool) { t.root.yieldPatterns(name, true, yield) }
}

func (n *node[V]) yieldPatterns(name string, more bool, yield func(V) bool) bool {
	if len(n.children) == 0 && more {
		return true
	}
	if rest := n.children[">"]; rest != nil && !rest.yieldValues(yield) {
		return false
	}
	if !more {
		return n.yieldValues(yield)
	}
	level, rest, more := strings.Cut(name, ".")
	if next := n.children["*"]; next != nil && !next.yieldPatterns(rest, more, yield) {
		return false
	}
	if level == "*" || level == ">" && !more {
		return true // the wildcard branches have already been visited
	}
	if next := n.children[level]; next != nil {
		return next.yieldPatterns(rest, more, yield)
	}
	return true
}
