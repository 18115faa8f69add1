package broker

import (
	"fmt"

	"baton/node/broker/destination"
	"baton/store/record"
)

// lateMax is how many messages of a queue AckLate looks at: what a consumer had before a
// failover is among the first of its queue.
const lateMax = 2048

// AckLate acknowledges a message that a consumer had from the leader before this one, if it
// lies in one of the subscription's queues and nobody has it: else it would be handled twice.
// It waits until that is committed. Errors: those of index and log, and the proposer's.
func (s *Session) AckLate(sub *Subscription, id string) error {
	s.b.cfg.CatchUp()
	for _, d := range sub.from.queues() {
		if d.inMemory {
			continue
		}
		w := &operation{b: s.b, name: d.name, p: &proposal{}, acks: map[uint8][]record.Sequence{}}
		levels, err := s.b.indexLevels(d.name)
		if err != nil {
			continue // it never had a message
		}
		for _, l := range levels {
			if found, err := s.b.findID(w, l, id); found || err != nil {
				return err
			}
		}
	}
	return nil
}

// findID takes a message out of its queue, by its id.
func (b *Broker) findID(w *operation, l indexLevel, id string) (found bool, err error) {
	list, err := b.cfg.Index.Scan(destination.Level(w.name, l.priority), l.FirstSequence, lateMax)
	if err != nil {
		return false, fmt.Errorf("read queue %q: %w", w.name, err)
	}
	for _, e := range list {
		m, gone, err := b.read(l.Name, e.Sequence, e.Position)
		if err != nil {
			return false, err
		}
		if !gone && m.Message.ID == id {
			w.remove(ref{l.priority, e.Sequence}, e)
			return true, w.commit(b.ctx)
		}
	}
	return false, nil
}
