package queuecmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/admin/adminapi"
)

// scheduleBody is how much of each body is asked for, in bytes.
const scheduleBody = 60

func SchedulesCommand() *cobra.Command {
	var o cli.OperatorFlags
	l := adminapi.ListSchedules{Body: scheduleBody}
	var count int
	var asJSON bool
	c := &cobra.Command{
		Use:   "schedules",
		Short: "List the messages that are sent later, once or again and again",
		Long: `Lists what producers have scheduled, the next one first: its id, where it goes, when next, how often
after that, and the beginning of its body. What was sent has the id in its header scheduledJobId.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			l.Queue = queueName(l.Queue)
			admin, err := o.Leader(cmd.Context())
			if err != nil {
				return err
			}
			list, more, err := schedules(cmd.Context(), admin, l, count)
			if err != nil {
				return err
			}
			if err := cli.PrintList(cmd.OutOrStdout(), list, asJSON, printSchedules); err != nil {
				return err
			}
			if more {
				fmt.Fprintf(cmd.ErrOrStderr(), "there are more: --count 0 shows all\n")
			}
			return nil
		},
	}
	o.AddFlags(c)
	c.Flags().StringVar(&l.Queue, "queue", "", "only what goes to this queue")
	c.Flags().IntVar(&count, "count", 100, "schedules to show, 0 = all")
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON, one object a line")
	return c
}

// schedules reads up to count schedules, 0 = all.
func schedules(ctx context.Context, admin *adminapi.Client, l adminapi.ListSchedules, count int) (list []adminapi.Schedule, more bool, err error) {
	for {
		if l.Limit = adminapi.BrowseLimitMax; count > 0 {
			l.Limit = min(l.Limit, count-len(list))
		}
		page, err := admin.Schedules(ctx, l)
		if err != nil {
			return nil, false, err
		}
		list, l.After = append(list, page.Schedules...), page.Next
		if l.After == "" || len(list) == count {
			return list, l.After != "", nil
		}
	}
}

// printSchedules quotes what came from clients, as printMessage does.
func printSchedules(out io.Writer, list []adminapi.Schedule) error {
	w := cli.NewTable(out)
	fmt.Fprintln(w, "ID\tDESTINATION\tNEXT\tIN\tTHEN\tBYTES\tBODY")
	for _, s := range list {
		body := fmt.Sprintf("%q", s.Text)
		if s.Body != nil {
			body = fmt.Sprintf("% x", s.Body)
		}
		if s.Truncated {
			body += " ..."
		}
		next := time.UnixMilli(s.Next)
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%d\t%s\n", s.ID, cmp.Or(s.Destination, "?"), next.UTC().Format(time.RFC3339),
			max(time.Until(next), 0).Round(time.Second), s.Recurrence(), s.BodySize, body)
	}
	return w.Flush()
}

func UnscheduleCommand() *cobra.Command {
	var o cli.OperatorFlags
	var p adminapi.ScheduleFilter
	var yes bool
	c := &cobra.Command{
		Use:   "unschedule [ID]",
		Short: "Remove messages that are scheduled, one or all",
		Long: `Removes what schedules lists: the one of an id, those that go to a queue and nowhere else, or all.
When it returns none of them is sent any more, whichever node leads.`,
		Example: "  baton unschedule ID-n1-4-17\n  baton unschedule --queue orders",
		Args: func(_ *cobra.Command, args []string) error {
			p.Queue = queueName(p.Queue)
			if len(args) > 0 {
				p.ID = args[0]
			}
			if len(args) > 1 || !p.Valid() {
				return cli.UsageError("say what to remove: one id, as baton schedules lists it, or --queue, or --all")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			what := "Everything that is scheduled"
			switch {
			case p.ID != "":
				what = fmt.Sprintf("What %s has scheduled", p.ID)
			case p.Queue != "":
				what = fmt.Sprintf("Everything that is scheduled for %q", p.Queue)
			}
			if err := cli.Confirm(cmd, yes, what+" will be gone."); err != nil {
				return err
			}
			admin, err := o.Leader(cmd.Context())
			if err != nil {
				return err
			}
			n, err := admin.RemoveSchedules(cmd.Context(), p)
			if err != nil {
				return err
			}
			if n == 0 && p.ID != "" {
				return fmt.Errorf("nothing is scheduled by %s: it was sent, or removed, or never there", p.ID)
			}
			fmt.Fprintf(cmd.OutOrStdout(), "%d removed\n", n)
			return nil
		},
	}
	o.AddFlags(c)
	c.Flags().StringVar(&p.Queue, "queue", "", "what goes to this queue and nowhere else")
	c.Flags().BoolVar(&p.All, "all", false, "everything that is scheduled")
	c.Flags().BoolVar(&yes, "yes", false, "yes, remove it")
	return c
}

// scheduledQueue is a queue and what will be sent to it.
type scheduledQueue struct {
	adminapi.Queue
	Scheduled     int   `json:"scheduled,omitempty"`      // messages in the schedule that go to it
	ScheduledNext int64 `json:"scheduled_next,omitempty"` // when the first of them is sent, Unix milliseconds
}

// scheduledMost bounds how many schedules are counted to annotate queues.
const scheduledMost = 10_000

// withSchedules adds to queues what will be sent to them. others counts what goes
// elsewhere, to topics or to queues that are not there yet.
func withSchedules(queues []adminapi.Queue, list []adminapi.Schedule) (out []scheduledQueue, others int) {
	at := map[string]int{}
	for i, q := range queues {
		at["/queue/"+q.Name] = i
		out = append(out, scheduledQueue{Queue: q})
	}
	for _, s := range list {
		known := false
		for to := range strings.SplitSeq(s.Destination, ",") {
			if i, ok := at[to]; ok {
				known = true
				if out[i].Scheduled++; out[i].ScheduledNext == 0 {
					out[i].ScheduledNext = s.Next
				}
			}
		}
		if !known {
			others++
		}
	}
	return out, others
}
