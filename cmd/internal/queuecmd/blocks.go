package queuecmd

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/node/adminapi/sets"
	"baton/node/pkg/escape"
	"baton/node/pkg/textfmt"
)

// blockRow is the JSON form of a block.
type blockRow struct {
	adminapi.Block
	Scope string `json:"scope"`
}

func blockRows(list []adminapi.Block) []blockRow {
	rows := make([]blockRow, len(list))
	for i, b := range list {
		scope := b.Scope().String()
		b.ClientID, b.Name, b.Login = escape.Argument(b.ClientID), escape.Argument(b.Name), escape.Argument(b.Login)
		rows[i] = blockRow{Block: b, Scope: scope}
	}
	return rows
}

// listBlocks prints only the active blocks.
func listBlocks(cmd *cobra.Command, admin *adminapi.Client) error {
	list, err := admin.Blocks(cmd.Context())
	if err != nil {
		return err
	}
	return cli.PrintList(cmd, blockRows(list), printBlocks)
}

func printBlocks(out io.Writer, rows []blockRow) error {
	w := textfmt.NewTable(out)
	fmt.Fprintln(w, "BLOCK\tENDS IN\tREFUSED\tSCOPE")
	for _, b := range rows {
		fmt.Fprintf(w, "%d\t%s\t%d\t%s\n", b.ID, b.Remaining(), b.Refused, b.Scope)
	}
	return w.Flush()
}

// appendBlocks prints the active blocks below the table of connections, if there are any.
func appendBlocks(cmd *cobra.Command, out io.Writer, admin *adminapi.Client) error {
	list, err := admin.Blocks(cmd.Context())
	if err != nil || len(list) == 0 {
		return err
	}
	fmt.Fprintln(out, "\nThe leader refuses these clients. To lift a block, run: baton client unblock BLOCK")
	return printBlocks(out, blockRows(list))
}

func unblockCommand() *cobra.Command {
	var operator cli.OperatorFlags
	var user, host string
	c := &cobra.Command{
		Use:   "unblock [BLOCK]",
		Short: "Let a blocked client connect again",
		Long: `Lift a block that baton client disconnect --keep-out or the console has set.
BLOCK is a block number from baton client list, or the client's ID or name.

Instead of BLOCK, --user and --host select all blocks that were set on a
connection of that user or host. With both flags, a block must match both.`,
		Example: "  baton client unblock billing-7\n" +
			"  baton client unblock --host 10.0.0.7",
		RunE: func(cmd *cobra.Command, args []string) error {
			filter, err := parseConnectionFilter(user, host)
			if err != nil {
				return err
			}
			hasFilter := filter != sets.ConnectionFilter{}
			if hasFilter == (len(args) > 0) {
				return cli.UsageError("select the blocks either with BLOCK, or with --user and --host (see: baton client list --blocked)")
			}
			admin, err := operator.Leader(cmd.Context())
			if err != nil {
				return err
			}
			list, err := admin.Blocks(cmd.Context())
			if err != nil {
				return err
			}
			if hasFilter {
				list, err = filterBlocks(list, filter)
			} else {
				list, err = findBlock(list, escape.ParseName(args[0]))
			}
			if err != nil {
				return err
			}
			return unblock(cmd, admin, list)
		},
	}
	c.Flags().StringVar(&user, "user", "", "lift all blocks of the user with this `name`")
	c.Flags().StringVar(&host, "host", "", "lift all blocks on connections from this IP `address`")
	cli.MarkFilters(c.Flags(), "user", "host")
	operator.AddFlags(c)
	return c
}

// filterBlocks returns the blocks whose closed connection matches the filter. It fails if there are none.
func filterBlocks(list []adminapi.Block, filter sets.ConnectionFilter) ([]adminapi.Block, error) {
	list = slices.DeleteFunc(list, func(b adminapi.Block) bool { return !filter.Matches(b.Connection()) })
	if len(list) == 0 {
		return nil, cli.NotFound("there is no block on a connection%s (see: baton client list --blocked)", filter.Describe())
	}
	return list, nil
}

// findBlock returns the one block with a number, or else with a display name.
func findBlock(list []adminapi.Block, name string) ([]adminapi.Block, error) {
	if i := slices.IndexFunc(list, func(b adminapi.Block) bool { return strconv.FormatUint(b.ID, 10) == name }); i >= 0 {
		return list[i : i+1], nil
	}
	list = slices.DeleteFunc(list, func(b adminapi.Block) bool { return b.Connection().DisplayName() != name })
	switch len(list) {
	case 0:
		return nil, cli.NotFound("no active block has the number or name %q (see: baton client list --blocked)", name)
	case 1:
		return list, nil
	}
	return nil, fmt.Errorf("%q matches %d blocks: specify one block number (see: baton client list --blocked)", name, len(list))
}

// unblock lifts blocks and prints the result.
func unblock(cmd *cobra.Command, admin *adminapi.Client, list []adminapi.Block) error {
	outcomes, err := sets.Unblock(cmd.Context(), admin, list)
	if err != nil {
		return err
	}
	result := map[string]any{"lifted": blockRows(outcomes.Items(sets.Done)), "ended": blockRows(outcomes.Items(sets.Gone))}
	return cli.Printf(cmd, result, "%s\n", sets.DescribeUnblock(outcomes))
}

// blockNote returns a line that describes a block of keepOut on the targets, after a line break. It returns "" if
// there is no block. The list all holds every connection.
func blockNote(targets, all []adminapi.Connection, keepOut time.Duration) string {
	if keepOut == 0 || len(targets) == 0 {
		return ""
	}
	return fmt.Sprintf("\n%s The block lasts %s, or until baton client unblock lifts it.", sets.DescribeBlock(targets, all), keepOut)
}
