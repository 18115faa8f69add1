package adminapi

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"baton/node/broker/destination"
	"baton/node/pkg/textfmt"
)

// Limits and defaults of message operations.
const (
	BrowseLimitMax = 1000
	BrowseLimit    = 50 // default number of messages per page
	BrowseBodyMax  = 64 << 10
	BrowseBody     = 1 << 10 // default number of bytes returned of each body
	BrowseSearch   = 20_000  // maximum number of messages scanned for one page of a search
	BrowseRefsMax  = 200     // number of references that always fit into the URL of a browse request
	PublishMax     = 8 << 20 // maximum size of a publish request, in bytes
	MoveMax        = 4 << 20 // maximum size of a move or purge request, in bytes
)

// Maximum lengths of the lists in a [Progress].
const (
	KeptRefsMax     = 10_000
	FirstMatchesMax = 5
)

// BrowseWholeBody is a value of [Browse.Body] that exceeds the size of every body. It requires a
// Limit of 1.
const BrowseWholeBody = 1 << 30

// Header is one header of a message.
type Header struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// Time parses the value as Unix milliseconds. It reports false unless the result is in the years
// 2010 to 2099.
func (h Header) Time() (time.Time, bool) {
	const timestampDigits = 13
	ms, err := strconv.ParseInt(h.Value, 10, 64)
	t := time.UnixMilli(ms).UTC()
	isTimestamp := err == nil && len(h.Value) == timestampDigits
	inRange := 2010 <= t.Year() && t.Year() < 2100
	return t, isTimestamp && inRange
}

// Message describes a message in a queue.
type Message struct {
	// Ref identifies the message within its queue. The format is PRIORITY-SEQUENCE, where each
	// priority has its own sequence.
	Ref          string    `json:"ref"`
	ID           string    `json:"id"`
	Priority     uint8     `json:"priority"`
	Sequence     uint64    `json:"sequence"`
	Position     uint64    `json:"position"` // log position of the record
	Size         int       `json:"size"`     // record size in bytes
	Timestamp    UnixMilli `json:"timestamp"`
	Expires      UnixMilli `json:"expires,omitempty"` // 0 means never
	Redeliveries uint32    `json:"redeliveries"`
	Persistent   bool      `json:"persistent"`
	Unacked      bool      `json:"unacknowledged"` // the message is delivered but unacknowledged
	Headers      []Header  `json:"headers,omitempty"`
	BodySize     int       `json:"body_size"` // size of the whole body in bytes
	// Text holds the start of the body if the body is valid UTF-8. Other bodies are in Binary, and so is a
	// text with millions of characters that JSON would escape.
	Text   string `json:"body,omitempty"`
	Binary []byte `json:"body_base64,omitempty"` // binary body; base64 in JSON
	// Truncated is set if Text or Binary holds only part of the body.
	Truncated bool `json:"truncated,omitempty"`
	// Opaque is set for a JMS body that has no plain form, such as that of an ObjectMessage. Text or
	// Binary then holds the body in its OpenWire encoding.
	Opaque bool `json:"opaque,omitempty"`
}

// Header returns the value of the first header with the given name, or "".
func (m *Message) Header(name string) string {
	for _, h := range m.Headers {
		if h.Name == name {
			return h.Value
		}
	}
	return ""
}

// Page is a part of a queue, in delivery order. Next is the cursor of the next page, or empty on
// the last page.
type Page = PageOf[Message]

// PageOf is a [Page] whose messages are decoded as M.
type PageOf[M any] struct {
	Messages []M    `json:"messages"`
	Next     string `json:"next,omitempty"`
}

// Browse selects a page of a queue.
type Browse struct {
	After string // Next cursor of the previous page; empty for the first page
	Limit int    // messages per page; 0 means BrowseLimit
	Body  int    // bytes to return of each body; 0 means BrowseBody, -1 means none

	// The remaining fields are those of a [Selection]. A page ends after [BrowseSearch] scanned messages
	// or after two seconds, even if none matched.
	Refs string // at most BrowseRefsMax references, separated by commas
	Filter
}

