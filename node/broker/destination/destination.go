package destination

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"baton/node/broker/limit"
)

// Kind distinguishes queues, topics and temporary destinations.
type Kind uint8

// Kinds of destinations.
const (
	Queue Kind = iota
	Topic
	TempQueue // a temporary queue, named by an alias that is local to the connection
	TempTopic
	RemoteTempQueue // a temporary queue, named by its broker-wide name
	RemoteTempTopic
)

// prefixes holds the STOMP prefix of each Kind.
var prefixes = [...]string{
	Queue:           "/queue/",
	Topic:           "/topic/",
	TempQueue:       "/temp-queue/",
	TempTopic:       "/temp-topic/",
	RemoteTempQueue: "/remote-temp-queue/",
	RemoteTempTopic: "/remote-temp-topic/",
}

// Limits on destinations.
const (
	NameMax  = 1024 // maximum length of a name in bytes
	PartsMax = 64   // maximum number of parts in a composite destination
)

// ErrInvalid means that a destination is malformed. The text of the wrapping error is suitable for
// the client.
var ErrInvalid = errors.New("invalid destination")

func invalidf(format string, args ...any) error {
	return fmt.Errorf("%w (%s)", ErrInvalid, fmt.Sprintf(format, args...))
}

// tooLargef is like invalidf for a destination that exceeds a fixed limit.
func tooLargef(format string, args ...any) error {
	return &limit.Error{Setting: limit.Fixed, Err: invalidf(format, args...)}
}

// A Destination is a single queue or topic, or a wildcard pattern.
type Destination struct {
	Kind    Kind
	Pattern bool // Name contains wildcards
	Name    string
}

// String returns d in STOMP notation, as in "/queue/a".
func (d Destination) String() string { return prefixes[d.Kind] + d.Name }

// Temporary reports whether d is a temporary queue or topic.
func (d Destination) Temporary() bool { return d.Kind >= TempQueue }

// Remote reports whether d is the broker-wide name of a temporary queue or topic.
func (d Destination) Remote() bool { return d.Kind >= RemoteTempQueue }

// Parse is like [Append], but returns a new slice.
func Parse(text string) ([]Destination, error) { return Append(nil, text) }

// sharedBytesMax is the number of other bytes of a destination header that a parsed name may retain.
const sharedBytesMax = 128

// Append parses a comma-separated destination header and appends its distinct parts to dst. It
// ignores surrounding spaces and tabs. A name without a prefix is a queue. An unknown prefix that
// starts with a slash is an error. Error: ErrInvalid.
func Append(dst []Destination, text string) ([]Destination, error) {
	first := len(dst)
	headerSize := len(text)
	for more := true; more; {
		var part string
		part, text, more = strings.Cut(text, ",")
		d, err := parseOne(strings.Trim(part, " \t"))
		if err != nil {
			return dst[:first], err
		}
		if slices.Contains(dst[first:], d) {
			continue
		}
		if len(dst)-first == PartsMax {
			return dst[:first], tooLargef("a composite destination can have at most %d parts", PartsMax)
		}
		if headerSize > len(d.Name)+sharedBytesMax {
			d.Name = strings.Clone(d.Name) // a substring would keep the whole header in memory
		}
		dst = append(dst, d)
	}
	return dst, nil
}

// parseOne parses one part of a composite destination. A name without a prefix is a queue.
func parseOne(text string) (Destination, error) {
	for strings.HasSuffix(text, ".>.>") { // a repeated ">" is redundant
		text = strings.TrimSuffix(text, ".>")
	}
	for kind, prefix := range prefixes {
		name, ok := strings.CutPrefix(text, prefix)
		if !ok {
			continue
		}
		pattern, err := CheckName(name)
		if err != nil {
			return Destination{}, err
		}
		isTemporary := Kind(kind) >= TempQueue
		if pattern && isTemporary {
			return Destination{}, invalidf("a temporary destination cannot contain wildcards")
		}
		return Destination{Kind: Kind(kind), Pattern: pattern, Name: name}, nil
	}

	if text == "" {
		return Destination{}, invalidf("the name is empty")
	}
	if text[0] == '/' {
		return Destination{}, invalidf("the prefix must be /queue/, /topic/, /temp-queue/ or /temp-topic/")
	}
	pattern, err := CheckName(text)
	if err != nil {
		return Destination{}, err
	}
	return Destination{Kind: Queue, Pattern: pattern, Name: text}, nil
}

// CheckName validates a destination name and reports whether it contains wildcards. Error:
// ErrInvalid.
func CheckName(name string) (pattern bool, err error) {
	if name == "" {
		return false, invalidf("the name is empty")
	}
	if len(name) > NameMax {
		return false, tooLargef("the name is too long (%d bytes, limit %d)", len(name), NameMax)
	}
	if _, _, reserved := ParseLabel(name); reserved {
		return false, invalidf("a name of the form durable:CLIENT:NAME is reserved for a durable subscription")
	}

	return checkCharacters(name)
}

