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
	o := cli.OperatorFlags{Target: cli.Target{FindPeers: true}, Timeout: 10 * time.Minute}
	c := &cobra.Command{
		Use:   "recover",
		Short: "Recover from permanent quorum loss (may lose messages)",
		Long: `Restore service when the cluster cannot elect a leader safely because disks were
replaced, rolled back or corrupted.

The command lists the log of every node, including quarantined logs, and states
the possible data loss. After you confirm, the cluster continues from the newest
intact log. A single flipped bit in a batch is corrected. Logs that diverge from
the chosen log are quarantined, not deleted.

If a node that is down may still have the data, start that node instead. A
majority of the member IDs must be running. For a lost host, start a node with the
same ID and an empty data directory on any host.

Any running node can perform the recovery, and records it in its audit log. The
cluster needs no leader. The recovery needs the admin role, and --dry-run needs
the view role.`,
		Example: "  baton cluster recover --dry-run\n  baton cluster recover",
		RunE:    func(cmd *cobra.Command, _ []string) error { return runRecovery(cmd, &o) },
	}
	cli.Annotate(c, cli.CombinesEndpoints)
	cli.AddConfirmFlags(c)
	_ = c.Flags().SetAnnotation("yes", cli.CommandLineOnly, nil) // ignore BATON_YES, because a data loss needs explicit confirmation
	o.AddFlags(c)
	return c
}

func runRecovery(cmd *cobra.Command, o *cli.OperatorFlags) error {
	ctx := cmd.Context()
	if err := o.Authenticate(); err != nil {
		return err
	}
	if cli.OnCommandLine(cmd.Flags(), "zk") {
		if err := switchToZooKeeper(ctx, &o.Target); err != nil {
			return err
		}
	}
	p, err := previewRecovery(ctx, o.Target)
	if err != nil {
		return err
	}
	report := p.report
	if !cli.WantsJSON(cmd) {
		if err := printRecovery(cmd.OutOrStdout(), report); err != nil {
			return err
		}
	}

	prompted := false
	describe := func() (cli.Effect, error) {
		prompted = true
		return cli.Effect{
			Text:    "This discards all data that is not in the log of " + report.Source + ".",
			Details: report,
		}, nil
	}
	if ok, err := cli.Confirm(cmd, describe); !ok {
		return err
	}
	if prompted { // nodes may have started or stopped during the prompt
		p, err = previewRecovery(ctx, o.Target)
		if err != nil {
			return err
		}
		if !slices.Equal(p.report.Logs, report.Logs) {
			return errors.New("recovery canceled because the logs changed after they were listed: run the command again")
		}
	}

	leader, err := p.apply(ctx, o.Target)
	if err != nil {
		return err
	}
	report.Leader = leader.Node
	report.Epoch = leader.Epoch
	return cli.Printf(cmd, report, "\nRecovered: %s is the leader in epoch %d.\n", leader.Node, leader.Epoch)
}

// switchToZooKeeper makes the target discover nodes through ZooKeeper instead of --endpoints. The
// addresses in --endpoints remain trusted with credentials.
func switchToZooKeeper(ctx context.Context, at *cli.Target) error {
	endpoints := at.Endpoints
	at.Endpoints = nil
	if len(endpoints) == 0 {
		return nil
	}
	snap, err := cli.ReadTree(ctx, *at)
	isEndpoint := func(m group.Member) bool { return slices.Contains(endpoints, m.Data.Admin) }
	if err == nil && !slices.ContainsFunc(snap.Members, isEndpoint) {
		return cli.UsageError(
			"--endpoints does not match any node of the cluster at ZooKeeper path %s: check --zk, --zk-path and --cluster",
			at.Path)
	}
	return err
}

// recoveryPreview is a forced recovery that a node has planned, but not started.
type recoveryPreview struct {
	node   *adminapi.Client
	nodes  []adminapi.RecoveryNode
	report adminapi.Recovery
}

