package clustercmd

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/node/pkg/escape"
)

const quorumHelp = `Without --force, the command fails if the cluster would lose quorum or could not
elect a new leader. This does not apply to a single-node cluster.`

const restartHelp = `The node executes its own command line again and keeps its process ID, so it needs
no supervisor. The new process uses the program and the configuration that are
on disk. That program first checks the configuration, its formats, and its access
to the cluster in ZooKeeper and to a peer. The node keeps running if a check fails.`

const startHelp = `A node needs minutes to open its store if it rebuilds a large index. The command
waits while the node reports "starting", or accepts connections without responding,
and prints a line each minute. Only --timeout limits that wait.`

const discardHelp = `A leader discards the unconfirmed sends that wait for space in a full queue or
store. The command reports their number.`

// printStopResult prints the result of a command that can end a leadership: the fields as JSON, or else the line.
// It adds the number of discarded sends, unless that is 0.
func printStopResult(cmd *cobra.Command, stop adminapi.StopResult, fields map[string]any, line string) error {
	if stop.DiscardedSends > 0 {
		fields["discarded_sends"] = stop.DiscardedSends
		fields["discarded_at_least"] = stop.AtLeast
		line += "\ndiscarded " + stop.Describe() + ", which the leader had not confirmed"
	}
	return cli.Printf(cmd, fields, "%s\n", line)
}

// withDiscardNotice adds the number of waiting sends to the effect of a command that ends a leadership, unless
// that number is 0.
func withDiscardNotice(effect cli.Effect, sends adminapi.Sends) cli.Effect {
	if sends.Waiting == 0 {
		return effect
	}
	effect.Text += " " + adminapi.DiscardNotice(sends)
	return effect.WithMessageCount(uint64(sends.Waiting))
}

// stopFlags holds the flags of a command that takes one node out of service.
type stopFlags struct {
	cli.OperatorFlags
	force forceFlag
}

// addFlags adds the flags. Call it after c.RunE is set.
func (f *stopFlags) addFlags(c *cobra.Command) *cobra.Command {
	f.FindPeers = true
	cli.AddConfirmFlags(c)
	f.force.addFlag(c)
	f.AddFlags(c)
	return c
}

// confirm finds the cluster, checks the quorum and asks for confirmation. `cause` is one of the Cause
// constants of package adminapi, and `outcome` states what happens after the node has ended.
// The result ok reports whether the command may proceed. After a dry run, it is false without an error.
func (f *stopFlags) confirm(cmd *cobra.Command, id, cause, outcome string) (nodes adminapi.Cluster, ok bool, err error) {
	cluster, err := f.Discover(cmd.Context())
	if err != nil {
		return nodes, false, err
	}
	client, err := f.NodeOf(cluster, id)
	if err != nil {
		return nodes, false, err
	}
	describe := func() (cli.Effect, error) {
		startsAgain := cause != adminapi.CauseStop
		if startsAgain {
			if err := client.CheckRestart(cmd.Context()); err != nil {
				return cli.Effect{}, err
			}
		}
		n, _ := cluster.Node(id)
		verb := cause + "s" // such as "stops"
		effect := cli.Effectf("This %s %s (%s).%s %s%s",
			verb, id, n.Status.Role, describeQuorumWithout(cluster, id), outcome, describeCluster(&f.Target, cluster))
		return withDiscardNotice(effect, n.Status.Sends), nil
	}
	risk := availabilityOf(cluster).CheckStop(id)
	ok, err = f.force.confirm(cmd, risk, describe)
	nodes = clusterOf(cmd, &f.OperatorFlags, cluster)
	nodes.Force = f.force.set
	return nodes, ok, err
}

// clusterOf returns the discovered nodes. Progress messages go to standard error.
func clusterOf(cmd *cobra.Command, operator *cli.OperatorFlags, cluster cli.Cluster) adminapi.Cluster {
	c := adminapi.Cluster{
		Nodes:    map[string]string{},
		HTTP:     operator.Nodes,
		Progress: func(_, text string) { fmt.Fprintln(cmd.ErrOrStderr(), escape.Lines(text)) },
	}
	for _, id := range cluster.NodeIDs() {
		if n, listed := cluster.Node(id); listed {
			c.Nodes[id] = n.Member.Data.Admin
		}
	}
	return c
}

