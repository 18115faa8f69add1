// Package escape makes text from clients safe to print on a terminal.
//
// It replaces control characters (C0, DEL and C1), bidirectional controls, invisible formatting
// characters and invalid UTF-8 with Go escape sequences such as \x1b and \u202e. It keeps joiners,
// variation selectors and combining marks, which many scripts and emoji need.
package escape

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// maxMarks is the longest run of combining marks and joiners that is printed unescaped. It is the
// limit of the Stream-Safe Text Format (Unicode Standard Annex 15).
const maxMarks = 30

// Text returns s as one line of printable text. It does not escape backslashes, so escaping the
// result again changes nothing.
func Text(s string) string { return escapeExcept(s, "") }

// Lines is like [Text], but keeps line feeds and tabs.
func Lines(s string) string { return escapeExcept(s, "\n\t") }

// escapeExcept escapes invalid bytes, excess combining marks, and the unsafe characters that are
// not in keep.
func escapeExcept(s, keep string) string {
	var b []byte // escaped form of s[:copied]
	var copied int
	var marks int // number of consecutive combining marks
	for i := 0; i < len(s); {
		if c := s[i]; c >= ' ' && c < 0x7f { // printable ASCII
			marks = 0
			i++
			continue
		}
		r, size := utf8.DecodeRuneInString(s[i:])
		if isMark(r) {
			marks++
		} else {
			marks = 0
		}
		invalid := r == utf8.RuneError && size == 1
		unsafe := IsUnsafe(r) && !strings.ContainsRune(keep, r)
		if invalid || unsafe || marks > maxMarks {
			b = append(b, s[copied:i]...)
			b = appendEscaped(b, r, s[i:i+size])
			copied = i + size
		}
		i += size
	}
	if b == nil {
		return s
	}
	return string(append(b, s[copied:]...))
}

// appendEscaped appends the escape sequence of r, which was decoded from the bytes in encoded.
func appendEscaped(b []byte, r rune, encoded string) []byte {
	switch {
	case r == '\t':
		return append(b, `\t`...)
	case r == '\n':
		return append(b, `\n`...)
	case r == '\r':
		return append(b, `\r`...)
	case len(encoded) == 1:
		return fmt.Appendf(b, `\x%02x`, encoded[0])
	}
	quoted := strconv.QuoteRuneToASCII(r)
	return append(b, quoted[1:len(quoted)-1]...)
}

// IsUnsafe reports whether r can control a terminal, or can reorder or hide text.
func IsUnsafe(r rune) bool {
	switch {
	case r < ' ': // C0 controls
		return true
	case r < 0x7f: // printable ASCII
		return false
	case r < 0xa0: // DEL and C1 controls
		return true
	case r == 0x00ad, r == 0x061c: // soft hyphen and Arabic letter mark
		return true
	case 0x200b <= r && r <= 0x200f: // zero-width characters and direction marks
		return !isJoiner(r)
	case 0x2028 <= r && r <= 0x202e: // line and paragraph separators, and direction overrides
		return true
	case 0x2060 <= r && r <= 0x206f: // word joiner, invisible operators and direction isolates
		return true
	case r == 0xfeff: // byte order mark
		return true
	case 0xfff9 <= r && r <= 0xfffb: // interlinear annotations
		return true
	case 0xe0000 <= r && r <= 0xe007f: // tags
		return true
	}
	return false
}

func isJoiner(r rune) bool { return r == 0x200c || r == 0x200d }

func isMark(r rune) bool { return isJoiner(r) || unicode.IsMark(r) }

// Name is the reversible form of [Text], for names that users copy into commands: [ParseName]
// returns the original. It also escapes each backslash that would be read as the start of an
// escape sequence, so it must be applied only once. [Text] does not change its result.
func Name(s string) string {
	if !strings.ContainsAny(s, "\\\t\n\r") {
		return Text(s)
	}
	var b strings.Builder
	for i := range len(s) {
		c := s[i]
		_, sequenceLength := decodeSequence(s[i:])
		hasShortEscape := c == '\t' || c == '\n' || c == '\r'
		if sequenceLength > 0 || hasShortEscape || (i == 0 && decodeFirst(s) != "") {
			fmt.Fprintf(&b, `\x%02x`, c)
		} else {
			b.WriteByte(c)
		}
	}
	return Text(b.String())
}

// ParseName reverses [Name] and [Argument]. Other backslashes, as in CORP\tom, are ordinary characters.
func ParseName(s string) string {
	if !strings.Contains(s, `\`) {
		return s
	}
	var b strings.Builder
	if first := decodeFirst(s); first != "" {
		b.WriteString(first)
		s = s[len(`\x00`):]
	}
	for s != "" {
		text, n := decodeSequence(s)
		if n == 0 {
			text, n = s[:1], 1
		}
		b.WriteString(text)
		s = s[n:]
	}
	return b.String()
}

// decodeSequence decodes the \x, \u or \U sequence at the start of s and returns its length. The
// length is 0 if there is no sequence, or if the character never needs to be escaped.
func decodeSequence(s string) (text string, length int) {
	hasPrefix := strings.HasPrefix(s, `\x`) || strings.HasPrefix(s, `\u`) || strings.HasPrefix(s, `\U`)
	if !hasPrefix {
		return "", 0
	}
	r, isRune, rest, err := strconv.UnquoteChar(s, 0)
	if err != nil {
		return "", 0
	}
	length = len(s) - len(rest)

	if isRune { // \u or \U
		if IsUnsafe(r) || isMark(r) {
			return string(r), length
		}
		return "", 0
	}
	// \x stands for one byte. A byte outside ASCII is escaped if it is invalid UTF-8.
	if r >= utf8.RuneSelf || r == '\\' || IsUnsafe(r) {
		return string([]byte{byte(r)}), length
	}
	return "", 0
}
