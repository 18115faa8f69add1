package broker

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"baton/node/broker/destination"
	"baton/node/broker/queue"
)

// A queueTable holds the dispatchers of all persistent queues.
type queueTable struct {
	b *Broker

	sync.RWMutex
	byName   map[string]*dispatcher
	names    destination.Tree[*dispatcher] // queues by name for wildcard matching, without internal queues
	patterns destination.Tree[*composite]  // wildcard subscriptions, which are attached to matching new queues
}

func (t *queueTable) find(name string) *dispatcher {
	t.RLock()
	defer t.RUnlock()
	return t.byName[name]
}

func (t *queueTable) findOrAdd(name string) *dispatcher {
	if d := t.find(name); d != nil {
		return d
	}
	t.Lock()
	defer t.Unlock()
	return t.addLocked(name)
}

// findOrPlaceholder returns the named queue, or a placeholder if it does not exist. The placeholder
// is marked as dropped and is not added to the table, so a rejected send creates no queue.
func (t *queueTable) findOrPlaceholder(name string) *dispatcher {
	d := t.find(name)
	if d == nil {
		d = newDispatcher(t.b, name, t.b.policyOf(name), nil)
		d.dropped = true
	}
	return d
}

func (t *queueTable) addLocked(name string) *dispatcher {
	d := t.byName[name]
	if d != nil {
		return d
	}
	d = newDispatcher(t.b, name, t.b.policyOf(name), nil)
	t.byName[name] = d
	if _, abandoned := t.b.durables.findByQueue(name); abandoned {
		t.b.durables.schedulePurge(name)
	}
	if !destination.Internal(name) {
		t.names.Add(name, d)
		for n := range t.patterns.PatternsMatching(name) {
			n.addPart(d, compositeSource{destination.Destination{Kind: destination.Queue, Pattern: true}, queueBinding{filters: true}})
		}
	}
	return d
}

// dropIfUnused removes a persistent queue from the table if it is unused. It locks the table only
// if the queue is unused.
func (t *queueTable) dropIfUnused(d *dispatcher) {
	d.mu.Lock()
	unused := !d.inMemory && d.isUnused()
	d.mu.Unlock()
	if unused {
		t.dropQueue(d)
	}
}

// dropQueue removes a queue from the table if it never had a message and has only wildcard
// consumers.
func (t *queueTable) dropQueue(d *dispatcher) {
	t.Lock()
	defer t.Unlock()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.dropped || !d.isUnused() {
		return
	}
	d.dropped = true
	for _, c := range slices.Clone(d.queue.Consumers()) { // only wildcard consumers remain
		d.queue.Remove(c, queue.Left, queue.All, t.b.cfg.Now())
		t.b.subscriptions.Add(-1)
		c.Data.(*queueConsumer).of.removePart(d)
	}
	delete(t.byName, d.name)
	t.names.Remove(d.name, d)
}

func (t *queueTable) sortedQueues() []*dispatcher {
	t.RLock()
	defer t.RUnlock()
	return slices.SortedFunc(maps.Values(t.byName), func(x, y *dispatcher) int { return strings.Compare(x.name, y.name) })
}

// checkConsumerLimit returns ErrDestination if a new subscription would exceed Config.Consumers. It
// does not count queues that a wildcard matches later.
func (t *queueTable) checkConsumerLimit(from []destination.Destination) error {
	n, most := int(t.b.subscriptions.Load()), t.b.cfg.Consumers
	t.RLock()
	defer t.RUnlock()
	for _, d := range from {
		if d.Kind != destination.Queue || !d.Pattern {
			n++
			continue
		}
		for range t.names.Matching(d.Name) {
			if n++; n > most {
				break
			}
		}
	}
	if n > most {
		return fmt.Errorf("%w: too many consumers (%d, limit %d)", ErrDestination, n, most)
	}
	return nil
}