// describeQuorumWithout states how the absence of a node affects the quorum. The text is empty or
// starts with a space.
func describeQuorumWithout(cluster cli.Cluster, id string) string {
	leader, ok := cluster.Leader()
	if !ok || cluster.Snapshot.Cluster == nil {
		return ""
	}
	q := leader.Status.Quorum
	_, isMember := cluster.Snapshot.Cluster.Members[id]
	countsTowardQuorum := isMember && !slices.Contains(q.Missing, id)
	if countsTowardQuorum {
		q.InSync--
	}
	text := fmt.Sprintf(" %d of %d members remain in sync, and a quorum needs %d.", q.InSync, q.Replicas, q.Size)
	if q.InSync < q.Size {
		text += " The cluster will not accept messages."
	}
	return text
}

// describeCluster names a cluster by its place in ZooKeeper, in a sentence that starts with a space.
// It returns "" for a context, whose name [cli.Confirm] adds.
func describeCluster(target *cli.Target, cluster cli.Cluster) string {
	i := slices.IndexFunc(cluster.Nodes, func(n cli.Node) bool { return n.Err == nil })
	if target.ContextName() != "" || i < 0 {
		return ""
	}
	zk := cluster.Nodes[i].Status.ZooKeeper
	return fmt.Sprintf(" The cluster is %s in ZooKeeper at %s.", zk.Path, strings.Join(zk.Servers, ","))
}

// StopCommand returns the command "node stop".
func StopCommand() *cobra.Command {
	var f stopFlags
	return f.addFlags(&cobra.Command{
		Use:   "stop NODE",
		Short: "Stop a node gracefully",
		Long: `Ask a node to stop gracefully. A leader transfers leadership first. The node
remains a member of the cluster, and stays down until you start it on its host.
Kubernetes and Compose restart a stopped container automatically. The command
returns when the node has accepted the request.

` + discardHelp + "\n\n" + quorumHelp,
		Example: "  baton node stop n2\n  baton node stop n2 --dry-run",
		RunE: func(cmd *cobra.Command, args []string) error {
			id := args[0]
			nodes, ok, err := f.confirm(cmd, id, adminapi.CauseStop, adminapi.StopNotice)
			if !ok {
				return err
			}
			stop, err := nodes.Stop(cmd.Context(), id)
			if err != nil {
				return err
			}
			return printStopResult(cmd, stop, map[string]any{"node": id, "stopping": true}, fmt.Sprintf("node %q is stopping", id))
		},
	})
}

// KillCommand returns the command "node kill".
func KillCommand() *cobra.Command {
	var f stopFlags
	var delay time.Duration
	c := &cobra.Command{
		Use:   "kill NODE",
		Short: "Crash a node for a failover drill; it returns after a delay",
		Long: `End a node without any clean-up, as in a crash. The node does not transfer
leadership, sync its files or close its ZooKeeper session. It starts again after
--delay. The command returns when the node has accepted the request.

` + discardHelp + "\n\n" + restartHelp + "\n\n" + quorumHelp,
		Example: "  baton node kill n1\n  baton node kill n1 --delay 30s",
		RunE: func(cmd *cobra.Command, args []string) error {
			if delay < 0 || delay > adminapi.MaxKillDelay {
				return cli.UsageError("--delay is %v: use a duration from 0s to %v", delay, adminapi.MaxKillDelay)
			}
			id := args[0]
			effect := fmt.Sprintf("The node ends as in a crash, and starts again after %v.", delay)
			nodes, ok, err := f.confirm(cmd, id, adminapi.CauseKill, effect)
			if !ok {
				return err
			}
			stop, err := nodes.Kill(cmd.Context(), id, delay)
			if err != nil {
				return err
			}
			result := map[string]any{
				"node":     id,
				"killed":   true,
				"delay_ms": delay.Milliseconds(),
			}
			return printStopResult(cmd, stop, result, fmt.Sprintf("node %q was killed and starts again in %v", id, delay))
		},
	}
	c.Flags().DurationVar(&delay, "delay", adminapi.DefaultKillDelay,
		fmt.Sprintf("time for which the node stays down, at most %v; 0 means an immediate start", adminapi.MaxKillDelay))
	return f.addFlags(c)
}

