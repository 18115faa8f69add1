package queuecmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/node/pkg/escape"
	"baton/node/pkg/textfmt"
)

// queueOrders maps each numeric --sort column to its sort key. Queues sort in descending order by
// default.
var queueOrders = map[string]func(q *scheduledQueue) float64{
	"depth":       func(q *scheduledQueue) float64 { return float64(q.Depth) },
	"bytes":       func(q *scheduledQueue) float64 { return float64(q.Bytes) },
	"in":          func(q *scheduledQueue) float64 { return q.InRate },
	"out":         func(q *scheduledQueue) float64 { return q.OutRate },
	"consumers":   func(q *scheduledQueue) float64 { return float64(q.Consumers) },
	"unacked":     func(q *scheduledQueue) float64 { return float64(q.Unacked) },
	"oldest":      func(q *scheduledQueue) float64 { return float64(q.OldestMS) },
	"redelivered": func(q *scheduledQueue) float64 { return float64(q.Redelivered) },
	"expired":     func(q *scheduledQueue) float64 { return float64(q.Expired) },
	"dead":        func(q *scheduledQueue) float64 { return float64(q.DeadLettered) },
	"duplicates":  func(q *scheduledQueue) float64 { return float64(q.Duplicates) },
}

// queueTextOrders maps each other --sort column to its text. Text sorts in ascending order by default.
var queueTextOrders = map[string]func(q *scheduledQueue) string{
	"queue":  func(q *scheduledQueue) string { return q.Label() },
	"status": func(q *scheduledQueue) string { return q.Status },
	"note":   queueNote,
}

const queueOrderNames = "queue, depth, bytes, in, out, consumers, unacked, oldest, redelivered, expired, dead, duplicates, status or note"

// queueList holds the flags and the state of baton queue list.
type queueList struct {
	cli.OperatorFlags
	sort  string
	match string
	top   int

	leaderClient *adminapi.Client // cached client for the leader; nil if unknown
}

func queueListCommand() *cobra.Command {
	var l queueList
	c := &cobra.Command{
		Use:   "list",
		Short: "List queues with their depth, rates and consumers",
		Long: `List the queues with their depth, rates, consumers and status, and the reason if
messages are not being delivered. The status is OK, STALLED, NO CONSUMERS,
NOT CONSUMED, GROWING, PAUSED, FULL, EXPIRING, DEAD-LETTERING or ALARM. On a narrow
terminal, long names are shortened and less important columns are omitted; baton
queue info shows all values of one queue.`,
		Example: "  baton queue list\n" +
			"  baton queue list --sort oldest --top 10\n" +
			"  baton queue list --match billing --watch",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if column := strings.TrimPrefix(l.sort, "-"); queueOrders[column] == nil && queueTextOrders[column] == nil {
				return cli.UsageError("--sort is %q: use %s, with a leading - to reverse the order", l.sort, queueOrderNames)
			}
			if l.top < 0 {
				return cli.UsageError("--top cannot be negative")
			}
			return l.print(cmd)
		},
	}
	cli.AddWatchFlag(c)
	l.AddFlags(c)
	c.Flags().StringVar(&l.sort, "sort", "queue", "sort by `column`: "+queueOrderNames+"; numbers sort highest first, and a leading - reverses the order")
	c.Flags().StringVar(&l.match, "match", "", "list only queues whose name contains this `text`, ignoring case")
	c.Flags().IntVar(&l.top, "top", 0, "maximum number of queues; 0 means all")
	return c
}

