package broker

import (
	"context"
	"errors"
	"fmt"

	"baton/node/broker/destination"
	"baton/node/broker/proposal"
	"baton/node/broker/storage"
	"baton/store/index"
	"baton/store/record"
)

var (
	errNotEmpty       = fmt.Errorf("%w: the queue is not empty; purge it first", ErrInUse)
	errMessageArrived = fmt.Errorf("%w: a message arrived during the deletion", ErrInUse)
)

// DeleteQueue deletes an empty, unused, undeclared queue and its consumer group, and waits until the
// deletion is applied. If a message arrives first, the queue survives and DeleteQueue fails. Errors:
// ErrNoQueue, ErrInUse, ErrClosed, and errors from the Proposer and ctx.
func (a *Admin) DeleteQueue(ctx context.Context, name string) error {
	if err := a.checkUndeclared(name); err != nil {
		return err
	}
	if a.storedName(name) != name {
		return fmt.Errorf("%w: %q is a durable subscription; remove it with \"baton subscription delete\"", ErrInUse, name)
	}
	a.b.store.CatchUp()
	if err := a.checkUnscheduled(name); err != nil {
		return err
	}
	if err := a.deleteEmptyQueue(ctx, name); err != nil {
		return err
	}
	switch err := a.removeGroup(ctx, name); {
	case errors.Is(err, ErrInUse): // a new consumer keeps the group
	case err != nil:
		return fmt.Errorf("the queue was deleted, but its consumer group may remain; remove it with \"baton subscription delete - %s\": %w", name, err)
	}
	return a.checkDeleted(name) // the group collected messages until it was removed
}

// checkUnscheduled returns ErrInUse if a scheduled message would recreate the queue.
func (a *Admin) checkUnscheduled(name string) error {
	id := ""
	err := a.b.scheduler.forEach(index.Due{}, func(_ index.Due, s Scheduled) bool {
		if is, _ := s.sendsTo(name); is {
			id = s.Message.ID
		}
		return id == ""
	})
	if err == nil && id != "" {
		err = fmt.Errorf("%w: the queue has a scheduled message; remove it first with: baton schedule delete %s", ErrInUse, id)
	}
	return err
}

// checkNoConsumers returns ErrInUse if the queue has consumers, including wildcard consumers.
func (a *Admin) checkNoConsumers(name string) error {
	if d := a.queues.find(name); d != nil {
		if consumers := d.countConsumers(); consumers > 0 {
			return fmt.Errorf("%w: the queue has %d consumers", ErrInUse, consumers)
		}
	}
	return nil
}

// deleteEmptyQueue deletes all priority levels of a queue, and waits until the deletion is applied.
// Errors: ErrNoQueue, errNotEmpty, errMessageArrived, ErrInUse, and errors from the Proposer and ctx.
func (a *Admin) deleteEmptyQueue(ctx context.Context, name string) error {
	levels, err := a.store.Levels(name)
	if err != nil {
		return err
	}
	if storage.CountMessages(levels) > 0 {
		return errNotEmpty
	}
	if err := a.checkNoConsumers(name); err != nil {
		return err
	}
	p := &proposal.Proposal{}
	for _, l := range levels {
		p.Add(record.TypeDeleteQueue, record.DeleteQueue{Queue: l.Name}.AppendTo, 256)
	}
	if a.store.IsPaused(name) { // a later queue with this name must not start paused
		p.Add(record.TypePause, record.Pause{Queue: name}.AppendTo, 256)
	}
	if d := a.queues.find(name); d != nil {
		d.mu.Lock()
		d.deleting = true
		d.mu.Unlock()
	}
	if err := a.b.term.Commit(ctx, p).Err(); err != nil {
		return err
	}
	return a.checkDeleted(name)
}

// checkDeleted returns errMessageArrived if a queue exists after the commit of its deletion.
func (a *Admin) checkDeleted(name string) error {
	a.b.store.CatchUp()
	if levels, _ := a.store.Levels(name); len(levels) > 0 {
		return errMessageArrived
	}
	return nil
}

