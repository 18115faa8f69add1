package cli

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// flagAlias is the value of a hidden flag that sets another flag.
type flagAlias struct {
	flags  *pflag.FlagSet
	target *pflag.Flag
	fixed  string // value that a boolean alias assigns to the target flag; "" copies the alias's value
}

func (a flagAlias) String() string { return "" }
func (a flagAlias) Type() string   { return a.target.Value.Type() }

func (a flagAlias) Set(s string) error {
	if a.fixed != "" {
		if on, err := strconv.ParseBool(s); err != nil || !on {
			return err
		}
	}
	return a.flags.Set(a.target.Name, cmp.Or(a.fixed, s))
}

// AddFlagAlias adds a hidden alias for the target flag, if that flag exists. If `fixed` is not
// empty, the alias is a boolean flag that sets the target to this value.
func AddFlagAlias(fs *pflag.FlagSet, name, target, fixed string) {
	t := fs.Lookup(target)
	if t == nil {
		return
	}
	f := fs.VarPF(flagAlias{fs, t, fixed}, name, "", "")
	f.Hidden, f.NoOptDefVal = true, t.NoOptDefVal
	if fixed != "" {
		f.NoOptDefVal = "true"
	}
}

// currentName returns the name of a flag, with aliases resolved.
func currentName(f *pflag.Flag) string {
	if a, ok := f.Value.(flagAlias); ok {
		return a.target.Name
	}
	return f.Name
}

const sectionAnnotation = "baton-section"

// FlagSection groups the flags that the callback adds under a heading in the help.
func FlagSection(c *cobra.Command, title string, add func()) {
	fs, before := c.Flags(), map[string]bool{}
	fs.VisitAll(func(f *pflag.Flag) { before[f.Name] = true })
	add()
	fs.VisitAll(func(f *pflag.Flag) {
		if !before[f.Name] {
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

// CommaList is a flag value that holds a comma-separated list. Repeating the flag replaces the
// list.
type CommaList []string

func (l *CommaList) String() string { return strings.Join(*l, ",") }

func (l *CommaList) Type() string { return "list" }

func (l *CommaList) Set(s string) error {
	*l = nil
	for p := range strings.SplitSeq(s, ",") {
		if p = strings.TrimSpace(p); p != "" {
			*l = append(*l, p)
		}
	}
	return nil
}
