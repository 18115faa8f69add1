package clustercmd

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/admin/adminapi"
)

func SkipCommand() *cobra.Command {
	var o cli.OperatorFlags
	var position uint64
	var yes, dry bool
	c := &cobra.Command{
		Use:   "skip",
		Short: "Drop a batch of the log that no node can apply, so that the cluster serves again",
		Long: `A node that comes to a committed batch which it cannot apply stays in front of it: it goes on as a member, and
serves no clients. That is a fault of this program, or the batch was written by a newer one. If a version that can
apply it exists, upgrade: nothing is lost then. Otherwise this command has a quorum decide that the batch does
nothing, on all nodes and for good. Without --position it only shows what stands in the way.`,
		Example: "  baton skip --zk 127.0.0.1:2181\n  baton skip --zk 127.0.0.1:2181 --position 4711",
		Args:    cobra.NoArgs,
		RunE: o.OnLeader(func(cmd *cobra.Command, admin *adminapi.Client, _ []string) error {
			st, err := admin.Status(cmd.Context())
			if err != nil {
				return err
			}
			chosen := cmd.Flags().Changed("position")
			switch {
			case st.Halt == nil && chosen:
				return fmt.Errorf("%s, which leads, can apply its whole log: nothing was dropped", st.Node)
			case st.Halt == nil:
				fmt.Fprintf(cmd.OutOrStdout(), "%s, which leads, can apply its whole log: there is nothing to drop\n", st.Node)
				return nil
			}
			if err := printHalt(cmd.OutOrStdout(), st); err != nil {
				return err
			}
			if chosen && position != st.Halt.Position {
				return fmt.Errorf("--position is %d, and %s stands in front of position %d: nothing was dropped", position, st.Node, st.Halt.Position)
			}
			if !chosen || dry {
				fmt.Fprintf(cmd.OutOrStdout(), "\nnothing was dropped; to drop all of it: %s\n", st.Halt.Command)
				return nil
			}
			if err := cli.Confirm(cmd, yes, "All of this will be gone, on all nodes and for good."); err != nil {
				return err
			}
			return skip(cmd, admin, *st.Halt)
		}),
	}
	o.AddFlags(c)
	c.Flags().Uint64Var(&position, "position", 0, "position of the batch to drop, as shown without this flag")
	c.Flags().BoolVar(&dry, "dry-run", false, "only show what would be dropped")
	c.Flags().BoolVar(&yes, "yes", false, "yes, drop it")
	return c
}

// skip drops the batch and says what comes next.
func skip(cmd *cobra.Command, admin *adminapi.Client, h adminapi.Halt) error {
	if err := admin.Skip(cmd.Context(), h.Skip()); err != nil {
		return err
	}
	fmt.Fprintf(cmd.OutOrStdout(), "a quorum has decided: the batch at position %d does nothing\n", h.Position)
	st, err := admin.Status(cmd.Context())
	if err != nil {
		return err
	}
	if st.Halt != nil {
		return errors.New(st.Node + " " + st.Halt.String())
	}
	return nil
}

func printHalt(w io.Writer, st adminapi.Status) error {
	h := st.Halt
	fmt.Fprintf(w, "%s cannot apply the batch at position %d of epoch %d, written at %s: %d records, %d bytes\n\n",
		st.Node, h.Position, h.Epoch, h.At.UTC().Format(time.RFC3339), h.Records, h.Bytes)
	t := cli.NewTable(w)
	fmt.Fprintln(t, "RECORD\tQUEUE\tMESSAGE\tBYTES\tWHAT ELSE")
	for _, r := range h.Contents {
		note := r.Detail
		if r.Error != "" {
			note = r.Error
		}
		fmt.Fprintf(t, "%s\t%q\t%s\t%d\t%s\n", r.Type, r.Queue, r.ID, r.Bytes, note)
	}
	if more := h.Records - len(h.Contents); more > 0 {
		fmt.Fprintf(t, "and %d more\n", more)
	}
	if err := t.Flush(); err != nil {
		return err
	}
	fmt.Fprintf(w, "\nwhy: %s\n", h.Error)
	return nil
}