// Selection returns the selection of b, or nil if b selects all messages.
func (b Browse) Selection() *Selection {
	var refs []string
	if b.Refs != "" {
		refs = strings.Split(b.Refs, ",")
	}
	return NewSelection(refs, b.Filter)
}

// Move selects messages to move to another destination.
type Move struct {
	// To is the target in the notation of [destination.ParseQueue]. If it is empty, each dead letter
	// returns to its original queue or durable subscription.
	To  string `json:"to,omitempty"`
	All bool   `json:"all,omitempty"` // move all messages; cannot be combined with Refs or Filter

	// The remaining fields are those of a [Selection].
	Refs []string `json:"refs,omitempty"`
	Filter
	Before []string `json:"before,omitzero"`
}

// NewMove returns the request that moves a selection, which may be nil, to a target.
func NewMove(to string, s *Selection) Move {
	if s == nil {
		return Move{To: to, All: true}
	}
	return Move{To: to, All: s.All, Refs: s.Refs, Filter: s.Filter, Before: s.Before}
}

// Selection returns the selection of m, or nil if m selects all messages without a bound.
func (m Move) Selection() *Selection {
	if m.All {
		return (*Selection)(nil).WithBefore(m.Before)
	}
	return &Selection{Refs: m.Refs, Filter: m.Filter, Before: m.Before}
}

// Publish is a message to add to a queue.
type Publish struct {
	Headers       []Header  `json:"headers,omitempty"`
	Text          string    `json:"body,omitempty"`        // text body; cannot be combined with Binary
	Binary        []byte    `json:"body_base64,omitempty"` // binary body, base64 in JSON; cannot be combined with Text
	Priority      *uint8    `json:"priority,omitempty"`
	Expires       UnixMilli `json:"expires,omitempty"` // 0 means never
	NonPersistent bool      `json:"non_persistent,omitempty"`
	DedupID       string    `json:"dedup_id,omitempty"` // deduplication ID
}

// Progress reports on a running purge or move. The last report has Finished or Error set. An error
// does not undo the work that is counted in Done.
type Progress struct {
	Done     uint64 `json:"done"`
	Kept     uint64 `json:"kept"`  // messages skipped because they are unacknowledged or cannot be moved
	Total    uint64 `json:"total"` // number of messages at the start, without those that fail the filter
	Finished bool   `json:"finished,omitempty"`
	Error    *Error `json:"error,omitempty"`
	// Reason explains why messages were skipped, if that is known.
	Reason string `json:"reason,omitempty"`
	// Unacked is the part of Kept that consumers or prepared transactions hold.
	Unacked uint64 `json:"unacknowledged,omitempty"`
	// KeptRefs lists the requested references that count in Kept, but not in Unacked. Only the last report has it.
	KeptRefs []string `json:"kept_refs,omitempty"`

	// Only a preview has the remaining fields.
	First []string `json:"first_refs,omitempty"` // the first messages that count in Done; set only with a selection
	End   []string `json:"end,omitempty"`        // the value for Selection.Before
}

// Subscription is a durable subscription.
type Subscription struct {
	ClientID    string `json:"client_id"`
	Name        string `json:"name"`
	Owner       string `json:"owner,omitempty"` // user name; empty if the subscription has no owner
	Destination string `json:"destination"`
	Selector    string `json:"selector,omitempty"`
	NoLocal     bool   `json:"no_local,omitempty"`
	Queue       string `json:"queue"` // name of the queue that stores the subscription's messages
	Depth       uint64 `json:"depth"`
	Consumers   int    `json:"consumers"`
	// Generation changes if the subscription is deleted and created again.
	Generation uint64 `json:"generation,omitempty"`

	// OfflineMS is the time since the last consumer left. It is nil if there is a consumer, or if the leader does not report
	// it. OfflineAtLeast means that this leader has seen no consumer, so OfflineMS is the time since its election.
	OfflineMS      *int64 `json:"offline_ms,omitempty"`
	OfflineAtLeast bool   `json:"offline_at_least,omitempty"`
	// OldestMS is the time since the oldest message was stored. It is nil if there is none, or if the time is unknown.
	OldestMS *int64 `json:"oldest_ms,omitempty"`
}

