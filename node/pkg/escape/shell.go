package escape

import (
	"strings"
	"unicode"
)

// ShellQuote returns the text as one word of a POSIX shell command. It adds quotes only if a shell
// needs them. It keeps control characters, so pass names from clients through [Name] first.
func ShellQuote(text string) string {
	special := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("-_./:,@+", r)
	}
	if text != "" && !strings.ContainsFunc(text, special) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
