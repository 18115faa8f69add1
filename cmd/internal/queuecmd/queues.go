package queuecmd

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/admin/adminapi"
)

// queueOrders are the columns by which queues can be sorted, the highest first.
var queueOrders = map[string]func(q *scheduledQueue) float64{
	"depth": func(q *scheduledQueue) float64 { return float64(q.Depth) }, "bytes": func(q *scheduledQueue) float64 { return float64(q.Bytes) },
	"in": func(q *scheduledQueue) float64 { return q.InRate }, "out": func(q *scheduledQueue) float64 { return q.OutRate },
	"consumers": func(q *scheduledQueue) float64 { return float64(q.Consumers) }, "pending": func(q *scheduledQueue) float64 { return float64(q.Pending) },
	"oldest": func(q *scheduledQueue) float64 { return float64(q.OldestMS) }, "redelivered": func(q *scheduledQueue) float64 { return float64(q.Redelivered) },
	"expired": func(q *scheduledQueue) float64 { return float64(q.Expired) }, "dead": func(q *scheduledQueue) float64 { return float64(q.DeadLettered) },
	"duplicates": func(q *scheduledQueue) float64 { return float64(q.Duplicates) },
}

const queueOrderNames = "name, depth, bytes, in, out, consumers, pending, oldest, redelivered, expired, dead or duplicates"

// queueList is what baton queues shows.
type queueList struct {
	cli.OperatorFlags
	sort  string
	match string
	top   int
	watch time.Duration
	json  bool

	leads *adminapi.Client // who was asked last, nil if nobody
}

