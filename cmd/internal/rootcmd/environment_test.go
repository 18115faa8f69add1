package rootcmd

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"

	"baton/cmd/internal/cli"
)

func TestEnvironmentSetsOnlySettings(t *testing.T) {
	isolate(t)
	for _, tt := range []struct{ command, read, ignored string }{
		{command: "queue purge", read: "login zk-path", ignored: "yes message"},
		{command: "queue move", ignored: "group to"},
		{command: "queue list", ignored: "match yes help"},
		{command: "node run", read: "group data-dir tls zk-path"},
		{command: "node stop", ignored: "force"},
		{command: "backup restore", read: "id data-dir"},
		{command: "user add", read: "users", ignored: "role anonymous"},
		{command: "send", ignored: "body window file"},
		{command: "receive", ignored: "count"},
		{command: "demo", read: "record", ignored: "fault rate zk zk-path data-dir sync nodes"},
		{command: "workshop", read: "record-dir", ignored: "memory rate"},
		{command: "cluster init", ignored: "zk zk-tls data-dir from"},
		{command: "bench messages", read: "ca", ignored: "data-dir tls"},
		{command: "dev zookeeper", ignored: "data-dir"},
		{command: "queue migrate", read: "from-login", ignored: "from"},
		{command: "store dump", ignored: "from"},
	} {
		for outcome, flags := range map[string]string{"read": tt.read, "ignored": tt.ignored} {
			for flag := range strings.FieldsSeq(flags) {
				t.Run(tt.command+"/"+flag, func(t *testing.T) {
					t.Setenv(cli.EnvName(flag), "/secret")
					s := newStub(tt.command)
					var out strings.Builder
					s.Root().SetErr(&out)
					execute(t.Context(), s.Root(), s.args)

					assert.Equal(t, outcome == "read", s.Flag(flag).Changed)
					assert.True(t, s.ran, out.String())
				})
			}
		}
	}
}

func TestDryRunVariableStopsEveryDestructiveCommand(t *testing.T) {
	isolate(t)
	var check func(c *cobra.Command)
	check = func(c *cobra.Command) {
		for _, sub := range c.Commands() {
			check(sub)
		}
		yes := c.Flag("yes")
		prompts := yes != nil && !yes.Hidden
		if !prompts && c.Flag("dry-run") == nil {
			return
		}
		for _, value := range []string{"1", "false", ""} {
			t.Setenv("BATON_DRY_RUN", value)
			s := newStub(strings.TrimPrefix(c.CommandPath(), "baton "))
			var out strings.Builder
			s.Root().SetErr(&out)

			assert.Equal(t, cli.ExitUsage, execute(t.Context(), s.Root(), s.args), c.CommandPath())
			assert.False(t, s.ran, c.CommandPath())
			assert.Contains(t, out.String(), "BATON_DRY_RUN is set", c.CommandPath())
		}
	}
	check(NewTree())

	s := newStub("queue list")
	execute(t.Context(), s.Root(), s.args)
	assert.True(t, s.ran, "a command that changes nothing ignores the variable")
}