// removeGroup ends the subscription of a queue to a virtual topic, if it has one, and waits for the
// commit. Errors: ErrInUse, and errors from the Proposer and ctx.
func (a *Admin) removeGroup(ctx context.Context, name string) error {
	p, err := a.b.durables.beginRemoval(durableID{name: name})
	if errors.Is(err, ErrNoSubscription) {
		return nil
	}
	if err != nil {
		return err
	}
	return a.b.term.Commit(ctx, p).Err()
}

// DeleteDestination deletes a queue with its messages and its consumer group, or a topic. It waits
// for the session's earlier operations, and then for the commit. The destination must not be
// temporary.
//
// As in ActiveMQ, it fails while the destination has a consumer or a durable subscription, and it
// succeeds if the destination does not exist. A wildcard is not expanded, and a composite destination
// deletes nothing. A later or concurrent send creates the destination again. A declared queue is only
// purged.
//
// Errors: ErrInUse, ErrClosed, and errors from [Permissions] and the Proposer.
func (s *Session) DeleteDestination(to []destination.Destination) error {
	if err := s.user.MayDelete(to); err != nil || len(to) != 1 {
		return err
	}
	if err := s.Drain(); err != nil {
		return err
	}
	s.b.store.CatchUp()
	var err error
	if to[0].Kind == destination.Topic {
		err = s.b.deleteTopic(to[0].Name)
	} else {
		err = s.deleteQueue(to[0].Name)
	}
	if err != nil {
		return fmt.Errorf("cannot delete %s: %w", to[0], err)
	}
	return nil
}

// deleteQueue implements DeleteDestination for a queue. The deletion continues if the client
// disconnects, because NMS clients do not wait for the result.
func (s *Session) deleteQueue(name string) error {
	a := s.b.admin
	if err := a.checkNoConsumers(name); err != nil {
		return err
	}
	if levels, _ := a.store.Levels(name); len(levels) == 0 && s.b.durables.findByID(durableID{name: name}) == nil {
		return nil
	}
	if a.queues.hasWildcardConsumer(name) { // the queue of a group may not exist yet
		return fmt.Errorf("%w: the queue has a wildcard consumer", ErrInUse)
	}
	purged, err := a.purgeAndDelete(s.b.term.Context(), name)
	s.auditOutcome("delete queue", name, &purged, err)
	return err
}

// deleteAttempts limits how often purgeAndDelete purges a queue that keeps receiving messages.
const deleteAttempts = 3

// purgeAndDelete deletes a queue that may have messages, and returns the number of deleted messages.
// It removes the consumer group first, so that a virtual topic cannot refill the queue. Sends that
// were routed earlier can still arrive, so it repeats the purge.
func (a *Admin) purgeAndDelete(ctx context.Context, name string) (purged uint64, err error) {
	declared := a.queues.declared[name]
	if !declared {
		if err := a.removeGroup(ctx, name); err != nil {
			return 0, err
		}
	}
	for range deleteAttempts {
		progress, err := a.Remove(ctx, name, nil, nil)
		purged += progress.Done
		if err == nil && progress.Kept > 0 {
			err = fmt.Errorf("%w: %s", ErrInUse, progress.Why)
		}
		if err == nil && !declared {
			a.b.store.CatchUp()
			err = a.deleteEmptyQueue(ctx, name)
		}
		if errors.Is(err, ErrNoQueue) {
			return purged, nil
		}
		if !errors.Is(err, errNotEmpty) && !errors.Is(err, errMessageArrived) {
			return purged, err
		}
		if a.checkNoConsumers(name) != nil {
			break
		}
	}
	return purged, nil // the remaining messages belong to a new queue with the same name
}

// deleteTopic implements DeleteDestination for a topic. A topic without subscriptions has no state
// other than its counters.
func (b *Broker) deleteTopic(name string) error {
	if !b.directory.contains(destination.TopicNamed(name)) {
		return nil
	}
	b.topics.RLock()
	subscribed := b.topics.subscribers.HasSubscription(name)
	b.topics.RUnlock()
	b.durables.mu.RLock()
	durable := b.durables.byTopic.HasSubscription(name)
	b.durables.mu.RUnlock()
	if subscribed || durable {
		return fmt.Errorf("%w: the topic has subscribers or durable subscriptions", ErrInUse)
	}
	b.topics.stats.removeTopic(name)
	return nil
}
