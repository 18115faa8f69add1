// Package topicindex finds the subscriptions that receive a published message. It has no locks.
package topicindex

import (
	"iter"
	"sync/atomic"

	"baton/node/broker/destination"
	"baton/node/broker/jms"
	"baton/node/broker/selector"
	"baton/store/record"
)

// A Table finds topic subscriptions by topic pattern and by selector. The zero value is
// an empty table. Concurrent searches are safe.
type Table[V comparable] struct {
	byPattern map[string]*selector.Set[V]
	tree      destination.Tree[*selector.Set[V]] // the values of byPattern
}

// Add adds a subscription to a topic name or pattern. s may be nil.
func (t *Table[V]) Add(pattern string, v V, s *selector.Selector) {
	set := t.byPattern[pattern]
	if set == nil {
		if t.byPattern == nil {
			t.byPattern = map[string]*selector.Set[V]{}
		}
		set = &selector.Set[V]{}
		t.byPattern[pattern] = set
		t.tree.Add(pattern, set)
	}
	set.Add(v, s)
}

// Remove reverses Add.
func (t *Table[V]) Remove(pattern string, v V, s *selector.Selector) {
	if set := t.byPattern[pattern]; set != nil {
		if set.Remove(v, s); set.Empty() {
			delete(t.byPattern, pattern)
			t.tree.Remove(pattern, set)
		}
	}
}

// HasSubscription reports whether the name or pattern of any subscription matches a topic.
func (t *Table[V]) HasSubscription(topic string) bool {
	for range t.tree.PatternsMatching(topic) {
		return true
	}
	return false
}

// Candidates returns the subscriptions of a topic whose selectors may match a message.
func (t *Table[V]) Candidates(topic string, m *Selection) iter.Seq[V] {
	return func(yield func(V) bool) {
		for set := range t.tree.PatternsMatching(topic) {
			for v := range set.Candidates(m.Properties) {
				if !yield(v) {
					return
				}
			}
		}
	}
}

// ExactCandidates is like Candidates, but returns only the subscriptions with exactly this pattern.
func (t *Table[V]) ExactCandidates(pattern string, m *Selection) iter.Seq[V] {
	return func(yield func(V) bool) {
		if set := t.byPattern[pattern]; set != nil {
			set.Candidates(m.Properties)(yield)
		}
	}
}

// A Selection evaluates selectors on one published message. It decodes the properties at most once.
type Selection struct {
	evaluations *atomic.Uint64
	message     *record.Message
	source      string // see jms.Properties.Source
	decoded     *jms.Properties
}

// Properties returns the properties of the message.
func (m *Selection) Properties() selector.Properties {
	if m.decoded == nil {
		m.decoded = &jms.Properties{Message: m.message, Source: m.source}
	}
	return m.decoded
}

// Matches reports whether s selects the message. A nil selector selects all messages.
func (m *Selection) Matches(s *selector.Selector) bool {
	if s == nil {
		return true
	}
	m.evaluations.Add(1)
	return s.Matches(m.Properties())
}

// Select returns a selection for m that counts its evaluations. See jms.Properties.Source for source.
func Select(m *record.Message, source string, evaluations *atomic.Uint64) Selection {
	return Selection{evaluations: evaluations, message: m, source: source}
}

// SetSource sets the value of JMSDestination.
func (m *Selection) SetSource(d destination.Destination) {
	m.Properties()
	m.decoded.Source = d.String()
}

// All returns all subscriptions.
func (t *Table[V]) All() (list []V) {
	for set := range t.tree.Matching(">") {
		list = append(list, set.All()...)
	}
	return list
}
