package broker

import (
	"baton/node/broker/internal/management"
	"baton/node/broker/internal/queue"
	"baton/node/pkg/sleep"
)

// trimGroups makes the queues without traffic forget the idle message groups that exceed their
// share of Config.IdleGroups.
func (b *Broker) trimGroups() {
	if b.groups.Used() <= b.groups.Max {
		return
	}
	for _, d := range b.queues.loadedQueues() {
		d.Update((*queue.Queue).TrimGroups)
	}
	for _, t := range b.temporaries.All() {
		if q, is := t.(*temporaryQueue); is {
			q.Update((*queue.Queue).TrimGroups)
		}
	}
}

// runPeriodicChecks finds stalled consumers and enforces the limit on idle message groups, until the
// broker closes. It sleeps while no message is unacknowledged.
func (b *Broker) runPeriodicChecks() {
	for {
		select {
		case <-b.dispatched:
		case <-b.term.Context().Done():
			return
		}
		for unacked := true; unacked && sleep.For(b.term.Context(), management.StallCheckInterval); {
			unacked = b.monitor.CheckStalledConsumers()
			b.trimGroups()
		}
	}
}
