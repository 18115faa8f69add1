package scheduler

import (
	"fmt"
	"hash/maphash"
	"sync"

	"baton/node/broker/destination"
	"baton/node/broker/internal/storage"
	"baton/store/record"
)

// A targetSet holds the hashes of the queues that scheduled messages go to. It also holds those of removed messages.
// The zero value is empty.
type targetSet struct {
	mu     sync.Mutex
	hashes map[uint64]struct{}
	next   record.Sequence // first scheduled message that has not been read
	read   uint64          // number of messages that have been read
}

var targetSeed = maphash.MakeSeed()

// MaySendTo returns false if no scheduled message goes to a queue. A result of true needs a check with ForEach. It reads
// only the messages that were scheduled since the last call, so the deletion of many queues takes linear time. Errors come
// from the index and the log.
func (sc *Scheduler) MaySendTo(queue string) (bool, error) {
	t := &sc.targets
	t.mu.Lock()
	defer t.mu.Unlock()
	store := sc.term.Store()

	// A recurring message is stored again when it fires, so only a pass without new messages is complete.
	const passesMax = 4
	for range passesMax {
		info, _ := store.Index().Queue(destination.Schedule)
		if info.Next == t.next {
			_, found := t.hashes[maphash.String(targetSeed, queue)]
			return found, nil
		}
		mostlyRemoved := t.read > 2*info.Depth+storage.PageSize
		if t.hashes == nil || mostlyRemoved {
			t.hashes, t.next, t.read = map[uint64]struct{}{}, 0, 0
		}
		if err := sc.readTargets(info.Next); err != nil {
			return false, fmt.Errorf("cannot read the scheduled messages: %w", err)
		}
	}
	return true, nil
}

// readTargets adds the destinations of the unread messages before a sequence number to sc.targets. The caller holds its lock.
func (sc *Scheduler) readTargets(end record.Sequence) error {
	t := &sc.targets
	store := sc.term.Store()
	for e, err := range store.Scan(destination.Schedule, t.next, end, storage.PageSize) {
		if err != nil {
			return err
		}
		stored, gone, err := store.Read(destination.Schedule, e.Sequence, e.Position)
		if err != nil {
			return err
		}
		if gone {
			continue
		}
		to, _ := destination.Parse(sc.newScheduled(&stored.Message).Plan.To) // an invalid plan has no destination
		for _, d := range to {
			t.hashes[maphash.String(targetSeed, d.Name)] = struct{}{}
		}
		t.read++
	}
	t.next = end
	return nil
}
