package admin

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"baton/node/adminapi"
	"baton/node/broker/destination"
	"baton/store/record"
)

// Operator performs the operations on queues, messages and clients. A queue is given by its name,
// which is already parsed. Package adminapi defines the format of message references.
type Operator interface {
	// AwaitIndex returns when the index has every confirmed message.
	AwaitIndex() error
	// Browse returns one page of a queue. The options are already validated and have their defaults
	// applied.
	Browse(ctx context.Context, queue string, o adminapi.Browse) (adminapi.Page, error)
	// Publish stores a message and returns its ID after the commit.
	Publish(ctx context.Context, queue string, m adminapi.Publish) (id string, err error)
	// Purge and Move call the progress callback on the caller's goroutine. They return the final
	// progress even after an error. Purge removes all messages if the selection is nil.
	Purge(ctx context.Context, queue string, s *adminapi.Selection, report func(adminapi.Progress)) (adminapi.Progress, error)
	Move(ctx context.Context, queue string, m adminapi.Move, report func(adminapi.Progress)) (adminapi.Progress, error)
	// Export calls write for each selected message, on the caller's goroutine. It stops at an error from write.
	Export(ctx context.Context, queue string, s *adminapi.Selection, write func(adminapi.ExportEntry) error) (adminapi.Progress, error)
	// DeleteQueue returns after the deletion is committed.
	DeleteQueue(ctx context.Context, queue string) error
	PauseQueue(ctx context.Context, queue string, paused bool) error
	QueuePolicy(queue string) (adminapi.QueuePolicy, error)
	// Connections returns the consumers of a queue, or all clients if queue is empty, sorted by ID.
	Connections(queue string) ([]adminapi.Connection, error)
	ConnectionChanges(after uint64) (adminapi.ConnectionChanges, error)
	Disconnect(id uint64, keepOut time.Duration) error
	Blocks() ([]adminapi.Block, error)
	// Unblock lifts a block, and returns it.
	Unblock(id uint64) (adminapi.Block, error)
	Subscriptions() ([]adminapi.Subscription, error)
	// Unsubscribe implements [adminapi.Client.Unsubscribe].
	Unsubscribe(ctx context.Context, clientID, name string, generation uint64) error
	// Skip makes all nodes ignore a batch. It returns after the leader has skipped the batch.
	Skip(ctx context.Context, s adminapi.Skip) error
	// Schedules returns one page of scheduled messages. The options are already validated and have
	// their defaults applied.
	Schedules(l adminapi.ListSchedules) (adminapi.SchedulePage, error)
	// Backup returns a snapshot of the whole store. The caller must call its Release function.
	Backup(ctx context.Context) (Backup, error)
	// Transactions returns the prepared XA transactions, oldest first.
	Transactions() ([]adminapi.Transaction, error)
	// ResolveTransaction commits or rolls back a prepared transaction, and waits for the result.
	ResolveTransaction(ctx context.Context, id string, commit bool) error
	// RemoveSchedules deletes scheduled messages and returns their number. The filter is already
	// validated.
	RemoveSchedules(ctx context.Context, p adminapi.ScheduleFilter) (removed int, err error)
	// RemoveScheduleSet deletes the scheduled messages that have one of the IDs. It returns their number for each
	// ID that had any, also after an error.
	RemoveScheduleSet(ctx context.Context, ids []string) (removed map[string]int, err error)
	// Preview returns an Operator whose Purge, Move, DeleteQueue, Unsubscribe, ResolveTransaction and
	// RemoveSchedules run their checks and change nothing.
	Preview() Operator
}

// operatorFor returns the operator for a request that accepts the parameter dry_run.
func (s *Server) operatorFor(w http.ResponseWriter, r *http.Request) Operator {
	if !isDryRun(r) {
		return s.cfg.Operator
	}
	skipAudit(w)
	return s.cfg.Operator.Preview()
}

func isDryRun(r *http.Request) bool { return r.URL.Query().Get("dry_run") == "true" }

