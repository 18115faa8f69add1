package sets

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"baton/node/adminapi"
	"baton/node/broker/destination"
	"baton/node/pkg/escape"
	"baton/node/pkg/textfmt"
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
func SetPaused(ctx context.Context, admin *adminapi.Client, queues []string, paused bool, report Report) (Outcomes[string], error) {
	pause := func(queue string) error { return admin.PauseQueue(ctx, queue, paused) }
	return each(ctx, queues, adminapi.ParallelRequests, report, pause)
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

// QueueOutcomes holds one outcome for each queue of a [Job].
type QueueOutcomes = Outcomes[adminapi.QueueResult]

// Run performs the job without a preview, on the messages that each queue has when its turn comes. It returns the outcomes in
// the order of j.Queues, and the error that has ended the job early. If the leader refuses the first request of a purge or
// a deletion, there are no outcomes.
func (j Job) Run(ctx context.Context, admin *adminapi.Client, report Report) (list QueueOutcomes, ended error) {
	var results []adminapi.QueueResult
	switch {
	case len(j.Refs) > RefsMax:
		return j.runInParts(ctx, admin, report)
	case j.Action == Purge:
		results, ended = admin.PurgeQueues(ctx, j.QueueSet, report)
	case j.Action == Delete:
		results, ended = admin.DeleteQueues(ctx, j.QueueSet, report)
	case j.Action == Move:
		results, ended = j.move(ctx, admin, report)
	default:
		panic("sets: the job has no action")
	}
	for _, r := range results {
		o := Outcome[adminapi.QueueResult]{Item: r, State: Done}
		switch {
		case r.Error == nil:
		case r.Error.Code == adminapi.CodeNoQueue && j.Action != Delete && j.Pattern != "":
			o.Item.Progress = adminapi.Progress{Finished: true} // a pattern also finds a queue that has never had a message
		case r.Error.Code == adminapi.CodeRefused && !errors.Is(ended, r.Error): // an earlier error has ended the set
			o.State, o.Err = NotAttempted, r.Error
		default:
			o.State, o.Err = stateOf(r.Error), r.Error
		}
		list = append(list, o)
	}
	return list, ended
}

// Sum adds the counts of all queues. It has the first of their reasons.
func Sum(list QueueOutcomes) (sum adminapi.QueueResult) {
	for _, o := range list {
		sum.Done += o.Item.Done
		sum.Kept += o.Item.Kept
		sum.Unacked += o.Item.Unacked
		sum.SchedulesDeleted += o.Item.SchedulesDeleted
		sum.Reason = cmp.Or(sum.Reason, o.Item.Reason)
	}
	return sum
}

// DescribeContents counts the handled messages of a result, as in "3 messages and 1 scheduled message".
func DescribeContents(r adminapi.QueueResult) string {
	text := textfmt.Count(r.Done, "message")
	if r.SchedulesDeleted > 0 {
		text += " and " + textfmt.Count(r.SchedulesDeleted, "scheduled message")
	}
	return text
}

// DescribeKept says how many selected messages a job leaves, and why. It returns "" if there are none.
func DescribeKept(p adminapi.Progress) string {
	if p.Kept == 0 {
		return ""
	}
	return fmt.Sprintf("It leaves %s: %s.", textfmt.Count(p.Kept, "message"), escape.Text(p.Reason))
}
