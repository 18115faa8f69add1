package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/node/health"
	"baton/node/listener"
	"baton/node/pkg/escape"
	"baton/node/pkg/sleep"
	"baton/node/pkg/textfmt"
	"baton/zkclient/fourletter"
	"baton/zkclient/group"
)

// clusterStatus is the JSON output of baton status.
type clusterStatus struct {
	Health  string             `json:"health"`          // "healthy", "degraded", "no leader" or "unknown"
	Error   string             `json:"error,omitempty"` // set if the status could not be read
	Code    string             `json:"code,omitempty"`  // error code of Error
	Reason  string             `json:"reason,omitempty"`
	Leader  string             `json:"leader,omitempty"`
	Epoch   uint64             `json:"epoch,omitzero"` // omitted without a leader
	Cluster *group.ClusterData `json:"cluster,omitempty"`
	Nodes   []nodeStatus       `json:"nodes"`
	// WaitingSends is the number of unconfirmed messages that wait for space in the leader's memory. It is nil
	// if no leader responds.
	WaitingSends *int `json:"waiting_sends,omitempty"`
	// DiscardedSends is omitted if no leader responds, or if no send was discarded within the last hour.
	DiscardedSends adminapi.Discarded `json:"discarded_sends,omitzero"`
	// ZooKeeper counts the ZooKeeper servers. It is omitted if no node responds, or if the responding nodes
	// reach no server but are too few to show an outage.
	ZooKeeper health.Ensemble `json:"zookeeper,omitzero"`
	// Problems is sorted by importance. A problem affects Health only if it has "degrades" set.
	Problems []health.Problem `json:"problems"`
	// Advice describes ZooKeeper timing settings that would slow the next failover. It is empty if
	// none are known.
	Advice string `json:"advice,omitempty"`
	// Anonymous describes the anonymous user. It is nil if no reachable node has one.
	Anonymous *adminapi.AnonymousAccess `json:"anonymous,omitempty"`
	// Incompatible counts the nodes that cannot join, because they have another format version.
	Incompatible int `json:"incompatible_nodes,omitempty"`

	silentQuorum bool // see [health.Health.SilentQuorum]
}

type nodeStatus struct {
	Node   string           `json:"node"`
	Eid    string           `json:"eid"`
	Error  string           `json:"error,omitempty"`
	Status *adminapi.Status `json:"status,omitempty"`
	// Unreachable is the reason why Status is nil.
	Unreachable adminapi.Absence `json:"unreachable,omitempty"`
	// Startup is set while the node opens its store. Unreachable is then "starting".
	Startup *adminapi.Startup `json:"startup,omitempty"`
}

// StatusCommand returns the command "status".
func StatusCommand() *cobra.Command {
	operator := cli.OperatorFlags{Target: cli.Target{FindPeers: true}}
	var wait bool
	c := &cobra.Command{
		Use:   "status",
		Short: "Show the health of a cluster",
		Long: `Show the health of a cluster, the role and log position of each node, and the
problem list. Each problem has a severity, a cause, a duration and a remedy.
Notes below the list count the sends that wait for space, and name the changed
settings that need a restart.

The exit code is 0 if the cluster is healthy, 1 if it is degraded, 2 if it has no
leader or no reachable quorum, and 3 if its health is unknown, because the nodes
cannot be reached or reject the credentials. Refused clients degrade the cluster,
but most problems of queues and topics do not.

If ZooKeeper is unreachable, the command uses the last known node addresses, and
reports the cluster as degraded.

--wait waits until the cluster is healthy, even if ZooKeeper or the nodes have not
started yet. If --timeout expires first, the command prints the last status, and
exits with the code of that status.`,
		Example: "  baton status\n" +
			"  baton status --watch\n" +
			"  baton status --wait --timeout 5m\n" +
			"  baton status --config /etc/baton/baton.yaml\n" +
			"  baton status --zk zk1:2181,zk2:2181,zk3:2181 -o json",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !wait {
				return printStatus(cmd, readStatus(cmd.Context(), &operator))
			}
			if cli.WatchInterval(cmd) != 0 {
				return cli.UsageError("--wait and --watch cannot be used together")
			}
			return printStatus(cmd, awaitHealthyStatus(cmd, &operator))
		},
	}
	c.Flags().BoolVar(&wait, "wait", false, "wait until the cluster is healthy, for at most --timeout")
	cli.AddWatchFlag(c)
	operator.AddFlags(c)
	run := c.RunE // includes the loading of this host's certificates
	c.RunE = func(cmd *cobra.Command, args []string) error { return reportExpiredCA(cmd, run(cmd, args)) }
	return c
}

