package clustercmd

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"baton/cmd/internal/cli"
	"baton/node/adminapi/problem"
	"baton/node/pkg/escape"
	"baton/tui/component"
)

// maxLabelColumn is the maximum width of the label column. A longer label indents only its own line.
const maxLabelColumn = 16

// printProblems prints each problem with its action and command. On a terminal it wraps the text,
// but never the command. It omits an action that equals the previous one.
func printProblems(w io.Writer, list []problem.Problem) error {
	width, _ := cli.TerminalSize(w)
	column := 0
	for _, p := range list {
		column = max(column, min(component.Width(p.Label), maxLabelColumn))
	}
	var out strings.Builder
	write := func(head, text string) {
		lines := []string{head + text}
		if width > component.Width(head)+maxLabelColumn {
			lines = component.WrapHanging(head, text, width)
		}
		fmt.Fprintln(&out, strings.Join(lines, "\n"))
	}
	indent := strings.Repeat(" ", len("WARN  ")+column+2)
	for i, p := range list {
		if i == 0 {
			out.WriteString("\n")
		}
		write(p.Severity.Label()+"  "+component.Fill(p.Label, max(column, component.Width(p.Label)))+"  ", p.Cause)
		if i == 0 || p.Action != list[i-1].Action {
			write(indent, p.Action)
		}
		fmt.Fprintf(&out, "%s$ %s\n", indent, p.Command)
	}
	_, err := io.WriteString(w, out.String())
	return err
}

// addConnectionFlags adds the connection flags of the command line to each problem's command, so
// that the command reaches the same cluster from the same shell. It omits the values that a context,
// --config or the environment has supplied, because --zk would disable the context. Secrets are
// passed in files, so no flag contains one.
func addConnectionFlags(cmd *cobra.Command, list []problem.Problem) {
	connection := &cobra.Command{}
	new(cli.OperatorFlags).AddFlags(connection)
	for i := range list {
		p := &list[i]
		words := strings.Fields(p.Command)
		target, _, err := cmd.Root().Find(words[1:min(len(words), 3)])
		if err != nil || words[0] != "baton" || target.Flags().Lookup("zk") == nil {
			continue
		}
		flags := ""
		cmd.Flags().Visit(func(f *pflag.Flag) {
			if connection.Flags().Lookup(f.Name) == nil || target.Flags().Lookup(f.Name) == nil || f.Name == "output" || f.Name == "timeout" ||
				!cli.OnCommandLine(cmd.Flags(), f.Name) || strings.Contains(p.Command, " --"+f.Name+" ") {
				return
			}
			value := f.Value.String()
			if values, ok := f.Value.(pflag.SliceValue); ok {
				value = strings.Join(values.GetSlice(), ",")
			}
			flags += " --" + f.Name + "=" + escape.ShellQuote(value)
		})
		if verb := target.CommandPath(); strings.HasPrefix(p.Command, verb+" -- ") {
			p.Command = verb + flags + p.Command[len(verb):]
		} else {
			p.Command += flags
		}
	}
}
