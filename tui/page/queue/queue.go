// Package queue is the screen of queues: all of them until one is chosen; then
// its figures, the messages in it, and one of them in full, as text, JSON or
// hexadecimal, with where its record lies in the log and which nodes hold it.
// Browsing consumes nothing.
package queue

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"baton/node/admin/adminapi"
	"baton/tui/component"
	"baton/tui/data"
	"baton/tui/page"
	"baton/tui/page/queuelist"
	"baton/tui/style"
)

// Forms in which a body is shown.
const (
	formAuto = iota // JSON if it is, else text, else hexadecimal
	formText
	formHex
	forms
)

var formNames = [forms]string{"auto", "text", "hex"}

// Page is the screen with what was browsed last.
type Page struct {
	page.Base
	queuelist.List // of all queues
	name           string
	page           adminapi.Page
	later          adminapi.SchedulePage // what is scheduled for it
	err            string
	looking        bool   // an answer is on its way
	asked          bool   // and somebody waits for it
	figure         figure // of the queue when it was asked
	at             time.Time
	after          []string // where this part and those before it begin
	cursor         page.Cursor
	form           int
	search         string
	marked         map[string]struct{} // refs of messages
	scroll         int
}

// New returns the page of no queue yet.
func New() *Page { return &Page{List: queuelist.New()} }

// Open shows another queue from its head; "" shows all queues.
func (p *Page) Open(name string) {
	*p = Page{List: p.List, name: name, form: p.form, after: []string{""}}
}

// Queue is the queue that is shown, "" if none was opened.
func (p *Page) Queue() string { return p.name }

// changedEvery is how often the messages of a queue that changes are read again.
const changedEvery = 2 * time.Second

// Changed says that the queue is not any more what was browsed, and that it is
// time to look again.
func (p *Page) Changed(s *data.Snapshot) bool {
	if p.name == "" || p.looking || p.at.IsZero() || s.At.Sub(p.at) < changedEvery {
		return false
	}
	q := s.QueueByName(p.name)
	return q != nil && p.figure != figureOf(q)
}

// figure tells one state of a queue from the next.
type figure struct {
	enqueued, acked, depth uint64
	pending                int
}

func figureOf(q *data.QueueRow) figure { return figure{q.Enqueued, q.Acked, q.Depth, q.Pending} }

// Asked notes that an answer is on its way, and whether somebody waits for it.
func (p *Page) Asked(s *data.Snapshot, waits bool) {
	p.looking, p.asked = true, waits
	if q := s.QueueByName(p.name); q != nil {
		p.figure = figureOf(q)
	}
}

// Want is the part of the queue that is to be browsed now.
func (p *Page) Want() adminapi.Browse {
	b := adminapi.Browse{Limit: adminapi.BrowseLimit, Body: 8 << 10}
	if n := len(p.after); n > 0 {
		b.After = p.after[n-1]
	}
	if selector, is := strings.CutPrefix(p.search, "="); is {
		b.Selector = selector
	} else {
		b.Text = p.search
	}
	return b
}

// Search is what the shown messages have in common, "" if they are all.
func (p *Page) Search() string { return p.search }

// SetSearch shows only messages with a text or, behind a =, those that a selector
// fits.
func (p *Page) SetSearch(s string) {
	p.search, p.after, p.cursor = strings.TrimSpace(s), []string{""}, page.Cursor{}
}

// Picked names the marked messages or, if none is, the one under the cursor.
func (p *Page) Picked() []string {
	if len(p.marked) > 0 {
		return slices.Sorted(maps.Keys(p.marked))
	}
	if m, ok := p.Message(); ok {
		return []string{m.Ref}
	}
	return nil
}

// Unmark takes all marks away. Those of messages that have left could not be seen.
func (p *Page) Unmark() { p.marked = nil }

// mark marks the message under the cursor, or takes its mark away, and goes on to
// the next one.
func (p *Page) mark() string {
	m, ok := p.Message()
	if !ok {
		return ""
	}
	if p.marked == nil {
		p.marked = map[string]struct{}{}
	}
	if _, is := p.marked[m.Ref]; is {
		delete(p.marked, m.Ref)
	} else {
		p.marked[m.Ref] = struct{}{}
	}
	p.cursor.At = min(p.cursor.At+1, len(p.page.Messages)-1)
	return fmt.Sprintf("%d marked: M moves, D deletes, w writes them to a file", len(p.marked))
}