// statusResult is the result of one query of a cluster's status.
type statusResult struct {
	status *clusterStatus // nil if the cluster could not be queried
	err    error          // if status is not nil, its problem list includes this error
}

// summary returns the health, and a line that describes it.
func (r statusResult) summary() (verdict, line string) {
	if r.status == nil {
		return "unknown", r.err.Error()
	}
	return r.status.Health, r.status.headline()
}

// readStatus queries the nodes and ZooKeeper once.
func readStatus(ctx context.Context, operator *cli.OperatorFlags) statusResult {
	cluster, err := operator.Discover(ctx)
	if slices.ContainsFunc(cluster.Nodes, hasExpiredCertificate) {
		err = nil // the problem list has the cause and the remedy
	}
	isListedAsProblem := errors.Is(err, adminapi.ErrDenied) || errors.Is(err, adminapi.ErrIncompatible)
	if err != nil && !isListedAsProblem {
		return statusResult{err: err}
	}

	cluster.RefreshAfterTimeout(ctx, operator.Target)
	status := assessCluster(cluster)
	status.Incompatible = cluster.Snapshot.Incompatible
	if !cluster.WithoutZooKeeper && cluster.ZooKeeperErr == nil {
		timing, ok := fourletter.QueryTiming(ctx, operator.PlaintextServers())
		if ok {
			status.Advice = timing.Advice()
		}
	}
	return statusResult{status: &status, err: err}
}

// statusWaitInterval is the pause between the queries of --wait.
const statusWaitInterval = 500 * time.Millisecond

// awaitHealthyStatus queries the status until the cluster is healthy, a usage error occurs or the command's
// context ends. It returns the last complete result, and reports each change of the health on standard error.
func awaitHealthyStatus(cmd *cobra.Command, operator *cli.OperatorFlags) statusResult {
	ctx := cmd.Context()
	err := operator.Authenticate()
	if err != nil {
		return statusResult{err: err}
	}

	// A query shortens its time limits before a deadline, and would then report running nodes as unreachable.
	// The later queries therefore use a context that ends with ctx, but has no deadline.
	queryCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	context.AfterFunc(ctx, cancel)

	result := readStatus(ctx, operator)
	reportedHealth := ""
	for {
		verdict, line := result.summary()
		if verdict == "healthy" || cli.HasExitCode(result.err, cli.ExitUsage) {
			return result
		}
		if verdict != reportedHealth && !errors.Is(result.err, context.Canceled) {
			reportedHealth = verdict
			fmt.Fprintln(cmd.ErrOrStderr(), "waiting for a healthy cluster:", escape.Text(line))
		}
		if !sleep.For(ctx, statusWaitInterval) {
			return result
		}
		next := readStatus(queryCtx, operator)
		if ctx.Err() != nil {
			return result
		}
		result = next
	}
}

// printStatus prints the result of a query. Its error carries the exit code for the cluster's health.
func printStatus(cmd *cobra.Command, result statusResult) error {
	status := result.status
	if status == nil {
		return errors.Join(result.err, printUnknownStatus(cmd, result.err))
	}
	addConnectionFlags(cmd, status.Problems)
	if cli.WantsJSON(cmd) {
		escapeProblemNames(status.Problems)
	}
	err := cli.Print(cmd, status, status.print)
	if err != nil {
		return err
	}
	return healthExitError(status.Health, result.err)
}

// healthExitError returns the error that carries the exit code for a health value, or nil for "healthy".
// cause is reported only if the health is unknown.
func healthExitError(verdict string, cause error) error {
	switch verdict {
	case "healthy":
		return nil
	case "degraded":
		return cli.Exit(cli.ExitFailure, nil)
	case "unknown":
		return cli.Exit(cli.ExitUnreachable, cause)
	}
	return cli.Exit(cli.ExitNoLeader, nil)
}

