package queuecmd

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/node/client"
	"baton/node/client/shovel"
	"baton/node/pkg/escape"
)

// topicSourceHelp is the paragraph about topics in the help of "receive" and "queue forward".
const topicSourceHelp = `QUEUE can be a topic, such as /topic/news. A topic keeps messages only in memory and only while the command
is connected, so a failure can lose them. Baton disconnects the command if its backlog exhausts the topic
memory. After a disconnection, the command prints a warning and continues, but its exit code is 1. Another broker
can drop messages without notice.`

// transferEndHelp is the last paragraph in the help of "receive" and "queue forward".
const transferEndHelp = `The command ends after --count messages, or when no message arrives for --idle. If a signal such as ctrl+c stops
it earlier, it exits with 130. Without these flags, it runs until a signal stops it. After that signal or after
--idle, it reports any messages that remain in the queue, and exits with 1 if there are any.`

// addLimitFlags adds --count and --idle, which stop the commands "receive" and "queue forward".
func addLimitFlags(c *cobra.Command, opts *shovel.Options) {
	c.Flags().IntVar(&opts.Count, "count", 0, "stop after this many messages; 0 means no limit")
	c.Flags().DurationVar(&opts.Idle, "idle", 0, "stop when no message arrives for this long; 0 means never")
}

// markIfEndless marks a transfer without --count and --idle as [cli.Endless]. After a signal, such a transfer
// checks the source, so that the command fails if messages remain.
func markIfEndless(cmd *cobra.Command, opts *shovel.Options) {
	if opts.Count == 0 && opts.Idle == 0 {
		cli.Annotate(cmd, cli.Endless)
		opts.CheckOnCancel = true
	}
}

// runShovel transfers messages from a source to a target. It shows progress if standard error is a
// terminal. `verb` labels the count, as in "forwarded".
func runShovel[M any](
	cmd *cobra.Command,
	source shovel.Source[M],
	target shovel.Target[M],
	opts shovel.Options,
	verb string,
) (shovel.Result, error) {
	if w := cmd.ErrOrStderr(); cli.IsTerminal(w) {
		const refreshInterval = 200 * time.Millisecond
		defer fmt.Fprint(w, clearLine)
		var lastShown time.Time
		opts.Progress = func(stored int) {
			if time.Since(lastShown) > refreshInterval {
				lastShown = time.Now()
				fmt.Fprintf(w, "%s%d %s", clearLine, stored, verb)
			}
		}
	}
	return shovel.Run(cmd.Context(), source, target, opts)
}

// newWarningPrinter returns a function that prints a warning on the command's standard error.
func newWarningPrinter(cmd *cobra.Command) func(string) {
	return func(text string) { fmt.Fprintln(cmd.ErrOrStderr(), "warning:", escape.Text(text)) }
}

// shovelOutcome returns the final error of a message transfer, with its exit code. If the transfer
// succeeded, it prints a warning for each unchecked backlog, and returns an error that lists any
// messages that remain at the source.
func shovelOutcome(cmd *cobra.Command, backlog shovel.Backlog, err error) error {
	if errors.Is(err, shovel.ErrUnreachable) {
		return cli.Exit(cli.ExitUnreachable, err)
	}
	if err != nil {
		return clientError(err)
	}
	warn := newWarningPrinter(cmd)
	for _, text := range backlog.Unchecked {
		warn(text)
	}
	if len(backlog.Left) == 0 {
		return nil
	}
	return leftoverError(backlog)
}

// leftoverError returns an error that lists the messages that remain at the source.
func leftoverError(backlog shovel.Backlog) error {
	var list strings.Builder
	verb := "may be" // becomes "are" if the size of any backlog is known
	for _, b := range backlog.Left {
		count := fmt.Sprint(b.Messages)
		if b.AtLeast {
			count = "at least " + count
		}
		if b.Unknown {
			count = "an unknown number"
		} else {
			verb = "are"
		}
		fmt.Fprintf(&list, "\n  %s in %s", count, escape.Text(b.Place))
		if b.Reason != "" {
			fmt.Fprintf(&list, " (%s)", escape.Text(b.Reason))
		}
	}
	return fmt.Errorf("messages %s left at the source:%s", verb, list.String())
}

// hostsOf lists the addresses in valid broker URIs, without their credentials.
func hostsOf(uris ...string) string {
	var addresses []string
	for _, uri := range uris {
		cfg, _ := client.ParseURI(uri)
		addresses = append(addresses, cfg.Addresses...)
	}
	return strings.Join(addresses, ",")
}

// remainingBacklog returns the messages that remain at the source, as a list that is never nil.
func remainingBacklog(result shovel.Result) []adminapi.Backlog {
	return append([]adminapi.Backlog{}, result.Backlog.Left...)
}
