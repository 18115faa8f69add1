package queuecmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/node/adminapi/sets"
	"baton/node/broker/destination"
	"baton/node/pkg/escape"
	"baton/node/pkg/textfmt"
)

// ClientCommands returns the subcommands of "client".
func ClientCommands() []*cobra.Command {
	return []*cobra.Command{clientListCommand(), disconnectCommand(), unblockCommand()}
}

func clientListCommand() *cobra.Command {
	var operator cli.OperatorFlags
	var queue string
	var blocked bool
	c := &cobra.Command{
		Use:   "list",
		Short: "List connected clients",
		Long: `List the clients that are connected to the leader. Clients with the most
unacknowledged messages come first.

IDLE is the time since the last send, delivery, acknowledgement, commit or rollback.
It says "at least" if the connection has had none, for example since a failover.

The column RISKS names client settings that can lose or duplicate messages, or
prolong an outage. Each risk is explained below the table, with its remedy. Risks
do not change the exit code.

A second table lists the active blocks, which refuse the logins of clients.
JSON output lists the connections, or with --blocked the blocks.`,
		Example: "  baton client list\n" +
			"  baton client list --queue orders --watch",
		RunE: operator.OnLeader(func(cmd *cobra.Command, admin *adminapi.Client, _ []string) error {
			if blocked && queue != "" {
				return cli.UsageError("--blocked cannot be combined with --queue: a block applies to all queues")
			}
			if blocked {
				return listBlocks(cmd, admin)
			}
			name, err := parseQueueFlag(queue)
			if err != nil {
				return err
			}
			list, err := admin.Connections(cmd.Context(), name)
			if err != nil {
				return err
			}
			slices.SortStableFunc(list, func(x, y adminapi.Connection) int {
				return cmp.Or(cmp.Compare(y.Unacked, x.Unacked), cmp.Compare(y.UnackedMS, x.UnackedMS))
			})
			rows := make([]clientRow, len(list))
			for i, conn := range list {
				risks := append([]adminapi.Risk{}, conn.Risks()...) // never nil, so that JSON shows an array
				rows[i] = clientRow{Connection: conn, Risks: risks}
				if cli.WantsJSON(cmd) {
					escapeConnection(&rows[i].Connection)
				}
			}
			return cli.PrintList(cmd, rows, func(w io.Writer, _ []clientRow) error {
				return errors.Join(printClients(w, list, admin.Now()), appendBlocks(cmd, w, admin))
			})
		}),
	}
	cli.AddWatchFlag(c)
	operator.AddFlags(c)
	c.Flags().StringVar(&queue, "queue", "", "list only the consumers of this `queue`, and count only its messages")
	cli.MarkFilters(c.Flags(), "queue")
	c.Flags().BoolVar(&blocked, "blocked", false, "list only the active blocks")
	return c
}

// clientRow is the JSON form of a client.
type clientRow struct {
	adminapi.Connection
	Risks []adminapi.Risk `json:"risks"`
}

// escapeConnection converts the names of a connection to arguments, for JSON output. It modifies its lists.
func escapeConnection(c *adminapi.Connection) {
	c.ClientID, c.Name, c.Login = escape.Argument(c.ClientID), escape.Argument(c.Name), escape.Argument(c.Login)
	for i := range c.Consumers {
		c.Consumers[i].Destination = destination.EscapeInput(c.Consumers[i].Destination)
	}
	for _, list := range [][]string{c.Activity.SendsTo, c.Activity.ReceivesFrom} {
		for i := range list {
			list[i] = destination.EscapeInput(list[i])
		}
	}
}

// printClients prints a table of connections and explains their risks. It quotes client-supplied text.
// now is the time on the leader's clock.
func printClients(out io.Writer, list []adminapi.Connection, now time.Time) error {
	w := textfmt.NewTable(out)
	fmt.Fprintln(w, "ID\tREMOTE\tCLIENT\tPROTOCOL\tUNACKED\tOLDEST\tRECV/S\tSEND/S\tCONNECTED\tIDLE\tSUBSCRIPTIONS\tRISKS")
	for _, c := range list {
		fmt.Fprintln(w, formatClientRow(c, now))
	}
	if err := w.Flush(); err != nil {
		return err
	}
	for _, c := range list {
		if c.Symptom != "" {
			fmt.Fprintln(out, describeSymptom(fmt.Sprint("client ", c.ID), c.Symptom))
		}
	}
	return printRisks(out, list)
}

// formatClientRow formats one connection as a table row.
func formatClientRow(c adminapi.Connection, now time.Time) string {
	name := quoteOrDash(c.DisplayName())
	oldest := "-"
	if c.Unacked > 0 {
		oldest = formatSeconds(c.UnackedMS)
	}
	connected := max(now.Sub(c.Since), 0).Round(time.Second)
	subscriptions := "-"
	if len(c.Consumers) > 0 {
		subscriptions = destination.Quote(c.Consumers[0].Destination)
	}
	if c.Subscriptions > 1 {
		subscriptions += fmt.Sprintf(" and %d more", c.Subscriptions-1)
	}
	risks := cmp.Or(strings.Join(c.RiskCodes(), ","), "-")
	return fmt.Sprintf("%d\t%s\t%s\t%s\t%d\t%s\t%.0f\t%.0f\t%s\t%s\t%s\t%s",
		c.ID, c.Remote, name, c.Protocol, c.Unacked, oldest, c.ReceiveRate, c.SendRate, connected, c.Idle(), subscriptions, risks)
}

