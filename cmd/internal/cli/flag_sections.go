package cli

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

const sectionAnnotation = "baton-section"

// FlagSection calls add, and lists the flags that it adds to c under title in the help.
func FlagSection(c *cobra.Command, title string, add func()) {
	fs, before := c.Flags(), map[string]bool{}
	fs.VisitAll(func(f *pflag.Flag) { before[f.Name] = true })
	add()
	fs.VisitAll(func(f *pflag.Flag) {
		if !before[f.Name] {
			_ = fs.SetAnnotation(f.Name, sectionAnnotation, []string{title}) // the flag exists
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
