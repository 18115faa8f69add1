package rootcmd

import (
	"context"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
)

// visibleCommands returns c and all commands below it that the help lists.
func visibleCommands(c *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{c}
	for _, sub := range c.Commands() {
		if !sub.Hidden {
			all = append(all, visibleCommands(sub)...)
		}
	}
	return all
}

func helpOf(t *testing.T, c *cobra.Command) string {
	var out strings.Builder
	c.SetOut(&out)
	require.NoError(t, c.Help())
	return out.String()
}

// parse resolves and parses a command line and applies the settings, but does not run the command.
func parse(t *testing.T, args ...string) *cobra.Command {
	t.Helper()
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	root := NewTree()
	cmd, resolved := resolve(root, args)
	cmd.RunE = func(*cobra.Command, []string) error { return nil }
	cli.BindSettings(cmd)
	root.SetArgs(resolved)
	ran, err := root.ExecuteC()
	require.NoError(t, err, args)
	require.Same(t, cmd, ran, args)
	return cmd
}

func TestHelpLayout(t *testing.T) {
	for _, c := range visibleCommands(NewTree()) {
		help := helpOf(t, c)
		for line := range strings.SplitSeq(help, "\n") {
			assert.LessOrEqual(t, len(line), helpWidth, "%s: %s", c.CommandPath(), line)
		}
		assert.Regexp(t, `Examples:\n.*`+c.CommandPath(), help, c.CommandPath())
		assert.Equal(t, 1, strings.Count(help, globalTitle+":\n"), c.CommandPath())
		assert.NotContains(t, help, "[=", c.CommandPath())
		assert.NotContains(t, help, "`", c.CommandPath())
		if c.HasParent() {
			assert.Contains(t, helpOf(t, c.Parent()), "\n  "+c.Name()+" ", "%s is in no group", c.CommandPath())
		}
	}
}

func TestNodeFlagsAreGrouped(t *testing.T) {
	findCommand(NewTree(), "node run").Flags().VisitAll(func(f *pflag.Flag) {
		assert.True(t, f.Hidden || f.Name == "help" || cli.SectionOf(f) != "", "--%s has no section", f.Name)
	})
}

// TestExamplesParse reads the examples from the help, so it also covers their wrapping.
func TestExamplesParse(t *testing.T) {
	word := regexp.MustCompile(`"[^"]*"|'[^']*'|\S+`)
	for _, c := range visibleCommands(NewTree()) {
		_, examples, _ := strings.Cut(helpOf(t, c), "Examples:\n")
		examples, _, _ = strings.Cut(examples, "\n\n")
		for line := range strings.SplitSeq(strings.ReplaceAll(examples, "\\\n", ""), "\n") {
			args := word.FindAllString(line, -1)
			args = args[slices.Index(args, "baton")+1:]
			if i := slices.IndexFunc(args, func(s string) bool { return strings.ContainsAny(s[:1], "|>#") }); i >= 0 {
				args = args[:i]
			}
			cmd, resolved := resolve(NewTree(), args)
			require.Equal(t, args, resolved, "%s uses an older spelling", line)
			assert.True(t, strings.HasPrefix(cmd.CommandPath(), c.CommandPath()), line)
			require.NoError(t, cmd.ParseFlags(args[len(strings.Fields(pathOf(cmd))):]), line)
			assert.NoError(t, cmd.ValidateArgs(cmd.Flags().Args()), line)
			cmd.Flags().Visit(func(f *pflag.Flag) {
				assert.True(t, !f.Hidden || pathOf(cmd) == "config check", "%s uses the hidden flag --%s", line, f.Name)
			})
		}
	}
}

func TestCommandsThatReportAResultHaveJSON(t *testing.T) {
	withoutResult := regexp.MustCompile(`^(attach|workshop|help|node run|dev zookeeper|recording play|(deploy|completion) .*)$`)
	for _, c := range visibleCommands(NewTree()) {
		if !c.HasSubCommands() {
			assert.Equal(t, withoutResult.MatchString(pathOf(c)), c.Flags().ShorthandLookup("o") == nil, c.CommandPath())
		}
	}
}