// checkCharacters rejects the characters that a name must not contain, and reports whether the name contains
// wildcards. It scans an ASCII name only once. Error: ErrInvalid.
func checkCharacters(name string) (pattern bool, err error) {
	const asciiDelete = 0x7F
	ascii := true
	segmentStart := 0
	for i := range len(name) {
		c := name[i]
		switch {
		case c >= utf8.RuneSelf:
			ascii = false
		case c < ' ' || c == asciiDelete:
			return false, invalidf("the name contains a control character")
		case c == ',':
			return false, invalidf("the name contains a comma")
		case c == '?':
			return false, invalidf("options after a question mark are not supported; use headers")
		case c == '.':
			segmentStart = i + 1
		case c == '*' || c == '>':
			isLast := i+1 == len(name)
			endsSegment := isLast || name[i+1] == '.'
			if i != segmentStart || !endsSegment {
				continue // only a whole segment is a wildcard
			}
			if c == '>' && !isLast {
				return false, invalidf("the wildcard > must be the last segment of the name")
			}
			pattern = true
		}
	}
	if !ascii && !isPrintable(name) {
		return false, invalidf("the name is not valid UTF-8 or contains a control character")
	}
	return pattern, nil
}

func isPrintable(name string) bool {
	return utf8.ValidString(name) && !strings.ContainsFunc(name, unicode.IsControl)
}

// IsPattern reports whether a name contains a wildcard. It does not validate the name.
func IsPattern(name string) bool {
	return strings.ContainsAny(name, "*>") && slices.ContainsFunc(strings.Split(name, "."), isWildcard)
}

func isWildcard(segment string) bool { return segment == "*" || segment == ">" }

// ReplaceWildcards returns a name in which "_" replaces each wildcard.
func ReplaceWildcards(name string) string {
	if !IsPattern(name) {
		return name
	}
	segments := strings.Split(name, ".")
	for i := range segments {
		if isWildcard(segments[i]) {
			segments[i] = "_"
		}
	}
	return strings.Join(segments, ".")
}

// Matches reports whether a pattern matches a name. Dots separate the levels of both. "*" matches one level,
// and a final ">" matches zero or more levels. If the name contains wildcards, the pattern must match all of
// its possible expansions.
func Matches(pattern, name string) bool {
	if name == ">" {
		name = "*.>" // ">" equals "*.>", because every name has at least one segment
	}
	for {
		patternLevel, patternRest, patternHasMore := strings.Cut(pattern, ".")
		if patternLevel == ">" && !patternHasMore {
			return true
		}
		nameLevel, nameRest, nameHasMore := strings.Cut(name, ".")
		if nameLevel == ">" && !nameHasMore {
			return false // only a ">" in the pattern matches all expansions of a ">" in the name
		}
		if patternLevel != "*" && patternLevel != nameLevel {
			return false
		}
		if !nameHasMore {
			return !patternHasMore || patternRest == ">"
		}
		if !patternHasMore {
			return false
		}
		pattern = patternRest
		name = nameRest
	}
}

// IsTopic reports whether d is a regular or temporary topic.
func (d Destination) IsTopic() bool {
	return d.Kind == Topic || d.Kind == TempTopic || d.Kind == RemoteTempTopic
}

// HasPrefix reports whether text starts with the prefix of a [Kind], such as "/queue/".
func HasPrefix(text string) bool {
	return slices.ContainsFunc(prefixes[:], func(prefix string) bool { return strings.HasPrefix(text, prefix) })
}

// Normalize rewrites a STOMP destination header so that [Append] reads it as ActiveMQ does. It
// removes the options after a question mark, trailing commas, and white space around names. A part
// with an unknown prefix becomes a queue name.
func Normalize(text string) string {
	text, _, _ = strings.Cut(text, "?")
	text = strings.TrimRight(strings.TrimSpace(text), ",")
	if !strings.Contains(text, ",") {
		return normalizeOne(text)
	}
	parts := strings.Split(text, ",")
	for i, part := range parts {
		parts[i] = normalizeOne(strings.TrimSpace(part))
	}
	return strings.Join(parts, ",")
}

// normalizeOne applies [Normalize] to one part of a composite destination.
func normalizeOne(text string) string {
	for _, prefix := range prefixes {
		name, ok := strings.CutPrefix(text, prefix)
		if !ok {
			continue
		}
		trimmed := strings.TrimSpace(name)
		if trimmed == name {
			return text // avoids an allocation
		}
		return prefix + trimmed
	}
	if strings.HasPrefix(text, "/") {
		return prefixes[Queue] + text
	}
	return text
}

// TopicPrefix precedes the name of a topic in STOMP notation.
const TopicPrefix = "/topic/"

// QueueNamed returns the queue or queue pattern with a valid name.
func QueueNamed(name string) Destination {
	return Destination{Kind: Queue, Pattern: IsPattern(name), Name: name}
}

// TopicNamed returns the topic with a valid name. It does not set Pattern.
func TopicNamed(name string) Destination { return Destination{Kind: Topic, Name: name} }

// LogName returns the name of a stored queue for the log output: the [Label] of an internal queue, and the
// STOMP notation of any other queue.
func LogName(queue string) string {
	if Internal(queue) {
		return Label(queue)
	}
	return Destination{Kind: Queue, Name: queue}.String()
}

// Join returns a composite destination in STOMP notation. It reverses [Parse].
func Join(to []Destination) string {
	if len(to) == 1 {
		return to[0].String()
	}
	var b strings.Builder
	for i, d := range to {
		if i > 0 {
			b.WriteByte(',')
		}
		b.WriteString(d.String())
	}
	return b.String()
}