// quoteOrDash quotes a name from a client, or returns "-" if it is empty.
func quoteOrDash(name string) string {
	if name == "" {
		return "-"
	}
	return cli.Quote(name)
}

// printRisks prints the explanation and the remedy of each risk once.
func printRisks(out io.Writer, list []adminapi.Connection) error {
	var text strings.Builder
	seen := map[adminapi.Risk]bool{}
	for _, c := range list {
		for _, r := range c.Risks() {
			if !seen[r] {
				seen[r] = true
				fmt.Fprintf(&text, "\n%s: %s\n  Remedy: %s\n", r.Code, r.Explanation, r.Remedy)
			}
		}
	}
	_, err := io.WriteString(out, text.String())
	return err
}

func disconnectCommand() *cobra.Command {
	var operator cli.OperatorFlags
	var keepOut time.Duration
	var user, host string
	c := &cobra.Command{
		Use:   "disconnect [CLIENT]",
		Short: "Close a client's connection, or all connections of a user or host",
		Long: `Close a client's connection. CLIENT is a client ID, or a connection number from
baton client list. The client's unacknowledged messages are redelivered at once.

Instead of CLIENT, --user and --host select all matching connections. With both
flags, a connection must match both. If the command closes only a part, it names
the rest and exits with 1.

Most clients reconnect automatically. --keep-out blocks reconnection for a time.
The block covers the client ID and login. Without a client ID, it covers all
clients with the same host, login and name. --dry-run shows what it would cover.
baton client unblock or a failover ends the block.`,
		Example: "  baton client disconnect billing-7 --keep-out 1m\n" +
			"  baton client disconnect --user billing --host 10.0.0.7 --dry-run",
		RunE: func(cmd *cobra.Command, args []string) error {
			if keepOut < 0 || keepOut > adminapi.MaxBlockDuration {
				return cli.UsageError("--keep-out is %s: it must be between 0s and %s", keepOut, adminapi.MaxBlockDuration)
			}
			filter, err := parseConnectionFilter(user, host)
			if err != nil {
				return err
			}
			hasFilter := filter != sets.ConnectionFilter{}
			if hasFilter == (len(args) > 0) {
				return cli.UsageError("select the connections either with CLIENT, or with --user and --host (see: baton client list)")
			}
			admin, err := operator.Leader(cmd.Context())
			if err != nil {
				return err
			}
			if hasFilter {
				return disconnectMatching(cmd, admin, filter, keepOut)
			}
			return disconnectClient(cmd, admin, args[0], keepOut)
		},
	}
	c.Flags().StringVar(&user, "user", "", "close all connections of the user with this `name`")
	c.Flags().StringVar(&host, "host", "", "close all connections from this IP `address`")
	cli.MarkFilters(c.Flags(), "user", "host")
	c.Flags().DurationVar(&keepOut, "keep-out", 0, "block reconnects for this long; 0 means no block")
	cli.Annotate(c, cli.Unattended)
	cli.AddConfirmFlags(c)
	operator.AddFlags(c)
	return c
}

// disconnectClient closes a client's connection after confirmation, and blocks reconnection for keepOut.
// nameOrID is a client ID or a connection number.
func disconnectClient(cmd *cobra.Command, admin *adminapi.Client, nameOrID string, keepOut time.Duration) error {
	list, err := admin.Connections(cmd.Context(), "")
	if err != nil {
		return err
	}
	conn, err := findConnection(list, escape.ParseName(nameOrID))
	if err != nil {
		return err
	}

	name := describeConnection(conn)
	block := blockNote([]adminapi.Connection{conn}, list, keepOut)
	describe := func() (cli.Effect, error) {
		return cli.Effectf("This disconnects %s and redelivers %s.%s",
			name, textfmt.Count(conn.Unacked, "unacknowledged message"), block).WithMessageCount(uint64(conn.Unacked)), nil
	}
	proceed, err := cli.Confirm(cmd, describe)
	if !proceed {
		return err
	}

	if err := onlyError(sets.Disconnect(cmd.Context(), admin, []adminapi.Connection{conn}, keepOut, nil)); err != nil {
		return err
	}
	result := map[string]any{
		"id":           conn.ID,
		"client_id":    escape.Argument(conn.ClientID),
		"remote":       conn.Remote,
		"disconnected": true,
	}
	return cli.Printf(cmd, result, "%s disconnected%s\n", name, block)
}

// describeConnection names a connection in a sentence.
func describeConnection(c adminapi.Connection) string {
	text := fmt.Sprintf("connection %d from %s", c.ID, c.Remote)
	if c.DisplayName() == "" {
		return text
	}
	return fmt.Sprintf("client %s (%s)", cli.Quote(c.DisplayName()), text)
}

// findConnection looks up a connection by number, then by client ID, and then by display name. The
// match must be unique.
func findConnection(list []adminapi.Connection, name string) (adminapi.Connection, error) {
	number := func(c adminapi.Connection) string { return strconv.FormatUint(c.ID, 10) }
	clientID := func(c adminapi.Connection) string { return c.ClientID }
	keys := []func(adminapi.Connection) string{number, clientID, adminapi.Connection.DisplayName}
	for _, key := range keys {
		var found adminapi.Connection
		var numbers []string
		for _, c := range list {
			if key(c) == name {
				found = c
				numbers = append(numbers, number(c))
			}
		}
		if len(numbers) > 1 {
			return found, fmt.Errorf("%q matches the connections %s: specify one connection number", name, strings.Join(numbers, ", "))
		}
		if len(numbers) == 1 {
			return found, nil
		}
	}
	return adminapi.Connection{}, cli.NotFound("client %q is not connected (see: baton client list)", name)
}
