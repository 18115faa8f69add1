package primitive

import (
	"encoding/binary"
	"math"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// Java's modified UTF-8 encodes U+0000 as C0 80, and a character above U+FFFF as two three-byte
// surrogates.

// AppendText appends s in modified UTF-8. Invalid bytes become U+FFFD.
func AppendText(dst []byte, s string) []byte {
	if isASCII(s) {
		return append(dst, s...)
	}
	for i, r := range s {
		switch {
		case r > 0xffff:
			high, low := utf16.EncodeRune(r)
			dst = appendSurrogate(appendSurrogate(dst, high), low)
		case r == 0:
			dst = append(dst, 0xc0, 0x80)
		case r == utf8.RuneError:
			dst = append(dst, "\uFFFD"...)
		case r < utf8.RuneSelf:
			dst = append(dst, byte(r))
		default:
			dst = append(dst, s[i:i+utf8.RuneLen(r)]...)
		}
	}
	return dst
}

func appendSurrogate(dst []byte, r rune) []byte {
	return append(dst, 0xe0|byte(r>>12), 0x80|byte(r>>6)&0x3f, 0x80|byte(r)&0x3f)
}

// isASCII reports whether s contains only U+0001 to U+007F.
func isASCII(s string) bool {
	for i := range len(s) {
		if s[i]-1 >= utf8.RuneSelf-1 {
			return false
		}
	}
	return true
}

// IsPlain reports whether b is identical in UTF-8 and modified UTF-8, and so needs no conversion.
func IsPlain(b []byte) bool {
	for _, c := range b {
		if c == 0 || c == 0xc0 || c == 0xed || c >= 0xf0 {
			return utf8.Valid(b) && !strings.ContainsFunc(string(b), func(r rune) bool { return r == 0 || r > 0xffff })
		}
	}
	return utf8.Valid(b)
}

// ParseText decodes modified or standard UTF-8. Invalid bytes and unpaired surrogates become
// U+FFFD.
func ParseText(b []byte) string {
	if utf8.Valid(b) {
		return string(b)
	}
	var s strings.Builder
	s.Grow(len(b))
	for len(b) > 0 {
		r, n := utf8.DecodeRune(b)
		switch high, low := decodeSurrogate(b), decodeSurrogate(b[min(3, len(b)):]); {
		case b[0] == 0xc0 && len(b) > 1 && b[1] == 0x80:
			r, n = 0, 2
		case high != 0:
			if r, n = utf16.DecodeRune(high, low), 6; r == utf8.RuneError {
				n = 3
			}
		}
		s.WriteRune(r)
		b = b[n:]
	}
	return s.String()
}

// AppendString appends a two-byte length and s in modified UTF-8. It truncates s at a character
// boundary to fit 65535 bytes.
func AppendString(dst []byte, s string) []byte {
	at := len(dst)
	dst = AppendText(append(dst, 0, 0), s)
	if n := len(dst) - at - 2; n > math.MaxUint16 {
		end := at + 2 + math.MaxUint16
		for dst[end]&0xc0 == 0x80 { // do not split a multi-byte sequence
			end--
		}
		if decodeSurrogate(dst[end:]) >= 0xdc00 { // do not split a surrogate pair
			end -= 3
		}
		dst = dst[:end]
	}
	binary.BigEndian.PutUint16(dst[at:], uint16(len(dst)-at-2))
	return dst
}

// decodeSurrogate returns the surrogate encoded at the start of b, or 0.
func decodeSurrogate(b []byte) rune {
	if len(b) < 3 || b[0] != 0xed || b[1]&0xe0 != 0xa0 || b[2]&0xc0 != 0x80 {
		return 0
	}
	return 0xd000 | rune(b[1]&0x3f)<<6 | rune(b[2]&0x3f)
}
