package queue

import (
	"cmp"
	"slices"
)

// choice says what becomes of a message for which a consumer is sought.
type choice uint8

const (
	assigned choice = iota
	busy            // the consumer of its group cannot take it now; others may be served
	nobody          // no consumer can take any message
)

// consumerFor finds the consumer of a message, and reserves room with it. first
// says that the message's group was given to it just now. While there is an exclusive
// consumer (elect) no other has credit. Those with selectors choose for themselves: see Look.
func (q *Queue) consumerFor(m *Message) (c *Consumer, first bool, how choice) {
	if m.group == 0 {
		if c = q.nextConsumer(m.Size); c == nil {
			return nil, false, nobody
		}
		return c, false, assigned
	}
	if c = q.groups[m.group]; c == nil {
		if c = q.nextConsumer(m.Size); c == nil {
			return nil, false, nobody
		}
		first = true
	} else if c.Selective || !c.hasCredit || !c.reserve(m.Size) {
		return nil, false, busy
	}
	q.join(m, c)
	return c, first, assigned
}

// join notes that a consumer has a message of a group, and with it the group
// until it leaves, or the message is the group's last.
func (q *Queue) join(m *Message, c *Consumer) {
	if q.groups == nil {
		q.groups = map[int32]*Consumer{}
	}
	q.groups[m.group] = c
	if m.last {
		delete(q.groups, m.group)
		q.lookAgain()
	}
}

// reserve asks a consumer's credit for room, and blocks it if there is none.
func (c *Consumer) reserve(size int) bool {
	if c.Credit.Reserve(c, size) {
		return true
	}
	c.ready = false
	c.update()
	return false
}

// nextConsumer finds who can take size more bytes: the next in turn of those
// with the highest priority that can take any.
func (q *Queue) nextConsumer(size int) *Consumer {
	for from := 0; from < len(q.consumers); {
		to := from + 1
		for to < len(q.consumers) && q.consumers[to].Priority == q.consumers[from].Priority {
			to++
		}
		equals := q.consumers[from:to]
		turn := &equals[0].turn // of their own: else what the others do decides who of these is asked
		for range equals {
			c := equals[*turn%len(equals)]
			*turn++
			if c.hasCredit && !c.Selective && c.reserve(size) {
				return c
			}
		}
		from = to
	}
	return nil
}

// Add makes a consumer one of the queue's. It is given nothing before Unblock.
func (q *Queue) Add(c *Consumer) {
	c.q, c.here = q, true
	i, _ := slices.BinarySearchFunc(q.consumers, c, func(x, c *Consumer) int {
		return cmp.Or(cmp.Compare(c.Priority, x.Priority), -1)
	})
	q.consumers = slices.Insert(q.consumers, i, c)
	if c.Selective {
		q.selective = append(q.selective, c)
		c.view.reset()
	}
	q.elect()
	c.update()
}

// Pause stops the deliveries, or lets them go on. What consumers have they keep.
func (q *Queue) Pause(paused bool) {
	q.paused = paused
	for _, c := range q.consumers {
		c.update()
	}
}

// remove takes a consumer from the queue's, and its groups from it.
func (q *Queue) remove(c *Consumer) {
	is := func(x *Consumer) bool { return x == c }
	q.consumers = slices.DeleteFunc(q.consumers, is)
	q.selective = slices.DeleteFunc(q.selective, is)
	for g, owner := range q.groups {
		if owner == c {
			delete(q.groups, g)
		}
	}
	c.here = false
	q.elect()
	q.lookAgain()
	c.update()
}

// Unblock tells that a consumer has begun, or that its credit may have room
// again. It is true if there is a message that it may get now.
func (q *Queue) Unblock(c *Consumer) bool {
	c.ready = true
	c.update()
	return c.hasCredit && q.Ready()
}

// elect finds the exclusive consumer. What others have already they may settle.
func (q *Queue) elect() {
	var chosen *Consumer
	if i := slices.IndexFunc(q.consumers, func(c *Consumer) bool { return c.Exclusive }); i >= 0 {
		chosen = q.consumers[i]
	}
	if chosen == q.exclusive {
		return
	}
	q.exclusive = chosen
	if chosen != nil {
		clear(q.groups) // nobody else gets messages of them
		q.lookAgain()
	}
	for _, c := range q.consumers {
		c.update()
	}
}