// printUnknownStatus prints the JSON status of a cluster that could not be queried. It prints no text.
func printUnknownStatus(cmd *cobra.Command, err error) error {
	unknown := clusterStatus{
		Health:   "unknown",
		Reason:   err.Error(),
		Error:    err.Error(),
		Code:     cli.ErrorCode(cmd, err),
		Nodes:    []nodeStatus{},
		Problems: []health.Problem{},
	}
	return cli.Printf(cmd, unknown, "")
}

// reportExpiredCA prints a status if an expired CA certificate in this host's files has caused err. It
// returns any other error unchanged.
func reportExpiredCA(cmd *cobra.Command, err error) error {
	expired := adminapi.ExpiredCertificateOf(err)
	if expired == nil || expired.ExpiringCA() == "" {
		return err
	}
	s := assessCluster(cli.Cluster{ExpiredCA: expired})
	err = cli.Print(cmd, s, s.print)
	if err != nil {
		return err
	}
	return cli.Exit(cli.ExitUnreachable, nil)
}

func hasExpiredCertificate(n cli.Node) bool { return adminapi.ExpiredCertificateOf(n.Err) != nil }

// assessCluster presents the result of [health.Find]. The values "healthy", "degraded", "no leader"
// and "unknown" correspond to the exit codes 0, 1, 2 and 3.
func assessCluster(cluster cli.Cluster) clusterStatus {
	cluster = cluster.WithAllMembers()
	observed := observeCluster(cluster)
	s := clusterStatus{Health: "no leader", Cluster: cluster.Snapshot.Cluster}
	s.Nodes, observed.Nodes = listNodes(cluster, observed.Members)

	verdict := health.Find(observed)
	if verdict.Condition.Serves() || verdict.Condition == health.Undetermined {
		s.Health = string(verdict.Condition)
	}
	if verdict.Condition == health.Undetermined {
		s.Error = verdict.Reason
	}
	isZooKeeperOutage := func(p health.Problem) bool {
		return p.Kind == health.ZooKeeperLost && p.Object == health.OnZooKeeper
	}
	if verdict.ZooKeeper.Serving > 0 || slices.ContainsFunc(verdict.Problems, isZooKeeperOutage) {
		s.ZooKeeper = verdict.ZooKeeper
	}
	s.Leader = verdict.LeaderID
	s.Reason = verdict.Reason
	s.silentQuorum = verdict.SilentQuorum
	s.Problems = append([]health.Problem{}, verdict.Problems...)
	s.Anonymous = s.findAnonymousAccess()

	if leader, ok := cluster.Leader(); ok {
		s.WaitingSends = &leader.Status.Sends.Waiting
		s.DiscardedSends = leader.Status.Sends.Discarded
	}
	s.Epoch = leaderEpoch(s.Nodes, s.Leader)
	return s
}

// leaderSends returns the sends of the leader, or the zero value if no leader responds.
func leaderSends(cluster cli.Cluster) adminapi.Sends {
	leader, _ := cluster.Leader()
	return leader.Status.Sends
}

// leaderEpoch returns the highest epoch that the leader or one of its followers reports, or 0 if leader is empty.
func leaderEpoch(nodes []nodeStatus, leader string) (epoch uint64) {
	if leader == "" {
		return 0
	}
	for _, n := range nodes {
		if n.Status == nil {
			continue
		}
		if n.Node == leader || n.Status.Leader == leader {
			epoch = max(epoch, n.Status.Epoch)
		}
	}
	return epoch
}

// observeCluster returns the input for [health.Find], without the reports of the nodes.
func observeCluster(cluster cli.Cluster) health.Cluster {
	observed := health.Cluster{
		Now:                  time.Now(),
		ZooKeeperUnreachable: cluster.ZooKeeperErr != nil,
		ExpiredCA:            cluster.ExpiredCA,
	}
	if failure, ok := errors.AsType[*cli.ZooKeeperError](cluster.ZooKeeperErr); ok {
		observed.ZooKeeperError = failure.Cause
	}
	if !cluster.WithoutZooKeeper {
		observed.Outage = cluster.Diagnose()
		record := cluster.Snapshot.Cluster
		_, hasLeader := cluster.Leader()
		switch {
		case record != nil:
			observed.Members = slices.Sorted(maps.Keys(record.Members))
			observed.Epoch = record.Epoch
		case hasLeader: // ZooKeeper has lost its data, but the leader knows its followers
			observed.Members = cluster.NodeIDs()
		}
	}
	return observed
}

