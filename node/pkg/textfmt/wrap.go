package textfmt

import (
	"iter"
	"strings"
	"unicode"

	"github.com/charmbracelet/x/ansi"
)

// Wrap breaks text into lines of at most w cells, at white space and between Chinese or Japanese characters. A word
// wider than w gets a line of its own. Unlike ansi.Wordwrap, it never breaks at a hyphen, so flags and host names
// stay intact.
func Wrap(text string, w int) []string {
	var lines []string
	used := 0 // width of the last line
	for field := range strings.FieldsSeq(text) {
		space := " "
		for word := range words(field) {
			width := ansi.StringWidth(word)
			fitsLastLine := len(lines) > 0 && used+len(space)+width <= w
			if fitsLastLine {
				lines[len(lines)-1] += space + word
				used += len(space) + width
			} else {
				lines = append(lines, word)
				used = width
			}
			space = ""
		}
	}
	return lines
}

// WrapAll is like [Wrap], but also breaks a word that is wider than w. Use it where a longer line would be cut off.
func WrapAll(text string, w int) []string {
	const widestCharacter = 2
	var lines []string
	for _, line := range Wrap(text, w) {
		if len(line) <= w {
			lines = append(lines, line)
			continue
		}
		lines = append(lines, strings.Split(ansi.Hardwrap(line, max(w, widestCharacter), true), "\n")...)
	}
	return lines
}

// WrapLines is like [WrapAll], but keeps the line breaks and the empty lines within the text.
func WrapLines(text string, w int) (lines []string) {
	for line := range strings.Lines(text) {
		wrapped := WrapAll(line, w)
		if len(wrapped) == 0 {
			wrapped = []string{""}
		}
		lines = append(lines, wrapped...)
	}
	return lines
}

// words splits text without white space at the places where a line may end.
func words(field string) iter.Seq[string] {
	return func(yield func(string) bool) {
		start := 0
		var previous rune
		for i, r := range field {
			if i > 0 && canBreak(previous, r) {
				if !yield(field[start:i]) {
					return
				}
				start = i
			}
			previous = r
		}
		yield(field[start:])
	}
}

// canBreak reports whether a line may end between two characters. No line ends with an opening bracket, or begins
// with other punctuation or a combining mark.
func canBreak(before, after rune) bool {
	if !isCJK(before) && !isCJK(after) {
		return false
	}
	opens := func(r rune) bool { return unicode.In(r, unicode.Ps, unicode.Pi) }
	beginsWord := unicode.In(after, unicode.Letter, unicode.Number) && !unicode.Is(unicode.Lm, after)
	joinsName := before <= unicode.MaxASCII && !unicode.In(before, unicode.Letter, unicode.Number) // as in /queue/订单
	return !opens(before) && !joinsName && (beginsWord || opens(after))
}

// isCJK reports whether r is a Chinese or Japanese character or punctuation mark.
func isCJK(r rune) bool {
	if r < '⺀' { // fast path for the scripts that precede the first radical
		return false
	}
	isPunctuation := ('、' <= r && r <= '〿') || ('！' <= r && r <= '･')
	return isPunctuation || unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana)
}
