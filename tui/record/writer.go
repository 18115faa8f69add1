package record

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"time"

	"baton/node/admin/adminapi"
	"baton/store/durable"
	"baton/tui/data"
)

// Config configures a [Writer].
type Config struct {
	Path     string
	Header   Header
	BytesMax int64 // maximum file size; default 256 MiB
	Backlog  int   // number of queued snapshots before new ones are dropped; default 16
	// OnEnd is called once if recording stops before Close, because of a write error or the size
	// limit.
	OnEnd func(error)
}

// Writer writes a recording in a background goroutine. The caller must call Close.
type Writer struct {
	cfg   Config
	file  *os.File
	count countingWriter
	zip   *gzip.Writer
	inbox chan *data.Snapshot
	done  chan struct{}

	// Only runWrite accesses the following fields.
	last        map[string][]byte
	frames      int
	events      map[eventKey]struct{}
	eventsTotal uint64          // Snapshot.EventsTotal of the last frame
	logs        uint64          // sequence number of the last written log line
	queues      time.Time       // time at which the queues were last written
	rows        []data.QueueRow // queue rows that were last written

	mu struct {
		sync.Mutex
		closed bool
		err    error
	}
}

type eventKey struct {
	node, kind, text string
	seq              uint64
	at               int64
}

// Create starts a recording in a new file, and creates its directory if needed. It fails if the
// file exists.
func Create(cfg Config) (*Writer, error) {
	cfg.BytesMax = cmp.Or(cfg.BytesMax, 256<<20)
	cfg.Backlog = cmp.Or(cfg.Backlog, 16)
	if cfg.OnEnd == nil {
		cfg.OnEnd = func(error) {}
	}
	cfg.Header.Magic, cfg.Header.Version = magic, Version
	if err := durable.MkdirAll(filepath.Dir(cfg.Path)); err != nil {
		return nil, fmt.Errorf("cannot create the recording: %w", err)
	}
	f, err := os.OpenFile(cfg.Path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, fmt.Errorf("cannot create the recording: %w", err)
	}
	w := &Writer{cfg: cfg, file: f, inbox: make(chan *data.Snapshot, cfg.Backlog), done: make(chan struct{}),
		last: map[string][]byte{}, events: map[eventKey]struct{}{}}
	w.count.to = f
	w.zip = gzip.NewWriter(&w.count)
	if err := w.writeLine(cfg.Header); err != nil {
		return nil, errors.Join(fmt.Errorf("cannot write the recording header: %w", err), f.Close(), os.Remove(cfg.Path))
	}
	go w.runWrite()
	return w, nil
}

// Path returns the path of the recording file.
func (w *Writer) Path() string { return w.cfg.Path }

// Record queues a snapshot for writing and never blocks. If the queue is full, it drops the
// snapshot. The next frame then includes the missed events and log lines.
func (w *Writer) Record(s *data.Snapshot) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.closed {
		return
	}
	select {
	case w.inbox <- s:
	default:
	}
}

// Close writes the queued snapshots and closes the file. It returns the first write error. Reaching
// the size limit is not an error.
func (w *Writer) Close() error {
	w.mu.Lock()
	if !w.mu.closed {
		w.mu.closed = true
		close(w.inbox)
	}
	w.mu.Unlock()
	<-w.done
	return w.mu.err
}

// errFull is passed to Config.OnEnd when the file reaches Config.BytesMax.
var errFull = errors.New("the file reached its size limit, so later events are not recorded")

func (w *Writer) runWrite() {
	defer close(w.done)
	flush := time.NewTicker(time.Second)
	defer flush.Stop()
	var err error
	for err == nil {
		select {
		case s, ok := <-w.inbox:
			if !ok {
				w.closeFile(nil)
				return
			}
			err = w.writeFrame(s)
		case <-flush.C:
			err = w.zip.Flush()
		}
		if err == nil && w.count.n > w.cfg.BytesMax {
			err = errFull
		}
	}
	w.closeFile(err)
	w.cfg.OnEnd(err)
	for range w.inbox { // discard snapshots until Close
	}
}

