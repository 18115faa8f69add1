package sets

import (
	"context"

	"baton/node/adminapi"
	"baton/node/broker/destination"
)

// MatchesPattern reports whether a queue matches a wildcard. As for a consumer, a wildcard matches no durable subscription.
func MatchesPattern(pattern, queue string) bool {
	return destination.Matches(pattern, queue) && !destination.QueueNamed(queue).IsSubscription()
}

// FindQueues returns the names of the queues that match a wildcard now.
func FindQueues(ctx context.Context, admin *adminapi.Client, pattern string) (names []string, err error) {
	queues, err := admin.CurrentQueues(ctx)
	for _, q := range queues {
		if MatchesPattern(pattern, q.Name) {
			names = append(names, q.Name)
		}
	}
	return names, err
}

// SetPaused pauses or resumes queues. The error is the one that has ended the action early.
func SetPaused(
	ctx context.Context, admin *adminapi.Client, queues []string, paused bool, report func(adminapi.SetProgress),
) (Outcomes[string], error) {
	pause := func(queue string) error { return admin.PauseQueue(ctx, queue, paused) }
	return eachInParallel(ctx, queues, adminapi.ParallelRequests, report, pause)
}

// An Action is what a [Job] does to each of its queues.
type Action int

// Actions of a [Job].
const (
	Purge  Action = iota + 1 // removes the selected messages
	Delete                   // removes the queue with its messages and scheduled messages
	Move                     // moves the selected messages to Job.To
)

// A Job is an action on queues with distinct names, or on their selected messages. Before is nil, or holds
// a result of [FindEnd] for each queue.
type Job struct {
	Action Action
	adminapi.QueueSet
	// To is the target of a move, in the notation of [destination.ParseQueue]. If it is empty, each dead letter returns to
	// its original queue or durable subscription.
	To string
}

// Run performs the job without a preview, on the messages that each queue has when its turn comes. It returns one result for
// each queue, in the order of j.Queues, and the error that has ended the job early. If the leader refuses the first request
// of a purge or a deletion, there are no results.
func (j Job) Run(ctx context.Context, admin *adminapi.Client, report func(adminapi.SetProgress)) (results Results, err error) {
	if len(j.Refs) > RefsMax {
		return j.runInParts(ctx, admin, report)
	}
	switch j.Action {
	case Purge:
		results, err = admin.PurgeQueues(ctx, j.QueueSet, report)
	case Delete:
		results, err = admin.DeleteQueues(ctx, j.QueueSet, report)
	case Move:
		results, err = j.move(ctx, admin, report)
	default:
		panic("sets: the job has no action")
	}
	for i, r := range results {
		// A pattern also finds a queue that has never had a message.
		if j.Action != Delete && j.Pattern != "" && r.Error != nil && r.Error.Code == adminapi.CodeNoQueue {
			results[i].Progress = adminapi.Progress{Finished: true}
		}
	}
	return results, err
}

// Results holds one result for each queue of a [Job]. The result of a queue that has failed has an Error, to which
// [IsInDoubt] applies.
type Results []adminapi.QueueResult

// Sum adds the counts of all queues.
func (list Results) Sum() (sum adminapi.QueueResult) {
	for _, r := range list {
		sum.Done += r.Done
		sum.Kept += r.Kept
		sum.Unacked += r.Unacked
		sum.SchedulesDeleted += r.SchedulesDeleted
	}
	return sum
}

// Failed returns the number of queues that have an error.
func (list Results) Failed() (n int) {
	for _, r := range list {
		if r.Error != nil {
			n++
		}
	}
	return n
}

// InDoubt reports whether the leader may have handled more messages than the results count.
func (list Results) InDoubt() bool {
	for _, r := range list {
		if r.Error != nil && IsInDoubt(r.Error) {
			return true
		}
	}
	return false
}

// IsInDoubt reports whether a request that has failed with err may have taken effect.
func IsInDoubt(err error) bool {
	code := adminapi.CodeOf(err)
	return code == adminapi.CodeInDoubt || code == adminapi.CodeNoQuorum || code == adminapi.CodeUnreachable
}