// previewRecovery collects the status of every running node, and asks the first node that is able
// to plan the recovery.
func previewRecovery(ctx context.Context, at cli.Target) (p recoveryPreview, err error) {
	d, err := discoverUntilReady(ctx, at)
	if err != nil {
		return p, err
	}
	if d.ZooKeeperErr != nil {
		return p, d.ZooKeeperErr
	}
	for _, n := range d.Nodes {
		if n.Err == nil {
			s := n.Status
			p.nodes = append(p.nodes, adminapi.RecoveryNode{
				Node:        s.Node,
				ClusterID:   s.ClusterID,
				Incarnation: s.Incarnation,
				Version:     s.Version,
				Role:        s.Role,
				Epoch:       s.Epoch,
				Storage:     &s.Storage,
			})
		}
	}
	err = cli.Exit(cli.ExitUnreachable, errors.New("no node is running: start the nodes first"))
	for _, address := range d.RespondingAddresses() {
		p.node = &adminapi.Client{Address: address, HTTP: at.Nodes}
		p.report, err = p.node.PreviewRecovery(ctx, adminapi.RecoveryRequest{Nodes: p.nodes})
		switch {
		case errors.Is(err, adminapi.ErrRetryLater):
			err = cli.Exit(cli.ExitUnreachable, fmt.Errorf("%w: restore ZooKeeper first", err))
		case !errors.Is(err, adminapi.ErrCredentialsWithheld):
			return p, err
		}
	}
	return p, err
}

const recoveryPollInterval = 100 * time.Millisecond

// settleTimeout is how long to wait for an unresponsive node that is still registered in ZooKeeper.
// It is longer than the session timeout of a dead node.
const settleTimeout = 45 * time.Second

// discoverUntilReady repeats discovery until every node in ZooKeeper responds and has finished
// reading its quarantined logs.
func discoverUntilReady(ctx context.Context, at cli.Target) (cli.Cluster, error) {
	began := time.Now()
	for {
		d, err := cli.Discover(ctx, at)
		if err != nil {
			return d, err
		}
		var pending error
		for _, n := range d.Nodes {
			id := n.Member.Data.Node
			answers := slices.ContainsFunc(d.Nodes, func(o cli.Node) bool {
				return o.Err == nil && o.Status.Node == id
			})
			switch {
			case errors.Is(n.Err, adminapi.ErrCredentialsWithheld):
				return d, n.Err
			case n.Member.Eid == "" && n.Err != nil: // the node that plans the recovery checks for missing nodes
				continue
			case !answers && id != "":
				pending = fmt.Errorf("%s is running but unreachable, so its log cannot be checked: %w", id, n.Err)
				if time.Since(began) > settleTimeout {
					return d, pending
				}
			case n.Err == nil && !n.Status.Storage.Surveyed:
				pending = fmt.Errorf("%s is still reading its logs: use a longer --timeout", id)
			}
		}
		if pending == nil || !sleep.For(ctx, recoveryPollInterval) {
			return d, pending
		}
	}
}

func printRecovery(w io.Writer, r adminapi.Recovery) error {
	t := textfmt.NewTable(w)
	fmt.Fprintln(t, "NODE\tLOG\tSTATE\tINTACT UP TO\tLAST KNOWN END")
	for _, l := range r.Logs {
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\n", l.Node, l.Log, l.State, l.IntactUpTo, l.HadReached)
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
func (p recoveryPreview) apply(ctx context.Context, at cli.Target) (adminapi.Status, error) {
	started, err := p.node.Recover(ctx, adminapi.RecoveryRequest{
		Nodes:   p.nodes,
		Source:  p.report.Source,
		Version: p.report.Version,
	})
	if errors.Is(err, adminapi.ErrDenied) {
		return adminapi.Status{}, err
	}
	if err != nil {
		return adminapi.Status{}, fmt.Errorf("cannot start the forced recovery: %w; see baton status before you repeat the command", err)
	}
	for {
		if d, err := cli.Discover(ctx, at); err == nil {
			leader, found := d.Leader()
			elected := found && leader.Status.Epoch >= started.Epoch
			if elected && leader.Status.State != adminapi.StatePromoting {
				return leader.Status, nil
			}
		}
		if !sleep.For(ctx, recoveryPollInterval) {
			return adminapi.Status{}, errors.New("the forced recovery has started, but no leader is ready yet: see baton status")
		}
	}
}
