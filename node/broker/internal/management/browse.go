package management

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"baton/node/adminapi"
	"baton/node/broker/destination"
	"baton/node/broker/internal/brokererr"
	"baton/node/broker/internal/queue"
	"baton/node/broker/internal/selectormemory"
	"baton/node/broker/internal/storage"
	"baton/node/broker/jms"
	"baton/node/broker/limit"
	"baton/node/broker/selector"
	"baton/node/internal/panics"
	"baton/store/index"
	"baton/store/record"
)

const (
	browseBytes = 4 << 20  // maximum size of the bodies and headers in one page
	searchBytes = 64 << 20 // maximum bytes read from the log for one page

	// pageTime is the time after which a page ends. The cost of decompressing a body or of evaluating a
	// selector does not depend on the stored size.
	pageTime = 2 * time.Second
	// searchTimeMax is the time after which an expensive selector fails.
	searchTimeMax = 30 * time.Second
)

// Browse returns one page of a queue in delivery order, including unacknowledged messages. It does not change
// the queue. A page also ends at a size, search or time limit, and may then be empty. Page.Next is empty on
// the last page. Errors: ErrNoQueue, ErrRef, ErrFull, selector.ErrInvalid, and errors from the index and the
// log.
func (a *Admin) Browse(name string, o adminapi.Browse) (adminapi.Page, error) {
	page := adminapi.Page{Messages: []adminapi.Message{}}
	a.term.Store().CatchUp()
	name = a.storedName(name)
	levels, err := a.indexLevels(name)
	if err != nil {
		return page, err
	}
	const highestPriority = 9
	after := messageRef{priority: highestPriority} // precedes all messages
	if o.After != "" {
		after, err = parseRef(o.After)
		if err != nil {
			return page, err
		}
	}

	ctx, cancel := context.WithTimeout(a.term.Context(), searchTimeMax)
	defer cancel()
	filter, err := a.newBrowseFilter(ctx, &o)
	if err != nil {
		return page, err
	}
	defer filter.memory.Release()

	return a.readPage(name, levels, after, &o, filter)
}

// readPage returns the messages that follow the position after and match the filter. It ends the page at the
// first limit that it reaches, and then sets Page.Next to the last message that it has examined.
func (a *Admin) readPage(
	name string, levels []storage.Level, after messageRef, o *adminapi.Browse, filter browseFilter,
) (adminapi.Page, error) {
	r := pageReader{
		admin:    a,
		queue:    name,
		options:  o,
		filter:   filter,
		deadline: a.term.Now().Add(pageTime),
		page:     adminapi.Page{Messages: []adminapi.Message{}},
		last:     after,
	}
	for _, level := range levels {
		if level.Priority > r.last.priority { // an earlier page has covered this level
			continue
		}
		pageEnded, err := r.readLevel(level)
		if pageEnded || err != nil {
			return r.page, err
		}
	}
	return r.page, nil
}

// A pageReader collects one page of Browse.
type pageReader struct {
	admin    *Admin
	queue    string
	options  *adminapi.Browse
	filter   browseFilter
	deadline time.Time

	page      adminapi.Page
	last      messageRef // position of the last examined message
	examined  int        // number of examined messages
	readBytes int        // stored size of the examined messages
	pageBytes int        // shown size of the messages in the page
}

// readLevel examines the messages of one priority level that follow r.last. If it reaches a limit while a message
// remains, it sets Page.Next and returns true.
func (r *pageReader) readLevel(level storage.Level) (pageEnded bool, err error) {
	from := level.Head
	if level.Priority == r.last.priority {
		from = max(from, r.last.seq+1)
	}
	for {
		missing := r.options.Limit - len(r.page.Messages)
		scanLimit := r.filter.scanSize(missing + 1) // one more entry shows whether another page follows
		entries, err := r.admin.term.Store().Index().Scan(level.Name, from, scanLimit)
		if err != nil {
			return false, fmt.Errorf("cannot read queue %q: %w", destination.Label(r.queue), err)
		}
		if len(entries) == 0 {
			return false, nil
		}
		for _, e := range entries {
			if r.reachedLimit() {
				r.page.Next = r.last.String()
				return true, nil
			}
			if err := r.examineMessage(level, e); err != nil {
				return false, err
			}
			from = e.Sequence + 1
		}
	}
}

