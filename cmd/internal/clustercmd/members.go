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
	"baton/node/admin/adminapi"
	"baton/zkclient/group"
)

const (
	aboutJoining = `
Start a new node as any other, before or after this, with an empty data directory. It copies everything first.`
	aboutChanges = `
The change is decided by a quorum of the old members and one of the new, and clients go on. This returns when it is done. If it is
interrupted, or a leader dies, the cluster goes on with it; while it waits, the opposite command calls it off.`
)

func GrowCommand() *cobra.Command {
	return changeCommand(&cobra.Command{
		Use:     "grow NODE...",
		Short:   "Add members to a cluster while it works",
		Long:    "Makes nodes members, so that the cluster has as many replicas more." + aboutJoining + aboutChanges,
		Example: "  baton grow n4 n5",
	}, func(args []string) (join, leave []string) { return args, nil })
}

func ShrinkCommand() *cobra.Command {
	return changeCommand(&cobra.Command{
		Use:     "shrink NODE...",
		Short:   "Take members out of a cluster while it works",
		Long:    "Takes members out, which may run, lead or be lost, so that the cluster has as many replicas fewer. Stop them afterwards." + aboutChanges,
		Example: "  baton shrink n4 n5",
	}, func(args []string) (join, leave []string) { return nil, args })
}

func ReplaceCommand() *cobra.Command {
	var with string
	c := changeCommand(&cobra.Command{
		Use:     "replace NODE",
		Short:   "Let a new node take the place of a member, while the cluster works",
		Long:    "Lets a node with another --id take the place of a member, which may run, lead or be lost." + aboutJoining + aboutChanges,
		Example: "  baton replace n3 --with n4",
	}, func(args []string) (join, leave []string) {
		if len(args) != 1 || with == "" {
			return nil, nil
		}
		return []string{with}, args
	})
	c.Flags().StringVar(&with, "with", "", "id of the new node")
	return c
}

// changeCommand completes a command whose arguments say who joins and who leaves.
func changeCommand(c *cobra.Command, who func(args []string) (join, leave []string)) *cobra.Command {
	var ch memberChange
	c.Args = func(_ *cobra.Command, args []string) error {
		if ch.join, ch.leave = who(args); len(ch.join)+len(ch.leave) == 0 {
			return cli.UsageError("name the nodes by their --id, as in: %s", strings.TrimSpace(c.Example))
		}
		return nil
	}
	c.RunE = func(cmd *cobra.Command, _ []string) error { return ch.run(cmd) }
	ch.AddFlags(c)
	return c
}

type memberChange struct {
	cli.OperatorFlags
	join, leave []string
}

// run asks for the change and waits until ZooKeeper shows it.
func (ch *memberChange) run(cmd *cobra.Command) error {
	ctx, tick := cmd.Context(), time.NewTicker(200*time.Millisecond)
	defer tick.Stop()
	var wanted []string
	for said := ""; ; {
		var waits string
		var err error
		if wanted == nil {
			if wanted, err = ch.ask(ctx); errors.Is(err, adminapi.ErrRetryLater) {
				waits, err = "for a leader that has its quorum and no other change under way", nil
			} else if err == nil {
				continue
			}
		} else if snap, lost := cli.ReadTree(ctx, ch.Target); lost != nil || snap.Cluster == nil {
			waits = "for ZooKeeper"
		} else {
			waits, err = progressOf(snap, wanted)
		}
		switch {
		case err != nil:
			return err
		case waits == "":
			fmt.Fprintf(cmd.OutOrStdout(), "the members are %s; a quorum is %d of %d\n", strings.Join(wanted, ", "), len(wanted)/2+1, len(wanted))
			return nil
		case waits != said:
			said = waits
			fmt.Fprintln(cmd.ErrOrStderr(), "waiting", waits)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("stopped waiting %s: what the cluster was asked for goes on", waits)
		}
	}
}

// ask returns who the members are to be.
func (ch *memberChange) ask(ctx context.Context) ([]string, error) {
	admin, err := ch.Leader(ctx)
	if err != nil {
		return nil, err
	}
	wanted, err := admin.ChangeMembers(ctx, ch.join, ch.leave)
	if _, broke := errors.AsType[*url.Error](err); broke {
		err = fmt.Errorf("%w: the leader may have begun it; to repeat the command does no harm", err)
	}
	return wanted, err
}

// progressOf says what a change waits for, "" if the wanted are the members and one of them leads.
func progressOf(snap group.Snapshot, wanted []string) (waits string, err error) {
	c, there := snap.Cluster, map[string]group.MemberData{}
	for _, m := range snap.Members {
		there[m.Data.Node] = m.Data
	}
	members := slices.Sorted(maps.Keys(c.Members))
	switch done := slices.Equal(members, wanted); {
	case done && c.Outgoing == nil && there[c.Leader].Address == "":
		return "for a leader", nil
	case done && c.Outgoing == nil:
		return "", nil
	case !done && !slices.Equal(c.Target, wanted):
		return "", fmt.Errorf("the change was called off, or ZooKeeper has lost it: the members are %s; repeat the command if it is still wanted", strings.Join(members, ", "))
	}
	var all []string
	for _, id := range wanted {
		switch m, runs := there[id]; {
		case slices.Contains(members, id):
		case !runs:
			all = append(all, "for "+id+" to be started")
		case m.State == adminapi.RoleRefused:
			all = append(all, "for "+id+" to join (if it does not, baton status says why)")
		default:
			all = append(all, "for "+id+" to catch up")
		}
	}
	return cmp.Or(strings.Join(all, ", "), "for a quorum of the old members and one of the new"), nil
}
