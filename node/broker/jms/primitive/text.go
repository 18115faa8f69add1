package primitive

import (
	"encoding/binary"
	"fmt"
	"iter"
	"math"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// Java's modified UTF-8 encodes U+0000 as C0 80, and a character above U+FFFF as two three-byte
// surrogates.

// AppendText appends s in modified UTF-8. Sequences that are already in modified UTF-8, such as
// unpaired surrogates, are kept. Other invalid bytes become U+FFFD.
func AppendText(dst []byte, s string) []byte {
	if isASCII(s) {
		return append(dst, s...)
	}
	for r := range Runes(s) {
		dst = appendModified(dst, r)
	}
	return dst
}

// appendModified appends a character or a single surrogate in modified UTF-8.
func appendModified(dst []byte, r rune) []byte {
	switch {
	case r > 0xffff: // a character outside the Basic Multilingual Plane becomes a surrogate pair
		high, low := utf16.EncodeRune(r)
		return appendSurrogate(appendSurrogate(dst, high), low)
	case r == 0:
		return append(dst, 0xc0, 0x80) // the two-byte form of U+0000
	case utf16.IsSurrogate(r):
		return appendSurrogate(dst, r)
	}
	return utf8.AppendRune(dst, r)
}

// decodeUnit is like [utf8.DecodeRune], but also accepts a surrogate and the two-byte form of U+0000.
func decodeUnit(b []byte) (r rune, size int) {
	if len(b) > 1 && b[0] == 0xc0 && b[1] == 0x80 {
		return 0, 2
	}
	r = decodeSurrogate(b)
	if r != 0 {
		return r, 3
	}
	return utf8.DecodeRune(b)
}

// Runes returns the characters and surrogates of a text in standard or modified UTF-8. Invalid
// bytes become U+FFFD.
func Runes(s string) iter.Seq[rune] {
	return func(yield func(rune) bool) {
		b := []byte(s)
		for len(b) > 0 {
			r, n := decodeUnit(b)
			b = b[n:]
			if !yield(r) {
				return
			}
		}
	}
}

// appendSurrogate appends r in the three-byte form 1110xxxx 10xxxxxx 10xxxxxx.
func appendSurrogate(dst []byte, r rune) []byte {
	high := byte(r >> 12)
	middle := byte(r>>6) & 0x3f
	low := byte(r) & 0x3f
	return append(dst, 0xe0|high, 0x80|middle, 0x80|low)
}

// isASCII reports whether s contains only U+0001 to U+007F.
func isASCII(s string) bool {
	for i := range len(s) {
		if s[i]-1 >= utf8.RuneSelf-1 { // a zero byte wraps around to 0xff
			return false
		}
	}
	return true
}

// IsPlain reports whether b is identical in UTF-8 and modified UTF-8, and so needs no conversion.
func IsPlain(b []byte) bool {
	if !utf8.Valid(b) {
		return false
	}
	// The encodings differ in U+0000 and in the characters above U+FFFF. Only those start with a byte of
	// at least 0xf0.
	for _, c := range b {
		if c == 0 || c >= 0xf0 {
			return false
		}
	}
	return true
}

// IsText reports whether b consists of sequences of standard or modified UTF-8.
func IsText(b []byte) bool {
	for len(b) > 0 {
		r, n := decodeUnit(b)
		isInvalid := r == utf8.RuneError && n == 1 // an encoded U+FFFD has three bytes
		if isInvalid {
			return false
		}
		b = b[n:]
	}
	return true
}

// DecodeText converts modified or standard UTF-8 to standard UTF-8. It keeps invalid bytes and
// unpaired surrogates, so the result may be invalid. The result may alias b.
func DecodeText(b []byte) []byte {
	if utf8.Valid(b) {
		return b
	}
	out := make([]byte, 0, len(b))
	for len(b) > 0 {
		r, n := decodeUnit(b)
		pair := utf16.DecodeRune(r, decodeSurrogate(b[n:])) // RuneError unless r starts a surrogate pair
		switch {
		case r == 0:
			out = append(out, 0)
		case pair != utf8.RuneError:
			out = utf8.AppendRune(out, pair)
			n *= 2 // both surrogates have the same size
		default:
			out = append(out, b[:n]...)
		}
		b = b[n:]
	}
	return out
}

// ParseText is like [DecodeText], but invalid bytes and unpaired surrogates become U+FFFD.
func ParseText(b []byte) string {
	if utf8.Valid(b) {
		return string(b)
	}
	return strings.ToValidUTF8(string(DecodeText(b)), "\uFFFD")
}

// AppendString appends a two-byte length and s in modified UTF-8. It truncates s at a character
// boundary to fit 65535 bytes.
func AppendString(dst []byte, s string) []byte {
	const (
		lengthSize      = 2
		surrogateSize   = 3
		lowSurrogateMin = 0xdc00
	)
	lengthOffset := len(dst)
	textOffset := lengthOffset + lengthSize
	dst = AppendText(append(dst, 0, 0), s)
	if len(dst)-textOffset > math.MaxUint16 {
		end := textOffset + math.MaxUint16
		for !utf8.RuneStart(dst[end]) { // do not split a multi-byte sequence
			end--
		}
		if decodeSurrogate(dst[end:]) >= lowSurrogateMin { // do not split a surrogate pair
			end -= surrogateSize
		}
		dst = dst[:end]
	}
	binary.BigEndian.PutUint16(dst[lengthOffset:], uint16(len(dst)-textOffset))
	return dst
}

// decodeSurrogate returns the surrogate encoded at the start of b, or 0.
func decodeSurrogate(b []byte) rune {
	// A surrogate has the bit pattern 11101101 101xxxxx 10xxxxxx.
	if len(b) < 3 || b[0] != 0xed {
		return 0
	}
	if b[1]&0xe0 != 0xa0 || b[2]&0xc0 != 0x80 {
		return 0
	}
	high := rune(b[1] & 0x3f)
	low := rune(b[2] & 0x3f)
	return 0xd000 | high<<6 | low
}

// AppendJSONString appends a result of [DecodeText] as a JSON string. Unlike package json, it keeps
// unpaired surrogates, as escape sequences.
func AppendJSONString(dst []byte, s string) []byte {
	const (
		special = "\"\\\b\f\n\r\t"
		escaped = `"\bfnrt` // the character after the backslash, for each character of special
	)
	dst = append(dst, '"')
	for r := range Runes(s) {
		isSeparator := r == '\u2028' || r == '\u2029'
		specialIndex := strings.IndexRune(special, r)
		switch {
		case specialIndex >= 0:
			dst = append(dst, '\\', escaped[specialIndex])
		case r < ' ' || isSeparator || utf16.IsSurrogate(r):
			dst = fmt.Appendf(dst, `\u%04x`, r)
		default:
			dst = utf8.AppendRune(dst, r)
		}
	}
	return append(dst, '"')
}