// logRemovalStart logs the start of a purge or move, unless the request is a dry run. The request's audit entry
// follows when the operation ends, with the same action and remote address. more holds additional key-value pairs.
func (s *Server) logRemovalStart(r *http.Request, action, queue string, selection *adminapi.Selection, more ...any) {
	if isDryRun(r) {
		return
	}
	args := []any{"action", action, "user", callerOf(r).name, "remote", r.RemoteAddr, "queue", queue}
	if selection != nil { // a node that is killed during the operation writes no audit entry
		args = append(args, "details", truncateText(selection.String(), textMax))
	}
	s.cfg.Logger.Info("queue operation started", append(args, more...)...)
}

// StatusError is an error with an HTTP status and an API error code.
type StatusError struct {
	Status int    // HTTP status code
	Code   string // value of adminapi.Error.Code
	Err    error
}

func (r *StatusError) Error() string { return r.Err.Error() }
func (r *StatusError) Unwrap() error { return r.Err }

// ErrNotLeader means that a leader-only operation was sent to another node.
var ErrNotLeader = errors.New("this node is not the leader")

// NotLeader returns a [StatusError] that wraps [ErrNotLeader]. It names the leader, unless that is
// empty.
func NotLeader(leader string) error {
	err := ErrNotLeader
	if leader != "" {
		err = fmt.Errorf("%w; send the request to the leader, %s", ErrNotLeader, leader)
	}
	return &StatusError{http.StatusConflict, adminapi.CodeNotLeader, err}
}

// NotServing returns the [StatusError] of a leader whose broker is not open. It has the code of [NotLeader],
// because the caller must also find the leader again and retry.
func NotServing() error {
	return &StatusError{http.StatusConflict, adminapi.CodeNotLeader, errors.New("the leader does not serve clients: see baton status")}
}

// toStatusError returns the [StatusError] in err's chain, or wraps err as an internal server error.
func toStatusError(err error) *StatusError {
	if r, ok := errors.AsType[*StatusError](err); ok {
		return r
	}
	return &StatusError{http.StatusInternalServerError, adminapi.CodeFailed, err}
}

// toAPIError returns the form of an error in a stream of results.
func toAPIError(err error) *adminapi.Error {
	return &adminapi.Error{Code: toStatusError(err).Code, Message: err.Error()}
}

func writeStatusError(w http.ResponseWriter, err error) {
	r := toStatusError(err)
	writeError(w, r.Status, r.Code, r.Error())
}

func badRequest(w http.ResponseWriter, format string, args ...any) {
	writeError(w, http.StatusBadRequest, adminapi.CodeBadRequest, fmt.Sprintf(format, args...))
}

func pathName(r *http.Request, segment string) string {
	return adminapi.ParseName(r.PathValue(segment))
}

