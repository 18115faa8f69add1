package queuecmd

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/admin/adminapi"
)

// queueInfo is the result of baton queue info.
type queueInfo struct {
	scheduledQueue
	Clients []adminapi.Connection `json:"clients"` // the connections that consume from the queue
}

func queueInfoCommand() *cobra.Command {
	var o cli.OperatorFlags
	c := &cobra.Command{
		Use:   "info QUEUE",
		Short: "Show the statistics and consumers of a queue",
		Long: `Show the depth, rates, counters and consumers of one queue. If messages are not
being delivered or producers are blocked, the output gives the reason.`,
		Example: "  baton queue info orders\n  baton queue info orders --watch",
		RunE: o.OnLeader(func(cmd *cobra.Command, admin *adminapi.Client, args []string) error {
			ctx := cmd.Context()
			q, err := findQueue(ctx, admin, queueName(args[0]))
			if err != nil {
				return err
			}
			scheduled, _, err := fetchSchedules(ctx, admin, adminapi.ListSchedules{Queue: q.Name}, maxCountedSchedules)
			if err != nil {
				return err
			}
			clients, err := admin.Connections(ctx, q.Name)
			if err != nil {
				return err
			}
			annotated, _ := withSchedules([]adminapi.Queue{q}, scheduled)
			info := queueInfo{annotated[0], append([]adminapi.Connection{}, clients...)}
			return cli.Print(cmd, info, info.print)
		}),
	}
	cli.AddWatchFlag(c)
	o.AddFlags(c)
	return c
}

func (q queueInfo) print(w io.Writer) error {
	state := "active"
	if q.Paused {
		state = "paused"
	}
	t := cli.NewTable(w)
	for _, row := range [][2]any{
		{"Queue", q.Label()},
		{"State", state},
		{"Depth", q.Depth},
		{"Unacknowledged", q.Pending},
		{"Awaiting redelivery", q.Delayed},
		{"Scheduled", q.Scheduled},
		{"Bytes", q.Bytes},
		{"Oldest message", (time.Duration(q.OldestMS) * time.Millisecond).Round(time.Second)},
		{"Messages per second", fmt.Sprintf("%.0f in, %.0f out", q.InRate, q.OutRate)},
		{"Total enqueued", q.Enqueued},
		{"Total acknowledged", q.Acked},
		{"Duplicates rejected", q.Duplicates},
		{"Since last election", fmt.Sprintf("%d redelivered, %d expired, %d dead-lettered", q.Redelivered, q.Expired, q.DeadLettered)},
		{"Consumers", q.Consumers},
		{"Not delivering", q.Waiting},
		{"Producers blocked", q.Blocked},
		{"Alarms", q.AlarmText()},
	} {
		if row[1] != "" {
			fmt.Fprintf(t, "%s:\t%v\n", row[0], row[1])
		}
	}
	if err := t.Flush(); err != nil || len(q.Clients) == 0 {
		return err
	}
	fmt.Fprintln(w)
	return printClients(w, q.Clients)
}
