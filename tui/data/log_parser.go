package data

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"baton/tui/component"
)

// parseLog extracts the time, level and message from a log line in slog's JSON or text format, or
// in Apache ZooKeeper's format. The resulting Text is the message, two spaces, and the attributes.
// Lines in other formats are only sanitized and truncated.
func parseLog(l *LogLine) {
	text := strings.Clone(component.Prefix(l.Text, logLineMax)) // a substring would keep the whole line in memory
	l.Text = component.Clean(text)
	switch {
	case strings.HasPrefix(text, "{"):
		var fields map[string]any
		err := json.Unmarshal([]byte(l.Text), &fields)
		if err == nil {
			setLogFields(l, fields)
		}
	case strings.HasPrefix(text, "time="):
		if fields := parseTextFields(l.Text); fields != nil {
			setLogFields(l, fields)
		}
	default:
		if m := zookeeperLine.FindStringSubmatch(l.Text); m != nil {
			l.Level = m[1]
			l.Text = m[2]
		}
	}
}

// setLogFields sets the time, level and text of l from the fields of a slog record. It omits the attributes
// that repeat the message or the source. It modifies fields.
func setLogFields(l *LogLine, fields map[string]any) {
	takeField := func(key string) string {
		v, _ := fields[key].(string)
		delete(fields, key)
		return v
	}
	at, err := time.Parse(time.RFC3339Nano, takeField("time"))
	if err == nil {
		l.At = inLocalZone(at)
	}
	l.Level = component.Clean(takeField("level"))
	msg := takeField("msg")

	if _, isEvent := fields["kind"]; isEvent {
		fields = nil // the message of an event already contains its attributes
	}
	if node, ok := fields["node"].(string); ok && node == l.Source {
		delete(fields, "node")
	}
	text := strings.TrimSpace(msg + "  " + formatAttributes(fields))
	l.Text = component.Clean(text) // decoding has turned escape sequences into control characters
}

// formatAttributes returns the fields as sorted key=value pairs, separated by spaces.
func formatAttributes(fields map[string]any) string {
	var attrs []string
	for k, v := range fields {
		attrs = append(attrs, k+"="+formatValue(v))
	}
	slices.Sort(attrs)
	return strings.Join(attrs, " ")
}

// formatValue formats a decoded JSON value for display. Strings are not quoted.
func formatValue(v any) string {
	if s, ok := v.(string); ok {
		return s
	}
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		return "?"
	}
	return strings.TrimSpace(b.String())
}

// parseTextFields parses the key=value pairs of slog's text format. It returns nil if the line has
// another format.
func parseTextFields(s string) map[string]any {
	out := map[string]any{}
	for s = strings.TrimSpace(s); s != ""; s = strings.TrimSpace(s) {
		key, rest, ok := strings.Cut(s, "=")
		if !ok {
			return nil
		}
		value, after := cutTextValue(rest)
		out[key] = value
		s = after
	}
	return out
}

// cutTextValue splits s after its first value, which is either quoted or ends at a space.
func cutTextValue(s string) (value, rest string) {
	quoted, err := strconv.QuotedPrefix(s)
	if err != nil {
		value, rest, _ = strings.Cut(s, " ")
		return value, rest
	}
	value, _ = strconv.Unquote(quoted) // QuotedPrefix has checked the syntax
	return value, s[len(quoted):]
}

// zookeeperLine matches a log line of Apache ZooKeeper and captures the level and the message.
var zookeeperLine = regexp.MustCompile(`^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d,\d{3} (?:\[myid:[^\]]*\] )?- (\w+) +\[.*?:[\w.$]+@\d+\] - (.*)$`)
