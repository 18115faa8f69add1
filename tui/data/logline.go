package data

import (
	"bytes"
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"baton/tui/component"
)

// parseLog takes a line apart that slog wrote, as JSON or as text, or a real
// ZooKeeper; any other line is text. What remains is the message, then, after two
// blanks, what belongs to it.
func parseLog(l *LogLine) {
	text := l.Text
	if len(text) > logText {
		text = text[:logText]
	}
	l.Text = component.Clean(text)
	var fields map[string]any
	switch {
	case strings.HasPrefix(text, "{"):
		if json.Unmarshal([]byte(l.Text), &fields) != nil {
			return
		}
	case strings.HasPrefix(text, "time="):
		if fields = textFields(l.Text); fields == nil {
			return
		}
	default:
		if m := zookeeperLine.FindStringSubmatch(l.Text); m != nil {
			l.Level, l.Text = m[1], m[2]
		}
		return
	}
	field := func(key string) string {
		v, _ := fields[key].(string)
		delete(fields, key)
		return v
	}
	if at, err := time.Parse(time.RFC3339Nano, field("time")); err == nil {
		l.At = at
	}
	l.Level = field("level")
	msg := field("msg")
	if _, told := fields["kind"]; told {
		fields = nil // a node tells it in a whole sentence
	}
	if node, ok := fields["node"].(string); ok && node == l.Source {
		delete(fields, "node")
	}
	var attrs []string
	for k, v := range fields {
		attrs = append(attrs, k+"="+valueText(v))
	}
	slices.SortFunc(attrs, cmp.Compare)
	l.Text = strings.TrimSpace(msg + "  " + strings.Join(attrs, " "))
}

// valueText is a value of JSON as people write it.
func valueText(v any) string {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if s, ok := v.(string); ok {
		return s
	}
	if enc.Encode(v) != nil {
		return "?"
	}
	return strings.TrimSpace(b.String())
}

// textFields takes key=value apart; values with blanks are quoted. It is nil if
// anything else is in the line.
func textFields(s string) map[string]any {
	out := map[string]any{}
	for s = strings.TrimSpace(s); s != ""; s = strings.TrimSpace(s) {
		key, rest, ok := strings.Cut(s, "=")
		if !ok {
			return nil
		}
		value, after, _ := strings.Cut(rest, " ")
		if q, err := strconv.QuotedPrefix(rest); err == nil {
			value, _ = strconv.Unquote(q)
			after = rest[len(q):]
		}
		out[key], s = value, after
	}
	return out
}

// zookeeperLine is one of a real ZooKeeper: time, server, level, thread and class, text.
var zookeeperLine = regexp.MustCompile(`^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d,\d{3} (?:\[myid:[^\]]*\] )?- (\w+) +\[.*?:[\w.$]+@\d+\] - (.*)$`)
