package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/node/pkg/escape"
	"baton/node/pkg/sleep"
	"baton/node/znode"
	"baton/repl/election"
	"baton/repl/quorum"
	"baton/zkclient/group"
)

// pollInterval is the time between two requests of a command that waits for the cluster.
const pollInterval = 200 * time.Millisecond

// propagationDelay is how long a node's copy of the election state may lag behind a change.
const propagationDelay = time.Second

const joinHelp = `Start each new node with an empty data directory, before or after this command.
It becomes a member after it has copied the log.`

const changeHelp = `The change uses joint consensus: it needs a quorum of the old members and a
quorum of the new members. Clients stay connected. The command returns when the
change is complete. The cluster continues the change if the command is
interrupted or the leader fails. To cancel a change that is waiting for new nodes,
run the reverse change, such as baton member remove after baton member add. If the
change is already complete, the command says so and succeeds.`

const removeHelp = `Without --force, the command fails if the remaining members would have no quorum.
With --force, the change waits until they have one. The command warns if it removes
a healthy member while another member is down.

A removed node still has the ZooKeeper password. Replace the password afterwards
with baton cluster rotate-zk-password.`

// MemberCommands returns the subcommands of "member".
func MemberCommands() []*cobra.Command {
	var with string
	replace := newMembershipCommand(&cobra.Command{
		Use:   "replace NODE",
		Short: "Replace a member with a new node",
		Long: "Replace a member with a node that has another ID. The member can be the leader or unreachable.\n\n" +
			joinHelp + "\n\n" + changeHelp + "\n\n" + removeHelp,
		Example: "  baton member replace n3 --with n4",
	}, func(args []string) (join, leave []string) { return []string{with}, args })
	replace.Flags().StringVar(&with, "with", "", "`ID` of the new node (required)")

	add := newMembershipCommand(&cobra.Command{
		Use:     "add NODE...",
		Short:   "Add nodes to the cluster",
		Long:    "Add nodes to the cluster.\n\n" + joinHelp + "\n\n" + changeHelp,
		Example: "  baton member add n4 n5",
	}, func(args []string) (join, leave []string) { return args, nil })
	add.Flags().Lookup("yes").Hidden = true // this command never prompts for confirmation

	remove := newMembershipCommand(&cobra.Command{
		Use:   "remove NODE...",
		Short: "Remove members from the cluster",
		Long: "Remove members from the cluster. You can remove any member, including the leader or an unreachable node. " +
			"The cluster revokes the certificates of the removed nodes. Stop the removed nodes afterwards.\n\n" +
			changeHelp + "\n\n" + removeHelp,
		Example: "  baton member remove n4 n5\n  baton member remove n4 n5 --dry-run",
	}, func(args []string) (join, leave []string) { return nil, args })
	return []*cobra.Command{memberListCommand(), add, remove, replace}
}

// newMembershipCommand adds the implementation and flags to a command that changes the membership.
// The callback derives the joining and leaving nodes from the arguments.
func newMembershipCommand(c *cobra.Command, parse func(args []string) (join, leave []string)) *cobra.Command {
	change := memberChange{OperatorFlags: cli.OperatorFlags{Timeout: cli.NoTimeout}}
	c.RunE = func(cmd *cobra.Command, args []string) error {
		change.join, change.leave = parse(args)
		withFlagMissing := slices.Contains(change.join, "") // "member replace" passes the value of --with
		if withFlagMissing {
			return cli.UsageError("--with is missing: specify the new node, as in: %s", strings.TrimSpace(c.Example))
		}
		for _, id := range slices.Concat(change.join, change.leave) {
			if err := znode.CheckID(id); err != nil {
				return cli.UsageError("%w", err)
			}
		}

		cluster, err := change.Discover(cmd.Context())
		if err != nil {
			return err
		}
		if err := change.plan(cluster); err != nil {
			return err
		}
		proceed, err := change.confirm(cmd, cluster)
		if !proceed {
			return err
		}
		change.advice = rotationAdvice(cluster, change.leave)
		return change.run(cmd)
	}
	cli.AddConfirmFlags(c)
	if c.Name() != "add" { // adding a node cannot cost the quorum
		change.force.addFlag(c)
	}
	change.AddFlags(c)
	return c
}

