// Package docs embeds the pages of the manual, so that "baton help" can print them offline.
package docs

import (
	"embed"
	"io/fs"
	"path"
	"regexp"
	"strings"
)

//go:embed *.md */*.md
var files embed.FS

// BrowserExample is the web page that the demo serves. It must not be modified.
//
//go:embed examples/browser/index.html
var BrowserExample []byte

// Page is one page of the manual.
type Page struct {
	Topic string // file name without ".md"; a README uses its directory name, and the top one is "manual"
	Path  string // slash-separated and relative to the manual's directory
	Title string // first heading
	Text  string // Markdown source
}

// Pages returns all pages, sorted by path within each directory level.
func Pages() []Page {
	top, _ := fs.Glob(files, "*.md") // the patterns are valid
	nested, _ := fs.Glob(files, "*/*.md")
	var pages []Page
	for _, name := range append(top, nested...) {
		text, _ := files.ReadFile(name) // the file is embedded
		topic := path.Base(strings.TrimSuffix(strings.TrimSuffix(name, ".md"), "/README"))
		if topic == "README" {
			topic = "manual"
		}
		heading, _, _ := strings.Cut(string(text), "\n")
		pages = append(pages, Page{topic, name, strings.TrimPrefix(heading, "# "), string(text)})
	}
	return pages
}

// Section is a heading of the manual with its text and its subsections.
type Section struct {
	Topic string // topic of the page that contains the section
	Text  string // Markdown source, starting with the heading
}

// Search returns the sections whose heading has a word that starts with term, ignoring case. It
// skips the command reference, which repeats the help of each command.
func Search(term string) []Section {
	match := regexp.MustCompile(`(?i)^#+ (.*\W)?` + regexp.QuoteMeta(strings.ToValidUTF8(term, "?")))
	var found []Section
	for _, p := range Pages() {
		if p.Topic == "cli" {
			continue
		}
		open, inCode := 0, false // heading level of the matching section; 0 outside a match
		for line := range strings.Lines(p.Text) {
			inCode = inCode != strings.HasPrefix(line, "```")
			level := len(line) - len(strings.TrimLeft(line, "#"))
			if level > 0 && !inCode && (open == 0 || level <= open) {
				open = 0
				if match.MatchString(line) {
					open, found = level, append(found, Section{Topic: p.Topic})
				}
			}
			if open > 0 {
				found[len(found)-1].Text += line
			}
		}
	}
	return found
}
