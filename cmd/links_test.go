package cmd

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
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
	err := filepath.WalkDir("..", func(file string, d fs.DirEntry, err error) error {
		if err == nil && (d.Name() == ".git" || d.Name() == "node_modules") && d.IsDir() {
			return fs.SkipDir
		}
		if err != nil || filepath.Ext(file) != ".md" {
			return err
		}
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
		return nil
	})
	require.NoError(t, err)

	pictures, err := filepath.Glob("../tui/pictures/*.*")
	require.NoError(t, err)
	require.NotEmpty(t, pictures)
	for _, picture := range pictures {
		assert.True(t, linked[picture], "no page shows %s", picture)
	}
}
