package escape

import (
	"strings"
	"unicode"

	"baton/store/sysdep"
)

// ShellQuote returns the text as one word of a POSIX shell command. It adds quotes only if a shell
// needs them. It keeps control characters, so pass names from clients through [Name] first.
// On Windows, it quotes for PowerShell.
func ShellQuote(text string) string {
	plain, quotes := "-_./:,@+", posixQuotes
	if sysdep.Windows {
		plain, quotes = `-_./:,+\`, powerShellQuotes
	}
	special := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune(plain, r)
	}
	if text != "" && !strings.ContainsFunc(text, special) {
		return text
	}
	return "'" + quotes.Replace(text) + "'"
}

// These replacers escape the characters that end a single-quoted string.
var (
	posixQuotes      = strings.NewReplacer("'", `'\''`)
	powerShellQuotes = strings.NewReplacer("'", "''", "‘", "‘‘", "’", "’’", "‚", "‚‚", "‛", "‛‛")
)
