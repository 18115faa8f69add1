package adminapi

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"baton/node/pkg/textfmt"
	"baton/zkclient/resolver"
)

// Client calls the admin API of one node. It does not need to be closed.
type Client struct {
	Address string       // admin address as host:port
	HTTP    *http.Client // from NewHTTPClient; nil means anonymous and without TLS
	// Force disables the node's refusal of operations after which the cluster would lose quorum.
	Force bool
	// ClockOffset is the node's clock minus the local clock, or 0 if it is unknown. Only Now uses it.
	ClockOffset time.Duration

	dryRun bool   // see Preview
	prefer string // value of the header Prefer, or ""
}

// Now estimates the time on the node's clock, to which the timestamps in its responses refer. The estimate can be
// behind by the duration of a request.
func (c *Client) Now() time.Time { return time.Now().Add(c.ClockOffset) }

// Preview returns a client whose requests have the parameter dry_run. The leader then runs the checks of a
// purge, a move, a deletion or the resolution of a transaction, and changes nothing. It refuses a request that
// does not support the parameter.
func (c *Client) Preview() *Client {
	preview := *c
	preview.dryRun = true
	return &preview
}

// maxResponseSize is the maximum size of a JSON response, in bytes.
const maxResponseSize = 64 << 20

// maxErrorSize is the number of bytes of an error response that the client reads.
const maxErrorSize = 64 << 10

// maxLineSize is the maximum size of one line in a stream of events or progress reports, in bytes.
const maxLineSize = 1 << 20

// Status returns the node's status. It returns [ErrIncompatible] as [ParseStatus] does.
func (c *Client) Status(ctx context.Context) (Status, error) {
	var data json.RawMessage
	if err := c.callJSON(ctx, http.MethodGet, "/v1/status", nil, &data); err != nil {
		return Status{}, err
	}
	s, err := ParseStatus(data)
	if err != nil {
		return s, fmt.Errorf("node at %s: %w", c.Address, err)
	}
	return s, nil
}

// RecordTimes returns when the node wrote, flushed, committed and applied the record that starts at
// position.
func (c *Client) RecordTimes(ctx context.Context, position uint64) (RecordTimes, error) {
	var p RecordTimes
	err := c.callJSON(ctx, http.MethodGet, "/v1/record-times", url.Values{"position": {strconv.FormatUint(position, 10)}}, &p)
	return p, err
}

// Claim tells the node that another process wants to join with its ID, and passes the admin address
// of that process. The node reports this as an event.
func (c *Client) Claim(ctx context.Context, by string) error {
	return c.callJSON(ctx, http.MethodPost, "/v1/identity/claims", url.Values{"by": {by}}, nil)
}

// Identity returns the node's identity. It requires no role.
func (c *Client) Identity(ctx context.Context) (id Identity, err error) {
	err = c.callJSON(ctx, http.MethodGet, "/v1/identity", nil, &id)
	return id, err
}

// Queues returns all queues, sorted by name.
func (c *Client) Queues(ctx context.Context) ([]Queue, error) {
	var q []Queue
	err := c.callJSON(ctx, http.MethodGet, "/v1/queues", nil, &q)
	return q, err
}

// CurrentQueues is like [Client.Queues], but waits until the result includes every message that the leader has confirmed.
// It fails on a follower.
func (c *Client) CurrentQueues(ctx context.Context) ([]Queue, error) {
	var q []Queue
	err := c.callJSON(ctx, http.MethodGet, "/v1/queues", url.Values{"current": {"true"}}, &q)
	return q, err
}

// Log returns the retained log lines that follow the given sequence number. If that number is
// beyond the last line, as it can be after a restart, Log returns all lines.
func (c *Client) Log(ctx context.Context, after uint64) ([]LogLine, error) {
	var l []LogLine
	err := c.callJSON(ctx, http.MethodGet, "/v1/log", url.Values{"after": {strconv.FormatUint(after, 10)}}, &l)
	return l, err
}

// Profile returns a profile of the Go runtime, such as "heap" or "goroutine", in the format of go tool pprof.
func (c *Client) Profile(ctx context.Context, name string) ([]byte, error) {
	return c.call(ctx, http.MethodGet, "/debug/pprof/"+url.PathEscape(name), nil)
}

// Transfer asks the leader to transfer leadership to the named node. If the name is empty, the
// leader chooses a follower.
func (c *Client) Transfer(ctx context.Context, to string) (StopResult, error) {
	q := url.Values{}
	setString(q, "to", to)
	return c.requestStop(ctx, "/v1/transfer", q)
}

// MarkRequested tells the cluster that an operator ended the leadership of an epoch by means that the
// nodes cannot see, such as a signal. The resulting election then does not count as a problem.
func (c *Client) MarkRequested(ctx context.Context, epoch uint64) error {
	return c.callJSON(ctx, http.MethodPost, "/v1/election/requested", url.Values{"epoch": {strconv.FormatUint(epoch, 10)}}, nil)
}

