package textfmt

import (
	"fmt"
	"strings"

	"github.com/charmbracelet/x/ansi"
	"github.com/dustin/go-humanize/english"
)

// Count formats n with an English noun, such as "1 run" or "3 runs". Only the last word of the noun
// is inflected. Unlike english.Plural, Count does not group digits.
func Count[N int | uint64](n N, noun string) string {
	return fmt.Sprintf("%d %s", n, english.PluralWord(int(n), noun, ""))
}

// Wrap breaks text at white space into lines of at most w cells. A word wider than w gets a line of
// its own. Unlike ansi.Wordwrap, it never breaks at a hyphen, so flags and host names stay intact.
func Wrap(text string, w int) []string {
	var lines []string
	used := 0 // width of the last line
	for word := range strings.FieldsSeq(text) {
		width := ansi.StringWidth(word)
		fitsLastLine := len(lines) > 0 && used+1+width <= w
		if fitsLastLine {
			lines[len(lines)-1] += " " + word
			used += 1 + width
		} else {
			lines = append(lines, word)
			used = width
		}
	}
	return lines
}
