package broker

import (
	"iter"

	"baton/node/broker/destination"
	"baton/node/broker/jms"
	"baton/node/broker/selector"
	"baton/store/record"
)

// A subscriberTable finds topic subscriptions by topic pattern and by selector. The zero value is
// an empty table. Concurrent searches are safe.
type subscriberTable[V comparable] struct {
	byPattern map[string]*selector.Set[V]
	tree      destination.Tree[*selector.Set[V]] // the values of byPattern
}

func (t *subscriberTable[V]) add(pattern string, v V, s *selector.Selector) {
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

func (t *subscriberTable[V]) remove(pattern string, v V, s *selector.Selector) {
	if set := t.byPattern[pattern]; set != nil {
		if set.Remove(v, s); set.Empty() {
			delete(t.byPattern, pattern)
			t.tree.Remove(pattern, set)
		}
	}
}

// hasSubscription reports whether the name or pattern of any subscription matches a topic.
func (t *subscriberTable[V]) hasSubscription(topic string) bool {
	for range t.tree.PatternsMatching(topic) {
		return true
	}
	return false
}

// candidates returns the subscriptions of a topic whose selectors may match a message.
func (t *subscriberTable[V]) candidates(topic string, m *selection) iter.Seq[V] {
	return func(yield func(V) bool) {
		for set := range t.tree.PatternsMatching(topic) {
			for v := range set.Candidates(m.properties) {
				if !yield(v) {
					return
				}
			}
		}
	}
}

// exactCandidates is like candidates, but returns only the subscriptions with exactly this pattern.
func (t *subscriberTable[V]) exactCandidates(pattern string, m *selection) iter.Seq[V] {
	return func(yield func(V) bool) {
		if set := t.byPattern[pattern]; set != nil {
			set.Candidates(m.properties)(yield)
		}
	}
}

// A selection evaluates selectors on one published message. It decodes the properties at most once.
type selection struct {
	b       *Broker
	message *record.Message
	source  string // see jms.Properties.Source
	decoded *jms.Properties
}

func (m *selection) properties() selector.Properties {
	if m.decoded == nil {
		m.decoded = &jms.Properties{Message: m.message, Source: m.source}
	}
	return m.decoded
}

// matches reports whether s selects the message. A nil selector selects all messages.
func (m *selection) matches(s *selector.Selector) bool {
	if s == nil {
		return true
	}
	m.b.evaluations.Add(1)
	return s.Matches(m.properties())
}