// listNodes returns a row and a report for each node and for each member that is down, sorted by ID.
func listNodes(cluster cli.Cluster, members []string) (rows []nodeStatus, reports []adminapi.NodeReport) {
	rows = []nodeStatus{}
	for i, n := range cluster.Nodes {
		m := n.Member.Data
		superseded := slices.ContainsFunc(cluster.Nodes[i+1:], func(later cli.Node) bool {
			return later.Member.Data.Node == m.Node && later.Member.Data.Admin == m.Admin
		})
		if superseded {
			continue // a killed process's znode remains until its session expires
		}
		row, report := summarizeNode(n)
		rows = append(rows, row)
		reports = append(reports, report)
	}

	// Add the members that are down or partitioned.
	failures := cluster.RequestFailures()
	for _, id := range slices.Concat(members, disconnectedMembers(cluster)) {
		if !slices.ContainsFunc(rows, func(row nodeStatus) bool { return row.Node == id }) {
			rows = append(rows, nodeStatus{Node: id, Error: cli.MemberDown, Unreachable: adminapi.NodeNoSession})
			reports = append(reports, adminapi.NodeReport{Node: id, Unreachable: adminapi.NodeNoSession, RequestFailure: failures[id]})
		}
	}
	slices.SortStableFunc(rows, func(a, b nodeStatus) int { return strings.Compare(a.Node, b.Node) })
	slices.SortStableFunc(reports, func(a, b adminapi.NodeReport) int { return strings.Compare(a.Node, b.Node) })
	return rows, reports
}

// summarizeNode returns the row that the status shows for a node, and the report that [health.Find] reads.
func summarizeNode(n cli.Node) (nodeStatus, adminapi.NodeReport) {
	m := n.Member.Data
	row := nodeStatus{Node: m.Node, Eid: n.Member.Eid}
	report := adminapi.NodeReport{
		Node:            m.Node,
		UnhealthyReason: m.UnhealthyReason,
		DiskFault:       adminapi.DiskFault(m.DiskFault),
		ClockOffset:     n.ClockOffset,
		Latency:         n.Latency,
	}
	if startup := n.Startup(); startup != nil { // a member znode is that of an earlier process
		report = adminapi.NodeReport{Node: m.Node, Startup: startup}
		row.Startup = startup
	}
	if n.Err != nil {
		report.Unreachable = adminapi.AbsenceOf(n.Err)
		report.Error = n.Err.Error()
		report.Expired = adminapi.ExpiredCertificateOf(n.Err)
		row.Unreachable = report.Unreachable
		row.Error = report.Error
	} else {
		row.Status = &n.Status
		report.Status = &n.Status
	}
	return row, report
}

// disconnectedMembers returns the IDs of the members that the leader reports as disconnected. It
// returns nil if ZooKeeper was used, or if an unreachable endpoint could be one of them.
func disconnectedMembers(cluster cli.Cluster) (ids []string) {
	// An endpoint that has not responded has its address as its ID.
	lacksID := func(n cli.Node) bool { return n.Member.Data.Node == n.Member.Data.Admin }
	if !cluster.WithoutZooKeeper || slices.ContainsFunc(cluster.Nodes, lacksID) {
		return nil
	}
	for id, reason := range availabilityOf(cluster).Unavailable {
		if reason == adminapi.ReasonDisconnected {
			ids = append(ids, id)
		}
	}
	return ids
}

// print writes the text form of the status: the health, the table of nodes, the problems and the notes.
func (s clusterStatus) print(w io.Writer) error {
	width, _ := cli.TerminalSize(w)
	return s.printWithin(w, width)
}

