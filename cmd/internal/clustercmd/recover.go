package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/node/pkg/sleep"
	"baton/node/pkg/textfmt"
	"baton/store/record"
	"baton/zkclient/group"
)

// RecoverCommand returns the command "cluster recover".
func RecoverCommand() *cobra.Command {
	operator := cli.OperatorFlags{Target: cli.Target{FindPeers: true}, Timeout: 10 * time.Minute}
	var lost []string
	c := &cobra.Command{
		Use:   "recover",
		Short: "Recover from permanent quorum loss (may lose messages)",
		Long: `Restore service when the cluster cannot elect a leader safely because hosts are
lost, or because disks were replaced, rolled back or corrupted. ZooKeeper must
have a quorum.

The command lists the log of every node, including quarantined logs, and states
the possible data loss. After you confirm, the cluster continues from the newest
intact log. A single flipped bit in a batch is corrected. Logs that diverge from
the chosen log are quarantined, not deleted.

Check first that each node's data volume is mounted. If a node that is down may
still have the data, start that node instead. Without --lost, a majority of the
members must be running. Nodes with empty data directories count. The command is
refused while a member is starting.

If most hosts are permanently lost, name their nodes with --lost. All other
members must be running, and one is enough. The recovery removes the lost nodes
from the cluster, and revokes their certificates. It is refused while a lost node
accepts connections or has a ZooKeeper session. Neither check detects a network
partition, so make sure that the lost nodes never start again with their old disks.
After an interruption, repeat the command.

Any running node can perform the recovery, and records it in its audit log. The
cluster needs no leader. The recovery needs the admin role, and --dry-run needs
the view role.`,
		Example: "  baton cluster recover --dry-run\n  baton cluster recover\n  baton cluster recover --lost n2,n3",
		RunE:    func(cmd *cobra.Command, _ []string) error { return runRecovery(cmd, &operator, lost) },
	}
	c.Flags().StringSliceVar(&lost, "lost", nil, "`IDs` of the members whose hosts are permanently lost")
	cli.Annotate(c, cli.CombinesEndpoints)
	cli.AddConfirmFlags(c)
	operator.AddFlags(c)
	return c
}

// runRecovery prints the plan of a forced recovery, asks for confirmation, and applies the plan.
func runRecovery(cmd *cobra.Command, operator *cli.OperatorFlags, lost []string) error {
	lost, err := parseLostNodes(lost)
	if err != nil {
		return err
	}
	if err := operator.Authenticate(); err != nil {
		return err
	}
	if cli.OnCommandLine(cmd.Flags(), "zk") {
		if err := switchToZooKeeper(cmd.Context(), &operator.Target); err != nil {
			return err
		}
	}
	preview, err := previewRecovery(cmd.Context(), operator.Target, lost)
	if err != nil {
		return err
	}
	if preview.applied {
		return finishRecovery(cmd, operator.Target, preview.report)
	}
	warnOfUnknownAddresses(cmd, preview.unchecked)
	report := preview.report
	if !cli.WantsJSON(cmd) {
		if err := printRecovery(cmd.OutOrStdout(), report); err != nil {
			return err
		}
	}

	plan, confirmed, err := confirmRecovery(cmd, operator.Target, preview)
	if !confirmed {
		return err // nil after --dry-run
	}

	leader, err := plan.apply(cmd.Context(), operator.Target)
	if err != nil {
		return err
	}
	report.Leader = leader.Node
	report.Epoch = leader.Epoch
	return cli.Printf(cmd, report, "\nRecovered: %s is the leader in epoch %d.\n%s", leader.Node, leader.Epoch, adviceAfterRemoval(report))
}

// confirmRecovery asks for confirmation, and returns the plan to apply. Nodes may start or stop during a
// prompt, so it then plans the recovery again, and fails if the logs have changed.
func confirmRecovery(cmd *cobra.Command, target cli.Target, shown recoveryPreview) (recoveryPreview, bool, error) {
	prompted := false
	describe := func() (cli.Effect, error) {
		prompted = true
		return cli.Effect{
			Text: "Check first that each node's data volume is mounted. " +
				"The recovery discards all data that is not in the log of " + shown.report.Source + "." + removalWarning(shown.report),
			Details: shown.report,
		}, nil
	}
	proceed, err := cli.Confirm(cmd, describe)
	if !proceed {
		return shown, false, err
	}
	if !prompted { // with --yes, Confirm does not call describe
		return shown, true, nil
	}
	current, err := previewRecovery(cmd.Context(), target, shown.report.Lost)
	if err != nil {
		return current, false, err
	}
	if !slices.Equal(current.report.Logs, shown.report.Logs) {
		return current, false, errors.New("recovery canceled because the logs changed after they were listed: run the command again")
	}
	return current, true, nil
}

