package queuecmd

import (
	"bufio"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/node/adminapi/dlq"
	"baton/node/broker/destination"
	"baton/node/pkg/bytesize"
	"baton/node/pkg/escape"
	"baton/node/pkg/textfmt"
)

func browseCommand() *cobra.Command {
	operator := cli.OperatorFlags{Timeout: cli.NoTimeout}
	var f browseFlags
	c := &cobra.Command{
		Use:   "browse QUEUE",
		Short: "Show the messages in a queue without consuming them",
		Long: `Show the messages in a queue in delivery order, including unacknowledged ones.
Each message begins with a reference such as 4-17, which the --message flag of
purge, move and retry accepts.`,
		Example: "  baton queue browse orders\n" +
			"  baton queue browse orders --selector \"customer = '4711' AND priority > 4\"\n" +
			"  baton queue browse DLQ --origin payments\n" +
			"  baton queue browse DLQ --text timeout --count 0 -o json",
		RunE: onQueue(&operator, func(cmd *cobra.Command, admin *adminapi.Client, queue string) error {
			var list []adminapi.Message // JSON is printed as one array, and text page by page
			err := browse(cmd, admin, queue, f, func(m adminapi.Message) error {
				if cli.WantsJSON(cmd) {
					list = append(list, m)
					return nil
				}
				return printMessage(cmd.OutOrStdout(), m)
			})
			if err != nil {
				return err
			}
			// The text form has already been printed.
			return cli.PrintList(cmd, list, func(io.Writer, []adminapi.Message) error { return nil })
		}),
	}
	addDeadLetterFlags(c, &f.filter)
	operator.AddFlags(c)
	c.Flags().IntVar(&f.count, "count", 100, "maximum number of messages; 0 means all")
	c.Flags().Var(bytesize.Flag(&f.request.Body, adminapi.BrowseBody), "body",
		fmt.Sprintf("`bytes` of each body to show, at most %d; 0 means none", adminapi.BrowseBodyMax))
	c.Flags().StringVar(&f.request.Selector, "selector", "", "show only messages that match this JMS `selector`")
	c.Flags().StringVar(&f.request.Text, "text", "", "show only messages whose ID, headers or body contain this `text`")
	c.Flags().StringVar(&f.request.After, "after", "", "start after the message with this `reference`")
	return c
}

// browseFlags holds the flags of baton queue browse.
type browseFlags struct {
	request adminapi.Browse
	filter  dlq.Filter
	count   int // maximum number of messages; 0 means all
}

// browse calls show for each message of the queue that the flags select.
// It fails if --group or --origin is the only filter and matches no message.
func browse(cmd *cobra.Command, admin *adminapi.Client, queue string, f browseFlags, show func(adminapi.Message) error) error {
	const pageSize = 200
	request := f.request
	if request.Body == 0 {
		request.Body = -1 // in a request, 0 selects the default
	}
	onlyDeadLetterFilter := f.filter != (dlq.Filter{}) && request.Selector == "" && request.Text == ""
	hasLimit := f.count > 0
	shown := 0
	for {
		request.Limit = pageSize
		if hasLimit {
			request.Limit = min(pageSize, f.count-shown)
		}
		page, err := dlq.Browse(cmd.Context(), admin, queue, request, f.filter)
		if err != nil {
			return err
		}
		firstPage := request.After == ""
		if onlyDeadLetterFilter && firstPage && len(page.Messages) == 0 {
			return noMatchError(queue)
		}

		for _, m := range page.Messages {
			if err := show(m); err != nil {
				return err
			}
		}
		shown += len(page.Messages)
		lastPage := page.Next == ""
		if lastPage {
			return nil
		}
		if hasLimit && shown >= f.count {
			fmt.Fprintf(cmd.ErrOrStderr(), "to see more messages, continue with --after %s\n", page.Next)
			return nil
		}
		request.After = page.Next
	}
}

// printMessage prints a message with its headers and body. It escapes terminal control characters.
func printMessage(out io.Writer, m adminapi.Message) error {
	notes := messageNotes(m)
	w := bufio.NewWriter(out)
	fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", m.Ref, formatMillis(m.Timestamp), escape.Text(m.ID), strings.Join(notes, ", "))
	if letter := dlq.Describe(&m); letter.Kind != dlq.Unknown {
		fmt.Fprintf(w, "\tORIGIN %s  REASON %s\n", destination.Display(letter.Origin), escape.Text(letter.Reason))
	}
	for _, h := range m.Headers {
		if t, ok := h.Time(); ok {
			h.Value += " (" + t.Format(time.RFC3339) + ")"
		}
		fmt.Fprintf(w, "\t%s: %s\n", escape.Text(h.Name), escape.Text(h.Value))
	}
	printMessageBody(w, m)
	return w.Flush()
}

// printMessageBody writes the indented body of a message. A binary body is written in hexadecimal.
func printMessageBody(w io.Writer, m adminapi.Message) {
	body := m.Text
	isBinary := m.Binary != nil
	if isBinary {
		body = fmt.Sprintf("% x", m.Binary)
	}
	if m.Truncated {
		body += " ..."
	}
	for line := range strings.Lines(body) {
		fmt.Fprintf(w, "\t%s\n", escape.Text(strings.TrimSuffix(line, "\n")))
	}
}

// messageNotes returns the size and the notable properties of a message, for the first line of its listing.
func messageNotes(m adminapi.Message) []string {
	notes := []string{textfmt.Count(m.BodySize, "byte")}
	if m.Opaque {
		notes = append(notes, "encoded JMS body")
	}
	if m.Unacked {
		notes = append(notes, "unacknowledged")
	}
	if m.Redeliveries > 0 {
		notes = append(notes, "redelivered "+textfmt.Count(int(m.Redeliveries), "time"))
	}
	if m.Expires > 0 {
		notes = append(notes, "expires "+formatMillis(m.Expires))
	}
	return notes
}

// formatMillis formats a time as RFC 3339 in UTC.
func formatMillis(ms adminapi.UnixMilli) string { return ms.Time().UTC().Format(time.RFC3339) }