// plan sets ch.record, ch.completed and ch.warning. It fails without a leader that reaches ZooKeeper, or if a
// leaving node is unknown.
func (ch *memberChange) plan(cluster cli.Cluster) error {
	if _, err := ch.LeaderOf(cluster); err != nil {
		return err
	}
	leader, _ := cluster.Leader()
	if cluster.WithoutZooKeeper && !leader.Status.ZooKeeper.Connected {
		err := fmt.Errorf("cannot change the membership, because the leader %s cannot reach ZooKeeper: restore ZooKeeper first",
			leader.Status.Node)
		return cli.Exit(cli.ExitUnreachable, err)
	}
	if cluster.Snapshot.Cluster == nil {
		return cli.Exit(cli.ExitUnreachable, errors.New("cannot read the membership: see baton status"))
	}

	ch.record = znode.ViewOf(cluster.Snapshot).Cluster
	_, err := ch.record.MembersAfter(ch.join, ch.leave)
	if errors.Is(err, election.ErrNotMember) { // describe or the leader reports any other error
		return adminapi.WithCode(adminapi.CodeNoNode, err)
	}
	ch.completed = ch.record.HasCompleted(ch.join, ch.leave)
	ch.warning = availabilityOf(cluster).ChangeWarning(ch.leave)
	return nil
}

// confirm reports whether the change may proceed. It asks for confirmation only if nodes leave. With
// --dry-run, it prints the effect and returns false.
func (ch *memberChange) confirm(cmd *cobra.Command, cluster cli.Cluster) (bool, error) {
	removesNothing := len(ch.leave) == 0 || ch.completed
	if removesNothing && !cli.DryRun(cmd) {
		return true, nil
	}
	risk := availabilityOf(cluster).CheckChange(ch.join, ch.leave)
	described := false
	proceed, err := ch.force.confirm(cmd, risk, func() (cli.Effect, error) {
		described = true
		return ch.describe(cluster)
	})
	if proceed && !described && ch.warning != "" {
		fmt.Fprintln(cmd.ErrOrStderr(), "Warning:", escape.Lines(ch.warning))
	}
	return proceed, err
}

// memberChange is one request to change the membership.
type memberChange struct {
	cli.OperatorFlags
	force       forceFlag
	join, leave []string
	target      []string         // the new membership; nil until the leader has accepted the request
	accepted    time.Time        // when the leader accepted the request
	outage      string           // the missing members, if the last step has waited for a quorum
	advice      string           // printed after the change is complete
	record      election.Cluster // state of the cluster before the request
	completed   bool             // the members were already as requested
	warning     string           // see adminapi.Availability.ChangeWarning
}

// describe returns the effect of the change for the confirmation. It fails if the leader would refuse the
// change as invalid.
func (ch *memberChange) describe(cluster cli.Cluster) (cli.Effect, error) {
	after, err := ch.record.MembersAfter(ch.join, ch.leave)
	if err != nil {
		return cli.Effect{}, adminapi.WithCode(adminapi.CodeRefused, err)
	}
	before := slices.Sorted(maps.Keys(ch.record.Members))
	effect := cli.Effectf("This changes the members from %s to %s. A quorum will be %d of %d.",
		strings.Join(before, ", "), strings.Join(after, ", "), quorum.Size(len(after)), len(after))
	if ch.completed {
		effect = cli.Effectf("There is nothing left to do: the members are %s.", strings.Join(after, ", "))
	}
	details := map[string]any{"members": after, "changed": !ch.completed}
	if ch.warning != "" {
		effect.Text += " Warning: " + ch.warning
		details["warning"] = ch.warning
	}
	effect.Details = details
	leader, hasLeader := cluster.Leader()
	if hasLeader && slices.Contains(ch.leave, leader.Status.Node) {
		effect = withDiscardNotice(effect, leader.Status.Sends)
	}
	return effect, nil
}

