package node

import (
	"sync"

	"baton/node/sleep"
)

// mailbox queues functions for the role loop to run. Posting never blocks, because replication and
// ZooKeeper goroutines post to it. The queue needs no bound, because each election adds only a few
// entries.
type mailbox struct {
	mu     sync.Mutex
	list   []func(*role)
	signal chan struct{} // capacity 1; signals that the list is not empty
}

func newMailbox() *mailbox { return &mailbox{signal: make(chan struct{}, 1)} }

func (m *mailbox) post(f func(*role)) {
	m.mu.Lock()
	m.list = append(m.list, f)
	m.mu.Unlock()
	sleep.Wake(m.signal)
}

func (m *mailbox) drain() []func(*role) {
	m.mu.Lock()
	defer m.mu.Unlock()
	l := m.list
	m.list = nil
	return l
}
