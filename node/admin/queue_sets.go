package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"

	"baton/node/adminapi"
	"baton/node/broker/destination"
	"baton/node/broker/selector"
	"baton/node/internal/panics"
)

// setWorkers is the number of queues that one request changes at a time, so that their batches share a flush.
const setWorkers = 32

// auditedNamesMax is the size in bytes of the names that an audit entry has as examples.
const auditedNamesMax = 60

func (s *Server) handlePurgeQueues(w http.ResponseWriter, r *http.Request) {
	set, ok := decodeQueueSet(w, r)
	if !ok {
		return
	}
	selection := adminapi.NewSelection(nil, set.Filter)
	workers := setWorkers
	if selection != nil {
		workers = 1 // a search uses a whole core
	}
	s.serveQueueSet(w, r, set.Queues, workers, func(e queueEditor, queue string) (result adminapi.QueueResult, err error) {
		result.Progress, err = e.purgeSelection(r.Context(), queue, selection)
		return result, err
	})
}

func (s *Server) handleDeleteQueues(w http.ResponseWriter, r *http.Request) {
	set, ok := decodeQueueSet(w, r)
	if !ok {
		return
	}
	if set.Filter != (adminapi.Filter{}) {
		badRequest(w, "a deletion takes no filter: to remove only some messages, purge the queues")
		return
	}
	s.serveQueueSet(w, r, set.Queues, setWorkers, func(e queueEditor, queue string) (adminapi.QueueResult, error) {
		preview := queueEditor{operator: s.cfg.Operator.Preview()}
		if isDryRun(r) {
			return adminapi.DeleteWithMessages(r.Context(), preview, nil, queue, nil)
		}
		return adminapi.DeleteWithMessages(r.Context(), preview, e, queue, nil)
	})
}

// decodeQueueSet returns the set in the body of a request with parsed names, and records it for the audit log. On failure,
// it writes the error response and returns false.
func decodeQueueSet(w http.ResponseWriter, r *http.Request) (set adminapi.QueueSet, ok bool) {
	if !decodeBody(w, r, adminapi.MoveMax, &set) {
		return set, false
	}
	selection := adminapi.NewSelection(nil, set.Filter)
	names := strings.Join(set.Queues, ",")
	pattern := ""
	if set.Pattern != "" {
		pattern = "pattern=" + set.Pattern
		names = truncateText(names, auditedNamesMax)
	}
	auditDetail(w, pattern+describeSelection(selection)+" queues="+names)
	if !checkSelection(w, selection) {
		return set, false
	}
	if err := parseQueueSet(&set); err != nil {
		badRequest(w, "%v", err)
		return set, false
	}
	return set, true
}

// parseQueueSet replaces the entries of set.Queues with their names. It also checks the pattern and the selector.
func parseQueueSet(set *adminapi.QueueSet) (err error) {
	if len(set.Queues) == 0 || len(set.Queues) > adminapi.QueueSetMax {
		return fmt.Errorf("the field queues must list 1 to %d queues", adminapi.QueueSetMax)
	}
	pattern := ">"
	if set.Pattern != "" {
		pattern, err = destination.ParseQueue(set.Pattern)
		if err != nil {
			return fmt.Errorf("pattern %.200q: %w", set.Pattern, err)
		}
	}
	seen := map[string]bool{}
	for i, text := range set.Queues {
		name, err := destination.ParseQueue(text)
		switch {
		case err != nil:
			return fmt.Errorf("queue %.200q: %w", text, err)
		case seen[name]:
			return fmt.Errorf("queue %.200q is listed twice", text)
		case !destination.Matches(pattern, name):
			return fmt.Errorf("queue %.200q does not match the pattern", text)
		}
		seen[name] = true
		set.Queues[i] = name
	}
	if set.Selector == "" {
		return nil
	}
	compiled, err := panics.Parse(selector.ParseConverting, set.Selector)
	if err != nil {
		return err
	}
	return compiled.CheckQuotes()
}