// returnTimeoutFlag is the value of --node-timeout.
type returnTimeoutFlag struct{ limit time.Duration }

// addFlag adds --node-timeout. Call it after c.RunE is set.
func (f *returnTimeoutFlag) addFlag(c *cobra.Command) {
	c.Flags().DurationVar(&f.limit, "node-timeout", adminapi.DefaultReturnTimeout,
		"time in which a restarted node must return, and again to catch up; opening the store does not count")
	run := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if f.limit <= 0 {
			return cli.UsageError("--node-timeout must be positive")
		}
		return run(cmd, args)
	}
}

// RestartCommand returns the command "node restart".
func RestartCommand() *cobra.Command {
	f := stopFlags{OperatorFlags: cli.OperatorFlags{Timeout: cli.NoTimeout}}
	var returnTimeout returnTimeoutFlag
	c := &cobra.Command{
		Use:   "restart NODE",
		Short: "Stop a node gracefully and start it again",
		Long: `Stop a node gracefully and start it again. A leader transfers leadership first.
The command returns when the new process is in sync. To restart all nodes, use
baton cluster restart.

` + startHelp + "\n\n" + discardHelp + "\n\n" + restartHelp + "\n\n" + quorumHelp,
		Example: "  baton node restart n2\n  baton node restart n2 --dry-run",
		RunE: func(cmd *cobra.Command, args []string) error {
			id := args[0]
			nodes, ok, err := f.confirm(cmd, id, adminapi.CauseRestart, "The node starts again at once.")
			if !ok {
				return err
			}
			nodes.ReturnTimeout = returnTimeout.limit
			stop, err := nodes.Restart(cmd.Context(), id)
			if err != nil {
				return err
			}
			return printStopResult(cmd, stop, map[string]any{"node": id, "restarted": true}, fmt.Sprintf("node %q was restarted", id))
		},
	}
	returnTimeout.addFlag(c)
	return f.addFlags(c)
}

// RollingRestartCommand returns the command "cluster restart".
func RollingRestartCommand() *cobra.Command {
	operator := cli.OperatorFlags{Target: cli.Target{FindPeers: true}, Timeout: cli.NoTimeout}
	var returnTimeout returnTimeoutFlag
	c := &cobra.Command{
		Use:   "restart",
		Short: "Restart all nodes, one at a time",
		Long: `Do a rolling restart, to apply a new configuration or a new version. The command
restarts the followers first and the leader last. It waits until each node is in
sync again, and stops with an error if a node does not return or catch up. It
changes nothing unless all members are in sync and would start again. Store and
queue limits need no restart, because each node reloads them.

` + startHelp + "\n\n" + discardHelp + "\n\n" + restartHelp,
		Example: "  baton cluster restart\n  baton cluster restart --dry-run",
		RunE: func(cmd *cobra.Command, _ []string) error {
			cluster, err := operator.Discover(cmd.Context())
			if err != nil {
				return err
			}
			if _, err := operator.LeaderOf(cluster); err != nil {
				return err
			}
			nodes := clusterOf(cmd, &operator, cluster)
			nodes.ReturnTimeout = returnTimeout.limit
			describe := func() (cli.Effect, error) {
				members, err := nodes.CheckRestartAll(cmd.Context())
				if err != nil {
					return cli.Effect{}, err
				}
				notice := adminapi.RollingRestartNotice(len(members))
				location := describeCluster(&operator.Target, cluster)
				effect := cli.Effectf("This restarts %s. %s%s", strings.Join(members, ", "), notice, location)
				return withDiscardNotice(effect, leaderSends(cluster)), nil
			}
			proceed, err := cli.Confirm(cmd, describe)
			if !proceed {
				return err
			}
			restarted, stop, err := nodes.RestartAll(cmd.Context())
			if err != nil {
				return err
			}
			return printStopResult(cmd, stop, map[string]any{"restarted": restarted}, "restarted "+strings.Join(restarted, ", "))
		},
	}
	returnTimeout.addFlag(c)
	cli.AddConfirmFlags(c)
	operator.AddFlags(c)
	return c
}
