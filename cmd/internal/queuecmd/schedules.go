package queuecmd

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/node/adminapi/sets"
	"baton/node/broker/destination"
	"baton/node/health"
	"baton/node/pkg/escape"
	"baton/node/pkg/textfmt"
)

// scheduleBody is the number of body bytes requested for each scheduled message.
const scheduleBody = 60

// ScheduleCommands returns the subcommands of "schedule".
func ScheduleCommands() []*cobra.Command {
	return []*cobra.Command{scheduleListCommand(), scheduleDeleteCommand()}
}

func scheduleListCommand() *cobra.Command {
	operator := cli.OperatorFlags{Timeout: cli.NoTimeout}
	request := adminapi.ListSchedules{Body: scheduleBody}
	var count int
	c := &cobra.Command{
		Use:   "list",
		Short: "List scheduled and recurring messages",
		Long: `List scheduled and recurring messages, ordered by their next delivery. Each
delivered message carries the ID of its schedule in the header scheduledJobId.

A message that is due waits while its destination or the store is full. DUE IN
then shows "waiting", and the reasons follow the table. SKIPPED counts the
occurrences that a recurring message has missed. They are never sent, and do
not use up its repeat count.`,
		Example: "  baton schedule list\n" +
			"  baton schedule list --queue orders --count 0",
		RunE: func(cmd *cobra.Command, _ []string) error {
			request := request // copy the flags, because --watch runs this function repeatedly
			queue, err := parseQueueFlag(request.Queue)
			if err != nil {
				return err
			}
			request.Queue = queue
			admin, err := operator.Leader(cmd.Context())
			if err != nil {
				return err
			}
			return listSchedules(cmd, admin, request, count)
		},
	}
	cli.AddWatchFlag(c)
	operator.AddFlags(c)
	c.Flags().StringVar(&request.Queue, "queue", "", "list only the schedules for this `queue`")
	cli.MarkFilters(c.Flags(), "queue")
	c.Flags().IntVar(&count, "count", 100, "maximum number of schedules; 0 means all")
	return c
}

// listSchedules prints at most count schedules, or all if count is 0. It keeps only two pages in memory.
func listSchedules(cmd *cobra.Command, admin *adminapi.Client, request adminapi.ListSchedules, count int) (err error) {
	var more bool
	out := newPageWriter(cmd)
	if cli.WantsJSON(cmd) {
		array := jsonArray{cmd: cmd, out: out}
		more, err = forEachSchedule(cmd, admin, request, count, out, func(s adminapi.Schedule) error {
			s.Destination = destination.EscapeInput(s.Destination)
			element, err := json.Marshal(s)
			if err != nil {
				return err
			}
			return array.add(element)
		})
		if err == nil && !array.started {
			err = cli.PrintList(cmd, []adminapi.Schedule{}, nil)
		} else if err == nil { // otherwise the array has no end, so that no reader takes it for the whole list
			err = array.end()
		}
	} else {
		more, err = printScheduleTable(cmd, admin, request, count, out)
	}
	if more && err == nil {
		fmt.Fprintln(cmd.ErrOrStderr(), "more schedules exist; use --count 0 to list all")
	}
	return err
}

// printScheduleTable prints the schedules, and then each reason why they wait, once per destination. A long table is
// aligned in parts.
func printScheduleTable(
	cmd *cobra.Command, admin *adminapi.Client, request adminapi.ListSchedules, count int, out *bufio.Writer,
) (more bool, err error) {
	const partBytes = 1 << 20
	t := textfmt.NewTable(out)
	fmt.Fprintln(t, "ID\tDESTINATION\tNEXT\tDUE IN\tREPEAT\tSKIPPED\tBYTES\tBODY")
	var reasons []string
	seen := map[string]bool{}
	more, err = forEachSchedule(cmd, admin, request, count, out, func(s adminapi.Schedule) error {
		if s.Waiting != "" {
			line := cli.Row("Waiting for %s: %s", destination.Display(s.Destination), s.Waiting)
			if !seen[line] {
				seen[line], reasons = true, append(reasons, line)
			}
		}
		t.Write(appendScheduleRow(t.AvailableBuffer(), &s, admin.Now()))
		if t.Len() < partBytes {
			return nil
		}
		return t.Flush()
	})
	if err == nil {
		err = t.Flush()
	}
	if err == nil && reasons != nil {
		_, err = fmt.Fprintf(out, "\n%s\n", strings.Join(reasons, "\n"))
	}
	return more, cmp.Or(err, out.Flush())
}

// forEachSchedule calls show for at most count schedules, or for all if count is 0, and reports whether more exist. It passes
// each ID as an argument, and flushes out after each page. It omits the message bodies if the user's role may not read them.
func forEachSchedule(
	cmd *cobra.Command, admin *adminapi.Client, request adminapi.ListSchedules, count int, out *bufio.Writer,
	show func(adminapi.Schedule) error,
) (more bool, err error) {
	isFirst := true
	fetch := func(ctx context.Context, after string, limit int) ([]adminapi.Schedule, string, error) {
		request.After, request.Limit = after, limit
		page, err := admin.Schedules(ctx, request)
		if errors.Is(err, adminapi.ErrDenied) && request.Body > 0 { // the view role may list schedules without their bodies
			request.Body = 0
			page, err = admin.Schedules(ctx, request)
		}
		if isFirst && len(page.Schedules) > 0 && request.Body == 0 {
			fmt.Fprintln(cmd.ErrOrStderr(), "message bodies are omitted because they need the operate role")
		}
		isFirst = isFirst && len(page.Schedules) == 0
		return page.Schedules, page.Next, err
	}
	_, next, err := printPages(cmd.Context(), count, out, fetch, func(s adminapi.Schedule) error {
		s.ID = escape.Argument(s.ID)
		return show(s)
	})
	return next != "", err
}

