package cli

import (
	"regexp"
	"strings"
)

// plainShellWord matches text that a POSIX shell reads as one literal word.
var plainShellWord = regexp.MustCompile(`^[\pL\pN_@%+=:,./-]+$`)

// ShellQuote returns s as one word of a printed command. It adds quotes only if a shell needs them.
func ShellQuote(s string) string {
	if plainShellWord.MatchString(s) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
