package destination

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"baton/node/pkg/escape"
)

// This file prints names for operators. A command reads each result as the same destination: it applies
// [escape.ParseName] and then [ParseInput]. The results are escaped, so apply a function only once.

// Display returns text, which is in the notation of [ParseInput], for a table or a sentence. If text ends
// with a space, as the label of a durable subscription can, the result is quoted for a shell.
func Display(text string) string {
	if strings.HasSuffix(text, " ") {
		return escape.ShellQuote(EscapeInput(text))
	}
	return EscapeInput(text)
}

// Quote is like [Display], but always returns the text in quotes. They are double quotes, unless a shell would then
// change the text.
func Quote(text string) string { return escape.Quote(EscapeInput(text)) }

// DisplayQueue is like [Display] for the name of a queue or the [Label] of a durable subscription.
func DisplayQueue(name string) string { return Display(FormatQueue(name)) }

// QuoteQueue is like [DisplayQueue], but always returns the name in quotes.
func QuoteQueue(name string) string { return Quote(FormatQueue(name)) }

// QueueArgument is like [DisplayQueue], but returns one word of a shell command.
func QueueArgument(name string) string { return escape.ShellQuote(EscapeQueue(name)) }

// EscapeQueue is like [EscapeInput] for the name of a queue or the [Label] of a durable subscription.
func EscapeQueue(name string) string { return EscapeInput(FormatQueue(name)) }

// EscapeInput returns the argument that names a destination, for the JSON output of a command. Unlike [Display], it never
// adds quotes. It applies [escape.Name] to text, adds a prefix to a name that would be read as a flag, and escapes non-ASCII
// white space at either end, which a reader would not copy.
func EscapeInput(text string) string {
	if strings.HasPrefix(text, "-") {
		text = prefixes[Queue] + text
	}
	text = escape.Name(text)
	withoutLeading := strings.TrimLeftFunc(text, isNonASCIISpace)
	middle := strings.TrimRightFunc(withoutLeading, isNonASCIISpace)
	leading := text[:len(text)-len(withoutLeading)]
	trailing := withoutLeading[len(middle):]
	return escapeBytes(leading) + middle + escapeBytes(trailing)
}

func isNonASCIISpace(r rune) bool { return r >= utf8.RuneSelf && unicode.IsSpace(r) }

// escapeBytes returns a \x sequence for each byte of s.
func escapeBytes(s string) string {
	var escaped []byte
	for i := range len(s) {
		escaped = fmt.Appendf(escaped, `\x%02x`, s[i])
	}
	return string(escaped)
}
