package component

import (
	"regexp"
	"regexp/syntax"
	"strings"

	"github.com/charmbracelet/x/ansi"

	"baton/tui/style"
)

// Pattern is a case-insensitive search pattern. It matches its text both as a regular expression and
// literally, so a pasted name such as "jobs[eu]" finds itself. The zero value matches every string
// and highlights nothing.
type Pattern struct {
	text, lower string
	re          *regexp.Regexp
	literal     bool
}

// maxPatternSize limits the instructions of a compiled expression, and thus the matching time.
const maxPatternSize = 300

// NewPattern compiles a pattern in RE2 syntax. An invalid or very large expression matches only
// literally.
func NewPattern(text string) Pattern {
	text = strings.ToValidUTF8(text, "?")
	if text == "" {
		return Pattern{}
	}
	quoted := regexp.QuoteMeta(text)
	p := Pattern{text: text, lower: strings.ToLower(text), re: regexp.MustCompile("(?i)" + quoted), literal: true}
	hasOperators := quoted != text
	if !hasOperators || !isSmallRegexp(text) {
		return p
	}
	literalOrRegexp, err := regexp.Compile("(?i)" + quoted + "|" + text)
	if err != nil {
		return p
	}
	p.re = literalOrRegexp
	p.literal = false
	return p
}

// isSmallRegexp reports whether text is a valid regular expression of at most maxPatternSize instructions.
func isSmallRegexp(text string) bool {
	parsed, err := syntax.Parse(text, syntax.Perl)
	if err != nil {
		return false
	}
	program, err := syntax.Compile(parsed.Simplify())
	return err == nil && len(program.Inst) <= maxPatternSize
}

// String returns the text of the pattern.
func (p Pattern) String() string { return p.text }

// Match reports whether s contains a match.
func (p Pattern) Match(s string) bool {
	if p.literal { // much faster than a case-insensitive regular expression
		return strings.Contains(strings.ToLower(s), p.lower)
	}
	return p.re == nil || p.re.MatchString(s)
}

// Highlight highlights every match in plain text.
func (p Pattern) Highlight(t style.Theme, s string) string {
	if p.re == nil {
		return s
	}
	return p.re.ReplaceAllStringFunc(s, func(match string) string {
		if match == "" {
			return ""
		}
		return t.Paint(style.Match, match)
	})
}

// Cut is like [CutMiddle], but keeps the first match visible.
func (p Pattern) Cut(s string, w int, tail string) string {
	short := CutMiddle(s, w, tail)
	if p.Match(short) {
		return short
	}
	bounds := p.re.FindStringIndex(s)
	if bounds == nil {
		return short
	}

	// Center the match between two tails.
	before, match := s[:bounds[0]], s[bounds[0]:bounds[1]]
	margin := max(0, w-Width(match)-2*Width(tail)) / 2
	rest := ansi.TruncateLeft(s, max(0, Width(before)-margin), "")
	return Cut(tail+rest, w, tail)
}
