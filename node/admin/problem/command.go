package problem

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// command returns the shell command "baton VERB ARGS", with the arguments quoted as needed.
func command(verb string, args ...string) string {
	line := "baton " + verb
	if slices.ContainsFunc(args, func(a string) bool { return strings.HasPrefix(a, "-") }) {
		line += " --"
	}
	for _, a := range args {
		line += " " + Quote(a)
	}
	return line
}

// Quote returns a shell word for the text. It uses the $'...' form of POSIX.1-2024 if the text has
// unprintable characters, so the word is safe to print.
func Quote(text string) string {
	special := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("-_./:,@+", r)
	}
	switch {
	case text != "" && !strings.ContainsFunc(text, special):
		return text
	case printable(text) == text:
		return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
	}
	word := []byte("$'")
	for _, b := range []byte(text) {
		if b < ' ' || b > '~' || b == '\'' || b == '\\' {
			word = fmt.Appendf(word, `\%03o`, b)
		} else {
			word = append(word, b)
		}
	}
	return string(word) + "'"
}

func logsCommand(node string) string { return command("node logs --tail 50", node) }
