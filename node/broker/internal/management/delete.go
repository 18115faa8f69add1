package management

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"baton/node/broker/destination"
	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/queue"
	"baton/node/broker/internal/scheduler"
	"baton/node/broker/internal/storage"
	"baton/node/pkg/escape"
	"baton/store/index"
	"baton/store/record"
)

var (
	errNotEmpty       = fmt.Errorf("%w: the queue is not empty; purge it first", brokererr.ErrInUse)
	errMessageArrived = fmt.Errorf("%w: a message arrived during the deletion", brokererr.ErrInUse)
)

// DeleteQueue deletes an empty, unused, undeclared queue and its consumer group, and waits until the
// deletion is applied. If a message arrives first, the queue survives and DeleteQueue fails. Errors:
// ErrNoQueue, ErrInUse, ErrClosed, and errors from the Proposer and ctx.
//
// A preview checks whether the queue could be deleted after the removal of its messages, and of the scheduled
// messages that have no other destination.
func (a *Admin) DeleteQueue(ctx context.Context, name string) error {
	if err := a.checkUndeclared(name); err != nil {
		return err
	}
	isDurable := a.storedName(name) != name
	if isDurable {
		client, subscription, _ := destination.ParseLabel(name)
		return fmt.Errorf("%w: %q is a durable subscription; remove it with: baton subscription delete -- %s %s",
			brokererr.ErrInUse, name, shellArgument(client), shellArgument(subscription))
	}
	a.term.Store().CatchUp()
	if err := a.checkUnscheduled(name); err != nil {
		return err
	}
	if a.dryRun {
		return a.checkPurgedDeletion(ctx, name)
	}
	if err := a.deleteEmptyQueue(ctx, name); err != nil {
		return err
	}
	err := a.removeGroup(ctx, name)
	if err != nil && !errors.Is(err, brokererr.ErrInUse) { // a new consumer keeps the group
		return fmt.Errorf("the queue was deleted, but its consumer group may remain (%w); remove it with: baton subscription delete - %s",
			err, destination.QueueArgument(name))
	}
	return a.checkDeleted(name) // the group collected messages until it was removed
}

// shellArgument returns a name as an argument of a printed command.
func shellArgument(name string) string { return escape.ShellQuote(escape.Name(name)) }

// checkPurgedDeletion returns ErrNoQueue or ErrInUse if a queue could not be deleted after a purge. a must be
// a preview.
func (a *Admin) checkPurgedDeletion(ctx context.Context, name string) error {
	if err := a.checkNoConsumers(name); err != nil {
		return err
	}
	anyInUse := false
	if loaded := a.queues.Find(name); loaded != nil {
		loaded.View(func(q *queue.Queue) { anyInUse = q.AnyInUse() })
	}
	if !anyInUse && !a.term.Ended() { // a purge would keep nothing, so only the existence of the queue matters
		_, err := a.indexLevels(name)
		return err
	}
	progress, err := a.Remove(ctx, name, nil, nil)
	if err == nil && progress.Kept > 0 {
		return fmt.Errorf("%w: %s (see: baton transaction list)", brokererr.ErrInUse, progress.Reason)
	}
	return err
}

// checkUnscheduled returns ErrInUse if a scheduled message would recreate the queue. A preview ignores the
// scheduled messages that have no other destination.
func (a *Admin) checkUnscheduled(name string) error {
	id := ""
	reach := scheduler.Reach{Queue: name, Alone: !a.dryRun, Shared: true}
	err := a.features.Scheduler.ForEachIn(a.term.Context(), reach, index.Due{}, func(_ index.Due, s scheduler.Scheduled) bool {
		id = s.Message.ID
		return id == "" // stop at the first match
	})
	if err != nil {
		return err
	}
	if id != "" {
		return fmt.Errorf("%w: the queue has a scheduled message; remove it first with: baton schedule delete %s",
			brokererr.ErrInUse, shellArgument(id))
	}
	return nil
}

// checkNoConsumers returns ErrInUse if the queue has consumers, including wildcard consumers.
func (a *Admin) checkNoConsumers(name string) error {
	loaded := a.queues.Find(name)
	if loaded == nil {
		return nil
	}
	consumers := countConsumers(loaded)
	if consumers > 0 {
		return fmt.Errorf("%w: the queue has %d consumers", brokererr.ErrInUse, consumers)
	}
	return nil
}

// deleteEmptyQueue deletes all priority levels of a queue, and waits until the deletion is applied.
// Errors: ErrNoQueue, errNotEmpty, errMessageArrived, ErrInUse, and errors from the Proposer and ctx.
func (a *Admin) deleteEmptyQueue(ctx context.Context, name string) error {
	levels, err := a.term.Store().Levels(name)
	if err != nil {
		return err
	}
	if storage.CountMessages(levels) > 0 {
		return errNotEmpty
	}
	if err := a.checkNoConsumers(name); err != nil {
		return err
	}

	p := a.deletionProposal(name, levels)
	if d := a.queues.Find(name); d != nil {
		d.MarkDeleting()
	}
	if err := a.term.Commit(ctx, p).Err(); err != nil {
		return err
	}
	return a.checkDeleted(name)
}

// deletionProposal returns the records that delete the priority levels of a queue and clear its pause state.
func (a *Admin) deletionProposal(name string, levels []storage.Level) *proposal.Proposal {
	const sizeHint = 256
	p := &proposal.Proposal{}
	for _, l := range levels {
		p.Add(record.TypeDeleteQueue, record.DeleteQueue{Queue: l.Name}.AppendTo, sizeHint)
	}
	if a.term.Store().IsPaused(name) { // a later queue with this name must not start paused
		p.Add(record.TypePause, record.Pause{Queue: name, Paused: false}.AppendTo, sizeHint)
	}
	return p
}

