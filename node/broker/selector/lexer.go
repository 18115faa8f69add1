package selector

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"baton/node/broker/limit"
)

// ErrInvalid means that a selector is malformed. The text of the wrapping error is suitable for the
// client.
var ErrInvalid = errors.New("invalid selector")

type token struct {
	at    int // byte offset in the selector
	class class
	word  string // uppercase keyword, operator, identifier or string
	value Value  // value of a numeric literal
}

type class uint8

const (
	classEnd class = iota
	classKeyword
	classOperator
	classIdentifier
	classString
	classNumber
)

var keywords = map[string]bool{
	"AND":     true,
	"OR":      true,
	"NOT":     true,
	"BETWEEN": true,
	"IN":      true,
	"LIKE":    true,
	"ESCAPE":  true,
	"IS":      true,
	"NULL":    true,
	"TRUE":    true,
	"FALSE":   true,
}

// failAt records ErrInvalid for a byte offset, unless an error is already recorded. It discards the
// remaining input, so that parsing ends. The text gives the position in characters, starting at 1.
func (p *parser) failAt(at int, format string, args ...any) {
	if p.err == nil {
		p.err = fmt.Errorf("%w (at character %d: %s)", ErrInvalid, utf8.RuneCountInString(p.text[:at])+1, fmt.Sprintf(format, args...))
	}
	p.at, p.next = len(p.text), token{at: len(p.text)}
}

// failLimit is like failAt for a selector that exceeds TextMax, DepthMax or RegexBytesMax.
func (p *parser) failLimit(at int, format string, args ...any) {
	first := p.err == nil
	p.failAt(at, format, args...)
	if first {
		p.err = &limit.Error{Setting: limit.Fixed, Err: p.err}
	}
}

// ignoredPrefix returns the length of the whitespace character or comment at the start of s, or 0.
func ignoredPrefix(s string) int {
	switch {
	case strings.HasPrefix(s, "--"):
		return strings.IndexAny(s, "\r\n") + 1 // without a line break, these are two signs
	case strings.HasPrefix(s, "/*"):
		if end := strings.Index(s[2:], "*/"); end >= 0 {
			return end + len("/**/")
		}
	case s != "" && strings.IndexByte(" \t\r\n\f", s[0]) >= 0:
		return 1
	}
	return 0
}

func (p *parser) nextToken() {
	for n := 1; n > 0; p.at += n {
		n = ignoredPrefix(p.text[p.at:])
	}
	p.next = token{at: p.at}
	if p.at == len(p.text) {
		return
	}
	rest := p.text[p.at:]
	switch c := rest[0]; {
	case c == '\'' || c == '"':
		p.scanQuoted(c)
		return
	case c >= '0' && c <= '9' || c == '.' && len(rest) > 1 && rest[1] >= '0' && rest[1] <= '9':
		p.scanNumber()
		return
	}
	for _, op := range [...]string{"<>", "<=", ">=", "=", "<", ">", "+", "-", "*", "/", "%", "(", ")", ","} {
		if strings.HasPrefix(rest, op) {
			p.next.class, p.next.word = classOperator, op
			p.at += len(op)
			return
		}
	}
	n := 0
	for i, r := range rest {
		if r != '_' && r != '$' && !unicode.IsLetter(r) && (i == 0 || !unicode.IsDigit(r)) {
			break
		}
		n = i + utf8.RuneLen(r)
	}
	if n == 0 {
		p.failAt(p.at, "unexpected character; put identifiers with special characters in double quotes")
		return
	}
	p.next.class, p.next.word = classIdentifier, rest[:n]
	if up := strings.ToUpper(rest[:n]); keywords[up] {
		p.next.class, p.next.word = classKeyword, up
	}
	p.at += n
}

// scanQuoted reads a string or a quoted identifier. A doubled quote stands for one quote.
func (p *parser) scanQuoted(quote byte) {
	start := p.at
	var b strings.Builder
	for i := p.at + 1; i < len(p.text); i++ {
		if p.text[i] != quote {
			b.WriteByte(p.text[i])
			continue
		}
		if i+1 < len(p.text) && p.text[i+1] == quote {
			b.WriteByte(quote)
			i++
			continue
		}
		p.next.class, p.next.word = classString, b.String()
		if quote == '"' {
			p.next.class = classIdentifier
		}
		p.at = i + 1
		return
	}
	p.failAt(start, "the closing quote is missing")
}

// scanNumber reads a decimal, hexadecimal, octal or floating-point literal.
func (p *parser) scanNumber() {
	end := p.at
	for end < len(p.text) {
		c := p.text[end]
		sign := (c == '+' || c == '-') && (p.text[end-1] == 'e' || p.text[end-1] == 'E') && !isHex(p.text[p.at:end])
		if !sign && c != '.' && (c < '0' || c > '9') && (c|0x20 < 'a' || c|0x20 > 'z') {
			break
		}
		end++
	}
	literal := p.text[p.at:end]
	v, ok := parseNumber(literal)
	if !ok {
		p.failAt(p.at, "the number is invalid or too large")
		return
	}
	p.next.class, p.next.value = classNumber, v
	p.at = end
}

func isHex(s string) bool { return len(s) > 1 && s[0] == '0' && s[1]|0x20 == 'x' }

func parseNumber(s string) (Value, bool) {
	if isHex(s) {
		n, err := strconv.ParseInt(s[2:], 16, 64)
		return Int(n), err == nil
	}
	if strings.ContainsAny(s, ".eE") {
		f, err := strconv.ParseFloat(strings.TrimRight(s, "dDfF"), 64)
		return Float(f), err == nil
	}
	s = strings.TrimRight(s, "lL")
	base := 10
	if len(s) > 1 && s[0] == '0' {
		base = 8
	}
	n, err := strconv.ParseInt(s, base, 64)
	return Int(n), err == nil
}
