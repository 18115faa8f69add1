package rootcmd

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"baton/cmd/internal/cli"
)

// normalizeArgs rewrites the arguments so that no flag drops a part of its values. All lines and repetitions of a
// list become one value, and each line of a repeatable flag becomes a repetition. It also applies
// [cli.NormalizeValue] to the other values. It leaves errors to cobra and to [cli.CheckFlagValues].
func normalizeArgs(root *cobra.Command, args []string) (normalized []string) {
	cmd, _ := findTarget(root, args)
	lists := map[*pflag.Flag]int{} // index in normalized
	for len(args) > 0 {
		f, consumed := parseFlag(cmd, args)
		words := args[:consumed]
		args = args[consumed:]
		text, hasValue := longFlagValue(words)
		if f == nil || !hasValue || cmd.Flags().Lookup(f.Name) != f {
			normalized = append(normalized, words...)
			continue
		}

		prefix := "--" + f.Name + "="
		text = cli.NormalizeValue(f, text)
		first, repeatsList := lists[f]
		switch {
		case repeatsList:
			normalized[first] += "," + text
		case cli.IsList(f):
			lists[f] = len(normalized)
			normalized = append(normalized, prefix+text)
		case cli.IsRepeatable(f):
			for _, line := range cli.Lines(text) {
				normalized = append(normalized, prefix+line)
			}
		default:
			normalized = append(normalized, prefix+text)
		}
	}
	return normalized
}

// longFlagValue returns the value in the words of one flag, if they have the form --NAME=VALUE or --NAME VALUE.
func longFlagValue(words []string) (text string, ok bool) {
	if !strings.HasPrefix(words[0], "--") {
		return "", false
	}
	if len(words) == 2 {
		return words[1], true
	}
	_, text, ok = strings.Cut(words[0], "=")
	return text, ok
}
