package record

import (
	"bufio"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"slices"
	"strings"
	"time"

	"baton/node/admin/adminapi"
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

	at        int // index of the most recently decoded frame; -1 if none
	parts     map[string]json.RawMessage
	series    map[string][]float64
	sampledAt time.Time // time of the newest sample in the time series
}

type frame struct {
	t            time.Duration
	key          bool
	parts        map[string]json.RawMessage
	events, logs int // total numbers of events and log lines up to this frame
}

// Read loads a recording into memory. If the file is truncated, Read returns the complete frames
// and sets Truncated. An invalid file yields [ErrFormat], [ErrVersion], [ErrEmpty] or [ErrTooBig].
func Read(path string) (*Recording, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("cannot read the recording: %w", err)
	}
	defer f.Close()
	r, err := decodeRecording(f)
	if err != nil {
		return nil, fmt.Errorf("cannot read recording %s: %w", path, err)
	}
	r.Path = path
	return r, nil
}

func decodeRecording(from io.Reader) (*Recording, error) {
	zip, err := gzip.NewReader(from)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrFormat, err)
	}
	r := &Recording{at: -1}
	lines := bufio.NewScanner(zip)
	lines.Buffer(make([]byte, 0, 64<<10), lineMax+1)
	size := 0
	for n := 0; lines.Scan(); n++ {
		if size += len(lines.Bytes()); size > memoryMax {
			return nil, ErrTooBig
		}
		if n == 0 {
			if err := r.parseHeader(lines.Bytes()); err != nil {
				return nil, err
			}
			continue
		}
		if err := r.addFrame(lines.Bytes()); err != nil {
			if lines.Scan() { // only the last line may be incomplete
				return nil, fmt.Errorf("%w: line %d: %w", ErrFormat, n+1, err)
			}
			r.Truncated = true
		}
	}
	switch err := lines.Err(); {
	case errors.Is(err, io.ErrUnexpectedEOF):
		r.Truncated = true
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrFormat, err)
	}
	if r.Header.Magic == "" {
		return nil, ErrFormat
	}
	if len(r.frames) == 0 {
		return nil, ErrEmpty
	}
	return r, nil
}

func (r *Recording) parseHeader(b []byte) error {
	if err := json.Unmarshal(b, &r.Header); err != nil || r.Header.Magic != magic {
		return ErrFormat
	}
	if r.Header.Version != Version {
		return fmt.Errorf("%w %d (supported: %d); open it with the Baton release that wrote it", ErrVersion, r.Header.Version, Version)
	}
	r.Header.Cluster, r.Header.Product, r.Header.Command = component.Clean(r.Header.Cluster), component.Clean(r.Header.Product), component.Clean(r.Header.Command)
	return nil
}

func (r *Recording) addFrame(b []byte) error {
	var l frameLine
	if err := json.Unmarshal(b, &l); err != nil {
		return err
	}
	if len(r.frames) == 0 && !l.Key {
		return errors.New("the first frame is not a key frame")
	}
	if n := len(r.frames); n > 0 && time.Duration(l.T) < r.frames[n-1].t {
		l.T = int64(r.frames[n-1].t) // the clock moved backward
	}
	l.Events = data.Sanitized(l.Events)
	for i := range l.Logs {
		l.Logs[i].Text, l.Logs[i].Source = component.Clean(l.Logs[i].Text), component.Clean(l.Logs[i].Source)
	}
	r.events, r.logs = append(r.events, l.Events...), append(r.logs, l.Logs...)
	r.frames = append(r.frames, frame{t: time.Duration(l.T), key: l.Key, parts: l.Parts, events: len(r.events), logs: len(r.logs)})
	return nil
}

// Len returns the number of frames.
func (r *Recording) Len() int { return len(r.frames) }

// Time returns the offset of frame i from the first frame.
func (r *Recording) Time(i int) time.Duration { return r.frames[i].t - r.frames[0].t }

// Start returns the time of the first frame.
func (r *Recording) Start() time.Time { return r.Header.At.Add(r.frames[0].t) }

// EventCount returns the number of events up to and including frame i.
func (r *Recording) EventCount(i int) uint64 { return uint64(r.frames[i].events) }

// Events returns all events of the recording, sorted by time.
func (r *Recording) Events() []adminapi.Event {
	out := slices.Clone(r.events)
	slices.SortStableFunc(out, func(a, b adminapi.Event) int { return a.At.Compare(b.At) })
	return out
}