// Took is the answer to a browse of a queue, with what is scheduled for it.
func (p *Page) Took(queue string, got adminapi.Page, later adminapi.SchedulePage, err error, at time.Time) {
	if queue != p.name {
		return // another was opened meanwhile
	}
	p.looking, p.asked, p.at, p.err, p.later = false, false, at, "", later
	if err != nil {
		p.err = component.Clean(err.Error())
		return
	}
	was, _ := p.Message()
	p.page = got
	if i := slices.IndexFunc(got.Messages, func(m adminapi.Message) bool { return m.Ref == was.Ref }); i >= 0 {
		p.cursor.At = i // the cursor stays on its message
	}
	p.cursor.At = max(0, min(p.cursor.At, len(got.Messages)-1))
}

// Next goes to the part after this one; false if this is the last.
func (p *Page) Next() bool {
	if p.page.Next == "" {
		return false
	}
	p.after = append(p.after, p.page.Next)
	p.cursor = page.Cursor{}
	return true
}

// Back goes to the part before this one; false if this is the first.
func (p *Page) Back() bool {
	if len(p.after) < 2 {
		return false
	}
	p.after = p.after[:len(p.after)-1]
	p.cursor = page.Cursor{}
	return true
}

// Message is the one under the cursor.
func (p *Page) Message() (adminapi.Message, bool) {
	if len(p.page.Messages) == 0 {
		return adminapi.Message{}, false
	}
	return p.page.Messages[max(0, min(p.cursor.At, len(p.page.Messages)-1))], true
}

// Copy implements page.Copier: the body as it is shown, as far as it is known.
func (p *Page) Copy(page.Frame) (what, text string) {
	m, ok := p.Message()
	if !ok {
		return "", ""
	}
	what = "the body of " + m.ID
	if m.Cut {
		what = "the beginning of the body of " + m.ID
	}
	raw, form := bodyOf(m, p.form)
	if form == formHex {
		return what, hex.Dump(raw)
	}
	return what, string(raw)
}

// Name implements page.Page: the list has keys of its own.
func (p *Page) Name() string {
	if p.name == "" {
		return "queues"
	}
	return "queue"
}

// Crumb implements page.Page.
func (p *Page) Crumb() string { return p.Name() }

// Click implements page.Page.
func (p *Page) Click(x, y int, f page.Frame) {
	if p.name == "" {
		p.List.Click(x, y, f, f.W, f.H, listLook)
	}
}

// Hits implements page.Opener.
func (p *Page) Hits(x, y int, f page.Frame) bool {
	same := p.List // looking changes nothing
	return p.name == "" && same.Click(x, y, f, f.W, f.H, listLook)
}

// Opens implements page.Opener.
func (p *Page) Opens(s *data.Snapshot) page.Place {
	if p.name != "" {
		return page.Place{}
	}
	return page.Place{Screen: "queue", Subject: p.Selected(s), Label: "messages"}
}

var listLook = queuelist.Look{Title: "queues", Focus: true}

// Command implements page.Page: up and down choose a message, left and right
// scroll in it.
func (p *Page) Command(c page.Command, f page.Frame) {
	if p.name == "" {
		p.Move(c, f.Snap, max(1, f.H-3))
		return
	}
	switch c {
	case page.Left, page.PrevPane:
		p.scroll = max(0, p.scroll-1)
	case page.Right, page.NextPane:
		p.scroll = min(p.scroll+1, 1000)
	default:
		p.cursor.Move(c, len(p.page.Messages), f.H/2)
		p.scroll = 0
	}
}

// Press implements page.Presser.
func (p *Page) Press(id string, _ page.Frame) string {
	if id == "queue.form" {
		p.form = (p.form + 1) % forms
		return "bodies as " + formNames[p.form]
	}
	if id == "queue.mark" {
		return p.mark()
	}
	return ""
}

// Render implements page.Page.
func (p *Page) Render(f page.Frame) []string {
	t := f.Theme
	if p.name == "" {
		return p.List.Render(f, f.W, f.H, listLook)
	}
	v := view{Page: p, Frame: f, t: t, s: f.Snap}
	head := v.figures(f.W, min(5, f.H))
	rest := f.H - len(head)
	if rest < 4 {
		return head
	}
	if f.W >= 110 {
		right := f.W * 2 / 5
		return append(head, component.Beside([]int{f.W - right, right}, v.messages(f.W-right, rest), v.message(right, rest))...)
	}
	list := max(4, rest/2)
	return append(append(head, v.messages(f.W, list)...), v.message(f.W, rest-list)...)
}

type view struct {
	*Page
	page.Frame
	t style.Theme
	s *data.Snapshot
}

