package clustercmd

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"baton/cmd/internal/cli"
	"baton/node/health"
	"baton/node/pkg/escape"
	"baton/tui/component"
)

// maxLabelColumn is the maximum width of the label column. A longer label indents only its own line.
const maxLabelColumn = 16

// printProblems prints each problem with its action and command. On a terminal it wraps the text,
// but never the command. It omits an action that equals the previous one.
func printProblems(w io.Writer, width int, list []health.Problem) error {
	labelWidth := 0
	for _, p := range list {
		labelWidth = max(labelWidth, min(component.Width(p.DisplayLabel()), maxLabelColumn))
	}
	var out strings.Builder

	indent := strings.Repeat(" ", len("WARN  ")+labelWidth+len("  "))
	for i, p := range list {
		if i == 0 {
			out.WriteString("\n")
		}
		label := component.Fill(p.DisplayLabel(), max(labelWidth, component.Width(p.DisplayLabel())))
		writeWrapped(&out, width, p.Severity.Label()+"  "+label+"  ", p.Cause)
		if i == 0 || p.Remedy != list[i-1].Remedy {
			writeWrapped(&out, width, indent, p.Remedy)
		}
		fmt.Fprintf(&out, "%s$ %s\n", indent, p.Command)
	}
	_, err := io.WriteString(w, out.String())
	return err
}

// writeWrapped writes prefix and text to w. It wraps the text at `width` cells with a hanging indent,
// unless little room remains after the prefix.
func writeWrapped(w io.Writer, width int, prefix, text string) {
	lines := []string{prefix + text}
	hasRoomToWrap := width > component.Width(prefix)+maxLabelColumn // width is 0 without a terminal
	if hasRoomToWrap {
		lines = component.WrapHanging(prefix, text, width)
	}
	fmt.Fprintln(w, strings.Join(lines, "\n"))
}

// addConnectionFlags adds the connection flags of the command line to each problem's command, so
// that the command reaches the same cluster from the same shell. It omits the values that a context,
// --config or the environment has supplied, because --zk would disable the context. Secrets are
// passed in files, so no flag contains one.
func addConnectionFlags(cmd *cobra.Command, list []health.Problem) {
	given := givenConnectionFlags(cmd)
	for i := range list {
		p := &list[i]
		words := strings.Fields(p.Command)
		commandPath := words[1:min(len(words), 3)] // at most two words after "baton"
		target, _, err := cmd.Root().Find(commandPath)
		if err != nil || words[0] != "baton" {
			continue
		}
		if target.Flags().Lookup("zk") == nil { // the command does not connect to a cluster
			continue
		}

		p.Command = insertFlags(p.Command, target, given)
	}
}

// insertFlags adds to a command line the given flags that target accepts and that the line lacks. The
// flags precede a "--" separator that follows the command's name.
func insertFlags(line string, target *cobra.Command, given []*pflag.Flag) string {
	flags := ""
	unquoted, _, _ := strings.Cut(line, "'") // a quoted name can contain the text of a flag
	for _, f := range given {
		accepted := target.Flags().Lookup(f.Name) != nil
		present := strings.Contains(unquoted, " --"+f.Name+" ")
		if accepted && !present {
			flags += " " + formatFlag(f)
		}
	}
	path := target.CommandPath()
	if args, ok := strings.CutPrefix(line, path+" -- "); ok {
		return path + flags + " -- " + args
	}
	return line + flags
}

// givenConnectionFlags returns the flags on the command line that select a cluster or supply
// credentials.
func givenConnectionFlags(cmd *cobra.Command) []*pflag.Flag {
	operator := &cobra.Command{} // used only to look up the names of the connection flags
	new(cli.OperatorFlags).AddFlags(operator)
	var given []*pflag.Flag
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if f.Name == "output" || f.Name == "timeout" {
			return
		}
		if operator.Flags().Lookup(f.Name) != nil && cli.OnCommandLine(cmd.Flags(), f.Name) {
			given = append(given, f)
		}
	})
	return given
}

// formatFlag returns f as --name=value, quoted for a shell.
func formatFlag(f *pflag.Flag) string {
	value := f.Value.String()
	if values, ok := f.Value.(pflag.SliceValue); ok {
		value = strings.Join(values.GetSlice(), ",")
	}
	if f.Name == cli.ClusterFlag && value == "" {
		value = cli.NoContext
	}
	return "--" + f.Name + "=" + escape.ShellQuote(value)
}