// queuePath returns the URL path for an operation on a queue. The name may contain any character.
func queuePath(queue, verb string) string {
	return "/v1/queues/" + escapeName(destination.FormatQueue(queue)) + verb
}

// escapeName encodes a name as a path segment. It prefixes a tilde to ".", ".." and "/", which
// servers would normalize away, and to names that start with a tilde. [ParseName] removes the
// prefix.
func escapeName(name string) string {
	if name == "." || name == ".." || name == "/" || strings.HasPrefix(name, "~") {
		name = "~" + name
	}
	return url.PathEscape(name)
}

// ParseName returns the name in a URL-decoded path segment, without the tilde that [Client] may
// have prefixed.
func ParseName(segment string) string { return strings.TrimPrefix(segment, "~") }

// Browse returns one page of a queue from the leader, without consuming messages.
func (c *Client) Browse(ctx context.Context, queue string, b Browse) (Page, error) {
	return BrowseAs[Message](ctx, c, queue, b)
}

// BrowseAs is like [Client.Browse], but decodes each message as M. A caller that only prints JSON uses [json.RawMessage].
func BrowseAs[M any](ctx context.Context, c *Client, queue string, b Browse) (PageOf[M], error) {
	q := url.Values{}
	setString(q, "after", b.After)
	setNumber(q, "limit", int64(b.Limit))
	if b.Body != 0 { // in the query, 0 means no body, and a missing parameter means the default
		q.Set("body", strconv.Itoa(max(b.Body, 0)))
	}
	setString(q, "refs", b.Refs)
	for _, field := range b.fields() {
		q.Set(field.name, field.value)
	}
	var page PageOf[M]
	if b.Body == BrowseWholeBody { // the response may exceed the size limit of callJSON
		resp, err := c.doRequest(ctx, http.MethodGet, queuePath(queue, "/messages"), q, nil)
		if err != nil {
			return page, err
		}
		defer resp.Body.Close()
		err = json.NewDecoder(io.LimitReader(resp.Body, BrowseWholeBody)).Decode(&page)
		return page, textfmt.PlainError(err)
	}
	err := c.callJSON(ctx, http.MethodGet, queuePath(queue, "/messages"), q, &page)
	return page, err
}

// Publish adds a message to a queue, and returns its ID after the commit.
func (c *Client) Publish(ctx context.Context, queue string, m Publish) (id string, err error) {
	var out struct {
		ID string `json:"id"`
	}
	resp, err := c.sendJSON(ctx, http.MethodPost, queuePath(queue, "/messages"), nil, m)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	const maxIDResponseSize = 1 << 20
	err = json.NewDecoder(io.LimitReader(resp.Body, maxIDResponseSize)).Decode(&out)
	return out.ID, textfmt.PlainError(err)
}

// Purge deletes all messages of a queue, except delivered ones that await acknowledgement. It
// reports progress to fn, which may be nil.
func (c *Client) Purge(ctx context.Context, queue string, fn func(Progress)) (Progress, error) {
	return c.PurgeSelection(ctx, queue, nil, fn)
}

// PurgeSelection is like [Client.Purge], but deletes only the selected messages.
func (c *Client) PurgeSelection(ctx context.Context, queue string, s *Selection, fn func(Progress)) (Progress, error) {
	return c.postWithProgress(ctx, queuePath(queue, "/purge"), selectionBody(s), fn)
}

// selectionBody returns the body of a request for a selection. A request without a body selects all messages.
func selectionBody(s *Selection) any {
	if s == nil {
		return nil
	}
	return s
}

// Remove is like [Client.Purge], but deletes only the listed messages. The list must not be empty.
func (c *Client) Remove(ctx context.Context, queue string, refs []string, fn func(Progress)) (Progress, error) {
	return c.PurgeSelection(ctx, queue, &Selection{Refs: refs}, fn)
}

