package cli

import (
	"strings"

	"github.com/spf13/cobra"
)

// NoSuchCommand names the commands that are spelt like the one that was typed.
func NoSuchCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	cmd.SuggestionsMinimumDistance = 2
	advice := "see baton --help"
	if like := cmd.SuggestionsFor(args[0]); len(like) > 0 {
		advice = "did you mean baton " + strings.Join(like, ", or baton ") + "?"
	}
	return UsageError("unknown command %q: %s", args[0], advice)
}

// CommaList is a flag of values with commas; giving it again replaces them.
type CommaList []string

func (l *CommaList) String() string { return strings.Join(*l, ",") }

func (l *CommaList) Type() string { return "a,b,..." }

func (l *CommaList) Set(s string) error {
	*l = nil
	for p := range strings.SplitSeq(s, ",") {
		if p = strings.TrimSpace(p); p != "" {
			*l = append(*l, p)
		}
	}
	return nil
}
