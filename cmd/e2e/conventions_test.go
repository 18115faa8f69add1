package e2e

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
)

func decodeJSON[T any](t *testing.T, o outcome) (v T) {
	t.Helper()
	require.NoError(t, json.Unmarshal([]byte(o.stdout), &v), o.stdout+o.stderr)
	return v
}

func TestCommandConventions(t *testing.T) {
	batontest.Long(t, "launches a cluster")
	c := launch(t, nil)
	at := []string{"--zk", strings.Join(c.ZooKeeper(), ","), "--zk-path", c.ZKPath()}
	run := func(line string) outcome { return baton(t, "", append(strings.Fields(line), at...)...) }
	depth := func(queue string) any {
		return decodeJSON[map[string]any](t, run("queue info -o json "+queue))["depth"]
	}
	require.Equal(t, 3.0, decodeJSON[map[string]any](t, run("send q --body x --count 3 -o json"))["sent"])
	await(t, "the cluster is healthy", func() bool { return run("status").code == 0 })

	t.Run("JSON", func(t *testing.T) {
		require.Contains(t, decodeJSON[[]map[string]any](t, run("queue list -o json"))[0], "unacknowledged")
		require.Equal(t, "[]\n", run("transaction list -o json").stdout)
		require.Len(t, decodeJSON[[]any](t, run("member list -o json")), 3)
		require.Len(t, decodeJSON[[]any](t, run("node logs n1 --tail 2 -o json")), 2)
		require.Equal(t, 1.0, decodeJSON[map[string]any](t, run("queue info none -o json"))["exit_code"])
		require.Equal(t, "unknown", decodeJSON[map[string]any](t, baton(t, "", "status", "-o", "json", "--zk", "127.0.0.1:1"))["health"])
		watch := start(t, append([]string{"status", "--watch=10ms", "-o", "json"}, at...)...)
		for range 2 {
			require.Contains(t, decodeJSON[map[string]any](t, outcome{stdout: watch.line(t)}), "health")
		}
	})
	t.Run("unknown node", func(t *testing.T) {
		for _, line := range []string{
			"node stop n9 -y",
			"node logs n9",
			"member remove n9 -y",
			"member replace n9 --with n4 -y",
			"cluster transfer-leader --to n9",
		} {
			run(line).refused(t, 1, `unknown node "n9" (known nodes: n1, n2, n3)`)
		}
	})
	t.Run("confirmation without a terminal", func(t *testing.T) {
		for line, effect := range map[string]string{
			"queue purge q":       `deletes 3 messages from "q"`,
			"queue delete q":      `deletes the queue "q" with 3 messages`,
			"queue move q --to r": `moves 3 messages from "q" to "r"`,
			"member remove n3":    "from n1, n2, n3 to n1, n2",
			"node stop n1":        "2 of 3 members remain",
		} {
			run(line).refused(t, exitUsage, effect, "--yes")
			dry := run(line + " --dry-run --yes")
			require.Zero(t, dry.code, dry.stderr)
			require.Contains(t, dry.stdout, effect)
		}
		require.Zero(t, run("status").code)
		require.Equal(t, outcome{stdout: "3 moved\n"}, run("queue move q --to r --yes"))
	})
	t.Run("confirmation on a terminal", func(t *testing.T) {
		for _, x := range []struct {
			answer string
			code   int
			depth  float64
		}{{"n\n", 1, 3}, {"\x03", 130, 3}, {"y\n", 0, 0}} {
			prompt := openConsole(t, append([]string{"queue", "purge", "r"}, at...)...)
			prompt.until("Continue?")
			require.Contains(t, prompt.screen(), `deletes 3 messages from "r"`)
			prompt.typed(x.answer)
			require.Equal(t, x.code, prompt.waitExit())
			require.Equal(t, x.depth, depth("r"))
		}
	})
	t.Run("disconnect by client ID", func(t *testing.T) {
		connect(t, c, "client-id:billing-7")
		require.Regexp(t, `^client "billing-7" .* disconnected\n$`, run("client disconnect billing-7").stdout)
		await(t, "the client is gone", func() bool { return !strings.Contains(run("client list").stdout, "billing-7") })
	})
	t.Run("disconnect and list use the same key for the address", func(t *testing.T) {
		connect(t, c, "client-id:billing-8")
		const remote = `"remote": ?"127\.0\.0\.1:\d+"`
		require.Regexp(t, remote, run("client list -o json").stdout)
		require.Regexp(t, remote, run("client disconnect billing-8 -o json").stdout)
	})
	t.Run("a frozen follower does not use up the timeout", func(t *testing.T) {
		follower := map[bool]string{true: "n2", false: "n1"}[leaderOf(t, c) == "n1"]
		require.NoError(t, c.Do(t.Context(), "pause", follower))
		o := run("queue list --timeout 2s")
		require.NoError(t, c.Do(t.Context(), "resume", follower))
		require.Zero(t, o.code, o.stderr)
	})
	t.Run("timeout names the missing nodes", func(t *testing.T) {
		var followers []string
		for _, n := range c.NodeNames() {
			if n != leaderOf(t, c) {
				followers = append(followers, n)
			}
		}
		for _, n := range followers {
			require.NoError(t, c.Do(t.Context(), "kill", n))
		}
		await(t, "the quorum is lost", func() bool { return run("status").code == 2 })
		for _, line := range []string{"member remove -y " + followers[0], "queue pause q", "send q --body x"} {
			o := run(line + " --timeout 2s")
			require.Equal(t, 3, o.code, "%s: %s", line, o.stderr)
			require.Contains(t, o.stderr, "missing: "+strings.Join(followers, ", "), line)
		}
	})
}

func TestContextsAndConfigCheck(t *testing.T) {
	batontest.Long(t, "starts servers")
	t.Chdir(t.TempDir())
	env := []string{"XDG_CONFIG_HOME=" + t.TempDir()}
	run := func(line string) outcome { return batonWith(t, env, "", strings.Fields(line)...) }
	require.Zero(t, run("cluster init a --nodes n1=127.0.0.1 --zk 127.0.0.1:1").code)
	require.Zero(t, run("cluster init b --nodes n1=127.0.0.1 --zk 127.0.0.1:2").code)

	run("status").refused(t, exitUsage, "use --cluster a, or --cluster b")
	run("context use c").refused(t, exitUsage, `context "c" does not exist`)
	require.Zero(t, run("context use b").code)
	require.Regexp(t, `\n +a +127.0.0.1:1 .*\n\* +b +127.0.0.1:2 `, run("context list").stdout)
	run("status").refused(t, 3, "127.0.0.1:2")
	run("status --cluster a").refused(t, 3, "127.0.0.1:1")
	require.Zero(t, run("context use --none").code)
	run("status").refused(t, exitUsage, "use --cluster a, or --cluster b")

	config := filepath.Join("a", "n1", "baton.yaml")
	checked := run("config check " + config)
	require.Equal(t, outcome{stdout: checked.stdout}, checked)
	require.Regexp(t, `^the configuration of node "n1" is valid\n.*\n  memory: `, checked.stdout)
	run("config check "+config+" --sync tape").refused(t, exitUsage, "--sync")
	run("config check "+config+" --id n2").refused(t, exitUsage, "--tls")
	text, err := os.ReadFile(config)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(config, []byte(string(text)+"repl-token-file: absent\n"), 0o600))
	run("config check "+config).refused(t, exitUsage, "--repl-token-file", filepath.Join("a", "n1", "absent"))
}