// switchToZooKeeper makes the target discover nodes through ZooKeeper instead of --endpoints. The
// addresses in --endpoints remain trusted with credentials.
func switchToZooKeeper(ctx context.Context, target *cli.Target) error {
	endpoints := target.Endpoints
	target.Endpoints = nil
	if len(endpoints) == 0 {
		return nil
	}
	snap, err := cli.ReadTree(ctx, *target)
	if err != nil {
		return err
	}
	isEndpoint := func(m group.Member) bool { return slices.Contains(endpoints, m.Data.Admin) }
	if !slices.ContainsFunc(snap.Members, isEndpoint) {
		return cli.UsageError(
			"--endpoints does not match any node of the cluster at ZooKeeper path %s: check --zk, --zk-path and --cluster",
			target.Path)
	}
	return nil
}

// recoveryPreview is a forced recovery that a node has planned, but not started.
type recoveryPreview struct {
	node   *adminapi.Client
	nodes  []adminapi.RecoveryNode
	report adminapi.Recovery
	// applied is true if the lost nodes are already removed. Only report is then set.
	applied   bool
	unchecked []string // lost nodes whose addresses are unknown
}

// previewRecovery collects the status of every running node, and asks the first node that is able
// to plan the recovery.
// It skips a node that has to be retried later, or from which the credentials are withheld.
func previewRecovery(ctx context.Context, target cli.Target, lost []string) (preview recoveryPreview, err error) {
	cluster, err := discoverUntilReady(ctx, target, lost)
	if err != nil {
		return preview, err
	}
	if cluster.ZooKeeperErr != nil {
		return preview, cluster.ZooKeeperErr
	}
	if err := checkStartingMembers(cluster, lost); err != nil {
		return preview, err
	}
	preview.nodes = recoveryNodes(cluster)

	addresses := cluster.RespondingAddresses()
	if len(addresses) == 0 {
		return preview, cli.Exit(cli.ExitUnreachable, errors.New("no node is running: start the nodes first"))
	}
	if len(lost) > 0 {
		preview.report, preview.applied = findAppliedRemoval(cluster, lost)
		if preview.applied {
			return preview, nil
		}
		if preview.unchecked, err = checkLostNodes(ctx, target, cluster, lost); err != nil {
			return preview, err
		}
		preview.nodes[0].AbsentPeers = cluster.LastAddresses(target, lost) // this host can know more than the nodes
	}

	var lastErr error
	for _, address := range addresses {
		preview.node = &adminapi.Client{Address: address, HTTP: target.Nodes}
		preview.report, err = preview.node.PreviewRecovery(ctx, adminapi.RecoveryRequest{Nodes: preview.nodes, Lost: lost})
		switch {
		case errors.Is(err, adminapi.ErrRetryLater):
			lastErr = cli.Exit(cli.ExitUnreachable, fmt.Errorf("%w: restore ZooKeeper first", err))
		case errors.Is(err, adminapi.ErrCredentialsWithheld):
			lastErr = err
		case err != nil:
			return preview, err
		default:
			return preview.fromSource(ctx, target, cluster), nil
		}
	}
	return preview, lastErr
}

// fromSource returns the preview of the source node, which can date the loss. It returns p if that node gives none.
func (p recoveryPreview) fromSource(ctx context.Context, target cli.Target, cluster cli.Cluster) recoveryPreview {
	source, found := cluster.Node(p.report.Source)
	if !found || source.Err != nil || source.Member.Data.Admin == p.node.Address {
		return p
	}
	node := &adminapi.Client{Address: source.Member.Data.Admin, HTTP: target.Nodes}
	report, err := node.PreviewRecovery(ctx, adminapi.RecoveryRequest{Nodes: p.nodes, Lost: p.report.Lost})
	if err == nil && !report.LossSince.IsZero() {
		p.node = node
		p.report = report
	}
	return p
}

// recoveryNodes returns the state of each responding node, in the form that a recovery request needs.
func recoveryNodes(cluster cli.Cluster) []adminapi.RecoveryNode {
	var nodes []adminapi.RecoveryNode
	for _, n := range cluster.Nodes {
		if n.Err == nil {
			status := n.Status
			nodes = append(nodes, adminapi.RecoveryNode{
				Node:        status.Node,
				ClusterID:   status.ClusterID,
				Incarnation: status.Incarnation,
				Version:     status.Version,
				Role:        status.Role,
				Epoch:       status.Epoch,
				Storage:     &status.Storage,
			})
		}
	}
	return nodes
}

const recoveryPollInterval = 100 * time.Millisecond

// settleTimeout is how long to wait for an unresponsive node that is still registered in ZooKeeper.
// It is longer than the session timeout of a dead node.
const settleTimeout = 45 * time.Second

// startTimeout is how long to wait for a member that is opening its store. A small store opens sooner.
const startTimeout = 3 * time.Second

