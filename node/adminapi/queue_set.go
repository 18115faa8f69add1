package adminapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"

	"baton/node/broker/destination"
	"baton/node/pkg/textfmt"
)

// QueueSetMax is the maximum number of queues in one request. That many names never exceed [MoveMax].
const QueueSetMax = 500

// A QueueSet is the request to purge or delete several queues.
type QueueSet struct {
	// Queues holds the names. A [Client] sends them in the notation of [destination.ParseQueue].
	Queues []string `json:"queues"`
	// Pattern is the wildcard by which the caller has found the queues, for the audit log. It must match all of them.
	Pattern string `json:"pattern,omitempty"`
	// Filter restricts a purge to the matching messages. It must be zero for a deletion.
	Filter
}

// A QueueResult is the result of a purge, a move or a deletion for one queue.
type QueueResult struct {
	Queue string `json:"queue"`
	Progress
	Deleted          bool `json:"deleted,omitempty"`           // the queue was deleted
	SchedulesDeleted int  `json:"schedules_deleted,omitempty"` // number of scheduled messages
}

// EndsSet reports whether r has an error that does not concern only its queue. No further queue of the set is then attempted.
func (r QueueResult) EndsSet() bool {
	return r.Error != nil && !slices.Contains([]string{CodeNoQueue, CodeInUse, CodeBadRequest}, r.Error.Code)
}

// NotAttempted returns the result for a queue that was left unchanged, because the operation on its set had ended.
func NotAttempted(queue string) QueueResult {
	return QueueResult{Queue: queue, Progress: Progress{Error: &Error{Code: CodeRefused, Message: "not attempted after an earlier error"}}}
}

// PurgeQueues purges each queue of a set, whose names must be distinct and can have any number. It returns one result
// for each queue, in the order of set.Queues, and the error that has ended the operation early. If the node refuses the
// first request, there are no results. It passes the number of completed queues to report, which may be nil.
func (c *Client) PurgeQueues(ctx context.Context, set QueueSet, report func(done int)) ([]QueueResult, error) {
	return c.changeQueues(ctx, "/v1/queue-sets/purge", set, report)
}

// DeleteQueues is like [Client.PurgeQueues], but applies [DeleteWithMessages] to each queue.
func (c *Client) DeleteQueues(ctx context.Context, set QueueSet, report func(done int)) ([]QueueResult, error) {
	return c.changeQueues(ctx, "/v1/queue-sets/delete", set, report)
}

// changeQueues implements PurgeQueues and DeleteQueues with one request for every QueueSetMax queues.
func (c *Client) changeQueues(ctx context.Context, path string, set QueueSet, report func(done int)) (list []QueueResult, err error) {
	known := map[string]QueueResult{}
	var ended error
	add := func(r QueueResult) {
		known[r.Queue] = r
		if r.EndsSet() && ended == nil {
			ended = fmt.Errorf("node at %s: %w", c.Address, r.Error)
		}
		if report != nil {
			report(len(known))
		}
	}
	for names := range slices.Chunk(set.Queues, QueueSetMax) {
		part := set
		part.Queues = names
		var mayHaveStarted bool
		mayHaveStarted, err = c.postQueueSet(ctx, path, part, add)
		if !mayHaveStarted && len(known) == 0 {
			return nil, err
		}
		for _, name := range names {
			if _, isKnown := known[name]; mayHaveStarted && !isKnown {
				doubt := &Error{Code: CodeInDoubt, Message: "the outcome is unknown, because the leader has not reported it"}
				known[name] = QueueResult{Queue: name, Progress: Progress{Error: doubt}}
			}
		}
		err = cmp.Or(err, ended)
		if err != nil {
			break
		}
	}

	for _, name := range set.Queues {
		r, isKnown := known[name]
		if !isKnown {
			r = NotAttempted(name)
		}
		list = append(list, r)
	}
	return list, err
}

// postQueueSet sends one request, and passes the result for each queue to add. mayHaveStarted is false if the node has
// refused the request.
func (c *Client) postQueueSet(ctx context.Context, path string, set QueueSet, add func(QueueResult)) (mayHaveStarted bool, err error) {
	set.Queues = slices.Clone(set.Queues)
	for i, name := range set.Queues {
		set.Queues[i] = destination.FormatQueue(name)
	}
	set.Pattern = destination.FormatQueue(set.Pattern)
	resp, err := c.sendJSON(ctx, http.MethodPost, path, nil, set)
	if err != nil {
		_, noResponse := errors.AsType[*UnreachableError](err)
		return noResponse, err
	}
	defer resp.Body.Close()
	decoder := json.NewDecoder(io.LimitReader(resp.Body, maxResponseSize))
	for range set.Queues {
		var r QueueResult
		if err := decoder.Decode(&r); err != nil {
			err = fmt.Errorf("node at %s did not finish the operation: %w", c.Address, textfmt.PlainError(err))
			return true, WithCode(CodeInDoubt, err)
		}
		add(r)
	}
	return true, nil
}

// A QueueEditor has the operations that [DeleteWithMessages] needs. Its errors have codes; see [CodeOf].
type QueueEditor interface {
	Purge(ctx context.Context, queue string, report func(Progress)) (Progress, error)
	RemoveSchedules(ctx context.Context, filter ScheduleFilter) (int, error)
	DeleteQueue(ctx context.Context, queue string) error
}

// DeleteWithMessages deletes a queue, its messages, and the scheduled messages that have no other destination. It first
// runs the checks with preview, which must change nothing, so a queue in use keeps its messages. If editor is nil, it only
// counts what it would delete. The result has the completed steps, also after an error. report may be nil.
func DeleteWithMessages(ctx context.Context, preview, editor QueueEditor, queue string, report func(Progress)) (QueueResult, error) {
	r := QueueResult{Queue: queue}
	refusal := preview.DeleteQueue(ctx, queue)
	exists := CodeOf(refusal) != CodeNoQueue
	if refusal != nil && exists {
		return r, refusal
	}
	schedules := ScheduleFilter{Queue: queue}
	scheduled, err := preview.RemoveSchedules(ctx, schedules)
	if !exists && scheduled == 0 { // a queue that has only scheduled messages does not exist yet
		return r, refusal
	}
	if err != nil {
		return r, err
	}

	if editor == nil {
		r.SchedulesDeleted = scheduled
		if exists {
			r.Progress, err = preview.Purge(ctx, queue, report)
		}
		return r, err
	}
	if scheduled > 0 { // delete the schedules first, so that they cannot refill the queue
		r.SchedulesDeleted, err = editor.RemoveSchedules(ctx, schedules)
	}
	if err != nil || !exists {
		return r, err
	}
	r.Progress, err = editor.Purge(ctx, queue, report)
	if err != nil {
		return r, err
	}
	err = editor.DeleteQueue(ctx, queue)
	r.Deleted = err == nil
	return r, err
}
