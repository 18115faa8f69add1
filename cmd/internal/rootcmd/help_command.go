package rootcmd

import (
	"fmt"
	"io"
	"path"
	"strings"

	"github.com/spf13/cobra"

	"baton/cmd/baton/docs"
	"baton/cmd/internal/cli"
)

func helpCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "help [COMMAND...|TOPIC|TERM]",
		Short: "Show the help of a command or a page of the manual",
		Long: `Show the help of a command, or print a page of the manual as Markdown. The manual
is part of the program and needs no network. "baton help topics" lists its pages.

Any other argument is a search term. The command prints each section of the
manual whose heading contains the term.`,
		Example: "  baton help queue purge\n  baton help topics\n  baton help concepts | less\n  baton help split brain",
		RunE: func(cmd *cobra.Command, args []string) error {
			target, unknown := findTarget(cmd.Root(), args)
			switch {
			case len(unknown) == 0:
				return target.Help()
			case target.HasParent():
				return unknownCommand(target, unknown[0])
			}
			name := strings.Join(args, " ")
			text := manualText(name)
			switch {
			case text == "" && len(args) > 1:
				return cli.UsageError("unknown command or topic %q (see: baton help topics)", name)
			case text == "":
				return cli.UsageError("%w\nRun \"baton help topics\" to list the pages of the manual.", unknownCommand(target, args[0]))
			}
			_, err := io.WriteString(cmd.OutOrStdout(), text)
			return err
		},
	}
}

// manualText returns the page of the manual with a given topic, file name or path. For the name
// "topics", it returns the list of pages. For any other name, it returns the matching sections,
// or "" if there are none.
func manualText(name string) string {
	if name == "topics" {
		return listTopics()
	}
	name = strings.TrimSuffix(strings.TrimLeft(path.Clean(name), "./"), ".md") // also accept a relative Markdown link
	for _, p := range docs.Pages() {
		if strings.EqualFold(name, p.Topic) || strings.EqualFold(name+".md", p.Path) {
			return p.Text
		}
	}
	if name == "" {
		return ""
	}
	var sections []string
	for _, s := range docs.Search(name) {
		sections = append(sections, fmt.Sprintf("From \"baton help %s\":\n\n%s\n", s.Topic, strings.TrimSpace(s.Text)))
	}
	return strings.Join(sections, "\n")
}

// listTopics lists the pages of the manual.
func listTopics() string {
	w := &strings.Builder{}
	fmt.Fprint(w, "Topics:\n")
	for _, p := range docs.Pages() {
		writeRow(w, "  "+p.Topic, flagColumn, p.Title)
	}
	fmt.Fprint(w, "\nRun \"baton help TOPIC\" to print a page.\nRun \"baton help TERM\" to print the sections about a term, such as fencing.\n")
	return w.String()
}