// queryInt parses an integer query parameter from 0 to the given maximum. It returns the default if
// the parameter is absent.
func queryInt(r *http.Request, name string, def, maximum int) (int, error) {
	text := r.URL.Query().Get(name)
	if text == "" {
		return def, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 0 || n > maximum {
		return 0, fmt.Errorf("invalid %s %q: expected a number from 0 to %d", name, text, maximum)
	}
	return n, nil
}

// queryPage parses the query parameters for the page size and the body size limit. Only a page of one
// message may request the whole body. The error describes each invalid parameter.
func queryPage(r *http.Request, defaultBody int) (limit, body int, err error) {
	limit, limitErr := queryInt(r, "limit", adminapi.BrowseLimit, adminapi.BrowseLimitMax)
	if limitErr == nil && limit == 0 {
		limitErr = errors.New("the parameter limit must be at least 1")
	}
	wantsWholeBody := r.URL.Query().Get("body") == strconv.Itoa(adminapi.BrowseWholeBody)
	if limit == 1 && wantsWholeBody {
		return limit, adminapi.BrowseWholeBody, limitErr
	}
	body, bodyErr := queryInt(r, "body", defaultBody, adminapi.BrowseBodyMax)
	return limit, body, errors.Join(limitErr, bodyErr)
}

func (s *Server) handleBrowse(w http.ResponseWriter, r *http.Request, queue string) {
	limit, body, err := queryPage(r, adminapi.BrowseBody)
	if err != nil {
		badRequest(w, "%v", err)
		return
	}
	query := r.URL.Query()
	request := adminapi.Browse{
		After:  query.Get("after"),
		Limit:  limit,
		Body:   body,
		Refs:   query.Get("refs"),
		Filter: adminapi.ParseFilter(query),
	}
	if !checkSelection(w, request.Selection()) {
		return
	}
	page, err := s.cfg.Operator.Browse(r.Context(), queue, request)
	writeResult(w, page, err)
}

// decodeBody parses a JSON request body up to the given size in bytes. On failure, it writes the
// error response and returns false. Only the fields in mayBeEmpty can be blank strings, and no field can be null.
func decodeBody(w http.ResponseWriter, r *http.Request, maximum int64, into any, mayBeEmpty ...string) bool {
	body, err := io.ReadAll(limitBody(w, r, maximum))
	if err == nil {
		err = decodeStrictJSON(body, into)
	}
	if err == nil {
		err = checkEmptyFields(body, mayBeEmpty)
	}
	if err != nil {
		writeBodyError(w, err)
	}
	return err == nil
}

// writeBodyError writes the response for an error from reading or decoding the result of limitBody.
func writeBodyError(w http.ResponseWriter, err error) {
	var large *http.MaxBytesError
	switch {
	case errors.As(err, &large):
		text := fmt.Sprintf("the request body exceeds the limit of %d bytes", large.Limit)
		writeError(w, http.StatusRequestEntityTooLarge, adminapi.CodeTooLarge, text)
	case errors.Is(err, errTooManyHeaders):
		writeError(w, http.StatusRequestEntityTooLarge, adminapi.CodeTooLarge, errTooManyHeaders.Error())
	case errors.Is(err, errBufferMemory):
		writeBusy(w, err)
	default:
		badRequest(w, "invalid request body: %s", describeJSONError(err))
	}
}

// handlePublish stores the message in the request body in a queue, and responds with its ID. The
// deduplication ID is scoped to the user and the queue.
func (s *Server) handlePublish(w http.ResponseWriter, r *http.Request, queue string) {
	var request publishRequest
	if !decodeBody(w, r, adminapi.PublishMax, &request, "body", "body_base64") {
		return
	}
	m, err := request.message()
	if err != nil {
		badRequest(w, "%v", err)
		return
	}
	user := ""
	if u := callerOf(r).user; u != nil {
		user = u.Name
	}
	to := destination.Destination{Kind: destination.Queue, Name: queue}
	m.DedupID = record.ScopeDedupID(m.DedupID, user, to.String())
	id, err := s.cfg.Operator.Publish(r.Context(), queue, m)
	if err == nil {
		auditCount(w, 1)
	}
	writeResult(w, struct {
		ID string `json:"id"`
	}{id}, err)
}

// hasBody reports whether a request has a body of at least one byte, even if its length is unknown.
// It replaces r.Body with a buffered reader. A read error counts as a body, so that decodeBody reports it.
func hasBody(r *http.Request) bool {
	body := bufio.NewReader(r.Body)
	_, err := body.Peek(1)
	r.Body = io.NopCloser(body)
	return err != io.EOF
}

// decodeSelection returns the selection in the body of a request, and records it for the audit log. A request without
// a body selects all messages. On failure, it writes the error response and returns false.
func decodeSelection(w http.ResponseWriter, r *http.Request) (selection *adminapi.Selection, ok bool) {
	if !hasBody(r) {
		return nil, true
	}
	selection = &adminapi.Selection{}
	if !decodeBody(w, r, adminapi.MoveMax, selection) {
		return nil, false
	}
	auditDetail(w, describeSelection(selection))
	return selection, checkSelection(w, selection)
}

// checkSelection reports whether a selection is valid. If not, it writes the error response.
func checkSelection(w http.ResponseWriter, selection *adminapi.Selection) bool {
	err := selection.Check()
	if err != nil {
		badRequest(w, "%v", err)
	}
	return err == nil
}

// describeSelection returns the end of the details in an audit entry. A support bundle redacts details that contain "=".
func describeSelection(selection *adminapi.Selection) string {
	if selection == nil {
		return ""
	}
	return " " + selection.String()
}

// handlePurge removes the messages that the request body selects.
func (s *Server) handlePurge(w http.ResponseWriter, r *http.Request, queue string) {
	selection, ok := decodeSelection(w, r)
	if !ok {
		return
	}
	s.logRemovalStart(r, "purge", queue, selection)
	s.streamProgress(w, func(report func(adminapi.Progress)) (adminapi.Progress, error) {
		return s.operatorFor(w, r).Purge(r.Context(), queue, selection, report)
	})
}

func (s *Server) handleMove(w http.ResponseWriter, r *http.Request, queue string) {
	var m adminapi.Move
	if !decodeBody(w, r, adminapi.MoveMax, &m) {
		return
	}
	hasSelection := adminapi.NewSelection(m.Refs, m.Filter) != nil
	if m.All == hasSelection {
		badRequest(w, "set exactly one of the fields refs and all, or set a filter instead of all")
		return
	}
	auditDetail(w, " to "+cmp.Or(m.To, "their original queues")+describeSelection(m.Selection()))
	if !checkSelection(w, m.Selection()) {
		return
	}
	if m.To != "" {
		to, ok := parseQueue(w, "to", m.To)
		if !ok || !s.checkBypass(w, r, to) {
			return
		}
		m.To = to
	}
	s.logRemovalStart(r, "move", queue, m.Selection(), "to", m.To)
	s.streamProgress(w, func(report func(adminapi.Progress)) (adminapi.Progress, error) {
		return s.operatorFor(w, r).Move(r.Context(), queue, m, report)
	})
}

// progressInterval is the shortest time between two progress reports for a queue.
const progressInterval = 200 * time.Millisecond

// streamProgress runs an operation and streams its progress as JSON lines, ending with the final
// result. An error after the first line is reported in the last line, because the HTTP status is
// already sent. The audit entry has no number of messages if the node refused the request.
func (s *Server) streamProgress(w http.ResponseWriter, operation func(report func(adminapi.Progress)) (adminapi.Progress, error)) {
	rc := http.NewResponseController(w)
	headerSent := false
	lastWrite := time.Now()
	write := func(p adminapi.Progress) {
		if !headerSent {
			w.Header().Set("Content-Type", "application/x-ndjson")
			headerSent = true
		}
		_ = json.NewEncoder(w).Encode(p) // a disconnected client cancels the request's context
		_ = rc.Flush()
	}
	p, err := operation(func(p adminapi.Progress) {
		if time.Since(lastWrite) >= progressInterval {
			lastWrite = time.Now()
			write(p)
		}
	})
	failedBeforeStart := err != nil && !headerSent && p.Done == 0
	if headerSent || !isRefusal(p, err) {
		auditCount(w, p.Done)
	}
	switch {
	case err == nil:
		p.Finished = true
	case failedBeforeStart:
		writeStatusError(w, err)
		return
	default:
		auditFailure(w, err.Error())
		p.Error = toAPIError(err)
	}
	auditFinish(w)
	write(p)
}

// isRefusal reports whether a purge or a move has failed before it could change anything.
func isRefusal(p adminapi.Progress, err error) bool {
	return err != nil && p.Done == 0 && toStatusError(err).Status < http.StatusInternalServerError
}

func (s *Server) handleDeleteQueue(w http.ResponseWriter, r *http.Request, queue string) {
	writeResult(w, struct{}{}, s.operatorFor(w, r).DeleteQueue(r.Context(), queue))
}

func (s *Server) pauseHandler(paused bool) http.HandlerFunc {
	return withQueue(func(w http.ResponseWriter, r *http.Request, queue string) {
		writeResult(w, struct{}{}, s.cfg.Operator.PauseQueue(r.Context(), queue, paused))
	})
}

// A Backup is a snapshot of the leader's store.
type Backup struct {
	Content io.WriterTo // writes the backup file
	Release func()      // allows the deletion of the log that Content reads
	Warning string      // one line that says why confirmed messages may be missing, or empty
}

// handleBackup streams a backup file. If that fails midway, it aborts the connection, so that the
// client sees an incomplete response.
func (s *Server) handleBackup(w http.ResponseWriter, r *http.Request) {
	out := &auditWriter{ResponseWriter: w}
	defer func() { s.auditRequest("backup", r, out) }()
	backup, err := s.cfg.Operator.Backup(r.Context())
	if err != nil {
		writeResult(out, nil, err)
		return
	}
	defer backup.Release()
	connOf(r).isDownload.Store(true)
	w.Header().Set("Content-Type", "application/octet-stream")
	if backup.Warning != "" {
		w.Header().Set(adminapi.HeaderWarning, backup.Warning)
	}
	_, err = backup.Content.WriteTo(w)
	if err != nil {
		auditFailure(out, err.Error())
		panic(http.ErrAbortHandler)
	}
}

func (s *Server) handleTransactions(w http.ResponseWriter, r *http.Request) {
	list, err := s.cfg.Operator.Transactions()
	writeList(w, r, list, err)
}

// resolution is how an operator ends a prepared transaction.
type resolution uint8

const (
	rollBackTransaction resolution = iota
	commitTransaction
)

func (s *Server) resolveHandler(outcome resolution) http.HandlerFunc {
	commit := outcome == commitTransaction
	return func(w http.ResponseWriter, r *http.Request) {
		writeResult(w, struct{}{}, s.operatorFor(w, r).ResolveTransaction(r.Context(), r.PathValue("id"), commit))
	}
}

func (s *Server) handleClients(w http.ResponseWriter, r *http.Request, queue string) {
	list, err := s.cfg.Operator.Connections(queue)
	writeList(w, r, list, err)
}

func (s *Server) handleClientChanges(w http.ResponseWriter, r *http.Request) {
	text := cmp.Or(r.URL.Query().Get("after"), "0")
	after, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		badRequest(w, "invalid after %q: expected the revision of an earlier response", text)
		return
	}
	changes, err := s.cfg.Operator.ConnectionChanges(after)
	writeResult(w, changes, err)
}

