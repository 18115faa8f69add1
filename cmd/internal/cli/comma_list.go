package cli

import (
	"strings"
)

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