// serveQueueSet applies change to the queues, and streams one result for each as JSON lines, in any order. The request
// gets one audit entry, so that a large set does not displace all other entries. The node's log names each queue.
func (s *Server) serveQueueSet(
	w http.ResponseWriter, r *http.Request, queues []string, workers int, change func(queueEditor, string) (adminapi.QueueResult, error),
) {
	operator := s.operatorFor(w, r)
	results := make(chan adminapi.QueueResult, len(queues))
	var started atomic.Int64
	var ended atomic.Bool
	var wg sync.WaitGroup
	defer wg.Wait()
	for range min(workers, len(queues)) {
		wg.Go(func() {
			for part := int(started.Add(1)); part <= len(queues); part = int(started.Add(1)) {
				queue := queues[part-1]
				if ended.Load() || r.Context().Err() != nil {
					results <- adminapi.NotAttempted(queue)
					continue
				}
				editor := queueEditor{operator: operator}
				if !isDryRun(r) {
					editor.log = &partLog{server: s, request: r, part: part}
				}
				result, err := change(editor, queue)
				result.Queue = queue
				if err != nil {
					result.Error = toAPIError(err)
				}
				results <- result
				if result.EndsSet() {
					ended.Store(true)
				}
			}
		})
	}
	writeQueueResults(w, results, len(queues))
}

// writeQueueResults writes n results as JSON lines, and records their sum for the audit log.
func writeQueueResults(w http.ResponseWriter, results <-chan adminapi.QueueResult, n int) {
	w.Header().Set("Content-Type", "application/x-ndjson")
	encoder := json.NewEncoder(w)
	var messages uint64
	var failed []string
	for i := range n {
		result := <-results
		messages += result.Done
		if result.Error != nil {
			failed = append(failed, destination.FormatQueue(result.Queue))
		}
		if i == n-1 {
			auditQueueResults(w, n, messages, failed)
		}
		_ = encoder.Encode(result) // a disconnected client cancels the request's context
		if len(results) == 0 {
			_ = http.NewResponseController(w).Flush()
		}
	}
}

// auditQueueResults adds the audit entry for a set of n queues.
func auditQueueResults(w http.ResponseWriter, n int, messages uint64, failed []string) {
	auditCount(w, messages)
	if failed != nil {
		names := truncateText(strings.Join(failed, ","), auditedNamesMax)
		auditFailure(w, fmt.Sprintf("failed for %d of %d queues: %s", len(failed), n, names))
	}
	auditFinish(w)
}

// A queueEditor implements [adminapi.QueueEditor] for one queue of a set.
type queueEditor struct {
	operator Operator
	log      *partLog // nil in a preview
}

func (e queueEditor) Purge(ctx context.Context, queue string, _ func(adminapi.Progress)) (adminapi.Progress, error) {
	return e.purgeSelection(ctx, queue, nil)
}

func (e queueEditor) purgeSelection(ctx context.Context, queue string, selection *adminapi.Selection) (adminapi.Progress, error) {
	if e.log != nil {
		e.log.server.logRemovalStart(e.log.request, "purge", queue, selection, "part", e.log.part)
	}
	p, err := e.operator.Purge(ctx, queue, selection, func(adminapi.Progress) {})
	messages := &p.Done
	if isRefusal(p, err) {
		messages = nil
	}
	return p, e.log.record("purge", queue, messages, err)
}

func (e queueEditor) RemoveSchedules(ctx context.Context, filter adminapi.ScheduleFilter) (int, error) {
	n, err := e.operator.RemoveSchedules(ctx, filter)
	return n, e.log.record("unschedule", filter.Queue, new(uint64(n)), err)
}

func (e queueEditor) DeleteQueue(ctx context.Context, queue string) error {
	return e.log.record("delete queue", queue, nil, e.operator.DeleteQueue(ctx, queue))
}

// A partLog writes the changes to one queue of a set to the node's log.
type partLog struct {
	server  *Server
	request *http.Request
	part    int // number of the queue in the request, starting at 1
}

// record logs the outcome of a change, unless l is nil. It returns err with its code.
func (l *partLog) record(action, queue string, messages *uint64, err error) error {
	outcome := &auditWriter{detail: queue, messages: messages}
	if err != nil {
		outcome.failure = err.Error()
		err = adminapi.WithCode(toStatusError(err).Code, err)
	}
	if l != nil {
		l.server.cfg.Audit.LogOnly(newAuditEntry(action, l.request, outcome), "part", l.part)
	}
	return err
}
