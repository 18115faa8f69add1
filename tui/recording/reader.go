package recording

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/flate"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strings"
	"time"

	"baton/node/adminapi"
	"baton/node/adminapi/history"
	"baton/tui/component"
	"baton/tui/data"
)

// Recording is a recording file loaded into memory. It is not safe for concurrent use.
type Recording struct {
	Header    Header
	Path      string
	Truncated bool // the file ends in the middle of a frame

	frames []frame
	events []adminapi.Event // all events in order of arrival
	logs   []data.LogLine
	// skipped counts the events and log lines that were removed from the start of those lists.
	skipped struct{ events, logs int }

	unpacked struct { // the most recently decompressed block
		block *block
		lines [][]byte
	}
	at     int // index of the most recently decoded frame; -1 if none
	parts  map[string]part
	queues []data.QueueRow // decoded form of the part "queues"; nil if it is not decoded yet
}

type frame struct {
	t            time.Duration
	key          bool
	block        *block
	line         int // index of the frame in its block
	events, logs int // total numbers of events and log lines up to this frame
	// The first foreignEvents events and foreignLogs log lines belong to other clusters than this frame shows.
	foreignEvents, foreignLogs int
	history                    history.History
	past                       *history.Past
	switches                   int              // number of changes of the cluster up to this frame
	actions                    []adminapi.Event // newest actions on this cluster; frames share the backing array
}

// block holds the lines of consecutive frames in compressed form.
type block struct {
	compressed []byte
	cost       int // estimated memory for the frames and their events and log lines, in bytes
}

// Sizes for loading a recording, in bytes.
const (
	blockBytes = 1 << 20 // uncompressed size or cost at which a block ends
	itemCost   = 200     // estimated memory for a frame, an event or a log line, without its text
)

// Read loads a recording into memory. If the recording needs more than 192 MiB, Read skips its oldest
// frames and sets Header.Rotated. If the file is truncated, Read returns the complete frames
// and sets Truncated. An invalid file yields [ErrFormat], [ErrVersion], [ErrEmpty] or [ErrTooBig].
func Read(path string) (*Recording, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("cannot read the recording: %w", err)
	}
	defer f.Close()
	r, err := decodeRecording(f, memoryMax)
	if err != nil {
		return nil, fmt.Errorf("cannot read recording %s: %w", path, err)
	}
	r.Path = path
	return r, nil
}

// decodeRecording loads a gzip-compressed recording. It skips the oldest frames to stay within about
// memoryLimit bytes. If the file ends unexpectedly, it keeps the complete frames and sets Truncated.
func decodeRecording(from io.Reader, memoryLimit int) (*Recording, error) {
	file := &countingReader{Reader: from}
	zip, err := gzip.NewReader(file)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrFormat, err)
	}
	r := &Recording{at: -1}
	lines := bufio.NewScanner(zip)
	lines.Buffer(make([]byte, 0, 64<<10), lineMax+1)
	l := loader{Recording: r, block: &block{}}
	if lines.Scan() {
		if err := r.parseHeader(lines.Bytes()); err != nil {
			return nil, err
		}
		if err := l.loadFrames(lines, file, memoryLimit); err != nil {
			return nil, err
		}
	}

	err = lines.Err()
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		r.Truncated = true
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrFormat, err)
	}
	if r.Header.Magic == "" { // the file has no header line
		return nil, ErrFormat
	}
	if len(r.frames) == 0 {
		return nil, ErrEmpty
	}
	l.endBlock()
	return r, nil
}

// loadFrames adds the lines that follow the header as frames. An invalid last line sets Truncated, and any
// other invalid line is an error. file counts the compressed bytes, which limit the decompressed size. The caller
// must check lines.Err.
func (l *loader) loadFrames(lines *bufio.Scanner, file *countingReader, memoryLimit int) error {
	for lineNumber := 2; lines.Scan(); lineNumber++ {
		if l.used > memoryLimit {
			skipped := l.skipOldest()
			if !skipped {
				return ErrTooBig
			}
		}
		err := cmp.Or(checkLine(lines.Bytes()), checkExpansion(l.processed, file.bytes))
		if err != nil {
			return err
		}
		if err := l.addFrame(lines.Bytes()); err != nil {
			hasNextLine := lines.Scan()
			if hasNextLine {
				return fmt.Errorf("%w: line %d: %w", ErrFormat, lineNumber, err)
			}
			l.Truncated = true
		}
	}
	return nil
}