// checkDeleted returns errMessageArrived if a queue exists after the commit of its deletion.
func (a *Admin) checkDeleted(name string) error {
	a.term.Store().CatchUp()
	levels, _ := a.term.Store().Levels(name) // the only error is ErrNoQueue
	if len(levels) > 0 {
		return errMessageArrived
	}
	return nil
}

// groupClientID is the client ID under which the durable table lists a consumer group.
const groupClientID = ""

// hasGroup reports whether a queue belongs to a consumer group of a virtual topic.
func (a *Admin) hasGroup(name string) bool {
	return a.features.Durables.QueueOf(groupClientID, name) != ""
}

// removeGroup ends the subscription of a queue to a virtual topic, if it has one, and waits for the
// commit. Errors: ErrInUse, and errors from the Proposer and ctx.
func (a *Admin) removeGroup(ctx context.Context, name string) error {
	err := a.features.Durables.Remove(ctx, groupClientID, name, 0)
	if errors.Is(err, brokererr.ErrNoSubscription) {
		return nil
	}
	return err
}

// deleteAttempts limits how often purgeAndDelete purges a queue that keeps receiving messages.
const deleteAttempts = 3

// purgeAndDelete deletes a queue that may have messages, and returns the number of deleted messages. It
// removes the consumer group first, so that a virtual topic cannot refill the queue. Sends that were
// routed earlier can still arrive, so it repeats the purge. A declared queue is only purged.
func (a *Admin) purgeAndDelete(ctx context.Context, name string) (purged uint64, err error) {
	declared := a.queues.IsDeclared(name)
	if !declared {
		if err := a.removeGroup(ctx, name); err != nil {
			return 0, err
		}
	}
	for range deleteAttempts {
		removed, err := a.purgeAndDeleteOnce(ctx, name, declared)
		purged += removed
		if errors.Is(err, brokererr.ErrNoQueue) {
			return purged, nil
		}
		wasRefilled := errors.Is(err, errNotEmpty) || errors.Is(err, errMessageArrived)
		if !wasRefilled {
			return purged, err
		}
		hasConsumers := a.checkNoConsumers(name) != nil
		if hasConsumers {
			break
		}
	}
	return purged, nil // the remaining messages belong to a new queue with the same name
}

// purgeAndDeleteOnce removes all messages of a queue, and then deletes the queue unless it is declared. It
// returns the number of removed messages, also after an error. The error is ErrInUse if a message was kept.
func (a *Admin) purgeAndDeleteOnce(ctx context.Context, name string, declared bool) (purged uint64, err error) {
	progress, err := a.Remove(ctx, name, nil, nil)
	if err != nil {
		return progress.Done, err
	}
	if progress.Kept > 0 {
		return progress.Done, fmt.Errorf("%w: %s", brokererr.ErrInUse, progress.Reason)
	}
	if declared {
		return progress.Done, nil
	}
	a.term.Store().CatchUp()
	return progress.Done, a.deleteEmptyQueue(ctx, name)
}

// DeleteDestination deletes a topic, or a queue with its messages and its consumer group, at the request
// of a client. It calls audit if it has started to delete a queue. The deletion continues if the client
// disconnects, because NMS clients do not wait for the result. Errors: ErrInUse, ErrClosed, and errors
// from the Proposer.
func (a *Admin) DeleteDestination(d destination.Destination, audit func(purged uint64, err error)) (err error) {
	a.term.Store().CatchUp()
	if d.Kind == destination.Topic {
		err = a.deleteTopic(d.Name)
	} else {
		err = a.deleteWithMessages(d.Name, audit)
	}
	if err != nil {
		return fmt.Errorf("cannot delete %s: %w", d, err)
	}
	return nil
}

// deleteWithMessages purges and deletes a queue without consumers, and calls audit with the result. It
// does nothing if the queue is not stored and has no consumer group.
func (a *Admin) deleteWithMessages(name string, audit func(purged uint64, err error)) error {
	if err := a.checkNoConsumers(name); err != nil {
		return err
	}
	levels, _ := a.term.Store().Levels(name)
	if len(levels) == 0 && !a.hasGroup(name) {
		return nil
	}
	if a.queues.HasWildcardConsumer(name) { // the queue of a group may not exist yet
		return fmt.Errorf("%w: the queue has a wildcard consumer", brokererr.ErrInUse)
	}
	purged, err := a.purgeAndDelete(a.term.Context(), name)
	audit(purged, err)
	return err
}

// hasConnectedSubscriber is like Topics.HasSubscriber, but ignores the subscribers of absent clients.
func (a *Admin) hasConnectedSubscriber(topic string) bool {
	matches := func(s Subscriber) bool {
		subscribed := s.Status().Topic
		return !subscribed.Temporary() && destination.Matches(subscribed.Name, topic)
	}
	return a.topics.HasSubscriber(topic) && slices.ContainsFunc(a.topics.Subscribers(), matches)
}

// deleteTopic deletes a topic without subscriptions, which has no state other than its counters.
func (a *Admin) deleteTopic(name string) error {
	if !a.features.Directory.Contains(destination.TopicNamed(name)) {
		return nil
	}
	if a.hasConnectedSubscriber(name) || a.features.Durables.HasSubscription(name) {
		return fmt.Errorf("%w: the topic has subscribers or durable subscriptions", brokererr.ErrInUse)
	}
	a.features.TopicStats.Remove(name)
	return nil
}
