package clustercmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/admin/adminapi"
	"baton/node/escape"
)

// StopCommand returns the command "node stop".
func StopCommand() *cobra.Command {
	o := cli.OperatorFlags{Target: cli.Target{FindPeers: true}}
	var force forceFlag
	c := &cobra.Command{
		Use:   "stop NODE",
		Short: "Stop a node gracefully",
		Long: `Ask a node to stop gracefully. A leader transfers leadership first. The node
remains a member of the cluster. The command returns when the node has accepted
the request.

Without --force, the command fails if the cluster would lose quorum or could not
elect a new leader. This does not apply to a single-node cluster.`,
		Example: "  baton node stop n2\n  baton node stop n2 --dry-run",
		RunE: func(cmd *cobra.Command, args []string) error {
			id := args[0]
			d, err := o.Discover(cmd.Context())
			if err != nil {
				return err
			}
			if _, err := o.NodeOf(d, id); err != nil {
				return err
			}
			prompted := false
			if ok, err := force.confirm(cmd, availabilityOf(d).CheckStop(id), func() (cli.Effect, error) {
				prompted = true
				return describeStop(d, id), nil
			}); !ok {
				return err
			}
			if prompted { // other nodes may have failed during the prompt
				if d, err = o.Discover(cmd.Context()); err != nil {
					return err
				}
			}
			if err := stopNode(cmd.Context(), &o, d, id, force.set); err != nil {
				return err
			}
			return cli.Printf(cmd, map[string]any{"node": id, "stopping": true}, "node %q is stopping\n", id)
		},
	}
	cli.AddConfirmFlags(c)
	force.addFlag(c)
	o.AddFlags(c)
	return c
}

// stopNode checks the quorum, and then stops the node with the leader's agreement.
func stopNode(ctx context.Context, o *cli.OperatorFlags, d cli.Cluster, id string, force bool) error {
	target, err := o.NodeOf(d, id)
	if err == nil && !force {
		err = availabilityOf(d).CheckStop(id)
	}
	if err != nil {
		return err
	}
	target.Force = force
	var leader *adminapi.Client
	if l, ok := d.Leader(); ok {
		leader = &adminapi.Client{Address: l.Member.Data.Admin, HTTP: o.Nodes, Force: force}
	}
	return adminapi.StopNode(ctx, leader, target, id)
}

// describeStop states how stopping a node affects the quorum.
func describeStop(d cli.Cluster, id string) cli.Effect {
	n, _ := d.Node(id)
	effect := cli.Effectf("This stops %s (%s).", id, n.Status.Role)
	l, ok := d.Leader()
	if !ok || d.Snapshot.Cluster == nil {
		return effect
	}
	q := l.Status.Quorum
	if _, member := d.Snapshot.Cluster.Members[id]; member && !slices.Contains(q.Missing, id) {
		q.Have--
	}
	effect.Text += fmt.Sprintf(" %d of %d members remain in sync, and a quorum needs %d.", q.Have, q.Replicas, q.Size)
	if q.Have < q.Size {
		effect.Text += " The cluster will not accept messages."
	}
	return effect
}

// LogsCommand returns the command "node logs".
func LogsCommand() *cobra.Command {
	var o cli.OperatorFlags
	var tail int
	var follow bool
	c := &cobra.Command{
		Use:   "logs NODE",
		Short: "Print the recent log lines of a node",
		Long: `Print the recent log lines that a running node keeps in memory. Older lines are
available only where the node's standard error is collected.`,
		Example: "  baton node logs n1\n  baton node logs n1 --tail 20 --follow",
		RunE: func(cmd *cobra.Command, args []string) error {
			if tail < 0 {
				return cli.UsageError("--tail cannot be negative")
			}
			d, err := o.Discover(cmd.Context())
			if err != nil {
				return err
			}
			admin, err := o.NodeOf(d, args[0])
			if err != nil {
				return err
			}
			lines, err := admin.Log(cmd.Context(), 0)
			if err != nil {
				return err
			}
			if tail > 0 {
				lines = lines[max(0, len(lines)-tail):]
			}
			if follow {
				return followLog(cmd, admin, lines)
			}
			return cli.PrintList(cmd, lines, printLogLines)
		},
	}
	c.Flags().IntVar(&tail, "tail", 0, "print only this many of the newest lines; 0 means all")
	c.Flags().BoolVarP(&follow, "follow", "f", false, "keep printing new lines until interrupted or until the node stops")
	o.AddFlags(c)
	return c
}

// followLog prints the given lines, and then polls the node for newer ones.
func followLog(cmd *cobra.Command, admin *adminapi.Client, lines []adminapi.LogLine) error {
	var cursor adminapi.LogCursor
	asJSON := cli.BeginJSONStream(cmd)
	return cli.Repeat(cmd, pollInterval, func() (err error) {
		for _, line := range lines {
			if cursor.Last = line; asJSON {
				err = cli.PrintJSONLine(cmd, line)
			} else {
				err = printLogLines(cmd.OutOrStdout(), []adminapi.LogLine{line})
			}
			if err != nil {
				return err
			}
		}
		if lines, err = cursor.Next(cmd.Context(), admin); err != nil {
			return cli.Exit(cli.ExitUnreachable, err)
		}
		return nil
	})
}

func printLogLines(w io.Writer, lines []adminapi.LogLine) error {
	for _, line := range lines {
		if _, err := fmt.Fprintln(w, escape.Lines(strings.TrimSuffix(line.Text, "\n"))); err != nil {
			return err
		}
	}
	return nil
}