func (w *Writer) closeFile(err error) {
	err = errors.Join(err, w.zip.Close(), w.file.Close())
	if err == nil || errors.Is(err, errFull) {
		if err = durable.Sync(w.cfg.Path); errors.Is(err, os.ErrNotExist) { // the user moved or deleted the file
			err = nil
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil && !errors.Is(err, errFull) {
		w.mu.err = fmt.Errorf("cannot write recording %s: %w", w.cfg.Path, err)
	}
}

type frameLine struct {
	T      int64                      `json:"t"`
	Key    bool                       `json:"key,omitempty"`
	Parts  map[string]json.RawMessage `json:"parts,omitempty"`
	Events []adminapi.Event           `json:"events,omitempty"`
	Logs   logLines                   `json:"logs,omitempty"`
}

// logLines encodes log lines with capitalized JSON keys, as the recording format requires. Decoding
// needs no special handling, because encoding/json matches keys case-insensitively.
type logLines []data.LogLine

func (lines logLines) MarshalJSON() ([]byte, error) {
	type stored struct {
		Seq                 uint64
		At                  time.Time
		Source, Level, Text string
	}
	out := make([]stored, len(lines))
	for i, l := range lines {
		out[i] = stored(l)
	}
	return json.Marshal(out)
}

// counts is the stored form of a snapshot's scalar fields.
type counts struct {
	Seq, EventsAll, LogsAll uint64
	QueuesOf                string
	QueuesAt                time.Time
	Launched                bool
}

// sameRows reports whether two non-empty slices share a backing array and have the same length.
func sameRows(a, b []data.QueueRow) bool { return len(a) > 0 && len(a) == len(b) && &a[0] == &b[0] }

func (w *Writer) writeFrame(s *data.Snapshot) error {
	f := frameLine{T: s.At.Sub(w.cfg.Header.At).Nanoseconds(), Key: w.frames%keyFrameInterval == 0, Parts: map[string]json.RawMessage{}}
	w.frames++
	now := map[string]any{
		"tree": s.Tree, "ledger": s.Ledger, "processes": s.Processes, "failovers": s.Failovers, "servers": s.Servers,
		"links": s.Links, "lesson": s.Lesson, "chains": s.Chains, "self": s.Usage,
		"counts": counts{s.Seq, s.EventsTotal, s.LogsTotal, s.QueuesFrom, s.QueuesAt, s.Launched},
	}
	for i := range s.Nodes {
		now["node/"+s.Nodes[i].ID] = nodePart{Node: s.Nodes[i]}
	}
	if f.Key || s.At.Sub(w.queues) >= time.Second && !sameRows(s.Queues, w.rows) {
		w.queues, w.rows = s.At, s.Queues
		rows := append([]data.QueueRow{}, s.Queues...)
		for i := range rows {
			rows[i].Trend = nil
		}
		now["queues"] = rows
	}
	for name, v := range now {
		b, err := json.Marshal(v)
		if err != nil {
			return fmt.Errorf("cannot encode %s: %w", name, err)
		}
		if f.Key || !bytes.Equal(w.last[name], b) {
			f.Parts[name], w.last[name] = b, b
		}
	}
	for name := range w.last {
		if _, ok := now[name]; !ok && name != "queues" {
			f.Parts[name] = json.RawMessage("null")
			delete(w.last, name)
		}
	}
	f.Events, f.Logs = w.newEvents(s), w.newLogs(s)
	return w.writeLine(f)
}

// newEvents returns the events that have not been recorded yet. It checks the whole list, because a
// late event can be sorted before recorded ones.
func (w *Writer) newEvents(s *data.Snapshot) []adminapi.Event {
	if s.EventsTotal == w.eventsTotal {
		return nil
	}
	w.eventsTotal = s.EventsTotal
	var fresh []adminapi.Event
	seen := make(map[eventKey]struct{}, len(s.Events))
	for _, e := range s.Events {
		k := eventKey{e.Node, e.Kind, e.Text, e.Seq, e.At.UnixNano()}
		seen[k] = struct{}{}
		if _, old := w.events[k]; !old {
			fresh = append(fresh, e)
		}
	}
	w.events = seen
	return fresh
}

// newLogs returns the log lines of s that are not yet recorded.
func (w *Writer) newLogs(s *data.Snapshot) []data.LogLine {
	from := len(s.Logs)
	for from > 0 && s.Logs[from-1].Seq > w.logs {
		from--
	}
	w.logs = max(w.logs, s.LogsTotal)
	return s.Logs[from:]
}

func (w *Writer) writeLine(v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("cannot encode a frame: %w", err)
	}
	if len(b) > lineMax {
		return fmt.Errorf("%w: one frame has %d bytes", ErrTooBig, len(b))
	}
	_, err = w.zip.Write(append(b, '\n'))
	return err
}

type countingWriter struct {
	to io.Writer
	n  int64
}

func (c *countingWriter) Write(b []byte) (int, error) {
	n, err := c.to.Write(b)
	c.n += int64(n)
	return n, err
}

// Source is a console source that can be recorded.
type Source interface {
	Run(ctx context.Context, publish func(*data.Snapshot)) error
	Do(ctx context.Context, action, node string) error
	Can(action string) (ok bool, why string)
}

// Tee is a [Source] that also records every snapshot that it publishes.
type Tee struct {
	Source
	To *Writer
}

// Run runs the wrapped source and records each snapshot before publishing it.
func (t Tee) Run(ctx context.Context, publish func(*data.Snapshot)) error {
	return t.Source.Run(ctx, func(s *data.Snapshot) {
		t.To.Record(s)
		publish(s)
	})
}
