package clustercmd

import (
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
	"baton/node/adminapi"
	"baton/repl/election"
)

func TestOnlyForceOverridesTheRiskToTheQuorum(t *testing.T) {
	var risk error
	proceeded := 0
	newCommand := func() *cobra.Command {
		var force forceFlag
		c := &cobra.Command{RunE: func(cmd *cobra.Command, _ []string) error {
			proceed, err := force.confirm(cmd, risk, func() (cli.Effect, error) { return cli.Effect{}, nil })
			if proceed {
				proceeded++
			}
			return err
		}}
		force.addFlag(c)
		cli.AddConfirmFlags(cli.AddOutputFlag(c))
		return c
	}
	requireNoConsent(t, newCommand, "", false)
	risk = adminapi.QuorumRiskError("no quorum would remain")
	run(t, newCommand(), "--yes", cli.ExitFailure, "use --force")
	requireNoConsent(t, newCommand, "--force", true)
	require.Zero(t, proceeded)
	run(t, newCommand(), "--force", cli.ExitOK)
	require.Equal(t, 1, proceeded)
}

func TestOnlyTheRemovalOfAMemberNeedsConsent(t *testing.T) {
	n1n2 := election.Cluster{Members: map[string]string{"n1": "i1", "n2": "i2"}}
	for _, x := range []struct {
		change  memberChange
		flags   string
		proceed bool
	}{
		{memberChange{leave: []string{"n2"}}, "", false},
		{memberChange{leave: []string{"n2"}}, "--yes", true},
		{memberChange{leave: []string{"n3"}, completed: true}, "", true},
		{memberChange{join: []string{"n3"}}, "", true},
		{memberChange{join: []string{"n3"}}, "--dry-run", false},
	} {
		x.change.record, x.change.force.set = n1n2, true
		cmd := cli.AddOutputFlag(&cobra.Command{})
		cli.AddConfirmFlags(cmd)
		cmd.SetIn(strings.NewReader(""))
		cmd.SetOut(io.Discard)
		require.NoError(t, cmd.ParseFlags(strings.Fields(x.flags)))
		proceed, _ := x.change.confirm(cmd, cli.Cluster{}) // without --yes, the error says so
		require.Equal(t, x.proceed, proceed, "%v %v %s", x.change.join, x.change.leave, x.flags)
	}
}

func TestMemberRemovalReportsOnlyWhatItHasDone(t *testing.T) {
	n := startNode(t)
	member := func() *cobra.Command {
		c := &cobra.Command{Use: "member"}
		c.AddCommand(MemberCommands()...)
		return c
	}
	run(t, member(), "remove n9 --yes"+n.endpoint, cli.ExitFailure, "n9")
	run(t, member(), "remove n1 --yes --force"+n.endpoint, cli.ExitFailure)
	run(t, member(), "add n1"+n.endpoint, cli.ExitOK, "n1")
}