// figures are what the leader counts.
func (v view) figures(w, h int) []string {
	box := component.Box{Title: v.t.Paint(style.Strong, component.CutAround(v.name, max(8, w-8), "", v.t.Glyphs.Ellipsis)), Pad: true}
	if v.s.QueuesStale {
		box.Right = v.t.Paint(style.Warn, "old figures: no leader answers")
	}
	if q := v.s.QueueByName(v.name); q != nil {
		oldest := "–"
		if q.OldestMS > 0 {
			oldest = component.Span(time.Duration(q.OldestMS) * time.Millisecond)
		}
		return box.Render(v.t, []string{
			fmt.Sprintf("depth %s  %s   in %s/s   out %s/s   oldest %s   %s", component.Grouped(q.Depth), component.Depth(v.t, q.Trend, min(30, max(0, w-70))),
				component.Short(q.InRate), component.Short(q.OutRate), oldest, component.Bytes(float64(q.Bytes))),
			fmt.Sprintf("consumers %d   pending %d", q.Consumers, q.Pending) + v.paused(q) + v.scheduled(),
			fmt.Sprintf("ever in %s   ever acknowledged %s", component.Grouped(q.Enqueued), component.Grouped(q.Acked)),
		}, w, h)
	}
	return box.Render(v.t, []string{v.t.Paint(style.Dim, "the leader tells of no queue of that name")}, w, h)
}

// paused says that nobody gets anything, and what ends it.
func (v view) paused(q *data.QueueRow) string {
	if !q.Paused {
		return ""
	}
	return v.t.Paint(style.Warn, "   "+v.t.Glyphs.Paused+" paused") + v.t.Paint(style.Dim, "  Z lets deliveries go on")
}

// scheduled says that more will come by itself.
func (v view) scheduled() string {
	n := len(v.later.Schedules)
	if n == 0 {
		return ""
	}
	count := fmt.Sprint(n)
	if v.later.Next != "" {
		count += " or more"
	}
	next := time.UnixMilli(v.later.Schedules[0].Next).In(v.s.At.Location())
	return v.t.Paint(style.Accent, fmt.Sprintf("   scheduled %s, next %s", count, component.When(v.s.At, next))) + v.t.Paint(style.Dim, "  T shows them")
}

func (v view) messages(w, h int) []string {
	title := v.t.Paint(style.Strong, "messages")
	if v.search != "" {
		title += v.t.Paint(style.Accent, "  search "+v.search)
	}
	if v.asked {
		title += v.t.Paint(style.Warn, "  asking the leader"+v.t.Glyphs.Ellipsis)
	} else {
		title += v.t.Paint(style.Dim, fmt.Sprintf("  part %d, as of %s; browsing consumes nothing", len(v.after), v.at.Format("15:04:05")))
	}
	box := component.Box{Title: title, Focus: true, Footer: v.t.Paint(style.Dim, "n next  b back  C clients  Z pause  M move  D delete  P purge")}
	switch {
	case v.err != "":
		return box.Render(v.t, append([]string{""}, component.Wrap(v.t.Glyphs.Down+" "+v.err, w-4)...), w, h)
	case len(v.page.Messages) == 0 && v.page.Next != "" && !v.asked:
		return box.Render(v.t, []string{"", v.t.Paint(style.Dim, "  nothing among the messages of this part: n looks further")}, w, h)
	case len(v.page.Messages) == 0 && v.search != "" && !v.asked:
		return box.Render(v.t, []string{"", v.t.Paint(style.Dim, "  no message has that")}, w, h)
	case len(v.page.Messages) == 0 && !v.asked:
		return box.Render(v.t, []string{"", v.t.Paint(style.Dim, "  the queue is empty")}, w, h)
	}
	tb := component.Table{
		Columns: []component.Column{{Title: "SEQUENCE", Width: 10, Right: true}, {Title: "SENT", Width: 12}, {Title: "BYTES", Width: 5, Right: true},
			{Title: "STATE", Width: 8}, {Title: "BODY"}},
		Cursor: v.cursor.At, Focus: true,
	}
	for i := range v.page.Messages {
		m := &v.page.Messages[i]
		state := "waits"
		switch {
		case m.Pending:
			state = "pending"
		case m.Redeliveries > 0:
			state = fmt.Sprint("tried ", m.Redeliveries)
		}
		number := component.Grouped(m.Sequence)
		if _, is := v.marked[m.Ref]; is {
			number = v.t.Paint(style.Accent, v.t.Glyphs.OK+number)
		}
		tb.Rows = append(tb.Rows, []string{number, time.UnixMilli(m.Timestamp).In(v.s.At.Location()).Format("15:04:05.000"), component.Short(float64(m.BodySize)),
			state, preview(m)})
	}
	tb.Offset = component.Scroll(0, max(0, tb.Cursor), h-3, len(tb.Rows))
	return box.Render(v.t, tb.Render(v.t, w-2, h-2), w, h)
}

