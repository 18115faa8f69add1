package cli

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

const sectionAnnotation = "baton-section"

// FlagSection groups the flags that the callback adds under a heading in the help.
func FlagSection(c *cobra.Command, title string, add func()) {
	fs := c.Flags()
	existing := map[string]bool{}
	fs.VisitAll(func(f *pflag.Flag) { existing[f.Name] = true })
	add()
	fs.VisitAll(func(f *pflag.Flag) {
		if !existing[f.Name] {
			_ = fs.SetAnnotation(f.Name, sectionAnnotation, []string{title}) // fails only for an unknown flag
		}
	})
}

// SectionOf returns the title that [FlagSection] gave to a flag, or "".
func SectionOf(f *pflag.Flag) string {
	if title := f.Annotations[sectionAnnotation]; len(title) > 0 {
		return title[0]
	}
	return ""
}

// CommaList is a flag value that holds a comma-separated list. The repetitions of the flag
// arrive as one value.
type CommaList []string

func (l *CommaList) String() string { return strings.Join(*l, ",") }

func (l *CommaList) Type() string { return "list" }

// Set replaces the list. It trims the items, drops the empty ones, and never fails.
func (l *CommaList) Set(s string) error {
	*l = nil
	for item := range strings.SplitSeq(s, ",") {
		item = strings.TrimSpace(item)
		if item != "" {
			*l = append(*l, item)
		}
	}
	return nil
}

// ListText is like [CommaList] for a list that the command parses itself.
type ListText string

func (l *ListText) String() string { return string(*l) }

func (l *ListText) Type() string { return "list" }

// Set replaces the text, and never fails.
func (l *ListText) Set(s string) error {
	*l = ListText(s)
	return nil
}