// printWithin implements print for a width in terminal cells; 0 means no limit. It wraps the text between
// words, and drops the columns that do not fit.
func (s clusterStatus) printWithin(w io.Writer, width int) error {
	writeWrapped(w, width, "", s.headline())
	fmt.Fprintln(w)
	t := cli.NewFittedTable(w, width, "ADMIN", "APPEND", "STOMP", "EPOCH")
	fmt.Fprintln(t, "NODE\tROLE\tSTATE\tEPOCH\tAPPEND\tCOMMIT\tLAG\tSTOMP\tADMIN")
	for _, n := range s.Nodes {
		s.printNodeRow(t, n)
	}
	err := errors.Join(t.Flush(), s.printZooKeeper(w, width), printProblems(w, width, s.Problems))
	if err != nil {
		return err
	}

	notes := append(s.plaintextNotes(), s.anonymousNote(), s.membershipNote(), s.versionNote())
	notes = append(notes, s.storeNote(), s.waitingSendsNote(), s.Advice)
	notes = append(notes, s.configFileNotes()...)
	for _, note := range notes {
		if note == "" {
			continue
		}
		if err := printParagraph(w, width, note); err != nil {
			return err
		}
	}
	return nil
}

// storeNote returns the usage of the leader's store, with the effective limit and its source.
func (s clusterStatus) storeNote() string {
	for _, n := range s.Nodes {
		if n.Node == s.Leader && n.Status != nil && n.Status.StoreUse() != "" {
			return "Store: " + escape.Text(n.Status.StoreUse())
		}
	}
	return ""
}

// printParagraph writes an empty line, and then the text wrapped at the width.
func printParagraph(w io.Writer, width int, text string) error {
	var out strings.Builder
	writeWrapped(&out, width, "", text)
	_, err := io.WriteString(w, "\n"+out.String())
	return err
}

// printNodeRow writes the table row of a node. For an unreachable node, it writes only the first three columns.
func (s clusterStatus) printNodeRow(w io.Writer, n nodeStatus) {
	if n.Startup != nil {
		fmt.Fprintf(w, "%s\t%s\t%s\n", n.Node, adminapi.RoleStarting, n.Startup.Activity())
		return
	}
	if n.Status == nil {
		role := "?"
		if n.Node == s.Leader {
			role = adminapi.RoleLeader
		}
		state := n.Unreachable
		switch state {
		case adminapi.NodePortClosed:
			state = adminapi.NodeUnreachable
		case adminapi.NodeSlow: // the host may also be down or partitioned
			state = "timed out"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\n", n.Node, role, state)
		return
	}
	st := n.Status
	state, lag := s.describeReplication(st)
	fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%d\t%d\t%s\t%s\t%s\n", st.Node, st.Role, state, st.Epoch,
		st.Positions.Append, st.Positions.Commit, lag, st.Addresses[listener.STOMP], st.Addresses[listener.Admin])
}

// headline returns the health, followed by its reason or by the number of problems.
func (s clusterStatus) headline() string {
	headline := s.Health
	switch {
	case headline == "no leader" && s.silentQuorum:
		headline = "no quorum reachable"
	case headline == "no leader" && s.Leader != "": // the leader exists, but cannot serve clients
		headline = "unavailable"
	}
	if s.Reason != "" {
		return headline + ": " + s.Reason
	}
	problemCount := health.Total(s.Problems)
	if problemCount > 0 {
		return headline + ", but with " + textfmt.Count(problemCount, "problem")
	}
	return headline
}

// printZooKeeper prints the number of ZooKeeper servers, if there are several.
func (s clusterStatus) printZooKeeper(w io.Writer, width int) error {
	if s.ZooKeeper.Servers < 2 {
		return nil
	}
	line := "ZooKeeper: " + s.ZooKeeper.String()
	if len(s.ZooKeeper.Down) > 0 {
		line += "; not serving: " + escape.Text(strings.Join(s.ZooKeeper.Down, ", "))
	}
	return printParagraph(w, width, line)
}

// describeReplication returns the state and the lag of a node, with the estimated time until it is in
// sync. Only the leader measures the lag, so the lag is "-" without the leader's status.
func (s clusterStatus) describeReplication(status *adminapi.Status) (state, lag string) {
	state = status.State
	lag = "-"
	for _, n := range s.Nodes {
		if n.Node != s.Leader || n.Status == nil {
			continue
		}
		follower := n.Status.FollowerByID(status.Node)
		if follower == nil || follower.LagBytes == nil {
			continue
		}
		lag = fmt.Sprintf("%d B", *follower.LagBytes)
		if catchUp := follower.CatchUp; catchUp != nil {
			state = follower.DisplayState()
			if catchUp.ETASecs > 0 {
				etaRoundedUp := time.Duration(catchUp.ETASecs+1) * time.Second
				lag += fmt.Sprintf(" (~%s left)", etaRoundedUp)
			}
		}
	}
	return state, lag
}

