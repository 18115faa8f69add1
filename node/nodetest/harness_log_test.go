package nodetest

import (
	"baton/node/adminapi"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"
)

// Event is a node event or a log line. Unlike the node's event ring, the recorded events survive
// restarts.
type Event struct {
	At     time.Time
	Node   string
	Kind   string
	Epoch  uint64
	Text   string
	Fields map[string]string
}

// recorder collects the log output of all nodes of a cluster.
type recorder struct {
	mu    sync.Mutex
	lines []Event // ordinary log lines have an empty Kind
}

// recordEvent stores an event under the test's name for the node, which can differ from its ID.
func (r *recorder) recordEvent(node string, e adminapi.Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lines = append(r.lines, Event{At: e.At, Node: node, Kind: e.Kind, Epoch: e.Epoch, Text: e.Text, Fields: e.Fields})
}

func (r *recorder) listEvents() []Event {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(r.lines), func(e Event) bool { return e.Kind == "" })
}

// CountLogLines returns how often a node has logged a message.
func (c *Cluster) CountLogLines(id, message string) int {
	return len(c.LogLines(id, message))
}

// LogLines returns the lines in which a node has logged a message, oldest first.
func (c *Cluster) LogLines(id, message string) (lines []Event) {
	c.log.mu.Lock()
	defer c.log.mu.Unlock()
	for _, e := range c.log.lines {
		if e.Node == id && e.Kind == "" && e.Text == message {
			lines = append(lines, e)
		}
	}
	return lines
}

func (r *recorder) String() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var b strings.Builder
	for _, e := range r.lines {
		fmt.Fprintf(&b, "%s %s %-24s %3d %s %v\n", e.At.Format("05.000000"), e.Node, e.Kind, e.Epoch, e.Text, e.Fields)
	}
	return b.String()
}

// nodeHandler is the [slog.Handler] of one node.
type nodeHandler struct {
	rec   *recorder
	node  string
	attrs []slog.Attr
}

func (h nodeHandler) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelInfo }

func (h nodeHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	h.attrs = slices.Concat(h.attrs, attrs)
	return h
}

// WithGroup ignores the group name.
func (h nodeHandler) WithGroup(string) slog.Handler { return h }

func (h nodeHandler) Handle(_ context.Context, r slog.Record) error {
	e := Event{At: r.Time, Node: h.node, Text: r.Message, Fields: map[string]string{}}
	take := func(a slog.Attr) bool {
		switch {
		case a.Key == "epoch" && a.Value.Kind() == slog.KindUint64:
			e.Epoch = a.Value.Uint64()
		default:
			e.Fields[a.Key] = a.Value.String()
		}
		return true
	}
	for _, a := range h.attrs {
		take(a)
	}
	r.Attrs(take)
	h.rec.mu.Lock()
	defer h.rec.mu.Unlock()
	h.rec.lines = append(h.rec.lines, e)
	return nil
}
