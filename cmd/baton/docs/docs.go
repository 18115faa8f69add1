// Package docs embeds the pages of the manual, so that "baton help" can print and search them offline.
package docs

import (
	"embed"
	"io/fs"
	"path"
	"strings"
)

// The patterns exclude hidden files, such as the lock files of editors.
//
//go:embed [^.]*.md [^.]*/[^.]*.md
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
		withoutExtension := strings.TrimSuffix(name, ".md")
		topic := path.Base(strings.TrimSuffix(withoutExtension, "/README")) // a README is named after its directory
		if topic == "README" {
			topic = "manual"
		}
		heading, _, _ := strings.Cut(string(text), "\n")
		pages = append(pages, Page{
			Topic: topic,
			Path:  name,
			Title: strings.TrimPrefix(heading, "# "),
			Text:  string(text),
		})
	}
	return pages
}