func TestOlderSpellingsResolve(t *testing.T) {
	// Each value is the command, its arguments, and the flags that are set.
	for line, want := range map[string]string{
		"queues --json":                          "queue list --output=legacy-json",
		"queues --json=false":                    "queue list",
		"--zk a:1 queues --watch=5s":             "queue list --watch=5s --zk=a:1",
		"queues ls -wo json":                     "queue list --output=json --watch=1s",
		"queues purge q":                         "queue purge q",
		"browse q":                               "queue browse q",
		"pause list":                             "queue pause list",
		"resume q":                               "queue resume q",
		"purge q --yes":                          "queue purge q --yes=true",
		"purge --delete q --yes":                 "queue delete q --yes=true",
		"purge q --delete=false":                 "queue purge q --delete=false",
		"purge -- --delete":                      "queue purge --delete",
		"move q --to r":                          "queue move q --to=r",
		"move q --to --back":                     "queue move q --to=--back",
		"move DLQ --back --message 4-1":          "queue retry DLQ --message=[4-1]",
		"forward q --to a:1":                     "queue forward q --to=[a:1]",
		"migrate a b":                            "queue migrate a b",
		"subscriptions":                          "subscription list",
		"unsubscribe - name":                     "subscription delete - name",
		"schedules --queue list":                 "schedule list --queue=list",
		"unschedule --all":                       "schedule delete --all=true",
		"transactions":                           "transaction list",
		"transactions --zk a:1 commit 1":         "transaction commit 1 --zk=a:1",
		"transactions rollback 1":                "transaction rollback 1",
		"clients":                                "client list",
		"disconnect 17":                          "client disconnect 17",
		"init prod":                              "cluster init prod",
		"transfer --to n2":                       "cluster transfer-leader --to=n2",
		"form --discard-history":                 "cluster recover --yes=true",
		"skip":                                   "cluster skip-batch",
		"grow n4 n5":                             "member add n4 n5",
		"shrink n4":                              "member remove n4",
		"replace n3 --with n4":                   "member replace n3 --with=n4",
		"node --id run --token-file f":           "node run --id=run --repl-token-file=f",
		"shutdown n1":                            "node stop n1",
		"backup --zk a:1 file":                   "backup create file --zk=a:1",
		"restore file --data-dir d":              "backup restore file --data-dir=d",
		"restore --check file --data-dir d":      "backup verify file",
		"user --users f passcode ann":            "user passwd ann --users=f",
		"cert prod n1":                           "cert issue prod n1",
		"audit":                                  "audit list",
		"replay file":                            "recording play file",
		"report file":                            "recording report file",
		"zk --listen a:1":                        "dev zookeeper --listen=a:1",
		"torture":                                "dev torture",
		"demo --list-lessons --headless":         "lesson list",
		"demo --headless --lesson failover":      "lesson start failover --headless=true",
		"demo --lesson=failover --json --rate 1": "lesson start failover --output=legacy-json --rate=1",
	} {
		assert.Equal(t, want, describeCommand(parse(t, strings.Fields(line)...)), line)
	}
}

func describeCommand(c *cobra.Command) string {
	var flags []string
	c.Flags().Visit(func(f *pflag.Flag) {
		if f.Value.String() != "" { // aliases have no value
			flags = append(flags, "--"+f.Name+"="+f.Value.String())
		}
	})
	slices.Sort(flags)
	return strings.Join(slices.Concat([]string{pathOf(c)}, c.Flags().Args(), flags), " ")
}

func TestOlderEnvironmentVariablesResolve(t *testing.T) {
	for _, c := range []struct{ env, line, want string }{
		{"BATON_ID=n1 BATON_TOKEN_FILE=old", "node", "node run --id=n1 --repl-token-file=old"},
		{"BATON_TOKEN_FILE=old BATON_REPL_TOKEN_FILE=new", "node run", "node run --repl-token-file=new"},
		{"BATON_REPL_TOKEN_FILE=new", "node --token-file typed", "node run --repl-token-file=typed"},
		{"BATON_JSON=true", "status", "status --output=legacy-json"},
		{"BATON_JSON=true", "status -o text", "status --output=text"},
		{"BATON_LESSON=failover", "demo", "lesson start failover"},
		{"BATON_CHECK=1", "restore file", "backup verify file"},
		{"BATON_YES=true", "form", "cluster recover"},
	} {
		t.Run(c.env, func(t *testing.T) {
			for variable := range strings.FieldsSeq(c.env) {
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv(name, value)
			}
			require.Equal(t, c.want, describeCommand(parse(t, strings.Fields(c.line)...)))
		})
	}
}

func TestUsageErrorsHaveOneExitCode(t *testing.T) {
	lines := []string{"nonsense", "help nonsense", "node", "node nonsense", "queues nonsense", "version --zk a:1", "purge q --delete --message 4-1"}
	for _, c := range visibleCommands(NewTree())[1:] {
		lines = append(lines, pathOf(c)+" --nonsense")
		if !strings.Contains(c.Use, "...") {
			lines = append(lines, pathOf(c)+" one two three")
		}
	}
	for _, line := range lines {
		root := NewTree()
		root.SetOut(io.Discard)
		root.SetErr(io.Discard)
		_, args := resolve(root, strings.Fields(line))
		assert.Equal(t, cli.ExitUsage, execute(context.Background(), root, args), line)
	}
}
