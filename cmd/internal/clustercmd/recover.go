package clustercmd

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node"
	"baton/node/admin/adminapi"
	"baton/node/sleep"
	"baton/repl/election"
	"baton/store"
	"baton/store/record"
	"baton/zkclient/group"
)

// RecoverCommand returns the command "cluster recover".
func RecoverCommand() *cobra.Command {
	o := cli.OperatorFlags{Timeout: 10 * time.Minute}
	c := &cobra.Command{
		Use:   "recover",
		Short: "Recover from permanent quorum loss (may lose messages)",
		Long: `Restore service when the cluster cannot elect a leader safely because disks were
replaced, rolled back or corrupted.

The command lists the log of every node, including quarantined logs, and states
the possible data loss. After you confirm, the cluster continues from the newest
intact log. A single flipped bit in a batch is corrected. Logs that diverge from
the chosen log are quarantined, not deleted.

A quorum of the members must be running. If a node that is down may still have
the data, start that node instead.

The command needs --zk or a context, because it writes to ZooKeeper. Add
--endpoints to send credentials to remote nodes without TLS.`,
		Example: "  baton cluster recover --dry-run\n  baton cluster recover",
		RunE:    func(cmd *cobra.Command, _ []string) error { return runRecovery(cmd, &o) },
	}
	cli.Annotate(c, cli.NeedsZooKeeper)
	cli.AddConfirmFlags(c)
	_ = c.Flags().SetAnnotation("yes", cli.CommandLineOnly, nil) // ignore BATON_YES, because a data loss needs explicit confirmation
	o.AddFlags(c)
	return c
}

type recoveryReport struct {
	Logs   []recoveryLog   `json:"logs"`
	Source string          `json:"source"` // ID of the node whose log the cluster recovers from
	End    adminapi.LogEnd `json:"end"`    // end of the source node's log
	Loss   string          `json:"loss"`
	Leader string          `json:"leader,omitempty"` // leader after the recovery
	Epoch  uint64          `json:"epoch,omitempty"`  // epoch after the recovery
}

// recoveryLog describes one log of a member. The fields are text for an operator.
type recoveryLog struct {
	Node       string `json:"node"`
	Log        string `json:"log"`
	State      string `json:"state"`
	IntactUpTo string `json:"intact_up_to"`
	HadReached string `json:"had_reached"`
}

func runRecovery(cmd *cobra.Command, o *cli.OperatorFlags) error {
	if err := o.Authenticate(); err != nil {
		return err
	}
	if err := switchToZooKeeper(cmd.Context(), &o.Target); err != nil {
		return err
	}
	r, err := planRecovery(cmd.Context(), o.Target)
	if err != nil {
		return err
	}
	report, prompted := r.report(), false
	if !cli.WantsJSON(cmd) {
		if err := report.print(cmd.OutOrStdout()); err != nil {
			return err
		}
	}
	if ok, err := cli.Confirm(cmd, func() (cli.Effect, error) {
		prompted = true
		return cli.Effect{Text: "This discards all data that is not in the log of " + r.chosen + ".", Details: report}, nil
	}); !ok {
		return err
	}
	if prompted { // nodes may have started or stopped during the prompt
		if r, err = planRecovery(cmd.Context(), o.Target); err != nil {
			return err
		}
		if !slices.Equal(r.report().Logs, report.Logs) {
			return errors.New("recovery canceled because the logs changed after they were listed: run the command again")
		}
	}
	leader, err := r.apply(cmd.Context(), o.Target)
	if err != nil {
		return err
	}
	report.Leader, report.Epoch = leader.Node, leader.Epoch
	return cli.Printf(cmd, report, "\nRecovered: %s is the leader in epoch %d.\n", leader.Node, leader.Epoch)
}

// switchToZooKeeper makes the target discover nodes through ZooKeeper instead of --endpoints. The
// addresses in --endpoints remain trusted with credentials.
func switchToZooKeeper(ctx context.Context, at *cli.Target) error {
	endpoints := at.Endpoints
	if at.Endpoints = nil; len(endpoints) == 0 {
		return nil
	}
	if len(at.Servers) == 0 {
		return cli.UsageError("forced recovery writes to ZooKeeper: add --zk or --cluster to --endpoints")
	}
	snap, err := cli.ReadTree(ctx, *at)
	if err == nil && !slices.ContainsFunc(snap.Members, func(m group.Member) bool { return slices.Contains(endpoints, m.Data.Admin) }) {
		return cli.UsageError("--endpoints does not match any node of the cluster at ZooKeeper path %s: check --zk, --zk-path and --cluster", at.Path)
	}
	return err
}

type recovery struct {
	view     election.View
	running  map[string]adminapi.Status // status by node ID
	progress election.Progress
	next     election.Cluster // cluster record to write to ZooKeeper
	chosen   string           // ID of the node whose log the cluster recovers from
	offers   map[string]election.Offer
}