// run requests the change and waits until it is complete. It reports progress on standard error.
func (ch *memberChange) run(cmd *cobra.Command) error {
	ctx := cmd.Context()
	lastReported := "for the leader"
	reportedOutage := false
	for {
		ch.outage = ""
		waiting, err := ch.step(ctx)
		complete := err == nil && waiting == ""
		if complete {
			return ch.printResult(cmd)
		}
		if ctx.Err() == nil { // after an interruption, the error below names the last reported wait
			if err != nil {
				return err
			}
			if waiting != lastReported {
				lastReported = waiting
				reportedOutage = ch.outage != ""
				fmt.Fprintln(cmd.ErrOrStderr(), "waiting", waiting)
			}
		}
		if !sleep.For(ctx, pollInterval) {
			err := fmt.Errorf("interrupted while waiting %s; if the cluster has accepted the change, it will still complete it",
				lastReported)
			if reportedOutage {
				err = cli.DiagnosedError{Err: err}
			}
			return cli.Exit(cli.ExitInterrupted, err)
		}
	}
}

// printResult prints the membership after the change.
func (ch *memberChange) printResult(cmd *cobra.Command) error {
	size := len(ch.target)
	result := map[string]any{
		"members":            ch.target,
		"quorum":             quorum.Size(size),
		"rotate_zk_password": ch.advice != "",
		"changed":            !ch.completed,
	}
	if ch.warning != "" {
		result["warning"] = ch.warning
	}
	outcome := "membership changed"
	if ch.completed {
		outcome = "nothing left to do"
	}
	return cli.Printf(cmd, result, "%s: the members are %s; a quorum is %d of %d\n%s",
		outcome, strings.Join(ch.target, ", "), quorum.Size(size), size, ch.advice)
}

// step requests the change, or checks its progress. It returns what the change is waiting for, or
// "" if it is complete.
func (ch *memberChange) step(ctx context.Context) (waiting string, err error) {
	requestAccepted := ch.target != nil
	if !requestAccepted {
		ch.target, err = ch.request(ctx)
		if errors.Is(err, adminapi.ErrRetryLater) {
			return ch.recordOutage(ctx, "for a leader that has a quorum and no other membership change in progress"), nil
		}
		if err != nil {
			return "", err
		}
		ch.accepted = time.Now()
	}
	if ch.completed { // another change may be pending, and the command must not wait for it
		return "", nil
	}
	return ch.readProgress(ctx)
}

// readProgress reads the election state, and returns what the accepted change is waiting for. It returns
// "" if the change is complete, and an error if it was canceled.
func (ch *memberChange) readProgress(ctx context.Context) (waiting string, err error) {
	snap, err := cli.ReadTree(ctx, ch.Target)
	if err != nil || !snap.Connected || snap.Cluster == nil {
		return "for ZooKeeper, or for a node that is connected to it", nil
	}
	waiting, err = changeProgress(snap, ch.target)
	if err != nil && time.Since(ch.accepted) < propagationDelay {
		// The election state may not show the change yet, which looks like a canceled change.
		return "for the leader", nil
	}
	if err != nil {
		return "", err
	}
	if waiting == "" {
		return "", nil
	}
	if waiting == waitingForQuorums {
		waiting = ch.recordOutage(ctx, waiting)
	}
	return waiting + describeProblems(snap, ch.join) + ch.describeRejections(ctx), nil
}

