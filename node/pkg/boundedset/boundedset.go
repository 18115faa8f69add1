// Package boundedset provides a set with bounded memory for keys that clients choose.
package boundedset

import "sync"

// KeysMax is the maximum number of keys in a [Set].
const KeysMax = 1 << 16

// A Set is a set that discards all of its keys when it is full. The zero value is an empty set. A
// Set is safe for concurrent use.
type Set[K comparable] struct {
	mu   sync.Mutex
	keys map[K]bool
}

// Add adds a key. It first clears the set if the set holds [KeysMax] keys.
func (s *Set[K]) Add(key K) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.keys == nil || len(s.keys) >= KeysMax {
		s.keys = map[K]bool{}
	}
	s.keys[key] = true
}

// Contains reports whether the key was added since the set was last cleared.
func (s *Set[K]) Contains(key K) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.keys[key]
}

// Take is like Contains, but also removes the key.
func (s *Set[K]) Take(key K) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	found := s.keys[key]
	delete(s.keys, key)
	return found
}
