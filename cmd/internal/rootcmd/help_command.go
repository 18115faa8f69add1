package rootcmd

import (
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"baton/cmd/baton/docs"
	"baton/cmd/internal/cli"
)

func helpCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "help [COMMAND...|TOPIC]",
		Short: "Show the help of a command or a page of the manual",
		Long: `Show the help of a command, or print a page of the manual as Markdown. The manual
is part of the program and needs no network. "baton help topics" lists its pages.
If a command and a topic have the same name, add .md to select the topic.`,
		Example: "  baton help queue purge\n  baton help topics\n  baton help concepts | less",
		RunE: func(cmd *cobra.Command, args []string) error {
			target, unknown := findHelpTarget(cmd.Root(), args)
			switch {
			case len(unknown) == 0:
				return target.Help()
			case target.HasParent():
				return unknownCommand(target, unknown[0])
			case len(args) > 1:
				return cli.UsageError("unknown command or topic %q (see: baton help topics)", strings.Join(args, " "))
			}
			text, ok := topicText(cmd.Root(), args[0])
			if !ok {
				return cli.UsageError("%w\nRun \"baton help topics\" to list the pages of the manual.", unknownCommand(target, args[0]))
			}
			_, err := io.WriteString(cmd.OutOrStdout(), text)
			return err
		},
	}
}

// findHelpTarget returns the command that args name, and the remaining arguments.
func findHelpTarget(root *cobra.Command, args []string) (target *cobra.Command, unknown []string) {
	target, resolved := resolve(root, append(slices.Clone(args), "--help"))
	return target, resolved[len(strings.Fields(pathOf(target))) : len(resolved)-1]
}

// topicText returns the page of the manual with a given topic, file name or path. For the name
// "topics", it returns the list of pages.
func topicText(root *cobra.Command, name string) (text string, ok bool) {
	if name == "topics" {
		return listTopics(root), true
	}
	name = strings.TrimSuffix(strings.TrimLeft(path.Clean(name), "./"), ".md") // as written in a link
	for _, p := range docs.Pages() {
		if strings.EqualFold(name, p.Topic) || strings.EqualFold(name+".md", p.Path) {
			return p.Text, true
		}
	}
	return "", false
}

// listTopics lists each page under a name that does not select a command.
func listTopics(root *cobra.Command) string {
	w := &strings.Builder{}
	fmt.Fprint(w, "Topics:\n")
	for _, p := range docs.Pages() {
		if _, unknown := findHelpTarget(root, []string{p.Topic}); len(unknown) == 0 {
			p.Topic += ".md"
		}
		writeRow(w, "  "+p.Topic, flagColumn, p.Title)
	}
	fmt.Fprint(w, "\nRun \"baton help TOPIC\" to print a page.\n")
	return w.String()
}