// fetchQueues returns the selected queues, and the number of scheduled messages for topics and
// nonexistent queues. It discovers the leader if none is cached.
func (l *queueList) fetchQueues(ctx context.Context, warn io.Writer) (list []scheduledQueue, others int, err error) {
	if l.leaderClient == nil {
		l.leaderClient, err = l.Leader(ctx)
		if err != nil {
			return nil, 0, err
		}
	}
	queues, err := l.leaderClient.Queues(ctx)
	if err != nil {
		l.leaderClient = nil
		return nil, 0, err
	}
	scheduled, _, err := fetchSchedules(ctx, l.leaderClient, adminapi.ListSchedules{}, maxCountedSchedules)
	if err != nil { // the queue list is still useful without schedules
		fmt.Fprintf(warn, "cannot list scheduled messages: %v\n", err)
	}
	list, others = withSchedules(queues, scheduled)
	return l.filterAndSort(list), others, nil
}

// filterAndSort applies --match, --sort and --top to list.
func (l *queueList) filterAndSort(list []scheduledQueue) []scheduledQueue {
	want := strings.ToLower(l.match)
	list = slices.DeleteFunc(list, func(q scheduledQueue) bool {
		return !strings.Contains(strings.ToLower(q.Label()), want)
	})
	name, reverse := strings.CutPrefix(l.sort, "-")
	key, text := queueOrders[name], queueTextOrders[name]
	slices.SortStableFunc(list, func(a, b scheduledQueue) int {
		if reverse {
			a, b = b, a
		}
		if text != nil {
			return cmp.Compare(text(&a), text(&b))
		}
		return cmp.Compare(key(&b), key(&a))
	})
	if l.top > 0 {
		list = list[:min(l.top, len(list))]
	}
	return list
}

func (l *queueList) print(cmd *cobra.Command) error {
	list, others, err := l.fetchQueues(cmd.Context(), cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	if others > 0 && l.match == "" && !cli.WantsJSON(cmd) {
		fmt.Fprintf(cmd.ErrOrStderr(), "%s for topics or for queues that do not exist yet (see: baton schedule list)\n",
			textfmt.Count(others, "scheduled message"))
	}
	return cli.PrintList(cmd, list, func(out io.Writer, list []scheduledQueue) error {
		width, _ := cli.TerminalSize(out)
		return printQueues(out, width, list)
	})
}

func printQueues(out io.Writer, width int, list []scheduledQueue) error {
	t := cli.NewFittedTable(out, width, "DUPLICATES", "NOTE", "REDELIVERED", "EXPIRED", "BYTES", "OLDEST", "DEAD", "IN/S", "OUT/S")
	fmt.Fprintln(t, "QUEUE\tDEPTH\tBYTES\tIN/S\tOUT/S\tCONSUMERS\tUNACKED\tOLDEST\tREDELIVERED\tEXPIRED\tDEAD\tDUPLICATES\tSTATUS\tNOTE")
	for _, q := range list {
		fmt.Fprintf(t, "%s\t%d\t%d\t%.0f\t%.0f\t%d\t%d\t%s\t%d\t%d\t%d\t%d\t%s\t%s\n", q.Label(), q.Depth, q.Bytes, q.InRate, q.OutRate, q.Consumers, q.Unacked,
			(time.Duration(q.OldestMS) * time.Millisecond).Round(time.Second), q.Redelivered, q.Expired, q.DeadLettered, q.Duplicates, q.Status, escape.Text(queueNote(&q)))
	}
	return t.Flush()
}

// queueNote returns the text of the column NOTE.
func queueNote(q *scheduledQueue) string {
	var notes []string
	if a := q.AlarmText(); a != "" {
		notes = append(notes, "alarm: "+a)
	}
	if reason := cmp.Or(q.Blocked, q.Waiting); reason != "" {
		notes = append(notes, reason)
	}
	if q.WaitingDeadLetters > 0 {
		notes = append(notes, textfmt.Count(q.WaitingDeadLetters, "dead letter")+" waiting for space in the store")
	}
	if q.Scheduled > 0 {
		next := "next is due"
		wait := time.Until(q.ScheduledNext.Time()).Round(time.Second)
		if wait > 0 {
			next = "next in " + wait.String()
		}
		notes = append(notes, fmt.Sprintf("%d scheduled, %s (see: baton schedule list)", q.Scheduled, next))
	}
	return strings.Join(notes, "; ")
}
