package management

import (
	"context"
	"errors"
	"strconv"
	"time"
	"unicode/utf8"

	"baton/node/adminapi"
	"baton/node/broker/internal/queue"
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

// errSlowSelector ends a page after searchTimeMax.
var errSlowSelector = limit.Errorf(limit.Fixed, "%w (its evaluation takes more than %v for one page; simplify it)",
	selector.ErrInvalid, searchTimeMax)

// Browse returns one page of a queue in delivery order, including unacknowledged messages. It does not change
// the queue. A page also ends at a size, search or time limit, and may then be empty. Page.Next is empty on
// the last page. Errors: ErrNoQueue, ErrFull, ErrClosed, selector.ErrInvalid, adminapi.ErrRef,
// adminapi.ErrSelection, and errors from the index and the log.
func (a *Admin) Browse(name string, o adminapi.Browse) (adminapi.Page, error) {
	r := pageReader{options: &o, page: adminapi.Page{Messages: []adminapi.Message{}}, last: queueStart}
	ctx, cancel := context.WithTimeoutCause(context.Background(), searchTimeMax, errSlowSelector)
	defer cancel()
	s, err := a.openSelection(ctx, name, o.Selection())
	if err != nil {
		return r.page, err
	}
	defer s.close()
	if o.After != "" {
		r.last, err = adminapi.ParseRef(o.After)
		if err != nil {
			return r.page, err
		}
	}

	r.selection = s
	r.deadline = a.term.Now().Add(pageTime)
	scanSize := storage.PageSize
	if s.filter.matchesAll() {
		scanSize = min(max(o.Limit, 1), scanSize)
	}
	err = s.forEachPage(r.last, scanSize, r.readEntries)
	if err == errPageEnded {
		r.page.Next = r.last.String()
		return r.page, nil
	}
	return r.page, err
}

// A pageReader collects one page of Browse.
type pageReader struct {
	selection *selection
	options   *adminapi.Browse
	deadline  time.Time

	page      adminapi.Page
	last      adminapi.Ref // position of the last examined message
	examined  int          // number of examined messages
	readBytes int          // stored size of the examined messages
	pageBytes int          // shown size of the messages in the page
}

// errPageEnded means that a page has reached a limit while a message remains.
var errPageEnded = errors.New("the page has ended")

// readEntries examines messages, and adds the matching ones to the page. It returns errPageEnded at a limit.
func (r *pageReader) readEntries(next entryPage) error {
	remaining := len(next.entries)
	if remaining > 0 && r.reachedLimit() {
		return errPageEnded
	}
	return r.selection.readMessages(next, func(e index.Entry, m *record.Message, matches bool) error {
		r.last = refOf(next.priority, e.Sequence)
		r.examined++
		r.readBytes += e.Size
		if matches {
			if err := r.addMessage(next.priority, e, m); err != nil {
				return err
			}
		}
		remaining--
		if remaining > 0 && r.reachedLimit() {
			return errPageEnded
		}
		return nil
	})
}

// reachedLimit reports whether the page has reached its size, time or search limit. The time limit applies only
// after the first message, so that every page makes progress.
func (r *pageReader) reachedLimit() bool {
	full := len(r.page.Messages) == r.options.Limit || r.pageBytes > browseBytes
	timedOut := r.examined > 0 && r.selection.admin.term.Now().After(r.deadline)
	searchedEnough := r.readBytes > searchBytes || r.examined == adminapi.BrowseSearch
	return full || timedOut || searchedEnough
}

// addMessage adds a stored message to the page.
func (r *pageReader) addMessage(priority uint8, e index.Entry, stored *record.Message) error {
	a := r.selection.admin
	preview, err := decodeForBrowse(stored, r.options.Body, a.bodyMax)
	if err != nil {
		return err
	}
	m := describeMessage(priority, e, preview)
	m.Unacked = a.isUnacked(r.selection.queue, priority, e.Sequence)
	setBodyPreview(&m, preview, r.options.Body)
	r.page.Messages = append(r.page.Messages, m)
	r.pageBytes += shownBytes(&m)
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

// decodeForBrowse calls [jms.NewPreview] and recovers from panics, because the message body is untrusted
// input.
func decodeForBrowse(stored *record.Message, previewBytes, bodyMax int) (p jms.Preview, err error) {
	defer panics.Recover(&err)
	if previewBytes != adminapi.BrowseWholeBody { // a size above bodyMax would decompress the whole body
		previewBytes = min(previewBytes, bodyMax)
	}
	return jms.NewPreview(stored, previewBytes, bodyMax), nil
}

// describeMessage returns the fields and headers of a browsed message, without its body. The length header
// gives the size of the decoded body.
func describeMessage(priority uint8, e index.Entry, preview jms.Preview) adminapi.Message {
	m := preview.Message
	opaque := preview.Form == jms.Opaque || preview.Form == jms.Unreadable
	out := adminapi.Message{
		Ref:          refOf(priority, e.Sequence).String(),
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