// membershipNote describes a pending membership change. It returns "" if there is none.
func (s clusterStatus) membershipNote() string {
	c := s.Cluster
	if c == nil || len(c.Target) == 0 {
		return ""
	}
	text := "membership change in progress: the new members are " + strings.Join(c.Target, ", ")
	for _, id := range c.Target {
		if !slices.ContainsFunc(s.Nodes, func(n nodeStatus) bool { return n.Node == id }) {
			text += "; waiting for " + id + " to start"
		}
	}
	return text
}

// versionNote lists the nodes by version, for example during a rolling upgrade. It returns "" if
// all nodes run the same version. Incompatible nodes take precedence.
func (s clusterStatus) versionNote() string {
	if s.Incompatible > 0 {
		return fmt.Sprintf(
			"nodes that cannot join, because they run an incompatible version of Baton: %d; "+
				"run the cluster's version on them; if it refuses a data directory, keep that directory and use a new one",
			s.Incompatible)
	}
	nodesByVersion := map[string][]string{}
	for _, n := range s.Nodes {
		if n.Status != nil {
			nodesByVersion[n.Status.Version] = append(nodesByVersion[n.Status.Version], n.Node)
		}
	}
	if len(nodesByVersion) < 2 {
		return ""
	}
	var list []string
	for _, version := range slices.Sorted(maps.Keys(nodesByVersion)) {
		list = append(list, version+" on "+strings.Join(nodesByVersion[version], " and "))
	}
	return "the nodes run different versions: " + strings.Join(list, ", ")
}

// waitingSendsNote counts the sends that wait for space. It returns "" if there are none.
func (s clusterStatus) waitingSendsNote() string {
	if s.WaitingSends == nil || *s.WaitingSends == 0 {
		return ""
	}
	return fmt.Sprintf("waiting sends: %d; they wait for space, and a leader change would discard them", *s.WaitingSends)
}

// configFileNotes lists the changes in the nodes' configuration files that are not in effect. They are not
// problems, because a rolling restart begins with such a change. Nodes with the same changes share a note.
func (s clusterStatus) configFileNotes() (notes []string) {
	nodesByNote := map[string][]string{}
	add := func(node, text string, keys []string) {
		if len(keys) > 0 {
			note := text + ": " + strings.Join(keys, ", ")
			nodesByNote[note] = append(nodesByNote[note], node)
		}
	}
	for _, n := range s.Nodes {
		if n.Status != nil && n.Status.ConfigFile != nil {
			add(n.Node, "need a restart", n.Status.ConfigFile.NeedsRestart)
			add(n.Node, "are overridden by a flag or an environment variable", n.Status.ConfigFile.Overridden)
		}
	}
	for _, note := range slices.Sorted(maps.Keys(nodesByNote)) {
		notes = append(notes, "changes in the configuration file of "+strings.Join(nodesByNote[note], ", ")+" "+note)
	}
	return notes
}

// findAnonymousAccess returns the anonymous user of the leader. If the leader has none, it returns
// that of another node, because a failover would enable it.
func (s clusterStatus) findAnonymousAccess() *adminapi.AnonymousAccess {
	var found *adminapi.AnonymousAccess
	for _, n := range s.Nodes {
		if n.Status == nil || n.Status.Users == nil {
			continue
		}
		anonymous := n.Status.Users.Anonymous
		if anonymous == nil {
			continue
		}
		if found == nil || n.Node == s.Leader {
			found = anonymous
		}
	}
	return found
}

func (s clusterStatus) anonymousNote() string {
	if s.Anonymous == nil {
		return ""
	}
	return s.Anonymous.String()
}

// plaintextNotes returns a warning for each node that has TLS but also accepts connections without it.
// The other responding nodes yield empty strings.
func (s clusterStatus) plaintextNotes() (notes []string) {
	for _, n := range s.Nodes {
		if n.Status != nil {
			notes = append(notes, n.Status.PlaintextWarning())
		}
	}
	return notes
}
