package broker

import "baton/node/broker/queue"

// trimGroups makes the queues without traffic forget the idle message groups that exceed their
// share of Config.IdleGroups.
func (b *Broker) trimGroups() {
	if b.groups.Used() <= b.groups.Max {
		return
	}
	list := b.queues.loadedQueues()
	b.topics.RLock()
	for _, t := range b.topics.temporary {
		if !t.topic {
			list = append(list, t.d)
		}
	}
	b.topics.RUnlock()
	for _, d := range list {
		d.updateQueue((*queue.Queue).TrimGroups)
	}
}
