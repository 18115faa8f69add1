package broker

import (
	"baton/node/broker/queue"
	"baton/store/record"
)

// GroupBucket is what a queue remembers a group by.
func GroupBucket(id string) int32 {
	bucket, _ := queue.Group(&record.Message{Headers: []record.HeaderField{{Name: "JMSXGroupID", Value: id}}})
	return bucket
}

// Dispatching says whether somebody is at work for a queue.
func Dispatching(b *Broker, name string) bool {
	d := b.queues.find(name)
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.running
}

// UnsettledSlots is the length of the list of deliveries, settled ones among
// them included.
func (c *Subscription) UnsettledSlots() int {
	p := c.from.(*part)
	p.d.mu.Lock()
	defer p.d.mu.Unlock()
	return p.c.Slots()
}
