package recording

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync"
	"time"

	"baton/node/adminapi"
	"baton/node/adminapi/failover"
	"baton/node/adminapi/history"
	"baton/node/pkg/atomicfile"
	"baton/tui/data"
)

// Config configures a [Writer].
type Config struct {
	Path     string
	Header   Header
	BytesMax int64 // maximum disk use; the oldest frames are deleted to stay below it; default 128 MiB
	Backlog  int   // number of queued snapshots before new ones are dropped; default 16
	// OnEnd is called once if recording stops before Close, because of a write error.
	OnEnd func(error)
}

// Writer writes a recording in a background goroutine. The caller must call Close.
type Writer struct {
	cfg   Config
	file  *rotatingFile
	inbox chan *data.Snapshot
	done  chan struct{}

	// Only runWrite accesses the following fields.
	previous    *data.Snapshot // snapshot of the last frame; nil before the first
	elapsed     time.Duration  // time of the last frame since Header.At
	last        map[string][]byte
	frames      int
	events      map[eventKey]struct{}
	eventsTotal uint64              // Snapshot.EventsTotal of the last frame
	logs        uint64              // sequence number of the last written log line
	historyEnd  int64               // end of the last written sample, in Unix milliseconds
	queuesAt    time.Time           // time at which the queues were last written
	rows        []data.QueueRow     // queue rows that were last written
	failovers   []failover.Run      // failovers that were last written
	outages     []failover.Outage   // outages that were last written
	problems    *history.ProblemLog // problem log that was last written
	past        *history.Past       // past that was last written
	znodes      *data.Znodes        // znodes that were last written

	mu struct {
		sync.Mutex
		closed bool
		err    error
		latest *data.Snapshot // argument of the last call to Record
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
	cfg.BytesMax = cmp.Or(cfg.BytesMax, 128<<20)
	cfg.Backlog = cmp.Or(cfg.Backlog, 16)
	if cfg.OnEnd == nil {
		cfg.OnEnd = func(error) {}
	}
	cfg.Header.Magic = magic
	cfg.Header.Version = Version
	if err := atomicfile.MkdirAll(filepath.Dir(cfg.Path)); err != nil {
		return nil, fmt.Errorf("cannot create the recording: %w", err)
	}
	f, err := createRotatingFile(cfg.Path, cfg.Header, cfg.BytesMax)
	if err != nil {
		return nil, fmt.Errorf("cannot create the recording: %w", err)
	}
	w := &Writer{
		cfg:    cfg,
		file:   f,
		inbox:  make(chan *data.Snapshot, cfg.Backlog),
		done:   make(chan struct{}),
		last:   map[string][]byte{},
		events: map[eventKey]struct{}{},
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
	w.mu.latest = s
	select {
	case w.inbox <- s:
	default:
	}
}

// RecordTotals repeats the latest snapshot with the final counters of the load generator. It waits if the
// queue is full. It does nothing before the first snapshot, and must not be called during or after Close.
func (w *Writer) RecordTotals(ledger data.Ledger) {
	w.mu.Lock()
	latest := w.mu.latest
	w.mu.Unlock()
	if latest == nil || latest.OfLessonCluster() { // a lesson's own cluster has other counters
		return
	}
	final := *latest
	final.Ledger = ledger
	w.inbox <- &final
}

// Close writes the queued snapshots and closes the file. It returns the first write error.
func (w *Writer) Close() error {
	w.mu.Lock()
	if !w.mu.closed {
		w.mu.closed = true
		close(w.inbox)
	}
	w.mu.Unlock()
	<-w.done
	return w.mu.err // needs no lock, because the goroutine that sets it has ended
}

// runWrite writes the queued snapshots until Close, and flushes the file once per second. After a write
// error, it closes the file and calls Config.OnEnd.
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
			err = w.file.flush()
		}
	}
	w.closeFile(err)
	w.cfg.OnEnd(err)
	for range w.inbox { // discard snapshots until Close
	}
}