func QueuesCommand() *cobra.Command {
	var l queueList
	c := &cobra.Command{
		Use:   "queues",
		Short: "List the queues: depth, rates, consumers, and why messages wait",
		Long: `Lists the queues as the leader counts them. On a terminal long names are cut in the middle, and columns
of nothing but zeros are left out when there is no room; anywhere else everything is printed.`,
		Example: `  baton queues --sort oldest --top 10     # where messages wait longest
  baton queues --match billing --watch    # again and again, through failovers too`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if _, ok := queueOrders[strings.TrimPrefix(l.sort, "-")]; !ok && strings.TrimPrefix(l.sort, "-") != "name" {
				return cli.UsageError("--sort is %q: use %s, with - before it for the other direction", l.sort, queueOrderNames)
			}
			if l.top < 0 || l.watch < 0 {
				return cli.UsageError("--top and --watch cannot be negative")
			}
			if l.watch > 0 {
				return l.runWatch(cmd)
			}
			return l.print(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	l.AddFlags(c)
	c.Flags().StringVar(&l.sort, "sort", "name", queueOrderNames+": the highest first; -depth: the lowest")
	c.Flags().StringVar(&l.match, "match", "", "only queues with this text in their names, in whatever case")
	c.Flags().IntVar(&l.top, "top", 0, "so many queues, 0 = all")
	c.Flags().DurationVar(&l.watch, "watch", 0, "list them again and again, every second or --watch=5s")
	c.Flags().Lookup("watch").NoOptDefVal = "1s"
	c.Flags().BoolVar(&l.json, "json", false, "print JSON, one object a line")
	return c
}

// read asks the leader, and looks for it first if that is not known.
func (l *queueList) read(ctx context.Context, warn io.Writer) (list []scheduledQueue, others int, err error) {
	if l.leads == nil {
		if l.leads, err = l.Leader(ctx); err != nil {
			return nil, 0, err
		}
	}
	queues, err := l.leads.Queues(ctx)
	if err != nil {
		l.leads = nil
		return nil, 0, err
	}
	scheduled, _, err := schedules(ctx, l.leads, adminapi.ListSchedules{}, scheduledMost)
	if err != nil { // the queues are what was asked for
		fmt.Fprintf(warn, "what is scheduled is not known: %v\n", err)
	}
	list, others = withSchedules(queues, scheduled)
	return l.chosen(list), others, nil
}

// chosen are the queues that were asked for, in their order.
func (l *queueList) chosen(list []scheduledQueue) []scheduledQueue {
	want := strings.ToLower(l.match)
	list = slices.DeleteFunc(list, func(q scheduledQueue) bool { return !strings.Contains(strings.ToLower(q.Label()), want) })
	name, back := strings.CutPrefix(l.sort, "-")
	key := queueOrders[name]
	slices.SortStableFunc(list, func(a, b scheduledQueue) int {
		d := 0
		if key != nil {
			d = cmp.Compare(key(&b), key(&a))
		} else {
			d = cmp.Compare(a.Label(), b.Label())
		}
		if back {
			return -d
		}
		return d
	})
	if l.top > 0 {
		list = list[:min(l.top, len(list))]
	}
	return list
}

func (l *queueList) print(ctx context.Context, out, warn io.Writer) error {
	list, others, err := l.read(ctx, warn)
	if err != nil {
		return err
	}
	if others > 0 && l.match == "" && !l.json {
		fmt.Fprintf(warn, "%d messages are scheduled for topics, or for queues that are not there yet: baton schedules\n", others)
	}
	w, _ := cli.TerminalSize(out)
	return l.write(out, w, list)
}

// write prints queues in so many cells, 0 = as many as it takes.
func (l *queueList) write(out io.Writer, width int, list []scheduledQueue) error {
	return cli.PrintList(out, list, l.json, func(out io.Writer, list []scheduledQueue) error {
		return printQueues(&cli.Table{Out: out, Width: width}, list)
	})
}

// runWatch prints the list until the user ends it; on a terminal always in the
// same place, as many rows as it has. While nobody leads it says so and goes on.
func (l *queueList) runWatch(cmd *cobra.Command) error {
	ctx, out := cmd.Context(), cmd.OutOrStdout()
	tick := time.NewTicker(l.watch)
	defer tick.Stop()
	for {
		var text bytes.Buffer
		w, h := cli.TerminalSize(out)
		list, _, err := l.read(ctx, io.Discard)
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			fmt.Fprintf(&text, "%v; trying again\n", err)
		default:
			if h > 3 {
				list = list[:min(len(list), h-3)]
			}
			if !l.json {
				fmt.Fprintf(&text, "%s\n", time.Now().Format(time.TimeOnly))
			}
			_ = l.write(&text, w, list) // into memory
		}
		if h > 0 { // from the top, each line and the rest of the screen cleared
			text = *bytes.NewBufferString("\x1b[H" + strings.ReplaceAll(text.String(), "\n", "\x1b[K\n") + "\x1b[J")
		}
		if _, err := out.Write(text.Bytes()); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

func printQueues(t *cli.Table, list []scheduledQueue) error {
	fmt.Fprintln(t, "QUEUE\tDEPTH\tBYTES\tIN/S\tOUT/S\tCONSUMERS\tPENDING\tOLDEST\tREDELIVERED\tEXPIRED\tDEAD\tDUPLICATES\tNOTE")
	for _, q := range list {
		note := q.Blocked
		if note == "" {
			note = q.Waiting
		}
		if a := q.AlarmText(); a != "" {
			note = strings.TrimSuffix("alarm: "+a+"; "+note, "; ")
		}
		if q.Scheduled > 0 {
			if note != "" {
				note += "; "
			}
			note += fmt.Sprintf("%d scheduled for it, next in %s: baton schedules", q.Scheduled, max(time.UnixMilli(q.ScheduledNext).Sub(time.Now()), 0).Round(time.Second))
		}
		fmt.Fprintf(t, "%s\t%d\t%d\t%.0f\t%.0f\t%d\t%d\t%s\t%d\t%d\t%d\t%d\t%s\n", q.Label(), q.Depth, q.Bytes, q.InRate, q.OutRate, q.Consumers, q.Pending,
			(time.Duration(q.OldestMS) * time.Millisecond).Round(time.Second), q.Redelivered, q.Expired, q.DeadLettered, q.Duplicates, note)
	}
	return t.Flush()
}
