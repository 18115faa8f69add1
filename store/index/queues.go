package index

import "baton/store/record"

// queue is a queue in memory. Readers take copies of QueueInfo; the rest is Apply's. With
// thousands of queues each look into a map misses the processor's caches, so all that a
// message needs is found with one.
type queue struct {
	QueueInfo
	edited    bool       // by the change that is being made
	unwritten bool       // it is in Index.changed
	draft     queueDraft // what that change turns it into
}

type queueDraft struct {
	QueueInfo        // with ID 0 the queue is deleted
	tail      *block // a hint: where its last message went
}

// draft returns that of a queue, nil if neither the index nor this change knows the name.
func (c *change) draft(name string) *queueDraft {
	q := c.ix.mu.queues[name] // Apply alone changes them, so it reads without the lock
	if q == nil {
		if q = c.created[name]; q == nil {
			return nil
		}
	}
	if !q.edited {
		q.edited, q.draft.QueueInfo = true, q.QueueInfo
		c.editedQueues = append(c.editedQueues, q)
	}
	return &q.draft
}

// queue returns the copy of a queue that may be changed, or nil.
func (c *change) queue(name string) *queueDraft {
	if q := c.draft(name); q != nil && q.ID != 0 {
		return q
	}
	return nil
}

// newQueue makes a queue. Its sequences begin above those of every queue that
// was deleted, so that a late ack of a message of its forerunner hits nothing.
func (c *change) newQueue(name string) *queueDraft {
	if c.draft(name) == nil {
		c.created[name] = new(queue)
	}
	c.state.queues++
	first := max(1, c.floor)
	q := c.draft(name)
	*q = queueDraft{QueueInfo: QueueInfo{Name: name, ID: c.state.queues, Next: first, Head: first}}
	return q
}

// deleteQueue removes a queue if it is empty. If it is not, that is noted: made
// from a log without the messages that were in it, an index would find it empty.
func (c *change) deleteQueue(r record.Record) error {
	d, err := record.ParseDeleteQueue(r.Body)
	if err != nil {
		return err
	}
	q := c.queue(d.Queue)
	if q == nil {
		return nil
	}
	if q.Depth > 0 || c.ix.trim.isVoid(r.Position) {
		c.note(r.Position, 0)
		return nil
	}
	c.state.deleted++
	c.floor = max(c.floor, q.Next)
	q.ID = 0
	if c.sink != nil {
		c.events = append(c.events, func(s Sink) { s.QueueDeleted(d.Queue) })
	}
	return nil
}

// publishQueues is a part of publish.
func (c *change) publishQueues() {
	ix := c.ix
	for _, q := range c.editedQueues {
		was := q.ID
		q.QueueInfo = q.draft.QueueInfo
		if q.ID != was {
			delete(ix.mu.names, was)
			delete(ix.mu.queues, q.Name)
			if q.ID != 0 {
				ix.addQueue(q)
			}
		}
		if !q.unwritten {
			q.unwritten, ix.changed.queues[q.Name] = true, q
		}
	}
}

// addQueue needs ix.mu, unless the index is being opened.
func (ix *Index) addQueue(q *queue) { ix.mu.queues[q.Name], ix.mu.names[q.ID] = q, q.Name }

// redeliver sets how often messages came back.
func (c *change) redeliver(r record.Record) error {
	d, err := record.ParseRedeliver(r.Body)
	if err != nil {
		return err
	}
	q := c.queue(d.Queue)
	there := d.Messages[:0]
	for _, m := range d.Messages {
		if q == nil || m.Sequence < q.Head || m.Sequence >= q.Next {
			continue
		}
		id := message{q.ID, m.Sequence}
		b, is, err := c.place(id)
		if err != nil {
			return err
		}
		if is.size == 0 {
			continue
		}
		is.redeliveries = m.Count
		c.edit(b).set(id.offset(), is)
		there = append(there, m)
	}
	if c.sink != nil && len(there) > 0 {
		c.events = append(c.events, func(s Sink) { s.Redelivered(d.Queue, there) })
	}
	return nil
}
