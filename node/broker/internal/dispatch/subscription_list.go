package dispatch

import (
	"slices"
	"sync"
)

// A subscriptionList holds the started subscriptions of a peer. Nothing waits while it holds the
// lock, so the list can be read while the session is stuck.
type subscriptionList struct {
	mu   sync.Mutex
	list []*Subscription
}

func (l *subscriptionList) add(sub *Subscription) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.list = append(l.list, sub)
}

func (l *subscriptionList) remove(sub *Subscription) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.list = slices.DeleteFunc(l.list, func(x *Subscription) bool { return x == sub })
}

// removeAll empties the list and returns its subscriptions.
func (l *subscriptionList) removeAll() []*Subscription {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := l.list
	l.list = nil
	return all
}

func (l *subscriptionList) snapshot() []*Subscription {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.list)
}

// hasAckingConsumer reports whether the client acknowledges the messages of any subscription.
func (l *subscriptionList) hasAckingConsumer() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.list, func(sub *Subscription) bool { return sub.mode != Auto })
}

// hasStoredConsumer reports whether any subscription acknowledges the messages of a persistent queue.
func (l *subscriptionList) hasStoredConsumer() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.list, (*Subscription).acknowledgesStored)
}
