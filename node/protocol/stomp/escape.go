package stomp

import (
	"bytes"
	"strings"
)

func needsEscape(v Version, s string) bool {
	for i := range len(s) { // faster than strings.ContainsAny, which builds a table on each call
		if c := s[i]; c == '\\' || c == '\n' || c == ':' || c == '\r' && v != V11 {
			return v != V10
		}
	}
	return false
}

// appendEscaped appends a header name or value, escaped for version v. STOMP 1.0 has no escapes, so
// line ends are replaced by spaces to prevent header injection.
func appendEscaped(dst []byte, v Version, s string) []byte {
	if v == V10 {
		if !strings.ContainsAny(s, "\n\r") {
			return append(dst, s...)
		}
		for i := range len(s) {
			if c := s[i]; c == '\n' || c == '\r' {
				dst = append(dst, ' ')
			} else {
				dst = append(dst, c)
			}
		}
		return dst
	}
	if !needsEscape(v, s) {
		return append(dst, s...)
	}
	for i := range len(s) {
		switch c := s[i]; {
		case c == '\\':
			dst = append(dst, `\\`...)
		case c == '\n':
			dst = append(dst, `\n`...)
		case c == ':':
			dst = append(dst, `\c`...)
		case c == '\r' && v == V12:
			dst = append(dst, `\r`...)
		default:
			dst = append(dst, c)
		}
	}
	return dst
}

// Unescape decodes the escape sequences of STOMP 1.2 in a header value. It keeps undefined escape
// sequences.
func Unescape(value string) string {
	b, _ := appendUnescaped(nil, V12, []byte(value), true)
	return string(b)
}

// appendUnescaped appends a header name or value with its escapes decoded. It fails on an escape
// that version v does not define, unless keepUndefined is set.
func appendUnescaped(dst []byte, v Version, s []byte, keepUndefined bool) ([]byte, error) {
	if v == V10 {
		return append(dst, s...), nil
	}
	for {
		i := bytes.IndexByte(s, '\\')
		if i < 0 {
			return append(dst, s...), nil
		}
		dst, s = append(dst, s[:i]...), s[i+1:]
		var c byte
		if len(s) > 0 {
			c = s[0]
		}
		switch {
		case c == '\\':
			dst = append(dst, '\\')
		case c == 'n':
			dst = append(dst, '\n')
		case c == 'c':
			dst = append(dst, ':')
		case c == 'r' && v == V12:
			dst = append(dst, '\r')
		case keepUndefined:
			dst = append(dst, '\\')
			continue
		case len(s) == 0:
			return dst, malformedError("a header ends with an incomplete escape sequence")
		default:
			return dst, malformedError("a header contains an escape sequence that STOMP %s does not define", v)
		}
		s = s[1:]
	}
}