// reachedLimit reports whether the page has reached its size, time or search limit. The time limit applies only
// after the first message, so that every page makes progress.
func (r *pageReader) reachedLimit() bool {
	full := len(r.page.Messages) == r.options.Limit || r.pageBytes > browseBytes
	timedOut := r.examined > 0 && r.admin.term.Now().After(r.deadline)
	searchedEnough := r.readBytes > searchBytes || r.examined == adminapi.BrowseSearch
	return full || timedOut || searchedEnough
}

// examineMessage reads one message, counts it toward the limits, and adds it to the page if it matches the filter.
func (r *pageReader) examineMessage(level storage.Level, e index.Entry) error {
	r.last = messageRef{priority: level.Priority, seq: e.Sequence}
	m, ok, err := r.admin.browseOne(r.queue, level, e, r.options.Body, r.filter)
	if err != nil {
		return err
	}
	r.examined++
	r.readBytes += e.Size
	if ok {
		r.page.Messages = append(r.page.Messages, m)
		r.pageBytes += shownBytes(&m)
	}
	return nil
}

// shownBytes returns the approximate size of a message in a page.
func shownBytes(m *adminapi.Message) int {
	const headerOverhead = 32
	n := len(m.ID) + len(m.Text) + len(m.Binary)
	for _, h := range m.Headers {
		n += len(h.Name) + len(h.Value) + headerOverhead
	}
	return n
}

type browseFilter struct {
	ctx      context.Context     // ends the evaluation of the selector
	selector *selector.Evaluator // nil matches all messages
	memory   selectormemory.Reservation
	text     []byte // lowercase search text; empty matches all messages
}

// newBrowseFilter returns the filter for a request. The caller must release its memory.
func (a *Admin) newBrowseFilter(ctx context.Context, o *adminapi.Browse) (filter browseFilter, err error) {
	filter.ctx = ctx
	filter.text = []byte(strings.ToLower(o.Text))
	if o.Selector == "" {
		return filter, nil
	}
	compiled, err := panics.Parse(selector.ParseConverting, o.Selector)
	if err != nil {
		return filter, err
	}
	if err := compiled.CheckQuotes(); err != nil {
		return filter, err
	}
	filter.selector = a.features.SelectorThrottle.NewClient().NewEvaluator(ctx.Done(), compiled)
	filter.memory, err = selectormemory.Reserve(a.features.SelectorMemory, compiled, 0) // no destination indexes it
	return filter, err
}

// scanSize returns how many index entries to read at once when n more messages are needed. With a selector or
// a search text it returns the maximum, because some entries may not match.
func (s browseFilter) scanSize(n int) int {
	const scanMax = 100
	if s.selector != nil || len(s.text) > 0 {
		return scanMax
	}
	return min(n, scanMax)
}

// matchesSelector reports whether the selector, if any, selects a message. Errors: selector.ErrInvalid if
// the search takes too long, and ErrClosed.
func (s browseFilter) matchesSelector(p *jms.Properties) (bool, error) {
	if s.selector == nil {
		return true, nil
	}
	matches, err := s.selector.Matches(p)
	if err == nil {
		return matches, nil
	}
	if errors.Is(s.ctx.Err(), context.DeadlineExceeded) {
		return false, limit.Errorf(limit.Fixed, "%w (its evaluation takes more than %v for one page; simplify it)",
			selector.ErrInvalid, searchTimeMax)
	}
	return false, brokererr.ErrClosed
}

// matchesText reports whether a converted message contains the search text.
func (s browseFilter) matchesText(m *record.Message) bool {
	if len(s.text) == 0 {
		return true
	}
	contains := func(text []byte) bool { return bytes.Contains(bytes.ToLower(text), s.text) }
	if contains([]byte(m.ID)) || contains(m.Body) {
		return true
	}
	return slices.ContainsFunc(m.Headers, func(h record.HeaderField) bool { return contains([]byte(h.Value)) })
}

// decodeForBrowse calls [jms.NewPreview] and recovers from panics, because the message body is untrusted
// input.
func decodeForBrowse(stored *record.Message, previewBytes, bodyMax int) (p jms.Preview, err error) {
	defer panics.Recover(&err)
	if previewBytes != adminapi.BrowseWholeBody { // a size above bodyMax would decompress the whole body
		previewBytes = min(previewBytes, bodyMax)
	}
	return jms.NewPreview(stored, previewBytes, bodyMax), nil
}

