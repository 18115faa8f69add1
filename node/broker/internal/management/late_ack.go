package management

import (
	"fmt"

	"baton/node/broker/destination"
	"baton/node/broker/internal/storage"
	"baton/store/index"
	"baton/store/record"
)

// lateMax is the number of messages per priority level that RemoveUnique searches. Messages delivered
// before a failover are near the head of their queue.
const lateMax = 2048

type storedMessage struct {
	index.Entry
	queue    string
	priority uint8
}

// appendMatches searches the first lateMax messages of a priority level and appends those that
// match.
func appendMatches(
	store *storage.Reader, found []storedMessage, queue string, level storage.Level, match func(string, *record.Message) bool,
) ([]storedMessage, error) {
	list, err := store.Index().Scan(destination.Level(queue, level.Priority), level.Head, lateMax)
	if err != nil {
		return nil, fmt.Errorf("cannot read queue %q: %w", destination.Label(queue), err)
	}
	for _, e := range list {
		m, gone, err := store.Read(level.Name, e.Sequence, e.Position)
		if err != nil {
			return nil, err
		}
		if !gone && match(queue, &m.Message) {
			found = append(found, storedMessage{Entry: e, queue: queue, priority: level.Priority})
		}
	}
	return found, nil
}

// RemoveUnique searches the head of each queue with the match function, removes the message, and waits
// for the commit. It does nothing if several messages match, or if a consumer holds the message. It
// returns errors from the index, the log and the Proposer.
func (a *Admin) RemoveUnique(queues []string, match func(queue string, m *record.Message) bool) (err error) {
	store := a.term.Store()
	store.CatchUp()
	var found []storedMessage
	for _, name := range queues {
		levels, _ := store.Levels(name) // the queue may never have had a message
		for _, l := range levels {
			found, err = appendMatches(store, found, name, l, match)
			if err != nil {
				return err
			}
		}
	}
	if len(found) != 1 {
		return nil
	}
	m := found[0]
	op := a.newBulkOperation(m.queue)
	removed, ok := op.withdrawMessage(messageRef{m.priority, m.Sequence}, m.Entry)
	if !ok {
		return nil
	}
	op.addRemoval(removed)
	return op.commitBatch(a.term.Context())
}
