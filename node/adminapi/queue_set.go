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

// QueueSetMax is the maximum number of queues in one request. That many names and bounds never exceed [MoveMax].
const QueueSetMax = 500

// A QueueSet is the request to purge or delete several queues.
type QueueSet struct {
	// Queues holds the names. A [Client] sends them in the notation of [destination.ParseQueue].
	Queues []string `json:"queues"`
	// Pattern is the wildcard by which the caller has found the queues, for the audit log. It must match all of them.
	Pattern string `json:"pattern,omitempty"`
	// Refs restricts a purge to the listed messages. It requires exactly one queue.
	Refs []string `json:"refs,omitzero"`
	// Filter restricts a purge to the matching messages. It must be zero for a deletion.
	Filter
	// Before is nil, or has one element for each of Queues. It excludes the messages that have arrived since a preview.
	Before []Bound `json:"before,omitzero"`
}

// A Bound holds the fields of a preview's [QueueResult] that tell the contents of the queue from later arrivals.
type Bound struct {
	End []string `json:"end"`
	// SchedulesDeleted is the largest number of scheduled messages with which a deletion proceeds. A queue with
	// scheduled messages must also have received no message since End.
	SchedulesDeleted int `json:"schedules_deleted,omitempty"`
}

// PreferProgress is the value of the header Prefer with which a request for a [QueueSet] asks for running lines.
const PreferProgress = "progress"

// A QueueLine is one line in the response to a request for a [QueueSet].
type QueueLine struct {
	QueueResult
	Running bool `json:"running,omitempty"` // the line reports progress, and the result for its queue follows
}

// SetProgress reports on a running operation on a set.
type SetProgress struct {
	Items    int    // number of completed queues or other items
	Messages uint64 // number of handled messages
	Total    uint64 // sum of [Progress.Total] for the queues that have started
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
// It has the code CodeRefused, and follows the error that has ended the set.
func NotAttempted(queue string) QueueResult {
	return QueueResult{Queue: queue, Progress: Progress{Error: &Error{Code: CodeRefused, Message: "not attempted after an earlier error"}}}
}

// PurgeQueues purges each queue of a set, whose names must be distinct and can have any number. It returns one result
// for each queue, in the order of set.Queues, and the error that has ended the operation early. If the node refuses the
// first request, there are no results. It passes its progress to report, which may be nil.
func (c *Client) PurgeQueues(ctx context.Context, set QueueSet, report func(SetProgress)) ([]QueueResult, error) {
	return c.changeQueues(ctx, "/v1/queue-sets/purge", set, report)
}

// DeleteQueues is like [Client.PurgeQueues], but also deletes each queue, and the scheduled messages that have no other
// destination. It leaves a queue with consumers unchanged.
func (c *Client) DeleteQueues(ctx context.Context, set QueueSet, report func(SetProgress)) ([]QueueResult, error) {
	return c.changeQueues(ctx, "/v1/queue-sets/delete", set, report)
}

// changeQueues implements PurgeQueues and DeleteQueues with one request for every QueueSetMax queues.
func (c *Client) changeQueues(ctx context.Context, path string, set QueueSet, report func(SetProgress)) (list []QueueResult, err error) {
	known := map[string]QueueLine{}
	var progress SetProgress
	var ended error
	add := func(line QueueLine) {
		previous := known[line.Queue]
		known[line.Queue] = line
		progress.Messages += line.Done - previous.Done
		progress.Total += line.Total - previous.Total
		if !line.Running {
			progress.Items++
		}
		if line.EndsSet() && ended == nil {
			ended = fmt.Errorf("node at %s: %w", c.Address, line.Error)
		}
		if report != nil {
			report(progress)
		}
	}
	for start := 0; start < len(set.Queues); start += QueueSetMax {
		end := min(start+QueueSetMax, len(set.Queues))
		part := set
		part.Queues = set.Queues[start:end]
		if set.Before != nil {
			part.Before = set.Before[start:end]
		}
		var mayHaveStarted bool
		mayHaveStarted, err = c.postQueueSet(ctx, path, part, add)
		if !mayHaveStarted && len(known) == 0 {
			return nil, err
		}
		for _, name := range part.Queues {
			if line, isKnown := known[name]; mayHaveStarted && (!isKnown || line.Running) {
				line.Queue = name
				line.Error = &Error{Code: CodeInDoubt, Message: "the outcome is unknown, because the leader has not reported it"}
				known[name] = line
			}
		}
		err = cmp.Or(err, ended)
		if err != nil {
			break
		}
	}

	for _, name := range set.Queues {
		line, isKnown := known[name]
		if !isKnown {
			line.QueueResult = NotAttempted(name)
		}
		list = append(list, line.QueueResult)
	}
	return list, err
}

// postQueueSet sends one request, and passes each line of the response to add. mayHaveStarted is false if the node has
// refused the request.
func (c *Client) postQueueSet(ctx context.Context, path string, set QueueSet, add func(QueueLine)) (mayHaveStarted bool, err error) {
	set.Queues = slices.Clone(set.Queues)
	for i, name := range set.Queues {
		set.Queues[i] = destination.FormatQueue(name)
	}
	set.Pattern = destination.FormatQueue(set.Pattern)
	client := *c
	client.prefer = PreferProgress // unlike a parameter, a header is ignored by a node that does not know it
	resp, err := client.sendJSON(ctx, http.MethodPost, path, nil, set)
	if err != nil {
		_, noResponse := errors.AsType[*UnreachableError](err)
		return noResponse, err
	}
	defer resp.Body.Close()
	decoder := json.NewDecoder(io.LimitReader(resp.Body, maxResponseSize))
	for rest := len(set.Queues); rest > 0; {
		var line QueueLine
		if err := decoder.Decode(&line); err != nil {
			err = fmt.Errorf("node at %s did not finish the operation: %w", c.Address, textfmt.PlainError(err))
			return true, WithCode(CodeInDoubt, err)
		}
		add(line)
		if !line.Running {
			rest--
		}
	}
	return true, nil
}