func (s *Server) handleDisconnect(w http.ResponseWriter, r *http.Request) {
	id, err := strconv.ParseUint(r.PathValue("id"), 10, 64)
	if err != nil {
		badRequest(w, "invalid connection ID %q: expected a number", r.PathValue("id"))
		return
	}
	keepOut, err := queryInt(r, "keep_out_ms", 0, int(adminapi.MaxBlockDuration/time.Millisecond))
	if err != nil {
		badRequest(w, "%v", err)
		return
	}
	writeResult(w, struct{}{}, s.cfg.Operator.Disconnect(id, time.Duration(keepOut)*time.Millisecond))
}

func (s *Server) handleBlocks(w http.ResponseWriter, r *http.Request) {
	list, err := s.cfg.Operator.Blocks()
	writeList(w, r, list, err)
}

func (s *Server) handleUnblock(w http.ResponseWriter, r *http.Request) {
	id, err := strconv.ParseUint(r.PathValue("id"), 10, 64)
	if err != nil {
		badRequest(w, "invalid block ID %q: expected a number", r.PathValue("id"))
		return
	}
	lifted, err := s.cfg.Operator.Unblock(id)
	if err == nil {
		auditDetail(w, " "+lifted.Scope().String())
	}
	writeResult(w, struct{}{}, err)
}

