package clustercmd

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/node/znode"
	"baton/repl/election"
)

// parseLostNodes validates the value of --lost, and returns the sorted IDs without duplicates.
func parseLostNodes(ids []string) ([]string, error) {
	for _, id := range ids {
		if err := znode.CheckID(id); err != nil {
			return nil, cli.UsageError("--lost: %w", err)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(ids))), nil
}

// checkStartingMembers returns an error if a node is opening its store. Its log may be the newest, and a recovery would
// discard it. The function ignores a node that is known not to be a member.
func checkStartingMembers(cluster cli.Cluster, lost []string) error {
	members := znode.ViewOf(cluster.Snapshot).Cluster.Membership().AllNodes()
	for _, startup := range cluster.Startups() {
		_, isMember := members[startup.Node]
		switch {
		case slices.Contains(lost, startup.Node):
			return refuseStarting(startup)
		case isMember || len(members) == 0:
			return refuseRecovery("%s, and its log may have the newest messages; wait until it has started, and see baton status", startup)
		}
	}
	return nil
}

func refuseStarting(startup *adminapi.Startup) error {
	return refuseRecovery("%s is not lost: it is starting, and is %s; wait until it has started, and see baton status",
		startup.Node, startup.Activity())
}

// refuseRecovery returns an error with the code [adminapi.CodeRefused]. The arguments are those of [fmt.Sprintf].
func refuseRecovery(format string, args ...any) error {
	return adminapi.WithCode(adminapi.CodeRefused, fmt.Errorf(format+"; nothing was changed", args...))
}

// checkLostNodes returns an error if a lost node accepts a connection from this host, or replicates with a running node.
// The node that plans the recovery checks the ZooKeeper sessions. unchecked lists the lost nodes whose addresses are unknown.
func checkLostNodes(ctx context.Context, target cli.Target, cluster cli.Cluster, lost []string) (unchecked []string, err error) {
	refuse := func(id, evidence string) error {
		return refuseRecovery("%s is not lost: %s; remove it from --lost, or stop it permanently", id, evidence)
	}
	unchecked = slices.Clone(lost)
	queried := cluster.QueryLastAddresses(ctx, target, lost)
	for _, n := range queried {
		m := n.Member.Data
		switch {
		case n.Err == nil:
			return nil, refuse(m.Node, "it responds at "+m.Admin)
		case n.Startup() != nil:
			return nil, refuseStarting(n.Startup())
		case adminapi.AbsenceOf(n.Err).IsRejection():
			return nil, refuse(m.Node, fmt.Sprintf("it responds at %s (%v)", m.Admin, n.Err))
		}
		unchecked = slices.DeleteFunc(unchecked, func(id string) bool { return id == m.Node })
	}
	for _, n := range cluster.Nodes {
		for _, id := range lost {
			if replicatesWith(n.Status, id) {
				return nil, refuse(id, "it has a replication connection with "+n.Status.Node)
			}
		}
	}
	if len(unchecked) > 0 { // an endpoint that has not responded may belong to such a node
		queried = append(queried, cluster.UnidentifiedEndpoints()...)
	}
	return unchecked, checkSilentAddresses(ctx, queried)
}

// checkSilentAddresses returns an error if the request to a node has timed out, but its address accepts connections.
func checkSilentAddresses(ctx context.Context, nodes []cli.Node) error {
	accepts := make([]bool, len(nodes))
	var dials sync.WaitGroup
	for i, n := range nodes {
		if n.Err != nil && adminapi.AbsenceOf(n.Err) == adminapi.NodeSlow {
			dials.Go(func() { accepts[i] = adminapi.AcceptsConnections(ctx, nil, n.Member.Data.Admin) })
		}
	}
	dials.Wait()
	i := slices.Index(accepts, true)
	if i < 0 {
		return ctx.Err() // an interrupted attempt shows nothing
	}
	m := nodes[i].Member.Data
	return refuseRecovery("%s may be running: %s accepts connections, but does not respond; "+
		"the node may be opening its store, or be frozen; check its host, and wait for the node or stop it permanently; "+
		"if a proxy or a port forward accepts the connections for a lost host, stop that proxy or remove the address from it, "+
		"and repeat the command", m.Node, m.Admin)
}

// replicatesWith reports whether the given node is connected to the node of s, as its leader or as its follower.
func replicatesWith(s adminapi.Status, id string) bool {
	follower := s.FollowerByID(id)
	isFollower := follower != nil && follower.Connected
	isLeader := s.Link != nil && s.Link.Connected && s.Link.Leader == id
	return isFollower || isLeader
}

func warnOfUnknownAddresses(cmd *cobra.Command, ids []string) {
	for _, id := range ids {
		fmt.Fprintf(cmd.ErrOrStderr(), "Warning: the address of %s is unknown, so the command cannot check whether it responds.\n", id)
	}
}

// removalWarning returns the part of the question that concerns the lost nodes, or "" if there are none.
func removalWarning(r adminapi.Recovery) string {
	if len(r.Lost) == 0 {
		return ""
	}
	return fmt.Sprintf("\nIt removes %s, and leaves the members: %s.\n"+
		"The command cannot tell a lost host from a network partition. "+
		"Make sure that the lost hosts never start again with their old disks. Together, they would serve clients as a second cluster.",
		strings.Join(r.Lost, ", "), strings.Join(r.Members, ", "))
}

// adviceAfterRemoval returns the next steps after the removal of lost nodes, or "" if there are none.
func adviceAfterRemoval(r adminapi.Recovery) string {
	if len(r.Lost) == 0 {
		return ""
	}
	return fmt.Sprintf("The members are: %s. The lost hosts must never start again with their old disks.\n"+
		"Create a backup, and add nodes: baton help disaster-recovery/return-to-three-hosts\n", strings.Join(r.Members, ", "))
}

// findAppliedRemoval reports whether the lost nodes are already removed, and the remaining members need no further
// recovery. If so, it describes the current cluster.
func findAppliedRemoval(cluster cli.Cluster, lost []string) (r adminapi.Recovery, applied bool) {
	v := znode.ViewOf(cluster.Snapshot)
	if !v.Cluster.HasRemoved(lost) || election.Diagnose(v).Cause != "" {
		return r, false
	}
	return adminapi.Recovery{
		Logs:    []adminapi.RecoveryLog{},
		Version: v.Version,
		Epoch:   uint64(v.Cluster.Epoch),
		Lost:    lost,
		Members: slices.Sorted(maps.Keys(v.Cluster.Members)),
	}, true
}

// finishRecovery completes a command that was repeated after its recovery had started. It only waits for the leader.
func finishRecovery(cmd *cobra.Command, target cli.Target, r adminapi.Recovery) error {
	text := fmt.Sprintf("There is nothing left to do: the cluster has already removed %s.", strings.Join(r.Lost, ", "))
	if cli.DryRun(cmd) {
		_, err := cli.Confirm(cmd, func() (cli.Effect, error) { return cli.Effect{Text: text, Details: r}, nil })
		return err
	}
	leader, err := awaitRecoveredLeader(cmd.Context(), target, r.Epoch)
	if err != nil {
		return err
	}
	r.Leader = leader.Node
	r.Epoch = leader.Epoch
	return cli.Printf(cmd, r, "%s\n%s is the leader in epoch %d.\n%s", text, r.Leader, r.Epoch, adviceAfterRemoval(r))
}