// discoverUntilReady repeats discovery until every node in ZooKeeper responds and has finished
// reading its quarantined logs. It does not wait for the lost nodes.
// It fails if a node remains unreachable for settleTimeout, or if ctx ends first.
func discoverUntilReady(ctx context.Context, target cli.Target, lost []string) (cli.Cluster, error) {
	start := time.Now()
	for {
		cluster, err := cli.Discover(ctx, target)
		if err != nil {
			return cluster, err
		}
		canWait, notReady := checkRecoveryReady(cluster, lost, time.Since(start))
		if !canWait || !sleep.For(ctx, recoveryPollInterval) {
			return cluster, notReady
		}
	}
}

// checkRecoveryReady returns an error if the log of a running node cannot be checked yet. canWait is true
// only with an error that may be temporary. waited is the time since the first check.
func checkRecoveryReady(cluster cli.Cluster, lost []string, waited time.Duration) (canWait bool, notReady error) {
	for _, n := range cluster.Nodes {
		id := n.Member.Data.Node
		responds := slices.ContainsFunc(cluster.Nodes, func(other cli.Node) bool {
			return other.Err == nil && other.Status.Node == id
		})
		hasSession := n.Member.Eid != ""
		switch {
		case slices.Contains(lost, id), n.Startup() != nil && waited > startTimeout: // see checkLostNodes and checkStartingMembers
			continue
		case n.Startup() != nil:
			notReady = refuseRecovery("%s; wait until it has started", n.Startup())
		case errors.Is(n.Err, adminapi.ErrCredentialsWithheld):
			return false, n.Err
		case !hasSession && n.Err != nil: // the node that plans the recovery checks for missing nodes
			continue
		case !responds && id != "":
			notReady = fmt.Errorf("%s is running but unreachable, so its log cannot be checked: %w", id, n.Err)
			if waited > settleTimeout {
				return false, notReady
			}
		case n.Err == nil && !n.Status.Storage.Surveyed:
			notReady = fmt.Errorf("%s is still reading its logs: use a longer --timeout", id)
		}
	}
	return notReady != nil, notReady
}

// printRecovery prints the plan of a forced recovery: the log of each node, the source and the possible
// loss.
func printRecovery(w io.Writer, r adminapi.Recovery) error {
	t := textfmt.NewTable(w)
	fmt.Fprintln(t, "NODE\tLOG\tSTATE\tINTACT UP TO\tLAST KNOWN END")
	for _, entry := range r.Logs {
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\n", entry.Node, entry.Log, entry.State, entry.IntactUpTo, entry.LastKnownEnd)
	}
	if err := t.Flush(); err != nil {
		return err
	}
	end := describeEnd(record.LogEnd{Epoch: record.Epoch(r.End.Epoch), Position: record.Position(r.End.Position)})
	_, err := fmt.Fprintf(w, "\nForced recovery continues from the log of %s, up to: %s.\n%s\n", r.Source, end, r.Loss)
	return err
}

func apiLogEnd(e record.LogEnd) adminapi.LogEnd {
	return adminapi.LogEnd{Epoch: uint64(e.Epoch), Position: uint64(e.Position)}
}

func describeEnd(e record.LogEnd) string {
	if e == (record.LogEnd{}) {
		return "nothing"
	}
	return e.String()
}

// apply starts the recovery, waits for a leader to serve, and returns the leader's status.
func (p recoveryPreview) apply(ctx context.Context, target cli.Target) (adminapi.Status, error) {
	started, err := p.node.Recover(ctx, adminapi.RecoveryRequest{
		Nodes:   p.nodes,
		Lost:    p.report.Lost,
		Source:  p.report.Source,
		Version: p.report.Version,
	})
	if errors.Is(err, adminapi.ErrDenied) {
		return adminapi.Status{}, err
	}
	if err != nil {
		return adminapi.Status{}, fmt.Errorf("cannot start the forced recovery: %w; see baton status before you repeat the command", err)
	}
	return awaitRecoveredLeader(ctx, target, started.Epoch)
}

// awaitRecoveredLeader waits until a leader of the given or a later epoch serves, and returns its status.
func awaitRecoveredLeader(ctx context.Context, target cli.Target, epoch uint64) (adminapi.Status, error) {
	for {
		cluster, err := cli.Discover(ctx, target)
		if err == nil { // a failed discovery is retried
			leader, found := cluster.Leader()
			elected := found && leader.Status.Epoch >= epoch
			if elected && leader.Status.State != adminapi.StatePromoting {
				return leader.Status, nil
			}
		}
		if !sleep.For(ctx, recoveryPollInterval) {
			return adminapi.Status{}, errors.New("the forced recovery has started, but no leader is ready yet: see baton status")
		}
	}
}
