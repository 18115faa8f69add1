package runreport

import (
	"regexp"
	"strings"
)

// escapeMarkdown returns s as one line that Markdown shows literally, in a paragraph, a heading, a list or a table cell.
func escapeMarkdown(s string) string {
	s = strings.TrimSpace(inlineEscapes.Replace(s)) // an indent would begin a code block
	for _, syntax := range placedSyntax {
		s = syntax.ReplaceAllString(s, `${1}\${2}`)
	}
	return mailAddress.ReplaceAllString(s, "${1}&#8288;${2}")
}

// escapeMarkdownLines is like escapeMarkdown, but keeps the line breaks. The result must be a paragraph of its own.
func escapeMarkdownLines(s string) string {
	var lines []string
	for line := range strings.Lines(s) {
		lines = append(lines, escapeMarkdown(line))
	}
	return strings.Join(lines, "  \n")
}

// mailAddress matches the middle of a mail address. GitHub links one even after a backslash, but not after an invisible
// word joiner.
var mailAddress = regexp.MustCompile(`([\w.+-])(@[\w\\-]+\.\pL)`)

// inlineEscapes escapes the characters that have a meaning anywhere in a line.
var inlineEscapes = strings.NewReplacer(
	`\`, `\\`, "|", `\|`, "*", `\*`, "_", `\_`, "[", `\[`, "~", `\~`, "`", "\\`", "$", `\$`,
	"://", `\://`, "&", "&amp;", "<", "&lt;", "\n", " ", "\r", " ")

// placedSyntax matches the characters that have a meaning only in some places. The second group begins with that
// character.
var placedSyntax = []*regexp.Regexp{
	regexp.MustCompile(`^()([#>+=-])`),         // heading, quotation, list or rule
	regexp.MustCompile(`^(\d+)([.)](?:\s|$))`), // numbered list
	regexp.MustCompile(`(\s)(#+)$`),            // end of a heading
	regexp.MustCompile(`(?i)(www)(\.)`),        // link without a scheme
}