// seriesMax is the length of a time series: two minutes at four values per second.
const seriesMax = 480

// Snapshot returns the snapshot of frame i. The index is clamped to the valid range.
func (r *Recording) Snapshot(i int) (*data.Snapshot, error) {
	i = max(0, min(i, len(r.frames)-1))
	if i < r.at || r.at < 0 || i-r.at > seriesMax {
		from := max(0, i-seriesMax)
		for !r.frames[from].key {
			from--
		}
		r.at, r.parts, r.series, r.sampledAt = from-1, map[string]json.RawMessage{}, map[string][]float64{}, time.Time{}
	}
	var s *data.Snapshot
	for s == nil || r.at < i {
		if r.at < i {
			r.at++
			r.frames[r.at].applyTo(r.parts)
		}
		var err error
		if s, err = r.buildSnapshot(); err != nil {
			return nil, fmt.Errorf("%w: frame %d: %w", ErrFormat, r.at, err)
		}
	}
	return s, nil
}

// applyTo merges the frame's changes into the state of the previous frame. A key frame replaces it.
func (f frame) applyTo(parts map[string]json.RawMessage) {
	if f.key {
		clear(parts)
	}
	maps.Copy(parts, f.parts)
	maps.DeleteFunc(parts, func(_ string, raw json.RawMessage) bool { return string(raw) == "null" })
}

// eventsMax is the maximum number of events in a snapshot.
const eventsMax = 2000

func (r *Recording) buildSnapshot() (*data.Snapshot, error) {
	f := r.frames[r.at]
	s := &data.Snapshot{At: r.Header.At.Add(f.t), Cluster: r.Header.Cluster}
	var c counts
	for name, to := range map[string]any{"counts": &c, "tree": &s.Tree, "queues": &s.Queues, "ledger": &s.Ledger, "processes": &s.Processes,
		"failovers": &s.Failovers, "servers": &s.Servers, "links": &s.Links, "lesson": &s.Lesson, "chains": &s.Chains, "self": &s.Usage} {
		if raw, ok := r.parts[name]; ok {
			if err := json.Unmarshal(raw, to); err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	s.Seq, s.EventsTotal, s.LogsTotal, s.QueuesFrom, s.QueuesAt, s.Launched = c.Seq, c.EventsAll, c.LogsAll, component.Clean(c.QueuesOf), c.QueuesAt, c.Launched
	for name, raw := range r.parts {
		if !strings.HasPrefix(name, "node/") {
			continue
		}
		n := data.Node{}
		if err := json.Unmarshal(raw, &n); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		s.Nodes = append(s.Nodes, n)
	}
	slices.SortFunc(s.Nodes, func(a, b data.Node) int { return strings.Compare(a.ID, b.ID) })
	*s = data.Sanitized(*s)
	s.Events = slices.Clone(r.events[max(0, f.events-eventsMax):f.events])
	slices.SortStableFunc(s.Events, func(a, b adminapi.Event) int { return a.At.Compare(b.At) })
	s.Logs = r.logs[max(0, f.logs-5000):f.logs]
	s.Derive()
	r.updateTrends(s)
	return s, nil
}

// updateTrends rebuilds the time series for sparklines, which recordings do not store.
func (r *Recording) updateTrends(s *data.Snapshot) {
	sample := r.sampledAt.IsZero() || s.At.Sub(r.sampledAt) >= 200*time.Millisecond
	if sample {
		r.sampledAt = s.At
	}
	row := func(name string, v float64, most int) []float64 {
		if sample {
			row := append(slices.Clone(r.series[name]), v)
			r.series[name] = row[max(0, len(row)-most):]
		}
		return r.series[name]
	}
	in, out := 0.0, 0.0
	if l := s.LeaderNode(); l != nil {
		in, out = l.InRate, l.OutRate
		if in < 0 || out < 0 {
			in, out = math.NaN(), math.NaN()
		}
	}
	s.InRate, s.OutRate = row("in", in, seriesMax), row("out", out, seriesMax)
	for i := range s.Nodes {
		s.Nodes[i].Lag = row("lag/"+s.Nodes[i].ID, s.Nodes[i].LagBytes, seriesMax)
	}
	for i := range s.Queues {
		s.Queues[i].Trend = row("queue/"+s.Queues[i].Name, float64(s.Queues[i].Depth), 60)
	}
}

// Last returns the snapshot of the last frame.
func (r *Recording) Last() (*data.Snapshot, error) { return r.Snapshot(len(r.frames) - 1) }
