package broker

import (
	"fmt"

	"baton/node/broker/destination"
	"baton/node/broker/proposal"
	"baton/node/broker/storage"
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
	if s.user.Login != "" {
		return nil
	}
	s.b.store.CatchUp()
	var found []storedMessage
	for _, d := range sub.from.currentQueues() {
		if d.inMemory {
			continue
		}
		levels, err := s.b.store.Levels(d.name)
		if err != nil {
			continue // the queue never had a message
		}
		for _, l := range levels {
			if found, err = appendMatches(s.b.store, found, d.name, l, match); err != nil {
				return err
			}
		}
	}
	if len(found) != 1 {
		return nil
	}
	m := found[0]
	w := &bulkOperation{b: s.b, name: m.queue, p: &proposal.Proposal{}, acks: map[uint8][]record.Sequence{}}
	w.removeMessage(messageRef{m.priority, m.Sequence}, m.Entry)
	return w.commitBatch(s.b.term.Context())
}

type storedMessage struct {
	Entry
	queue    string
	priority uint8
}

// appendMatches searches the first lateMax messages of a priority level and appends those that
// match.
func appendMatches(st *storage.Reader, found []storedMessage, queue string, l storage.Level, match func(string, *record.Message) bool) ([]storedMessage, error) {
	list, err := st.Index().Scan(destination.Level(queue, l.Priority), l.Head, lateMax)
	if err != nil {
		return nil, fmt.Errorf("cannot read queue %q: %w", destination.Label(queue), err)
	}
	for _, e := range list {
		m, gone, err := st.Read(l.Name, e.Sequence, e.Position)
		if err != nil {
			return nil, err
		}
		if !gone && match(queue, &m.Message) {
			found = append(found, storedMessage{e, queue, l.Priority})
		}
	}
	return found, nil
}