// closeFile closes and syncs the file. It saves err and any new error for Close to return.
func (w *Writer) closeFile(err error) {
	err = errors.Join(err, w.file.close())
	if err == nil {
		err = atomicfile.Sync(w.cfg.Path)
		if errors.Is(err, os.ErrNotExist) { // the user moved or deleted the file
			err = nil
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil {
		w.mu.err = fmt.Errorf("cannot write recording %s: %w", w.cfg.Path, err)
	}
}

type frameLine struct {
	T       int64                      `json:"t"`
	Key     bool                       `json:"key,omitempty"`
	Switch  bool                       `json:"switch,omitempty"`
	Parts   map[string]json.RawMessage `json:"parts,omitempty"`
	Events  []adminapi.Event           `json:"events,omitempty"`
	Logs    logLines                   `json:"logs,omitempty"`
	Samples history.History            `json:"samples,omitempty"`
	Past    *history.Past              `json:"past,omitempty"`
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
	WritesEnd, LeaderCommit uint64
	QueuesInterval          time.Duration
}

// sameRows reports whether two non-empty slices share a backing array and have the same length.
func sameRows(a, b []data.QueueRow) bool {
	if len(a) == 0 || len(a) != len(b) {
		return false
	}
	return &a[0] == &b[0]
}

// writeFrame writes the parts of a snapshot that have changed, or all parts in a key frame.
func (w *Writer) writeFrame(s *data.Snapshot) error {
	if w.file.segmentFull() {
		if err := w.file.startSegment(); err != nil {
			return err
		}
		w.frames = 0 // a segment starts with a key frame
	}
	switched := w.previous != nil && !s.SameCluster(w.previous)
	w.elapsed = w.frameTime(s)
	w.previous = s
	if switched { // the frame is a key frame, and has all events and log lines of the snapshot
		w.frames = 0
		w.events = nil
		w.eventsTotal = 0
		w.logs = 0
	}
	if w.frames == 0 || s.History.End() < w.historyEnd { // a new segment, another cluster, or a step of the clock
		w.historyEnd = 0
	}
	f := frameLine{
		Samples: s.History.After(w.historyEnd),
		Switch:  switched,
		T:       w.elapsed.Nanoseconds(),
		Key:     w.frames%keyFrameInterval == 0,
		Parts:   map[string]json.RawMessage{},
	}
	if w.frames == 0 || s.Past != w.past {
		f.Past = s.Past
	}
	w.past = s.Past
	w.frames++
	w.historyEnd = s.History.End()

	if err := w.addChangedParts(&f, w.collectParts(s, f.Key)); err != nil {
		return err
	}
	f.Events = w.takeNewEvents(s)
	f.Logs = w.takeNewLogs(s)
	return w.writeFrameLine(f)
}

// frameTime returns the time of the next frame since Header.At. The result never decreases. It follows the wall
// clock, because the times in the parts do. After a step back of more than [history.ClockStepMax], it follows the
// monotonic clock, so that the frames remain playable.
func (w *Writer) frameTime(s *data.Snapshot) time.Duration {
	wall := s.At.Round(0).Sub(w.cfg.Header.At) // Round(0) strips the monotonic clock reading
	if w.previous == nil {
		return wall
	}
	if wall < w.elapsed-history.ClockStepMax {
		return w.elapsed + max(0, s.At.Sub(w.previous.At))
	}
	return max(wall, w.elapsed)
}

// addChangedParts adds to f the parts that differ from their last written encoding, or all parts if f is a key
// frame. It also marks the parts that no longer exist.
func (w *Writer) addChangedParts(f *frameLine, parts map[string]any) error {
	for name, part := range parts {
		encoded, err := json.Marshal(part)
		if err != nil {
			return fmt.Errorf("cannot encode %s: %w", name, err)
		}
		if f.Key || !bytes.Equal(w.last[name], encoded) {
			f.Parts[name] = encoded
			w.last[name] = encoded
		}
	}

	// A null part tells the reader to delete that part. An absent optional part is only unchanged.
	for name := range w.last {
		_, present := parts[name]
		if !present && !slices.Contains(largeParts, name) {
			f.Parts[name] = json.RawMessage("null")
			delete(w.last, name)
		}
	}
	return nil
}

// largeParts names the parts that are encoded only in a key frame or after a change.
var largeParts = []string{"queues", "failovers", "outages", "problems", "znodes"}

// collectParts returns the parts of a snapshot by name, without the largeParts that have not changed.
// It remembers the lists that it includes.
func (w *Writer) collectParts(s *data.Snapshot, keyFrame bool) map[string]any {
	parts := map[string]any{
		"tree":      s.Tree,
		"ledger":    s.Ledger,
		"processes": s.Processes,
		"servers":   s.Servers,
		"links":     s.Links,
		"faults":    s.Faults,
		"writes":    s.Writes,
		"lesson":    s.Lesson,
		"chains":    s.Chains,
		"counts":    countsOf(s),
	}
	for i := range s.Nodes {
		parts["node/"+s.Nodes[i].ID] = nodePart{Node: s.Nodes[i]}
	}

	queuesInterval := time.Duration(len(s.Queues)) * time.Second / queuesPerSecond
	queuesDue := s.At.Sub(w.queuesAt) >= queuesInterval && !sameRows(s.Queues, w.rows)
	if keyFrame || queuesDue {
		w.queuesAt = s.At
		w.rows = s.Queues
		parts["queues"] = storedQueues(s.Queues)
	}
	// Comparing is cheap, because snapshots share the client lists.
	if keyFrame || !reflect.DeepEqual(s.Failovers, w.failovers) {
		w.failovers = s.Failovers
		parts["failovers"] = s.Failovers
	}
	if keyFrame || !slices.Equal(s.Outages, w.outages) {
		w.outages = s.Outages
		parts["outages"] = s.Outages
	}
	if keyFrame || s.ProblemLog != w.problems {
		w.problems = s.ProblemLog
		parts["problems"] = s.ProblemLog
	}
	if keyFrame || s.Znodes != w.znodes {
		w.znodes = s.Znodes
		parts["znodes"] = s.Znodes
	}
	return parts
}

// countsOf returns the counts part of a snapshot.
func countsOf(s *data.Snapshot) counts {
	return counts{
		Seq:            s.Seq,
		EventsAll:      s.EventsTotal,
		LogsAll:        s.LogsTotal,
		QueuesOf:       s.QueuesFrom,
		QueuesAt:       s.QueuesAt,
		Launched:       s.Launched,
		WritesEnd:      s.WritesEnd,
		LeaderCommit:   s.LeaderCommit,
		QueuesInterval: s.QueuesInterval,
	}
}

// writeFrameLine encodes and writes a frame. While the line exceeds the limits of the format, it drops
// the older half of the frame's events, log lines and samples, and finally the past.
func (w *Writer) writeFrameLine(f frameLine) error {
	for {
		line, err := json.Marshal(f)
		if err != nil {
			return fmt.Errorf("cannot encode a frame: %w", err)
		}
		err = checkLine(line)
		if err == nil {
			return w.file.writeLine(line)
		}
		if len(f.Events)+len(f.Logs)+len(f.Samples) == 0 {
			if f.Past == nil {
				return err
			}
			f.Past = nil
		}
		// Round the dropped half up, so that a single item is also dropped.
		f.Events = f.Events[(len(f.Events)+1)/2:]
		f.Logs = f.Logs[(len(f.Logs)+1)/2:]
		f.Samples = f.Samples[(len(f.Samples)+1)/2:]
	}
}

// Limits of the recorded queue list.
const (
	queuesPerSecond = 500     // rows per second; a longer list is recorded less often
	queueBytesMax   = 4 << 20 // estimated size of one list
	queueRowBytes   = 400     // estimated size of a row without its strings
)

// storedQueues returns the rows to record. If they exceed queueBytesMax, it omits the queues with the
// fewest messages.
func storedQueues(all []data.QueueRow) []data.QueueRow {
	byDepth := append([]data.QueueRow{}, all...)
	slices.SortStableFunc(byDepth, func(a, b data.QueueRow) int { return cmp.Compare(b.Depth, a.Depth) })
	kept := map[string]bool{}
	estimatedBytes := 0
	for _, q := range byDepth {
		stringBytes := len(q.Name) + len(q.ClientID) + len(q.Subscription)
		estimatedBytes += queueRowBytes + 2*stringBytes
		kept[q.Name] = estimatedBytes <= queueBytesMax
	}

	// Collect the kept rows in their original order.
	rows := byDepth[:0] // reuses the memory
	for _, q := range all {
		q.Trend = nil
		if kept[q.Name] {
			rows = append(rows, q)
		}
	}
	return rows
}

// takeNewEvents returns the events of s that are not yet recorded, and marks them as recorded. It checks the
// whole list, because a late event can be sorted before recorded ones.
func (w *Writer) takeNewEvents(s *data.Snapshot) []adminapi.Event {
	if s.EventsTotal == w.eventsTotal {
		return nil
	}
	w.eventsTotal = s.EventsTotal
	var unrecorded []adminapi.Event
	seen := make(map[eventKey]struct{}, len(s.Events))
	for _, e := range s.Events {
		k := eventKey{e.Node, e.Kind, e.Text, e.Seq, e.At.UnixNano()}
		seen[k] = struct{}{}
		if _, recorded := w.events[k]; !recorded {
			unrecorded = append(unrecorded, e)
		}
	}
	w.events = seen
	return unrecorded
}

// takeNewLogs returns the log lines of s that are not yet recorded, and marks them as recorded.
func (w *Writer) takeNewLogs(s *data.Snapshot) []data.LogLine {
	from := len(s.Logs)
	for from > 0 && s.Logs[from-1].Seq > w.logs {
		from--
	}
	w.logs = max(w.logs, s.LogsTotal)
	return s.Logs[from:]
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
