package cmd

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
)

var (
	codeBlock    = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	markdownLink = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading      = regexp.MustCompile(`(?m)^#+ (.*)$`)
	notInAnchor  = regexp.MustCompile(`[^\pL\pN _-]`)
)

// readProse returns a Markdown file without its code blocks.
func readProse(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	return codeBlock.ReplaceAllString(string(text), "")
}

// headingAnchors returns the anchors that GitHub generates for the headings of a page.
func headingAnchors(page string) (anchors []string) {
	for _, m := range heading.FindAllStringSubmatch(page, -1) {
		anchors = append(anchors, strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-"))
	}
	return anchors
}

func TestMarkdownLinksResolveAndUseEveryPicture(t *testing.T) {
	linked := map[string]bool{}
	cache := map[string][]string{}
	anchorsOf := func(file string) []string {
		if cache[file] == nil {
			cache[file] = headingAnchors(readProse(t, file))
		}
		return cache[file]
	}
	pages, err := batontest.ProjectFiles("..", ".md")
	require.NoError(t, err)
	for _, file := range pages {
		for _, m := range markdownLink.FindAllStringSubmatch(readProse(t, file), -1) {
			if strings.Contains(m[1], "://") {
				continue
			}
			path, anchor, _ := strings.Cut(m[1], "#")
			target := file
			if path != "" {
				target = filepath.Join(filepath.Dir(file), path)
			}
			linked[target] = true
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s: link %s: the file does not exist", file, m[1])
			} else if anchor != "" && !slices.Contains(anchorsOf(target), anchor) {
				t.Errorf("%s: link %s: the heading does not exist", file, m[1])
			}
		}
	}

	pictures, err := batontest.ProjectFiles("..", ".gif", ".jpg", ".png", ".svg")
	require.NoError(t, err)
	pictures = slices.DeleteFunc(pictures, func(picture string) bool { return filepath.Base(filepath.Dir(picture)) != "pictures" })
	require.NotEmpty(t, pictures)
	for _, picture := range pictures {
		assert.True(t, linked[picture], "no page shows %s", picture)
	}
}
