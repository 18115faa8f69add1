package broker

import (
	"baton/store/record"
)

// lateMax is the number of messages per priority level that AckLate searches. Messages delivered
// before a failover are near the head of their queue.
const lateMax = 2048

// AckLate acknowledges a message that a consumer received on an earlier connection, and waits for
// the commit. It searches the head of each subscribed queue with the match function. It does
// nothing if several messages match, or if a consumer holds the message. It returns errors from the
// index, the log and the proposer.
//
// AckLate also does nothing if authentication is enabled. The acknowledged message may be gone, and
// the only match may be another user's message with the same ID.
func (s *Session) AckLate(sub *Subscription, match func(queue string, m *record.Message) bool) error {
	if s.login != "" {
		return nil
	}
	s.b.cfg.CatchUp()
	var found []storedMessage
	for _, d := range sub.from.currentQueues() {
		if d.inMemory {
			continue
		}
		levels, err := s.b.store.indexLevels(d.name)
		if err != nil {
			continue // the queue never had a message
		}
		for _, l := range levels {
			if found, err = s.b.store.appendMatches(found, d.name, l, match); err != nil {
				return err
			}
		}
	}
	if len(found) != 1 {
		return nil
	}
	m := found[0]
	w := &bulkOperation{b: s.b, name: m.queue, p: &proposal{}, acks: map[uint8][]record.Sequence{}}
	w.removeMessage(messageRef{m.priority, m.Sequence}, m.Entry)
	return w.commitBatch(s.b.ctx)
}

type storedMessage struct {
	Entry
	queue    string
	priority uint8
}