// MarkFaultsRequested tells one node that an operator caused its crashes and link breaks up to a time,
// by the node's clock. They then do not count as a problem.
func (c *Client) MarkFaultsRequested(ctx context.Context, until time.Time) error {
	query := url.Values{"until": {until.Format(time.RFC3339Nano)}}
	return c.callJSON(ctx, http.MethodPost, "/v1/faults/requested", query, nil)
}

// UnreachableError means that a request got no response.
type UnreachableError struct {
	Address string // admin address of the node
	Err     error
}

func (e *UnreachableError) Error() string {
	if errors.Is(e.Err, context.Canceled) {
		return fmt.Sprintf("the request to the node at %s was canceled", e.Address)
	}
	return fmt.Sprintf("cannot reach node at %s: %v", e.Address, textfmt.PlainError(e.Err))
}

// Unwrap returns the network error.
func (e *UnreachableError) Unwrap() error { return e.Err }

// ErrUnsupported means that the node does not have the requested route.
var ErrUnsupported = errors.New(
	"this operation is not supported; " +
		"check that the address is the admin port of a node, and that the node and this command have the same version")

// ErrRetryLater is the error that a [Client] returns for [CodeRetryLater].
var ErrRetryLater = errors.New("temporarily unavailable")

// ChangeMembers asks the leader to add and remove members. It returns the new membership. The
// change completes later, when the new nodes have caught up.
func (c *Client) ChangeMembers(ctx context.Context, join, leave []string) (wanted []string, err error) {
	err = c.callJSON(ctx, http.MethodPost, "/v1/members", c.withForce(url.Values{"join": join, "leave": leave}), &wanted)
	return wanted, err
}

// Shutdown asks the node to stop gracefully. It returns before the node has stopped.
func (c *Client) Shutdown(ctx context.Context) (StopResult, error) {
	return c.requestStop(ctx, "/v1/shutdown", url.Values{})
}

// Events calls fn for each event that follows the given sequence number, oldest first, on the
// caller's goroutine. It runs until ctx ends or the connection breaks, and always returns a non-nil
// error.
func (c *Client) Events(ctx context.Context, after uint64, fn func(Event)) error {
	q := url.Values{"after": {strconv.FormatUint(after, 10)}}
	resp, err := c.doRequest(ctx, http.MethodGet, "/v1/events", q, nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	sc := bufio.NewScanner(resp.Body)
	sc.Buffer(make([]byte, 0, 4096), maxLineSize)
	for sc.Scan() {
		data, ok := strings.CutPrefix(sc.Text(), "data: ") // the stream consists of server-sent events
		if !ok {
			continue
		}
		var e Event
		if err := json.Unmarshal([]byte(data), &e); err != nil {
			return fmt.Errorf("invalid event from node at %s: %w", c.Address, err)
		}
		e.CorrectText()
		fn(e)
	}
	return fmt.Errorf("cannot read events from node at %s: %w", c.Address, cmp.Or(sc.Err(), io.ErrUnexpectedEOF))
}

// statusTimeout bounds the status request that precedes each event stream.
const statusTimeout = 5 * time.Second

// WatchEvents calls fn once for each event of the node until ctx ends, across reconnections and
// node restarts. It reconnects with exponential backoff, from the `retry` delay up to 2 s. A signal
// on the channel `again` triggers an immediate reconnection. Before each reconnection it checks
// whether the node has restarted, because a restart resets the sequence numbers.
func (c *Client) WatchEvents(ctx context.Context, retry time.Duration, again <-chan struct{}, fn func(Event)) {
	const maxRetry = 2 * time.Second
	after := uint64(0)
	process := Status{} // identifies the process to which the sequence number belongs
	wait := retry
	for ctx.Err() == nil {
		// Read the events of the current process until the stream ends.
		statusCtx, cancel := context.WithTimeout(ctx, statusTimeout)
		st, err := c.Status(statusCtx)
		cancel()
		if err == nil {
			isNewProcess := st.PID != process.PID || !st.StartedAt.Equal(process.StartedAt)
			if isNewProcess {
				after = 0
				process = st
			}
			started := time.Now()
			after = c.readEventStream(ctx, after, again, fn)
			if time.Since(started) > time.Second { // the stream worked, so reset the backoff
				wait = retry
			}
		}

		// Wait before the next attempt.
		select {
		case <-ctx.Done():
		case <-again:
			wait = retry
		case <-time.After(wait):
			wait = min(2*wait, maxRetry)
		}
	}
}

// readEventStream reads events until the stream ends or a reconnection is requested. It returns the
// last sequence number seen.
func (c *Client) readEventStream(ctx context.Context, after uint64, again <-chan struct{}, fn func(Event)) uint64 {
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		select {
		case <-again:
			cancel()
		case <-ctx.Done():
		}
	}()
	_ = c.Events(ctx, after, func(e Event) { // the caller reconnects after any error
		after = max(after, e.Seq)
		fn(e)
	})
	cancel()
	<-ended
	return after
}

