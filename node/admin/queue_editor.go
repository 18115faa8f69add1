package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"baton/node/adminapi"
)

// A queueEditor purges or deletes one queue of a set.
type queueEditor struct {
	operator Operator
	queue    string
	bound    *adminapi.Bound // nil includes all messages that are present at the start
	report   func(adminapi.Progress)
	log      *partLog // nil in a dry run
}

// purge removes the selected messages within the bound. A nil selection selects all messages.
func (e queueEditor) purge(ctx context.Context, selection *adminapi.Selection) (adminapi.Progress, error) {
	if e.bound != nil {
		selection = selection.WithBefore(e.bound.End)
	}
	if e.log != nil {
		e.log.server.logRemovalStart(e.log.request, "purge", e.queue, selection, "part", e.log.part)
	}
	p, err := e.operator.Purge(ctx, e.queue, selection, e.report)
	messages := &p.Done
	if isRefusal(p, err) {
		messages = nil
	}
	e.log.record("purge", e.queue, messages, err)
	return p, err
}

var errNewSchedules = &StatusError{
	http.StatusConflict, adminapi.CodeInUse, errors.New("the queue has new messages or new scheduled messages, so nothing was deleted; " +
		"repeat the deletion to include them, or first run baton schedule delete --queue"),
}

// checkSchedules returns errNewSchedules unless the queue's scheduled messages are those of the bound. Their number
// proves that only if none has fired since, so it also refuses a queue that has received a message.
func (e queueEditor) checkSchedules(ctx context.Context, preview Operator, scheduled int, exists bool) (err error) {
	if e.bound == nil || scheduled == 0 {
		return nil
	}
	now := adminapi.Progress{End: adminapi.EmptyEnd()}
	if exists {
		now, err = preview.Purge(ctx, e.queue, nil, func(adminapi.Progress) {})
	}
	if err == nil && (scheduled > e.bound.SchedulesDeleted || !slices.Equal(now.End, e.bound.End)) {
		return errNewSchedules
	}
	return err
}

// deleteWithMessages deletes the queue, its messages, and the scheduled messages that have no other destination. It first
// runs the checks with preview, so a queue in use keeps its messages. The result has the completed steps, also after an error.
func (e queueEditor) deleteWithMessages(ctx context.Context, preview Operator) (r adminapi.QueueResult, err error) {
	refusal := preview.DeleteQueue(ctx, e.queue)
	exists := refusal == nil
	if !exists && toStatusError(refusal).Code != adminapi.CodeNoQueue {
		return r, refusal
	}
	schedules := adminapi.ScheduleFilter{Queue: e.queue}
	scheduled, err := preview.RemoveSchedules(ctx, schedules)
	switch {
	case !exists && scheduled == 0: // a queue that has only scheduled messages does not exist yet
		return r, refusal
	case err != nil:
		return r, err
	}
	if err := e.checkSchedules(ctx, preview, scheduled, exists); err != nil {
		return r, err
	}

	if e.log == nil {
		r.SchedulesDeleted, r.End = scheduled, adminapi.EmptyEnd()
		if exists {
			r.Progress, err = e.purge(ctx, nil)
		}
		return r, err
	}
	if scheduled > 0 { // delete the schedules first, so that they cannot refill the queue
		r.SchedulesDeleted, err = e.operator.RemoveSchedules(ctx, schedules)
		e.log.record("unschedule", e.queue, new(uint64(r.SchedulesDeleted)), err)
	}
	if err != nil || !exists {
		return r, err
	}
	r.Progress, err = e.purge(ctx, nil)
	if err != nil {
		return r, err
	}
	err = e.operator.DeleteQueue(ctx, e.queue)
	e.log.record("delete queue", e.queue, nil, err)
	r.Deleted = err == nil
	if err != nil && e.bound != nil && toStatusError(err).Code == adminapi.CodeInUse {
		err = fmt.Errorf("the queue has new messages or consumers, which were kept: %w", err)
	}
	return r, err
}

// A partLog writes the changes to one item of a set to the node's log.
type partLog struct {
	server  *Server
	request *http.Request
	part    int // number of the item in the request, starting at 1
}

// record logs the outcome of a change, unless l is nil.
func (l *partLog) record(action, item string, messages *uint64, err error) {
	outcome := &auditWriter{detail: item, messages: messages}
	if err != nil {
		outcome.failure = err.Error()
	}
	if l != nil {
		l.server.cfg.Audit.LogOnly(newAuditEntry(action, l.request, outcome), "part", l.part)
	}
}
