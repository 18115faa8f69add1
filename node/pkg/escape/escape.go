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

func escapeExcept(s, keep string) string {
	var b []byte
	copied, marks := 0, 0 // b holds the escaped form of s[:copied]
	for i, size := 0, 0; i < len(s); i += size {
		if c := s[i]; c >= ' ' && c < 0x7f {
			size, marks = 1, 0
			continue
		}
		var r rune
		r, size = utf8.DecodeRuneInString(s[i:])
		marks++
		if !isMark(r) {
			marks = 0
		}
		invalid := r == utf8.RuneError && size == 1
		if !invalid && marks <= maxMarks && (!IsUnsafe(r) || strings.ContainsRune(keep, r)) {
			continue
		}
		b = append(b, s[copied:i]...)
		copied = i + size
		switch short := strings.IndexRune("\t\n\r", r); {
		case short >= 0:
			b = append(b, '\\', "tnr"[short])
		case size == 1:
			b = fmt.Appendf(b, `\x%02x`, s[i])
		default:
			quoted := strconv.QuoteRuneToASCII(r)
			b = append(b, quoted[1:len(quoted)-1]...)
		}
	}
	if b == nil {
		return s
	}
	return string(append(b, s[copied:]...))
}

// IsUnsafe reports whether r can control a terminal, or can reorder or hide text.
func IsUnsafe(r rune) bool {
	switch {
	case r < 0x200b:
		return r < ' ' || r >= 0x7f && r < 0xa0 || r == 0x00ad || r == 0x061c
	case r <= 0x206f:
		return r <= 0x200f && !isJoiner(r) || r >= 0x2028 && r <= 0x202e || r >= 0x2060
	}
	return r == 0xfeff || r >= 0xfff9 && r <= 0xfffb || r >= 0xe0000 && r <= 0xe007f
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
		if _, n := decodeSequence(s[i:]); n > 0 || s[i] == '\t' || s[i] == '\n' || s[i] == '\r' {
			fmt.Fprintf(&b, `\x%02x`, s[i])
		} else {
			b.WriteByte(s[i])
		}
	}
	return Text(b.String())
}

// ParseName reverses [Name]. Other backslashes, as in CORP\tom, are ordinary characters.
func ParseName(s string) string {
	var b strings.Builder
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
	if len(s) < 4 || s[0] != '\\' || !strings.Contains("xuU", s[1:2]) {
		return "", 0
	}
	r, isRune, rest, err := strconv.UnquoteChar(s, 0)
	switch {
	case err != nil:
	case !isRune && (r >= utf8.RuneSelf || r == '\\' || IsUnsafe(r)):
		return string([]byte{byte(r)}), len(s) - len(rest)
	case isRune && (IsUnsafe(r) || isMark(r)):
		return string(r), len(s) - len(rest)
	}
	return "", 0
}