// parseHeader decodes the first line of a recording into r.Header. It returns [ErrFormat] if the line is not a
// header, and an error that wraps [ErrVersion] for another format version.
func (r *Recording) parseHeader(b []byte) error {
	err := json.Unmarshal(b, &r.Header)
	if err != nil || r.Header.Magic != magic {
		return ErrFormat
	}
	if r.Header.Version != Version {
		return fmt.Errorf("%w %d (supported: %d); open it with the version of Baton that wrote it, or a later one",
			ErrVersion, r.Header.Version, Version)
	}
	r.Header = data.Sanitized(r.Header)
	return nil
}

// loader adds frames to a Recording.
type loader struct {
	*Recording
	processed int64  // bytes of all lines, plus the cost of their frames
	used      int    // cost of all complete blocks
	block     *block // the incomplete block
	lines     []byte // lines of the incomplete block
	count     int    // number of those lines
	zip       *flate.Writer
}

// addFrame indexes one line of the file and adds it to the incomplete block. It decodes only the events,
// log lines and samples. It ends the block if the block is full.
func (l *loader) addFrame(line []byte) error {
	var f struct { // a frameLine without its parts, which are decoded on demand
		T       time.Duration
		Key     bool
		Switch  bool
		Events  []adminapi.Event
		Logs    []data.LogLine
		Samples []history.Sample
		Past    *history.Past
	}
	if err := json.Unmarshal(line, &f); err != nil {
		return err
	}
	if len(l.frames) == 0 && !f.Key {
		return errors.New("the first frame is not a key frame")
	}
	var previous frame
	if n := len(l.frames); n > 0 {
		previous = l.frames[n-1]
		f.T = max(f.T, previous.t) // the clock may have moved backward
	}
	foreignEvents, foreignLogs := previous.foreignEvents, previous.foreignLogs
	samples, switches, actions := previous.history, previous.switches, previous.actions
	if f.Switch {
		switches++
		actions = nil
		foreignEvents, foreignLogs = previous.events, previous.logs
		samples = nil
	}
	cost := itemCost + l.addEventsAndLogs(f.Events, f.Logs)
	for _, e := range l.events[len(l.events)-len(f.Events):] {
		if data.IsAction(e) {
			actions = append(actions[max(0, len(actions)+1-data.ActionsMax):], e)
			cost += itemCost
		}
	}
	for _, sample := range data.Sanitized(f.Samples) {
		samples = samples.Append(sample)
		cost += sampleCost(sample)
	}
	past, pastCost := validPast(f.Past)
	cost += pastCost
	l.block.cost += cost
	l.processed += int64(len(line) + cost)
	l.frames = append(l.frames, frame{
		t:             f.T,
		key:           f.Key,
		block:         l.block,
		line:          l.count,
		events:        l.skipped.events + len(l.events),
		logs:          l.skipped.logs + len(l.logs),
		history:       samples,
		past:          cmp.Or(past, previous.past),
		switches:      switches,
		actions:       actions,
		foreignEvents: foreignEvents,
		foreignLogs:   foreignLogs,
	})
	l.appendToBlock(line)
	return nil
}

// validPast returns a sanitized copy of a decoded past without its invalid samples, and its estimated memory use in
// bytes. The past may be nil.
func validPast(decoded *history.Past) (past *history.Past, cost int) {
	if decoded == nil {
		return nil, 0
	}
	past = data.Sanitized(decoded)
	samples := past.Samples
	past.Samples = nil
	for _, sample := range samples {
		past.Samples = past.Samples.Append(sample)
		cost += sampleCost(sample)
	}
	return past, cost + itemCost*(len(past.Answered)+len(past.Recorded)+len(past.Gaps))
}

