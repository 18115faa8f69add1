package problem

import (
	"slices"
	"strings"
	"unicode"

	"baton/node/escape"
)

// command returns the shell command "baton VERB ARGS", with the arguments escaped and quoted as needed.
func command(verb string, args ...string) string {
	line := "baton " + verb
	if slices.ContainsFunc(args, func(a string) bool { return strings.HasPrefix(a, "-") }) {
		line += " --"
	}
	for _, a := range args {
		line += " " + Quote(escape.Name(a))
	}
	return line
}

// Quote returns the text as one word of a POSIX shell command.
func Quote(text string) string {
	special := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("-_./:,@+", r)
	}
	if text != "" && !strings.ContainsFunc(text, special) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

func logsCommand(node string) string { return command("node logs --tail 50", node) }