// describeRejections returns a suffix for a progress message. It lists the joining nodes with which
// authentication fails, for example because their certificates are from a retired CA.
func (ch *memberChange) describeRejections(ctx context.Context) (suffix string) {
	if len(ch.join) == 0 {
		return ""
	}
	cluster, err := ch.Discover(ctx)
	if err != nil {
		return ""
	}
	for _, id := range ch.join {
		n, _ := cluster.Node(id)
		if n.Err != nil && adminapi.AbsenceOf(n.Err).IsRejection() {
			suffix += fmt.Sprintf("; %s is running, but authentication fails (%v): "+
				"give it the files from the newest copy of the cluster directory", id, n.Err)
		}
	}
	return suffix
}

// describeProblems returns a suffix for a progress message. It lists the problems that the joining
// nodes have published, such as a revoked certificate or a full disk.
func describeProblems(snap group.Snapshot, joining []string) (suffix string) {
	for _, m := range snap.Members {
		if data := m.Data; data.UnhealthyReason != "" && slices.Contains(joining, data.Node) {
			suffix += fmt.Sprintf("; %s reports: %s", data.Node, data.UnhealthyReason)
		}
	}
	return suffix
}

const waitingForQuorums = "for quorums of both the old and the new members"

// recordOutage queries the cluster, sets ch.outage, and appends it to a progress message.
func (ch *memberChange) recordOutage(ctx context.Context, waiting string) string {
	ch.outage = ch.DescribeOutage(ctx)
	if ch.outage == "" {
		return waiting
	}
	return waiting + "; " + ch.outage
}

// request sends the change to the leader, and returns the new membership.
func (ch *memberChange) request(ctx context.Context) ([]string, error) {
	admin, err := ch.Leader(ctx)
	if err != nil {
		return nil, err
	}
	admin.Force = ch.force.set
	target, err := admin.ChangeMembers(ctx, ch.join, ch.leave)
	if _, disconnected := errors.AsType[*url.Error](err); disconnected {
		err = fmt.Errorf("%w: the leader may have started the change; see baton member list", err)
	}
	return target, err
}

// changeProgress returns what a membership change is waiting for. It returns "" if the change is
// complete and a leader is active, and an error if the change was canceled.
func changeProgress(snap group.Snapshot, wanted []string) (waiting string, err error) {
	record := snap.Cluster
	running := map[string]group.MemberData{}
	for _, m := range snap.Members {
		running[m.Data.Node] = m.Data
	}
	members := slices.Sorted(maps.Keys(record.Members))
	applied := slices.Equal(members, wanted)
	inJointConsensus := record.Outgoing != nil
	if applied && !inJointConsensus {
		leaderActive := running[record.Leader].Address != ""
		if !leaderActive {
			return "for a leader", nil
		}
		return "", nil
	}
	pending := slices.Equal(record.Target, wanted)
	if !applied && !pending {
		return "", fmt.Errorf("the change was canceled, or ZooKeeper lost it: the members are %s; run the command again to retry",
			strings.Join(members, ", "))
	}

	return cmp.Or(describeJoining(wanted, members, running), waitingForQuorums), nil
}

// describeJoining says what each wanted node that is not yet a member must still do. It returns "" if
// all wanted nodes are members.
func describeJoining(wanted, members []string, running map[string]group.MemberData) string {
	var waits []string
	for _, id := range wanted {
		if slices.Contains(members, id) {
			continue
		}
		m, isRunning := running[id]
		switch {
		case !isRunning:
			waits = append(waits, "for "+id+" to start and connect to ZooKeeper "+
				"(if it is running, see its log: ZooKeeper may reject its certificate or its password)")
		case m.State == adminapi.RoleRefused:
			waits = append(waits, "for "+id+" to join (see baton status if it does not join)")
		default:
			waits = append(waits, "for "+id+" to catch up")
		}
	}
	return strings.Join(waits, ", ")
}