// appendToBlock adds a line to the incomplete block, and ends the block if it is full.
func (l *loader) appendToBlock(line []byte) {
	l.lines = append(l.lines, line...)
	l.lines = append(l.lines, '\n')
	l.count++
	if max(len(l.lines), l.block.cost) >= blockBytes {
		l.endBlock()
	}
}

// addEventsAndLogs stores sanitized copies of the events and log lines of a frame. It returns their estimated
// memory use in bytes.
func (l *loader) addEventsAndLogs(events []adminapi.Event, logs []data.LogLine) (cost int) {
	for _, e := range data.Sanitized(events) {
		e.CorrectText()
		l.events = append(l.events, e)
		cost += eventCost(e)
	}
	for _, logLine := range data.Sanitized(logs) {
		l.logs = append(l.logs, logLine)
		cost += itemCost + len(logLine.Source) + len(logLine.Level) + len(logLine.Text)
	}
	return cost
}

// eventCost returns the estimated memory for an event, in bytes.
func eventCost(e adminapi.Event) int {
	cost := 2*itemCost + len(e.Node) + len(e.Kind) + len(e.Text)
	for name, value := range e.Fields {
		cost += 2*memberBytes + len(name) + len(value)
	}
	return cost
}

// sampleCost returns the estimated memory for a sample and for its copies in compacted histories, in bytes.
func sampleCost(s history.Sample) int {
	cost := 2*itemCost + len(s.Winner)
	for _, n := range s.Nodes {
		cost += 3*memberBytes + len(n.ID) + len(n.Leader)
	}
	for _, q := range s.Queues {
		cost += 2*memberBytes + len(q.Name)
	}
	return cost
}

// endBlock compresses the incomplete block and starts a new one. Writing to a buffer cannot fail.
func (l *loader) endBlock() {
	var b bytes.Buffer
	if l.zip == nil {
		l.zip, _ = flate.NewWriter(nil, flate.BestSpeed)
	}
	l.zip.Reset(&b)
	_, _ = l.zip.Write(l.lines)
	_ = l.zip.Close()
	l.block.compressed = bytes.Clone(b.Bytes())
	l.block.cost += b.Len()
	l.used += l.block.cost
	l.block = &block{}
	l.lines = l.lines[:0]
	l.count = 0
}

// skipOldest removes the frames before the first key frame that is not in the oldest block. It
// reports false if there is no such key frame.
func (l *loader) skipOldest() bool {
	firstKept := slices.IndexFunc(l.frames, func(f frame) bool { return f.key && f.block != l.frames[0].block })
	if firstKept < 0 {
		return false
	}
	for i, f := range l.frames[:firstKept] {
		if f.block != l.frames[i+1].block { // f is the last frame of its block
			l.used -= f.block.cost
		}
	}
	// The event and log counts of a frame are totals, which include the entries that were skipped earlier.
	lastSkipped := l.frames[firstKept-1]
	l.frames = dropFirst(l.frames, firstKept)
	l.events = dropFirst(l.events, lastSkipped.events-l.skipped.events)
	l.logs = dropFirst(l.logs, lastSkipped.logs-l.skipped.logs)
	l.skipped.events = lastSkipped.events
	l.skipped.logs = lastSkipped.logs
	l.Header.Rotated = true
	return true
}

// dropFirst removes n elements from the start of a list, and releases the memory that they refer to.
func dropFirst[T any](list []T, n int) []T {
	clear(list[:n])
	return list[n:]
}

// Len returns the number of frames.
func (r *Recording) Len() int { return len(r.frames) }

// Time returns the offset of frame i from the first frame.
func (r *Recording) Time(i int) time.Duration { return r.frames[i].t - r.frames[0].t }

// Start returns the time of the first frame.
func (r *Recording) Start() time.Time { return r.Header.At.Add(r.frames[0].t) }

// EventCount returns the number of events up to and including frame i.
func (r *Recording) EventCount(i int) uint64 { return uint64(r.frames[i].events) }