// planRecovery waits until every running node has described its logs, and then chooses the log to
// recover from.
func planRecovery(ctx context.Context, at cli.Target) (*recovery, error) {
	d, err := discoverUntilReady(ctx, at)
	if err != nil {
		return nil, err
	}
	r := &recovery{view: d.RunningView(), running: map[string]adminapi.Status{}, offers: map[string]election.Offer{}}
	if err := checkRecoveryNeeded(d, r.view); err != nil {
		return nil, fmt.Errorf("%w; nothing was changed", err)
	}
	clusterID := ""
	for _, n := range d.Nodes {
		if n.Err != nil || n.Status.Role == adminapi.RoleRefused {
			continue
		}
		if n.Status.Storage == nil {
			return nil, fmt.Errorf("%s runs version %s, which cannot describe its logs: upgrade it first", n.Status.Node, n.Status.Version)
		}
		if id := n.Status.ClusterID; id != "" && clusterID != "" && id != clusterID {
			return nil, fmt.Errorf("the running nodes belong to different clusters (%s, %s): stop the nodes of the wrong cluster", clusterID, id)
		}
		r.running[n.Status.Node], r.offers[n.Status.Node] = n.Status, newestUsableLog(n.Status.Storage)
		clusterID = cmp.Or(clusterID, n.Status.ClusterID)
	}
	if r.next, r.chosen, err = election.Force(r.view, r.offers, cmp.Or(clusterID, rand.Text()), rand.Text()); err != nil {
		return nil, err
	}
	return r, withGroup(ctx, at, func(ctx context.Context, g *group.Group) error {
		p, _, err := g.ReadProgress(ctx)
		if p.ClusterID == r.next.ID || clusterID == "" {
			r.progress = node.ProgressOf(p)
		}
		return err
	})
}

const recoveryPollInterval = 100 * time.Millisecond

// settleTimeout is how long to wait for an unresponsive node that is still registered in ZooKeeper.
// It is longer than the session timeout of a dead node.
const settleTimeout = 45 * time.Second

// discoverUntilReady repeats discovery until every node in ZooKeeper responds and has finished
// reading its quarantined logs.
func discoverUntilReady(ctx context.Context, at cli.Target) (cli.Cluster, error) {
	for began := time.Now(); ; {
		d, err := cli.Discover(ctx, at)
		if err != nil {
			return d, err
		}
		var pending error
		for _, n := range d.Nodes {
			id := n.Member.Data.Node
			answers := slices.ContainsFunc(d.Nodes, func(o cli.Node) bool { return o.Err == nil && o.Status.Node == id })
			switch {
			case errors.Is(n.Err, adminapi.ErrCredentialsWithheld):
				return d, n.Err
			case !answers && id != "":
				if pending = fmt.Errorf("%s is running but unreachable, so its log cannot be checked: %w", id, n.Err); time.Since(began) > settleTimeout {
					return d, pending
				}
			case n.Err == nil && n.Status.Storage != nil && !n.Status.Storage.Surveyed:
				pending = fmt.Errorf("%s is still reading its logs: use a longer --timeout", id)
			}
		}
		if pending == nil || !sleep.For(ctx, recoveryPollInterval) {
			return d, pending
		}
	}
}

// checkRecoveryNeeded refuses a forced recovery of a cluster that does not need one.
func checkRecoveryNeeded(d cli.Cluster, v election.View) error {
	outage := election.Diagnose(v)
	l, leads := d.Leader()
	switch {
	case leads && (!outage.Forcible || l.Member.Eid == ""):
		return fmt.Errorf("recovery is not needed: %s is the leader in epoch %d and no data is lost", l.Status.Node, l.Status.Epoch)
	case outage.Forcible || !v.Exists:
		return nil
	case outage.Reason != "":
		return errors.New(outage.Reason)
	}
	return errors.New("recovery is not needed: the running nodes can elect a leader without losing data")
}

// newestUsableLog returns the most recent usable log of a node.
func newestUsableLog(s *adminapi.Storage) (o election.Offer) {
	if s.Corruption == "" {
		o.End = logEnd(s.End)
	}
	for _, c := range s.Logs {
		if o.End.Before(logEnd(c.Usable)) {
			o = election.Offer{End: logEnd(c.Usable), Salvage: true}
		}
	}
	return o
}

func logEnd(e adminapi.LogEnd) record.LogEnd {
	return record.LogEnd{Epoch: record.Epoch(e.Epoch), Position: record.Position(e.Position)}
}

// report lists the logs of all members and describes the data loss.
func (r *recovery) report() recoveryReport {
	var logs []recoveryLog
	var newest record.LogEnd // highest known end of any log
	var down []string
	row := func(id, name, state, intact string, end record.LogEnd) {
		logs = append(logs, recoveryLog{id, name, state, intact, describeEnd(end)})
		newest = newest.Max(end)
	}
	for _, id := range r.memberIDs() {
		status, runs := r.running[id]
		if !runs {
			logs = append(logs, recoveryLog{id, "?", "down", "?", describeRecorded(r.progress[id].End)})
			newest, down = newest.Max(r.progress[id].End), append(down, id)
			continue
		}
		s := status.Storage
		if had := logEnd(s.End).Max(logEnd(s.LostEnd)).Max(r.progress[id].End); s.Corruption == "" {
			row(id, store.CurrentLog, r.diskState(status), describeEnd(logEnd(s.End)), had)
		}
		for _, c := range s.Logs {
			state := "quarantined"
			if c.Name == store.CurrentLog {
				state = "corrupt"
			}
			row(id, c.Name, state, cmp.Or(c.Error, describeEnd(logEnd(c.Usable))), logEnd(c.End))
		}
	}
	end := r.offers[r.chosen].End
	return recoveryReport{Logs: logs, Source: r.chosen, End: apiLogEnd(end), Loss: r.describeLoss(end, newest, down)}
}

