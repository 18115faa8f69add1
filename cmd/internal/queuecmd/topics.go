package queuecmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/node/broker/destination"
	"baton/node/pkg/escape"
	"baton/node/pkg/textfmt"
)

// TopicListCommand returns the command "topic list".
func TopicListCommand() *cobra.Command {
	var operator cli.OperatorFlags
	c := &cobra.Command{
		Use:   "list",
		Short: "List topics with their subscribers, rates and dropped messages",
		Long: `List the topics that have a subscription, or that have received a message since
the last election. Totals start at zero after each election.

SUBS counts connected subscribers, and DURABLE counts durable subscriptions. Both
include matching wildcard subscriptions. DROPPED counts the messages that a
subscriber missed. The lines below the table name the subscriber. With -o json,
each topic also lists its subscriptions, and "destination" is its name for other
commands.

The leader counts about 2,000 topics separately. A further topic shows "-", and
its messages count in the row "(other, combined)".`,
		Example: "  baton topic list\n  baton topic list --watch",
		RunE: operator.OnLeader(func(cmd *cobra.Command, admin *adminapi.Client, _ []string) error {
			list, err := admin.Topics(cmd.Context())
			if err != nil {
				return err
			}
			rows := make([]topicRow, len(list))
			for i, topic := range list {
				rows[i] = newTopicRow(topic)
			}
			return cli.PrintList(cmd, rows, func(w io.Writer, _ []topicRow) error {
				return printTopics(w, list, admin.Now())
			})
		}),
	}
	cli.AddWatchFlag(c)
	operator.AddFlags(c)
	return c
}

// topicRow is the JSON form of a topic. Its names are arguments.
type topicRow struct {
	adminapi.Topic
	Destination string `json:"destination,omitempty"` // Name with the prefix /topic/; empty if the row combines topics
}

func newTopicRow(topic adminapi.Topic) topicRow {
	row := topicRow{Topic: topic}
	row.Name = escape.Name(topic.Name)
	if topic.Name != adminapi.OtherTopics && topic.Name != adminapi.TemporaryTopics {
		row.Destination = destination.EscapeInput(destination.TopicPrefix + topic.Name)
	}
	row.Subscriptions = slices.Clone(topic.Subscriptions)
	for i, s := range row.Subscriptions {
		row.Subscriptions[i].Client, row.Subscriptions[i].Durable = escape.Argument(s.Client), escape.Argument(s.Durable)
		if s.Client == "" { // a virtual topic's consumer queue
			row.Subscriptions[i].Durable = destination.EscapeQueue(s.Durable)
		}
	}
	if topic.LastDrop != nil {
		row.LastDrop = new(*topic.LastDrop)
		row.LastDrop.Subscriber = escape.Argument(topic.LastDrop.Subscriber)
	}
	return row
}

// printTopics prints the table of topics, followed by notes about their problems and their last dropped
// messages.
func printTopics(w io.Writer, list []adminapi.Topic, now time.Time) error {
	width, _ := cli.TerminalSize(w)
	t := cli.NewFittedTable(w, width)
	fmt.Fprintln(t, "TOPIC\tSUBS\tDURABLE\tPUBLISHED\tDELIVERED\tIN/S\tOUT/S\tDROPPED")
	var notes []string
	for _, topic := range list {
		name := escape.Name(topic.Name)
		if topic.Symptom != "" {
			notes = append(notes, describeSymptom(name, topic.Symptom))
		}
		if topic.Wildcard || topic.Uncounted { // the messages are counted in other rows
			fmt.Fprintln(t, cli.Row("%s\t%d\t%d\t-\t-\t-\t-\t-", name, topic.Subscribers, topic.Durable))
			continue
		}
		fmt.Fprintln(t, cli.Row("%s\t%d\t%d\t%d\t%d\t%.0f\t%.0f\t%d",
			name, topic.Subscribers, topic.Durable, topic.Published, topic.Delivered, topic.InRate, topic.OutRate, topic.Dropped))
		if drop := topic.LastDrop; drop != nil {
			text := fmt.Sprintf("%s: last drop %s ago, for %s: %s",
				name, textfmt.Age(now, drop.At), cmp.Or(drop.Subscriber, "all subscribers"), drop.Reason)
			notes = append(notes, textfmt.Wrap(escape.Text(text), outputWidth(w))...)
		}
	}
	if err := t.Flush(); err != nil {
		return err
	}
	if len(notes) == 0 {
		return nil
	}
	fmt.Fprintln(w)
	for _, line := range notes {
		fmt.Fprintln(w, line)
	}
	return nil
}

// describeSymptom returns the note below a table for an object that is in the problem list.
func describeSymptom(name, symptom string) string {
	return escape.Text(fmt.Sprintf("%s has the problem %s (see: baton status)", name, symptom))
}