// member is one row of baton member list.
type member struct {
	Node         string `json:"node"`
	Membership   string `json:"membership"` // "voter", "joining" or "leaving"
	Reachable    bool   `json:"reachable"`
	Role         string `json:"role,omitempty"`
	State        string `json:"state,omitempty"`
	Version      string `json:"version,omitempty"`
	StompAddress string `json:"stomp,omitempty"`
	AdminAddress string `json:"admin,omitempty"`
}

func memberListCommand() *cobra.Command {
	operator := cli.OperatorFlags{Target: cli.Target{FindPeers: true}}
	c := &cobra.Command{
		Use:   "list",
		Short: "List the members of the cluster",
		Long: `List the members of the cluster, including those that are unreachable. During a
membership change, a node is shown as joining or leaving.`,
		Example: "  baton member list",
		RunE: func(cmd *cobra.Command, _ []string) error {
			cluster, err := operator.Discover(cmd.Context())
			if err != nil {
				return err
			}
			if cluster.Snapshot.Cluster == nil {
				return cli.Exit(cli.ExitUnreachable, fmt.Errorf("cannot read the membership: %s",
					cmp.Or(cluster.Outage(), "the cluster has no record in ZooKeeper")))
			}
			return cli.PrintTable(cmd, listMembers(cluster), "NODE\tMEMBERSHIP\tROLE\tSTATE\tSTOMP\tADMIN\tVERSION", memberRow)
		},
	}
	cli.AddWatchFlag(c)
	operator.AddFlags(c)
	return c
}

// listMembers returns the current, joining and leaving members, sorted by ID. The cluster record
// must not be nil.
func listMembers(cluster cli.Cluster) (list []member) {
	record := cluster.Snapshot.Cluster
	current := slices.Collect(maps.Keys(record.Members))
	before := current
	after := current
	if record.Outgoing != nil { // in joint consensus, record.Members is already the new membership
		before = slices.Collect(maps.Keys(record.Outgoing.Members))
	}
	if len(record.Target) > 0 {
		after = record.Target
	}

	leader, _ := cluster.Leader()
	for _, id := range cluster.NodeIDs() {
		m := member{Node: id, Membership: "voter"}
		inOld := slices.Contains(before, id)
		inNew := slices.Contains(after, id)
		switch {
		case !inOld && !inNew:
			continue
		case !inOld:
			m.Membership = "joining"
		case !inNew:
			m.Membership = "leaving"
		}

		m.setStatus(cluster, leader)
		list = append(list, m)
	}
	return list
}

// setStatus sets the member's addresses, reachability, role, state and version from the queried nodes.
func (m *member) setStatus(cluster cli.Cluster, leader cli.Node) {
	n, listed := cluster.Node(m.Node)
	published, _ := cluster.WithAllMembers().Node(m.Node)
	m.StompAddress = published.Member.Data.Clients
	m.AdminAddress = published.Member.Data.Admin
	if listed && n.Err == nil {
		m.Reachable = true
		m.Role = n.Status.Role
		m.State = n.Status.State
		m.Version = n.Status.Version
		if f := leader.Status.FollowerByID(m.Node); f != nil && f.CatchUp != nil {
			m.State = f.DisplayState()
		}
	}
	if startup := n.Startup(); startup != nil {
		m.Reachable = true
		m.Role = adminapi.RoleStarting
		m.State = startup.Activity()
	}
	if listed {
		return
	}

	// Use the leader's view of a node that is not in --endpoints.
	for _, f := range leader.Status.Followers {
		if f.Node == m.Node && f.Connected {
			m.Reachable = true
			m.Role = adminapi.RoleFollower
			m.State = f.DisplayState()
		}
	}
}

func memberRow(m member) string {
	if !m.Reachable {
		m.State = "unreachable"
	}
	cells := []string{m.Node, m.Membership, m.Role, m.State, m.StompAddress, m.AdminAddress, m.Version}
	for i := range cells {
		cells[i] = cmp.Or(cells[i], "-")
	}
	return strings.Join(cells, "\t")
}