func (r recoveryReport) print(w io.Writer) error {
	t := cli.NewTable(w)
	fmt.Fprintln(t, "NODE\tLOG\tSTATE\tINTACT UP TO\tLAST KNOWN END")
	for _, l := range r.Logs {
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\n", l.Node, l.Log, l.State, l.IntactUpTo, l.HadReached)
	}
	if err := t.Flush(); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w, "\nForced recovery continues from the log of %s, up to: %s.\n%s\n", r.Source, describeEnd(logEnd(r.End)), r.Loss)
	return err
}

func apiLogEnd(e record.LogEnd) adminapi.LogEnd {
	return adminapi.LogEnd{Epoch: uint64(e.Epoch), Position: uint64(e.Position)}
}

// memberIDs returns the sorted member IDs. If ZooKeeper has lost the cluster record, it includes
// the members named in the progress record.
func (r *recovery) memberIDs() []string {
	ids := slices.Collect(maps.Keys(r.next.Members))
	if !r.view.Exists {
		ids = slices.AppendSeq(ids, maps.Keys(r.progress))
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

func (r *recovery) diskState(s adminapi.Status) string {
	switch {
	case logEnd(s.Storage.End).Before(logEnd(s.Storage.LostEnd)):
		return "incomplete"
	case r.view.Exists && r.view.Cluster.Membership().AllNodes()[s.Node] != s.Incarnation,
		!r.view.Exists && cmp.Or(r.progress[s.Node].Incarnation, s.Incarnation) != s.Incarnation:
		return "new disk"
	}
	return "intact"
}

// describeLoss describes the data that is lost if the cluster recovers from a log with the given
// end.
func (r *recovery) describeLoss(end, newest record.LogEnd, down []string) string {
	s := r.running[r.chosen]
	switch {
	case s.Role == adminapi.RoleLeader:
		return "No confirmed message is lost: " + r.chosen + " is the current leader."
	case end.Before(newest):
		size := ""
		if newest.Position > end.Position && newest.Position != record.UnknownPosition {
			size = fmt.Sprintf(" (%d bytes of log)", newest.Position-end.Position)
		}
		return fmt.Sprintf("Messages stored after this position are LOST, up to at least %v%s.\nMessages acknowledged by consumers in that range are delivered again.", newest, size)
	case len(down) > 0:
		return "No loss is known. A node that is down may hold later messages, and those would be LOST."
	}
	return "No loss is known. Messages that were stored only on a replaced disk would be LOST."
}

func describeEnd(e record.LogEnd) string {
	if e == (record.LogEnd{}) {
		return "nothing"
	}
	return e.String()
}

func describeRecorded(e record.LogEnd) string {
	if e == (record.LogEnd{}) {
		return "?"
	}
	return "at least " + e.String()
}

// apply writes the new cluster record to ZooKeeper, waits for a leader to serve, and returns the
// leader's status.
func (r *recovery) apply(ctx context.Context, at cli.Target) (adminapi.Status, error) {
	err := withGroup(ctx, at, func(ctx context.Context, g *group.Group) error {
		if !r.view.Exists {
			return g.CreateCluster(ctx, node.ClusterData(r.next))
		}
		return g.WriteCluster(ctx, node.ClusterData(r.next), r.view.Version)
	})
	if err != nil {
		return adminapi.Status{}, fmt.Errorf("cannot start the forced recovery: %w; see baton status before you repeat the command", err)
	}
	for {
		if d, err := cli.Discover(ctx, at); err == nil {
			if l, ok := d.Leader(); ok && l.Status.Epoch >= uint64(r.next.Epoch) && l.Status.State != adminapi.StatePromoting {
				return l.Status, nil
			}
		}
		if !sleep.For(ctx, recoveryPollInterval) {
			return adminapi.Status{}, errors.New("the forced recovery has started, but no leader is ready yet: see baton status")
		}
	}
}

// withGroup calls f with a ZooKeeper connection for the cluster's path.
func withGroup(ctx context.Context, at cli.Target, f func(context.Context, *group.Group) error) error {
	ctx, cancel := context.WithTimeout(ctx, cli.DiscoverTimeout)
	defer cancel()
	cfg, err := at.ZKConfig()
	if err != nil {
		return err
	}
	zk, err := cli.ConnectZooKeeper(ctx, cfg)
	if err != nil {
		return err
	}
	defer zk.Close()
	g := group.New(group.Config{Client: zk, Path: at.Path})
	defer g.Close()
	return f(ctx, g)
}