// Events returns the recorded events of the cluster that the last frame shows, sorted by time.
func (r *Recording) Events() []adminapi.Event {
	foreign := r.frames[len(r.frames)-1].foreignEvents
	out := slices.Clone(r.events[max(0, foreign-r.skipped.events):])
	slices.SortStableFunc(out, func(a, b adminapi.Event) int { return a.At.Compare(b.At) })
	return out
}

// Snapshot returns the snapshot of frame i. The index is clamped to the valid range.
func (r *Recording) Snapshot(i int) (*data.Snapshot, error) {
	i = max(0, min(i, len(r.frames)-1))
	keyFrame := i
	for !r.frames[keyFrame].key { // frame 0 is always a key frame
		keyFrame--
	}
	// Frames store only changes. Continue from the decoded frame if it lies between the key frame and frame i.
	if r.at < keyFrame || r.at > i {
		r.at = keyFrame - 1
		r.parts = map[string]part{}
	}

	s, err := r.decodeUpTo(i)
	if err != nil {
		err = fmt.Errorf("%w: frame %d: %w", ErrFormat, r.at, err)
		r.at = -1 // the next call must not use the rejected parts
		return nil, err
	}
	return s, nil
}

// decodeUpTo advances from frame r.at to the target frame, which must not precede it, and returns the
// target's snapshot.
func (r *Recording) decodeUpTo(target int) (*data.Snapshot, error) {
	for r.at < target {
		r.at++
		queuesChanged, err := r.applyFrame(r.at, r.parts)
		if err != nil {
			return nil, err
		}
		if queuesChanged {
			r.queues = nil
		}
	}
	return r.buildSnapshot()
}

// applyFrame merges the changes of frame i into the parts of the previous frame. A key frame replaces
// them.
// A part with the value null is deleted. It returns an error if the parts exceed the limits of the format.
func (r *Recording) applyFrame(i int, parts map[string]part) (queuesChanged bool, err error) {
	f := r.frames[i]
	if err := r.unpackBlock(f.block); err != nil {
		return false, err
	}
	var line struct{ Parts map[string]json.RawMessage }
	if err := json.Unmarshal(r.unpacked.lines[f.line], &line); err != nil {
		return false, err
	}
	if f.key {
		clear(parts)
	}
	for name, raw := range line.Parts {
		if string(raw) == "null" {
			delete(parts, name)
			continue
		}
		parts[name], err = newPart(name, raw)
		if err != nil {
			return false, err
		}
	}
	queuesChanged = f.key || line.Parts["queues"] != nil
	return queuesChanged, checkParts(parts)
}

// unpackBlock decompresses the lines of b into r.unpacked, unless they are already there.
func (r *Recording) unpackBlock(b *block) error {
	if r.unpacked.block == b {
		return nil
	}
	lines, err := io.ReadAll(flate.NewReader(bytes.NewReader(b.compressed)))
	if err != nil {
		return err
	}
	r.unpacked.block = b
	r.unpacked.lines = bytes.Split(lines, []byte{'\n'})
	return nil
}

// eventsMax is the maximum number of events in a snapshot.
const eventsMax = 2000

// buildSnapshot returns the snapshot of frame r.at.
func (r *Recording) buildSnapshot() (*data.Snapshot, error) {
	f := r.frames[r.at]
	s := &data.Snapshot{At: r.Header.At.Add(f.t), Cluster: r.Header.Cluster}
	if err := r.decodeClusterParts(s); err != nil {
		return nil, err
	}
	if err := r.decodeNodeParts(s); err != nil {
		return nil, err
	}
	*s = data.Sanitized(*s)

	if err := r.decodeQueues(); err != nil {
		return nil, err
	}
	s.Queues = slices.Clone(r.queues)
	s.History = f.history
	s.Past = f.past
	setTrends(s)
	r.setEventsAndLogs(s, f)
	s.Derive()
	return s, nil
}