// appendScheduleRow appends one schedule as a line of a table. It quotes the message body. It avoids package fmt for the
// common case, because a list can have millions of rows.
func appendScheduleRow(b []byte, s *adminapi.Schedule, now time.Time) []byte {
	dueIn := "waiting"
	if s.Waiting == "" {
		dueIn = max(s.Next.Time().Sub(now), 0).Round(time.Second).String()
	}
	cells := [...]string{
		s.ID, cmp.Or(destination.Display(s.Destination), "?"), formatMillis(s.Next), dueIn, s.Recurrence(),
		strconv.FormatInt(s.Skipped, 10), strconv.Itoa(s.BodySize),
	}
	for _, cell := range cells {
		b = append(b, escape.Text(cell)...)
		b = append(b, '\t')
	}
	if isBinary := s.Binary != nil; isBinary {
		b = fmt.Appendf(b, "% x", s.Binary)
	} else {
		b = strconv.AppendQuote(b, s.Text)
	}
	if s.Truncated {
		b = append(b, " ..."...)
	}
	return append(b, '\n')
}

func scheduleDeleteCommand() *cobra.Command {
	operator := cli.OperatorFlags{Timeout: cli.NoTimeout}
	var filter adminapi.ScheduleFilter
	c := &cobra.Command{
		Use:   "delete [ID]",
		Short: "Delete scheduled messages",
		Long: `Permanently delete one schedule by its ID, all schedules of a queue, or all
schedules. After the command returns, no deleted schedule fires again.`,
		Example: "  baton schedule delete ID:n1-4-17\n" +
			"  baton schedule delete --queue orders --dry-run",
		RunE: func(cmd *cobra.Command, args []string) error {
			queue, err := parseQueueFlag(filter.Queue)
			if err != nil {
				return err
			}
			filter.Queue = queue
			if len(args) > 0 {
				filter.ID = escape.ParseName(args[0])
			}
			if !filter.Valid() {
				return cli.UsageError("select the schedules to delete: specify an ID from baton schedule list, --queue or --all")
			}
			admin, err := operator.Leader(cmd.Context())
			if err != nil {
				return err
			}
			return deleteSchedules(cmd, admin, filter)
		},
	}
	c.Flags().StringVar(&filter.Queue, "queue", "", "delete the schedules whose only destination is this `queue`")
	cli.MarkFilters(c.Flags(), "queue")
	c.Flags().BoolVar(&filter.All, "all", false, "delete all schedules")
	cli.AddConfirmFlags(c)
	operator.AddFlags(c)
	return c
}

// deleteSchedules deletes the selected schedules after confirmation. It fails if the filter has an unknown ID.
func deleteSchedules(cmd *cobra.Command, admin *adminapi.Client, filter adminapi.ScheduleFilter) error {
	proceed, err := cli.Confirm(cmd, func() (cli.Effect, error) {
		n, err := sets.DeleteSchedules(cmd.Context(), admin.Preview(), filter)
		return cli.Effectf("This permanently deletes %s.", textfmt.Count(n, "scheduled message")).WithMessageCount(uint64(n)), err
	})
	if !proceed {
		return err
	}
	n, err := sets.DeleteSchedules(cmd.Context(), admin, filter)
	if err != nil {
		return err
	}
	return cli.Printf(cmd, adminapi.Deleted{Deleted: n}, "%s deleted\n", textfmt.Count(n, "scheduled message"))
}

// scheduledQueue is a queue with a summary of its scheduled messages.
type scheduledQueue struct {
	adminapi.Queue
	Status        string             `json:"status"`                   // see health.QueueStatus
	Scheduled     int                `json:"scheduled,omitempty"`      // number of scheduled messages for the queue
	ScheduledNext adminapi.UnixMilli `json:"scheduled_next,omitempty"` // time of the next delivery

	now time.Time // time of the query on the leader's clock
}

// countSchedules counts the scheduled messages of a queue, or all if queue is "". It writes a warning if the counts are
// incomplete.
func countSchedules(ctx context.Context, admin *adminapi.Client, queue string, warn io.Writer) ([]adminapi.ScheduleTotal, error) {
	page, err := admin.Schedules(ctx, adminapi.ListSchedules{Queue: queue})
	totals := page.Counts()
	if totals.Incomplete {
		fmt.Fprintln(warn, "warning: the counts of scheduled messages are incomplete, because the leader has not counted all of them "+
			"(see: baton schedule list --count 0)")
	}
	return totals.Destinations, err
}

// withSchedules annotates queues with their scheduled messages. It also counts the schedules for
// topics and for queues that do not exist yet. now is the time on the leader's clock.
func withSchedules(queues []adminapi.Queue, schedules []adminapi.ScheduleTotal, now time.Time) (annotated []scheduledQueue, others int) {
	indexByDestination := map[string]int{}
	for i, q := range queues {
		indexByDestination["/queue/"+q.Name] = i
		annotated = append(annotated, scheduledQueue{Queue: q, Status: health.QueueStatus(q), now: now})
	}
	for _, s := range schedules {
		hasQueue := false
		for name := range strings.SplitSeq(s.Destination, ",") {
			if i, ok := indexByDestination[name]; ok {
				hasQueue = true
				annotated[i].Scheduled += int(s.Count)
				if annotated[i].ScheduledNext == 0 { // the schedules are ordered by their next delivery
					annotated[i].ScheduledNext = s.Next
				}
			}
		}
		if !hasQueue {
			others += int(s.Count)
		}
	}
	return annotated, others
}
