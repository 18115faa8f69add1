package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// manualPage returns the text of a page. The path is relative to the manual's directory.
func manualPage(t *testing.T, page string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(docsDir, page))
	require.NoError(t, err)
	return string(text)
}

// codeBlock is a fenced code block, without the indentation of its fence.
type codeBlock struct {
	language string
	text     string
}

var fencedBlock = regexp.MustCompile("(?ms)^( *)```(\\w*)\n(.*?)^ *```$")

func codeBlocks(markdown string) []codeBlock {
	var blocks []codeBlock
	for _, match := range fencedBlock.FindAllStringSubmatch(markdown, -1) {
		indentation := match[1]
		language := match[2]
		text := match[3]
		text = strings.ReplaceAll("\n"+text, "\n"+indentation, "\n")
		blocks = append(blocks, codeBlock{language: language, text: strings.TrimSpace(text)})
	}
	return blocks
}

// consoleCommand matches a command after a prompt, with its continuation lines.
var consoleCommand = regexp.MustCompile(`(?m)^\$ ((?:.*\\\n)*.*)`)

// shellScript returns the sh blocks of a text, and the commands of its console blocks.
func shellScript(markdown string) string {
	var lines []string
	for _, block := range codeBlocks(markdown) {
		switch block.language {
		case "sh":
			lines = append(lines, block.text)
		case "console":
			for _, match := range consoleCommand.FindAllStringSubmatch(block.text, -1) {
				lines = append(lines, match[1])
			}
		}
	}
	return strings.Join(lines, "\n")
}

var (
	headingLine = regexp.MustCompile(`^#+ (.*)`)
	listItem    = regexp.MustCompile(`^\d+\. +(.*)`)
	punctuation = regexp.MustCompile(`[^\w -]`)
)

// anchor returns the fragment of a link to a heading.
func anchor(heading string) string {
	return strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(heading), ""), " ", "-")
}

// manualSteps returns the items of the numbered lists between a heading and the next heading. A section
// without a list is one step. The heading can be given as its anchor.
func manualSteps(t *testing.T, page, heading string) []string {
	t.Helper()
	var section string
	var steps []string
	var inSection, inStep, inBlock bool
	for line := range strings.Lines(manualPage(t, page)) {
		if strings.HasPrefix(line, "```") {
			inBlock = !inBlock
		}
		title := headingLine.FindStringSubmatch(line)
		if title != nil && !inBlock {
			inSection = anchor(title[1]) == anchor(heading)
			continue
		}
		if !inSection {
			continue
		}
		section += line
		item := listItem.FindStringSubmatch(line)
		switch {
		case item != nil && !inBlock:
			steps = append(steps, item[1]+"\n")
			inStep = true
		case inStep && (line == "\n" || line[0] == ' '):
			steps[len(steps)-1] += line
		default:
			inStep = false
		}
	}
	require.NotEmpty(t, section, "%s has no section %q", page, heading)
	if len(steps) == 0 {
		return []string{strings.TrimSpace(section)}
	}
	return steps
}