// browseOne reads one message for Browse. ok is false if the message was removed or does not match
// the filter.
func (a *Admin) browseOne(
	name string, level storage.Level, e index.Entry, bodyLimit int, filter browseFilter,
) (out adminapi.Message, ok bool, err error) {
	stored, gone, err := a.term.Store().Read(level.Name, e.Sequence, e.Position)
	if err != nil || gone {
		return out, false, err
	}

	properties := &jms.Properties{Message: &stored.Message, Redeliveries: e.Redeliveries, Queue: name}
	selected, err := filter.matchesSelector(properties)
	if err != nil || !selected {
		return out, false, err
	}

	decodeLimit := bodyLimit
	if len(filter.text) > 0 { // the text search also covers the part of the body that is not shown
		decodeLimit = max(bodyLimit, a.bodyMax)
	}
	preview, err := decodeForBrowse(&stored.Message, decodeLimit, a.bodyMax)
	if err != nil || !filter.matchesText(preview.Message) {
		return out, false, err
	}

	out = describeMessage(level.Priority, e, preview)
	out.Unacked = a.isUnacked(name, level.Priority, e.Sequence)
	setBodyPreview(&out, preview, bodyLimit)
	return out, true, nil
}

// describeMessage returns the fields and headers of a browsed message, without its body. The length header
// gives the size of the decoded body.
func describeMessage(priority uint8, e index.Entry, preview jms.Preview) adminapi.Message {
	m := preview.Message
	opaque := preview.Form == jms.Opaque || preview.Form == jms.Unreadable
	out := adminapi.Message{
		Ref:          messageRef{priority, e.Sequence}.String(),
		ID:           m.ID,
		Priority:     m.Priority,
		Sequence:     uint64(e.Sequence),
		Position:     uint64(e.Position),
		Size:         e.Size,
		Timestamp:    adminapi.UnixMilli(m.Timestamp),
		Expires:      adminapi.UnixMilli(m.Deadline),
		Redeliveries: e.Redeliveries,
		Persistent:   !m.NonPersistent,
		BodySize:     preview.BodySize,
		Opaque:       opaque,
	}
	for _, h := range m.Headers {
		if h.Name == jms.HeaderLength {
			h.Value = strconv.Itoa(preview.BodySize)
		}
		out.Headers = append(out.Headers, adminapi.Header{Name: h.Name, Value: h.Value})
	}
	return out
}

// setBodyPreview stores the body in the result, truncated to the given number of bytes. Valid UTF-8
// is stored as text, unless it has too many escapes in JSON.
func setBodyPreview(out *adminapi.Message, p jms.Preview, limit int) {
	body := p.Message.Body
	part := body[:min(len(body), limit)]
	out.Truncated = len(part) < p.BodySize
	if out.Truncated {
		part = trimPartialRune(part)
	}
	if utf8.Valid(part) && countJSONEscapes(part) <= escapesMax {
		out.Text = string(part)
		return
	}
	out.Binary = append([]byte(nil), part...)
}

// trimPartialRune removes an incomplete UTF-8 sequence from the end of b, if the rest is valid UTF-8 and
// not empty. Otherwise it returns b.
func trimPartialRune(b []byte) []byte {
	for trimmed := range min(utf8.UTFMax, len(b)) { // an incomplete sequence is shorter than utf8.UTFMax
		text := b[:len(b)-trimmed]
		if utf8.Valid(text) {
			return text
		}
	}
	return b
}

// escapesMax is the number of escapes above which a text is returned in base64. Each escape has six bytes.
const escapesMax = 3 << 20

// countJSONEscapes returns the number of ASCII characters that package json writes as Unicode escapes.
func countJSONEscapes(text []byte) (n int) {
	for _, c := range text {
		hasShortEscape := c == '\n' || c == '\r' || c == '\t'
		isControl := c < ' ' && !hasShortEscape
		isHTML := c == '<' || c == '>' || c == '&'
		if isControl || isHTML {
			n++
		}
	}
	return n
}

// isUnacked reports whether a message is delivered and its acknowledgement is not yet committed.
func (a *Admin) isUnacked(name string, priority uint8, seq record.Sequence) (unacked bool) {
	if d := a.queues.Find(name); d != nil {
		d.View(func(q *queue.Queue) { unacked = q.InUse(priority, seq) })
	}
	return unacked
}