// preview is the beginning of a body on one line.
func preview(m *adminapi.Message) string {
	if m.Text == "" && len(m.Body) > 0 {
		return fmt.Sprintf("<binary, %d bytes>", m.BodySize)
	}
	return component.Clean(m.Text)
}

func (v view) message(w, h int) []string {
	box := component.Box{Title: v.t.Paint(style.Strong, "message"), Footer: v.t.Paint(style.Dim, "v form  ←→ scroll")}
	m, ok := v.Message()
	if !ok || h < 3 {
		return box.Render(v.t, nil, w, max(0, h))
	}
	box.Title = v.t.Paint(style.Strong, "message ") + component.Cut(m.ID, w-24, v.t.Glyphs.Ellipsis)
	lines := v.where(m)
	facts := fmt.Sprintf("priority %d", m.Priority)
	if !m.Persistent {
		facts += "   not durable"
	}
	if m.Expires > 0 {
		facts += "   expires " + time.UnixMilli(m.Expires).In(v.s.At.Location()).Format("15:04:05")
	}
	if m.Pending {
		facts += "   a consumer has it"
	}
	if m.Redeliveries > 0 {
		facts += fmt.Sprintf("   redelivered %d", m.Redeliveries)
	}
	lines = append(lines, facts)
	for _, hd := range m.Headers {
		lines = append(lines, v.t.Paint(style.Dim, hd.Name+": ")+hd.Value)
	}
	lines = append(lines, "")
	lines = append(lines, v.body(m, w-2)...)
	if m.Cut {
		lines = append(lines, v.t.Paint(style.Dim, fmt.Sprintf("%s it goes on: %d bytes in all", v.t.Glyphs.Ellipsis, m.BodySize)))
	}
	over := max(0, len(lines)-(h-2))
	return box.Render(v.t, lines[min(v.scroll, over):], w, h)
}

// where says how far the message's record has come: in which logs, and whether
// it is committed.
func (v view) where(m adminapi.Message) []string {
	out := v.t.Paint(style.Dim, "log position ") + component.Grouped(m.Position)
	if l := v.s.LeaderNode(); l != nil && l.Status.Positions.Commit > m.Position {
		out += v.t.Paint(style.Good, " committed")
	}
	at := out
	out = v.t.Paint(style.Dim, "on disk of  ")
	for i := range v.s.Nodes {
		n := &v.s.Nodes[i]
		flushed := n.Status.Positions.Flush
		if n.Follower != nil {
			flushed = n.Follower.Flushed
		}
		switch {
		case n.SeenAt.IsZero():
			out += " " + v.t.Paint(style.Warn, v.t.Glyphs.Unknown+n.ID)
		case flushed > m.Position:
			out += " " + v.t.Paint(style.Good, v.t.Glyphs.OK+n.ID)
		default:
			out += " " + v.t.Paint(style.Bad, v.t.Glyphs.Down+n.ID)
		}
	}
	return []string{at, out}
}

// bodyOf is a body, and the form it is shown in: the one that was chosen, or the
// one that suits it.
func bodyOf(m adminapi.Message, form int) ([]byte, int) {
	raw := m.Body
	if m.Text != "" {
		raw = []byte(m.Text)
	}
	var pretty bytes.Buffer
	if form == formAuto {
		form = formText
		switch {
		case json.Valid(raw) && json.Indent(&pretty, raw, "", "  ") == nil:
			raw = pretty.Bytes()
		case m.Text == "" && len(m.Body) > 0:
			form = formHex
		}
	}
	return raw, form
}

// body writes a body in the form that was chosen.
func (v view) body(m adminapi.Message, w int) []string {
	raw, form := bodyOf(m, v.form)
	var out []string
	if form == formHex {
		for _, l := range strings.Split(strings.TrimRight(hex.Dump(raw), "\n"), "\n") {
			out = append(out, component.Clean(l))
		}
		return out
	}
	for _, l := range strings.Split(string(raw), "\n") {
		l = component.Clean(l)
		for component.Width(l) > w && w > 8 {
			head := component.Cut(l, w, "")
			out, l = append(out, head), strings.TrimPrefix(l, head)
		}
		out = append(out, l)
	}
	return out
}