func (s *Server) handleUnsubscribe(w http.ResponseWriter, r *http.Request) {
	text := r.URL.Query().Get("generation")
	generation, err := strconv.ParseUint(text, 10, 64)
	if text != "" && (err != nil || generation == 0) {
		badRequest(w, "the parameter generation must be the number from the list of subscriptions")
		return
	}
	writeResult(w, struct{}{}, s.operatorFor(w, r).Unsubscribe(r.Context(), pathName(r, "client"), pathName(r, "name"), generation))
}

func (s *Server) handleSkip(w http.ResponseWriter, r *http.Request) {
	const maxBodyBytes = 1 << 10
	var skip adminapi.Skip
	if decodeBody(w, r, maxBodyBytes, &skip) {
		writeResult(w, struct{}{}, s.cfg.Operator.Skip(r.Context(), skip))
	}
}

// nonNil returns a copy of list that encodes as [] instead of null if it is empty.
func nonNil[T any](list []T) []T { return append([]T{}, list...) }

// writeResult writes the error if there is one, and otherwise the result as JSON.
func writeResult(w http.ResponseWriter, out any, err error) {
	if err != nil {
		writeStatusError(w, err)
		return
	}
	writeJSON(w, out)
}

func (s *Server) handleQueuePolicy(w http.ResponseWriter, _ *http.Request, queue string) {
	policy, err := s.cfg.Operator.QueuePolicy(queue)
	writeResult(w, policy, err)
}

func (s *Server) handleSubscriptions(w http.ResponseWriter, r *http.Request) {
	list, err := s.cfg.Operator.Subscriptions()
	writeList(w, r, list, err)
}
