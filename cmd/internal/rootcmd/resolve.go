package rootcmd

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// resolve finds the command named in the arguments. It also returns the arguments, rewritten to
// start with the command's name. Cobra reports any errors later.
func resolve(root *cobra.Command, args []string) (*cobra.Command, []string) {
	cmd, rest := findTarget(root, args)
	nameWords := strings.Fields(pathOf(cmd))
	return cmd, append(nameWords, rewriteArgs(cmd, rest)...)
}

// rewriteArgs removes the flags that would make cobra report a misleading error for cmd.
func rewriteArgs(cmd *cobra.Command, args []string) []string {
	positional := positionalArgs(cmd, args)
	if len(positional) > 0 && strings.HasPrefix(positional[0], cobra.ShellCompRequestCmd) {
		return args // pass shell completion requests to cobra unchanged
	}
	if len(positional) > 0 && cmd.HasSubCommands() {
		// Drop the flags, so that the error is about the unknown command.
		return append(positional[:1], filterFlags(cmd, args, isOutputFlag)...)
	}

	isGroup := cmd.HasSubCommands() && cmd.HasParent()
	if isGroup || cmd.Name() == "help" || wantsHelp(cmd, args) {
		// Drop the flags of other commands.
		flags := filterFlags(cmd, args, func(f *pflag.Flag) bool {
			unknown := f == nil // kept, so that cobra reports it
			return unknown || cmd.Flags().Lookup(f.Name) != nil
		})
		return append(flags, positional...)
	}
	return args
}

// findTarget looks up the command that the arguments name. It also returns the remaining arguments.
// Flags may precede any word of the command's name.
func findTarget(root *cobra.Command, args []string) (*cobra.Command, []string) {
	cmd := root
	for cmd.HasSubCommands() {
		i := firstPositionalIndex(cmd, args)
		if i < 0 {
			break
		}
		next := findChild(cmd, args[i])
		if next == nil {
			break
		}
		cmd = next
		args = slices.Concat(args[:i], args[i+1:])
	}
	return cmd, args
}

// firstPositionalIndex returns the index of the first positional argument. It returns -1 if there
// is none, or if "--" or an unknown flag comes first.
func firstPositionalIndex(scope *cobra.Command, args []string) int {
	for i := 0; i < len(args); {
		if !strings.HasPrefix(args[i], "-") || args[i] == "-" {
			return i
		}
		f, consumed := parseFlag(scope, args[i:])
		if f == nil {
			break
		}
		i += consumed
	}
	return -1
}

// positionalArgs returns the positional arguments, up to "--" or the first unknown flag.
func positionalArgs(scope *cobra.Command, args []string) []string {
	i := firstPositionalIndex(scope, args)
	if i < 0 {
		return nil
	}
	return append([]string{args[i]}, positionalArgs(scope, args[i+1:])...)
}

// filterFlags returns the flags that the predicate accepts, with their values. The predicate
// receives nil for an unknown flag.
func filterFlags(scope *cobra.Command, args []string, keep func(*pflag.Flag) bool) (kept []string) {
	for len(args) > 0 {
		f, consumed := parseFlag(scope, args)
		if strings.HasPrefix(args[0], "-") && keep(f) {
			kept = append(kept, args[:consumed]...)
		}
		args = args[consumed:]
	}
	return kept
}

func isOutputFlag(f *pflag.Flag) bool { return f != nil && f.Name == "output" }

// wantsHelp reports whether args contain --help or -h as a flag, and not as the value of another flag.
func wantsHelp(scope *cobra.Command, args []string) bool {
	help := filterFlags(scope, args, func(f *pflag.Flag) bool { return f != nil && f.Name == "help" })
	return slices.Contains(help, "--help") || slices.Contains(help, "-h")
}

// parseFlag returns the flag in the first argument, and the number of arguments that it consumes.
// It searches the given command and its subcommands first, and returns nil if no command defines
// the flag. "--" consumes all arguments.
func parseFlag(scope *cobra.Command, args []string) (f *pflag.Flag, consumed int) {
	arg := args[0]
	if arg == "--" {
		return nil, len(args)
	}

	var inlineValue bool
	if longFlag, ok := strings.CutPrefix(arg, "--"); ok {
		var name string
		name, _, inlineValue = strings.Cut(longFlag, "=")
		f = findNearestFlag(scope, (*pflag.FlagSet).Lookup, name)
	} else if letters, ok := strings.CutPrefix(arg, "-"); ok {
		f, inlineValue = parseShortFlags(scope, letters)
	}

	needsValue := f != nil && takesValue(f) && !inlineValue
	if needsValue && len(args) > 1 {
		return f, 2
	}
	return f, 1
}

// parseShortFlags returns the last of the combined short flags in letters, such as the "wo" of
// "-wo json". It returns nil if a flag is unknown. A flag that takes a value is always the last one.
// inlineValue reports whether text follows the last flag, as in "-ojson" or "-o=json".
func parseShortFlags(scope *cobra.Command, letters string) (f *pflag.Flag, inlineValue bool) {
	for letters != "" && letters[0] != '=' {
		f = findNearestFlag(scope, (*pflag.FlagSet).ShorthandLookup, letters[:1])
		letters = letters[1:]
		if f == nil || takesValue(f) {
			break
		}
	}
	return f, letters != ""
}

// takesValue reports whether f requires a value. A boolean flag does not.
func takesValue(f *pflag.Flag) bool { return f.NoOptDefVal == "" }

// findNearestFlag searches scope and its subcommands for a flag, and then all other commands.
func findNearestFlag(scope *cobra.Command, lookup func(*pflag.FlagSet, string) *pflag.Flag, name string) *pflag.Flag {
	if f := findFlag(scope, lookup, name); f != nil {
		return f
	}
	return findFlag(scope.Root(), lookup, name)
}

// findFlag searches a command and its subcommands with the lookup function, and returns the first
// match.
func findFlag(c *cobra.Command, lookup func(*pflag.FlagSet, string) *pflag.Flag, name string) *pflag.Flag {
	if f := lookup(c.LocalFlags(), name); f != nil {
		return f
	}
	for _, sub := range c.Commands() {
		if f := findFlag(sub, lookup, name); f != nil {
			return f
		}
	}
	return nil
}

// findCommand returns the subcommand at a path such as "queue list". The path must exist.
func findCommand(c *cobra.Command, path string) *cobra.Command {
	for name := range strings.FieldsSeq(path) {
		c = findChild(c, name)
	}
	return c
}

func findChild(c *cobra.Command, name string) *cobra.Command {
	for _, sub := range c.Commands() {
		if sub.Name() == name {
			return sub
		}
	}
	return nil
}

// pathOf returns the name of a command without the program name.
func pathOf(c *cobra.Command) string {
	_, path, _ := strings.Cut(c.CommandPath(), " ")
	return path
}