// setEventsAndLogs gives s the newest events and log lines up to frame f. The events are sorted by time.
func (r *Recording) setEventsAndLogs(s *data.Snapshot, f frame) {
	eventsEnd := f.events - r.skipped.events
	logsEnd := f.logs - r.skipped.logs
	s.Events = slices.Clone(r.events[max(0, eventsEnd-eventsMax, f.foreignEvents-r.skipped.events):eventsEnd])
	slices.SortStableFunc(s.Events, func(a, b adminapi.Event) int { return a.At.Compare(b.At) })
	s.Actions = slices.Clip(f.actions)
	const logsMax = 5000
	s.Logs = r.logs[max(0, logsEnd-logsMax, f.foreignLogs-r.skipped.logs):logsEnd]
}

// decodeQueues decodes the current queues part into r.queues, unless it is absent or already decoded.
func (r *Recording) decodeQueues() error {
	p, ok := r.parts["queues"]
	if !ok || r.queues != nil {
		return nil
	}
	if err := json.Unmarshal(p.raw, &r.queues); err != nil {
		r.queues = nil
		return fmt.Errorf("queues: %w", err)
	}
	r.queues = data.Sanitized(r.queues)
	return nil
}

// decodeClusterParts decodes the current parts into s, except for the nodes and the queues.
func (r *Recording) decodeClusterParts(s *data.Snapshot) error {
	var c counts
	targets := map[string]any{
		"counts":    &c,
		"tree":      &s.Tree,
		"ledger":    &s.Ledger,
		"processes": &s.Processes,
		"failovers": &s.Failovers,
		"outages":   &s.Outages,
		"servers":   &s.Servers,
		"links":     &s.Links,
		"faults":    &s.Faults,
		"writes":    &s.Writes,
		"lesson":    &s.Lesson,
		"chains":    &s.Chains,
		"problems":  &s.ProblemLog,
		"znodes":    &s.Znodes,
	}
	for name, target := range targets {
		p, ok := r.parts[name]
		if !ok {
			continue
		}
		if err := json.Unmarshal(p.raw, target); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}

	c.copyTo(s)
	return nil
}

// copyTo sets the fields of s that the counts part stores.
func (c counts) copyTo(s *data.Snapshot) {
	s.Seq = c.Seq
	s.EventsTotal = c.EventsAll
	s.LogsTotal = c.LogsAll
	s.QueuesFrom = component.Clean(c.QueuesOf)
	s.QueuesAt = c.QueuesAt
	s.Launched = c.Launched
	s.WritesEnd = c.WritesEnd
	s.LeaderCommit = c.LeaderCommit
	s.QueuesInterval = c.QueuesInterval
}

// decodeNodeParts decodes the current parts of the nodes into s.Nodes, sorted by ID.
func (r *Recording) decodeNodeParts(s *data.Snapshot) error {
	for name, p := range r.parts {
		if !strings.HasPrefix(name, "node/") {
			continue
		}
		var n data.Node
		if err := json.Unmarshal(p.raw, &n); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if n.ID == "" {
			return fmt.Errorf("the part %.40q has no node ID", name)
		}
		s.Nodes = append(s.Nodes, n)
	}
	slices.SortFunc(s.Nodes, func(a, b data.Node) int { return strings.Compare(a.ID, b.ID) })
	return nil
}

// setTrends gives the queues that the history includes their depth trends, which recordings do not store.
func setTrends(s *data.Snapshot) {
	trends := map[string][]float64{}
	for i, second := range s.History.Columns(data.TrendLength, time.Second.Milliseconds()) {
		for _, q := range second.Queues {
			if trends[q.Name] == nil {
				trends[q.Name] = slices.Repeat([]float64{math.NaN()}, data.TrendLength)
			}
			trends[q.Name][i] = float64(q.Depth)
		}
	}
	for i := range s.Queues {
		s.Queues[i].Trend = trends[s.Queues[i].Name]
	}
}

// Last returns the snapshot of the last frame.
func (r *Recording) Last() (*data.Snapshot, error) { return r.Snapshot(len(r.frames) - 1) }
