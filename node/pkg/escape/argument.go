package escape

import (
	"fmt"
	"strings"
)

// Argument is like [Name], but a command accepts the result as a positional argument. It also escapes the first byte
// of a name that would be read as a flag or as an empty argument.
func Argument(s string) string {
	name := Name(s)
	isBlank := name != "" && strings.TrimSpace(name) == ""
	if isBlank || strings.HasPrefix(name, "-") {
		return Text(fmt.Sprintf(`\x%02x%s`, name[0], name[1:]))
	}
	return name
}

// decodeFirst returns the character of a sequence that counts only at the start of a name, or "".
func decodeFirst(s string) string {
	switch {
	case strings.HasPrefix(s, `\x2d`):
		return "-"
	case strings.HasPrefix(s, `\x20`):
		return " "
	}
	return ""
}

// Quote returns escaped text in quotes. They are double quotes, unless a shell would then change the text.
func Quote(text string) string {
	if strings.ContainsAny(text, "\"$`!") || strings.Contains(text+`\`, `\\`) {
		return ShellQuote(text)
	}
	return `"` + text + `"`
}