// PauseQueue pauses or resumes delivery from a queue. The setting survives failover.
func (c *Client) PauseQueue(ctx context.Context, queue string, paused bool) error {
	verb := "/resume"
	if paused {
		verb = "/pause"
	}
	return c.callJSON(ctx, http.MethodPost, queuePath(queue, verb), nil, nil)
}

// MoveMessages moves messages out of a queue. It reports progress to fn, which may be nil.
func (c *Client) MoveMessages(ctx context.Context, queue string, m Move, fn func(Progress)) (Progress, error) {
	return c.postWithProgress(ctx, queuePath(queue, "/move"), m, fn)
}

// DeleteQueue deletes an empty queue.
func (c *Client) DeleteQueue(ctx context.Context, queue string) error {
	return c.callJSON(ctx, http.MethodDelete, queuePath(queue, ""), nil, nil)
}

// Subscriptions returns the durable subscriptions, sorted by client ID and name.
func (c *Client) Subscriptions(ctx context.Context) ([]Subscription, error) {
	var s []Subscription
	err := c.callJSON(ctx, http.MethodGet, "/v1/subscriptions", nil, &s)
	return s, err
}

// Unsubscribe deletes an inactive durable subscription and its messages. Unless generation is 0, it fails with [CodeInUse] if
// the subscription has another [Subscription.Generation].
func (c *Client) Unsubscribe(ctx context.Context, clientID, name string, generation uint64) error {
	query := url.Values{}
	if generation != 0 {
		query.Set("generation", strconv.FormatUint(generation, 10))
	}
	return c.callJSON(ctx, http.MethodDelete, "/v1/subscriptions/"+escapeName(clientID)+"/"+escapeName(name), query, nil)
}

// postWithProgress sends a POST request and reads the stream of progress reports to its end. It passes
// the reports to fn, which may be nil, and returns the last one. A report of a failure becomes an error.
func (c *Client) postWithProgress(ctx context.Context, path string, body any, fn func(Progress)) (p Progress, err error) {
	resp, err := c.sendJSON(ctx, http.MethodPost, path, nil, body)
	if err != nil {
		return p, err
	}
	defer resp.Body.Close()
	sc := bufio.NewScanner(resp.Body)
	sc.Buffer(make([]byte, 0, 4096), maxLineSize)
	for sc.Scan() {
		var next Progress
		if err := json.Unmarshal(sc.Bytes(), &next); err != nil {
			return p, WithCode(CodeInDoubt, fmt.Errorf("invalid progress report from node at %s: %w", c.Address, err))
		}
		p = next
		if p.Error != nil {
			return p, fmt.Errorf("node at %s stopped after %d messages: %w", c.Address, p.Done, p.Error)
		}
		if fn != nil {
			fn(p)
		}
		if p.Finished {
			return p, nil
		}
	}
	err = cmp.Or(sc.Err(), io.ErrUnexpectedEOF)
	return p, WithCode(CodeInDoubt, fmt.Errorf("node at %s did not finish the operation (at least %d messages processed): %w",
		c.Address, p.Done, textfmt.PlainError(err)))
}

// sendJSON is like doRequest, but encodes body as JSON. The body may be nil.
func (c *Client) sendJSON(ctx context.Context, method, path string, q url.Values, body any) (*http.Response, error) {
	if body == nil {
		return c.doRequest(ctx, method, path, q, nil)
	}
	b, err := json.Marshal(body)
	if err != nil {
		return nil, fmt.Errorf("cannot encode the request to node at %s: %w", c.Address, err)
	}
	return c.doRequest(ctx, method, path, q, bytes.NewReader(b))
}

// DescribeHeaders returns the headers on one line, for a comparison with selectors. The headers
// whose names occur in a selector come first. The result is not escaped.
func (m *Message) DescribeHeaders(selectors []string) string {
	var named, others []string
	text := strings.ToLower(strings.Join(selectors, " "))
	for _, h := range m.Headers {
		pair := h.Name + ": " + h.Value
		if strings.Contains(text, strings.ToLower(h.Name)) {
			named = append(named, pair)
		} else {
			others = append(others, pair)
		}
	}
	return cmp.Or(strings.Join(append(named, others...), ", "), "no headers")
}