// callJSON sends a request without a body, and decodes the JSON response into out, which may be nil.
func (c *Client) callJSON(ctx context.Context, method, path string, q url.Values, out any) error {
	b, err := c.call(ctx, method, path, q)
	if err != nil || out == nil {
		return err
	}
	if err := jsonv2.Unmarshal(b, out, responseFormat); err != nil {
		return fmt.Errorf("invalid response from node at %s: %w", c.Address, err)
	}
	return nil
}

// responseFormat accepts what [json.Unmarshal] accepts, but omits its separate pass that validates the whole input.
var responseFormat = jsonv2.JoinOptions(json.DefaultOptionsV1(), json.ReportErrorsWithLegacySemantics(false))

// call sends a request without a body, and returns the first maxResponseSize bytes of the response.
func (c *Client) call(ctx context.Context, method, path string, q url.Values) ([]byte, error) {
	resp, err := c.doRequest(ctx, method, path, q, nil)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseSize))
	if err != nil {
		return nil, fmt.Errorf("cannot read the response from node at %s: %w", c.Address, textfmt.PlainError(err))
	}
	return b, nil
}

// doRequest sends a request and converts a status other than 2xx to an error. The path must already
// be escaped. The query and the body may be nil. The caller must close the body of the response.
func (c *Client) doRequest(ctx context.Context, method, path string, q url.Values, body io.Reader) (*http.Response, error) {
	u := "http://" + c.Address + path
	if c.dryRun {
		withDryRun := url.Values{"dry_run": {"true"}}
		maps.Copy(withDryRun, q)
		q = withDryRun
	}
	if len(q) > 0 {
		u += "?" + q.Encode()
	}
	req, err := http.NewRequestWithContext(ctx, method, u, body)
	if err != nil {
		return nil, &UnreachableError{Address: c.Address, Err: err}
	}
	if req.URL.Host != c.Address { // reject an address that would inject a URL path
		return nil, fmt.Errorf("invalid admin address %q: expected host:port", c.Address)
	}
	if body != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	if c.prefer != "" {
		req.Header.Set("Prefer", c.prefer)
	}

	resp, err := cmp.Or(c.HTTP, anonymousClient).Do(req)
	if err != nil {
		return nil, c.transportError(err)
	}
	if resp.StatusCode/100 == 2 {
		return resp, nil
	}
	defer resp.Body.Close()
	return nil, c.responseError(resp)
}

// transportError converts the error of a request that got no response.
func (c *Client) transportError(err error) error {
	if u, ok := errors.AsType[*url.Error](err); ok {
		err = u.Err // unwrap url.Error, whose text would repeat the address
	}
	if errors.Is(err, ErrCredentialsWithheld) {
		return err
	}
	name := resolver.HostName(c.Address)
	// A timeout is attributed to DNS if the host name has no known address.
	if name != "" && err == context.DeadlineExceeded && len(resolver.Cached(name).Addrs) == 0 {
		err = fmt.Errorf("DNS lookup of %s: %w", name, err)
	}
	if errors.Is(err, http.ErrSchemeMismatch) {
		err = errors.New("the node does not use TLS; use --zk instead of --cluster, and omit --ca")
	}
	return &UnreachableError{Address: c.Address, Err: err}
}

// responseError converts a response with a status other than 2xx. It does not close the body.
func (c *Client) responseError(resp *http.Response) error {
	b, _ := io.ReadAll(io.LimitReader(resp.Body, maxErrorSize))
	var e Error
	isAPIError := json.Unmarshal(b, &e) == nil && e.Message != ""
	if !isAPIError {
		e.Message = cmp.Or(string(bytes.TrimSpace(b)), strings.ToLower(http.StatusText(resp.StatusCode)))
		if resp.StatusCode == http.StatusNotFound {
			return fmt.Errorf("node at %s: %w", c.Address, ErrUnsupported)
		}
	}

	denied := resp.StatusCode == http.StatusUnauthorized || resp.StatusCode == http.StatusForbidden
	switch {
	case e.Code == CodeQuorumRisk:
		return QuorumRiskError(e.Message)
	case e.Code == CodeRetryLater:
		return fmt.Errorf("node at %s is %w: %w", c.Address, ErrRetryLater, &e)
	case denied || e.Code == CodeTLSRequired:
		return fmt.Errorf("%w by node at %s: %w", ErrDenied, c.Address, &e)
	}
	return fmt.Errorf("node at %s: %w", c.Address, &e)
}

// HeaderWarning is the response header of GET /v1/backup that says why the backup may lack confirmed
// messages. It is absent if a quorum has confirmed the leadership. Its text can change.
const HeaderWarning = "Baton-Warning"

// Backup streams a backup file from the leader. The caller must close the file, and should verify
// its checksums. The warning is the value of [HeaderWarning], or empty.
func (c *Client) Backup(ctx context.Context) (file io.ReadCloser, warning string, err error) {
	resp, err := c.doRequest(ctx, http.MethodGet, "/v1/backup", nil, nil)
	if err != nil {
		return nil, "", err
	}
	return resp.Body, resp.Header.Get(HeaderWarning), nil
}
