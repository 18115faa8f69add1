package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/creack/pty"
	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/cluster/clustertest"
	"baton/demo/fault"
	"baton/node/adminapi"
)

// TestHelpDoesNotWaitForUnresponsiveTerminal guards the import of tui/earlyterm. Without it, the
// console library queries the terminal during package initialization and waits for seconds.
func TestHelpDoesNotWaitForUnresponsiveTerminal(t *testing.T) {
	for _, name := range []string{"", "demo", "attach", "node run", "queue list"} {
		t.Run(strings.TrimSpace("baton "+name), func(t *testing.T) {
			cmd := exec.Command(os.Getenv(builtAs), append(strings.Fields(name), "--help")...)
			cmd.Env = append(cleanEnv(), "TERM=xterm-256color", "STY=", "TMUX=")
			tty, err := pty.Start(cmd)
			require.NoError(t, err)
			defer tty.Close()
			out, _ := io.ReadAll(tty) // the read ends with EIO when the program exits
			require.NoError(t, cmd.Wait())
			require.Contains(t, string(out), "Usage:")
			require.NotContains(t, string(out), "\x1b", "help must not query the terminal")
		})
	}
}

func TestInvalidUsageIsRejected(t *testing.T) {
	open := filepath.Join(t.TempDir(), "secret")
	require.NoError(t, os.WriteFile(open, []byte("x"), 0o600))
	require.NoError(t, os.Chmod(open, 0o644)) // the umask does not apply to Chmod
	for _, c := range []struct {
		args string
		says string
	}{
		{"nonsense", `unknown command "nonsense" (see: baton --help)`},
		{"dmeo", "did you mean baton demo"},
		{"demo follow", "start it with: baton lesson start follow"},
		{"demo nonsense", "baton lesson list"},
		{"demo --headless --theme dark", "--theme is a console flag"},
		{"demo --headless --serve 127.0.0.1:0", "--serve is a console flag"},
		{"demo --sync tape", "--sync: "},
		{"--nonsense", "unknown flag: --nonsense"},
		{"demo --headless=false", "requires a terminal; use `baton status` or `baton demo --headless`"},
		{"lesson start follow", "a lesson requires a terminal; with --headless"},
		{"demo --headless=false --theme plaid", `theme "plaid"`},
		{"demo --headless --fault frighten@1s", `"frighten" is unknown. Faults without a target: kill-leader`},
		{"demo --headless --rate -1", "--rate cannot be negative"},
		{"demo --headless --nodes 0 --base-port 12990 --for 1ms", "--nodes cannot be 0"},
		{"demo --headless --nodes 10", "invalid number of nodes 10: must be between 1 and 9"},
		{"demo --headless --zk ensemble:two", `"two" is not a number of servers; use for example ensemble:1`},
		{"demo --headless --zk ensemble:2", "2 servers requested; use 1, 3, 5 or 7"},
		{"demo --headless --zk ensemble,h:1", `"ensemble" cannot be combined with server addresses`},
		{"demo --headless --zk 127.0.0.1:99999", `invalid argument "127.0.0.1:99999" for "--zk" flag`},
		{"demo --headless --fault kill-zookeeper:2@1s", "the embedded ZooKeeper has only one server; use --zk ensemble"},
		{"demo --headless --zk ensemble --fault kill-zookeeper:4@1s", "the servers are 1, 2, 3"},
		{"attach --zk 127.0.0.1:1", "requires a terminal"},
		{"attach", "no cluster is selected, and no demo is running"},
		{"node run --id n1 --data-dir d --zk :2181", `":2181" must have the form host:port`},
		{"node run --id n1 --data-dir d --zk 127.0.0.1:99999", `for "--zk" flag: "127.0.0.1:99999" must have a port between 1 and 65535`},
		{"status --zk 127.0.0.1:1/a,127.0.0.1:2/a", `for "--zk" flag: path "/a,127.0.0.1:2/a" contains a comma`},
		{"node run --id n1 --data-dir d --zk 127.0.0.1:1 --sync tape", "tape"},
		{"node run --id n1 --data-dir d --zk 127.0.0.1:1 --replicas many", `invalid argument "many" for "--replicas"`},
		{
			"node run --id n1 --data-dir d --zk 127.0.0.1:1 --repl-token-file " + open,
			"is accessible to other users (mode 0644): run chmod 600",
		},
		{"node run --id n1 --data-dir d --zk 127.0.0.1:1 --log-level loud", `--log-level is "loud": use debug, info, warn or error`},
		{"node run --id n1 --data-dir d --zk 127.0.0.1:1 --listen-repl 0.0.0.0:1", "create certificates with baton cluster init"},
		{"dev zookeeper --ensemble 3", "--ensemble needs --data-dir"},
		{"dev zookeeper --ensemble 2 --data-dir d", "2 servers requested; use 1, 3, 5 or 7"},
		{"dev zookeeper --ensemble 3 --data-dir d --listen :2181", "requires the form 127.0.0.1:port"},
		{"dev zookeeper extra", `unexpected argument "extra"`},
		{"status", "no cluster is selected"},
		{"send", "QUEUE is missing, as in: baton send tasks"},
		{"send orders --body x", "no cluster is selected, and no demo is running: use --zk host:port,... (or BATON_ZK)"},
		{"receive orders", "no cluster is selected"},
		{"queue forward orders --to stomp://127.0.0.1:1", "no cluster is selected"},
		{"queue list", "no cluster is selected"},
		{"send a b", `unexpected argument "b"`},
		{"send orders --uri ftp://x:1", "--uri"},
		{"receive", "QUEUE is missing"},
		{"queue browse", "QUEUE is missing, as in: baton queue browse orders"},
		{"queue purge orders --message= --zk 127.0.0.1:1", "--message is empty"},
		{"status --zk 127.0.0.1:1 --timeout -1s", "--timeout cannot be negative"},
		{"status --zk 127.0.0.1:1 -o xml", "use text or json"},
		{"queue move orders --zk 127.0.0.1:1", "--to is missing"},
		{"queue retry orders --to x --zk 127.0.0.1:1", "unknown flag: --to"},
		{"workshop --seats 0", "--seats cannot be 0"},
		{"workshop --seats 8 --memory 1GiB", "8 seats need 1200 MiB of memory, but --memory is 1024 MiB: use at most --seats 6"},
		{"workshop --seats 1 --serve 2222", "must be host:port"},
		{"attach --endpoints 127.0.0.1:1 --serve 0.0.0.0:0", "authorized keys file"},
		{"attach --endpoints 127.0.0.1:1 --serve 0.0.0.0:0 --serve-keys " + open, "line 1 of " + open},
		{"node stop", "NODE is missing, as in: baton node stop n2"},
	} {
		t.Run(c.args, func(t *testing.T) {
			t.Parallel()
			baton(t, "", strings.Fields(c.args)...).refused(t, exitUsage, c.says)
		})
	}
}

// Two demos without --base-port run at the same time. A command without cluster flags finds a demo
// only if it is the only one. A failed start leaves no recording.
func TestConcurrentDemosUseSeparatePortsAndPaths(t *testing.T) {
	batontest.Long(t, "launches two clusters")
	state := t.TempDir()
	t.Setenv("XDG_STATE_HOME", state)
	status := func(says string) (o outcome) {
		require.Eventually(t, func() bool {
			o = baton(t, "", "status")
			return strings.Contains(o.stdout+o.stderr, says)
		}, patience, 50*time.Millisecond)
		return o
	}
	start(t, "demo", "--headless", "--for", "10m", "--rate", "20")
	require.Zero(t, status("healthy").code)
	o := baton(t, "", "send", "orders", "--body", "x")
	require.Zero(t, o.code, o.stderr)
	start(t, "demo", "--headless", "--for", "10m", "--rate", "20")
	status("2 demos are running: select one with --zk 127.0.0.1:").refused(t, exitUsage, "--zk-path /baton/demo")

	ln, err := net.Listen("tcp", "127.0.0.1:"+strconv.Itoa(clustertest.FreeBase(t)))
	require.NoError(t, err)
	defer ln.Close()
	_, port, _ := net.SplitHostPort(ln.Addr().String())
	record := "BATON_RECORD=" + filepath.Join(state, "baton", "runs", "a.recording")
	o = batonWith(t, []string{record}, "", "demo", "--headless", "--base-port", port)
	require.Equal(t, 3, o.code)
	require.Contains(t, o.stderr, "port is in use: "+port)
	require.NotContains(t, o.stderr, "record")
	runs, err := filepath.Glob(filepath.Join(state, "baton", "runs", "*"))
	require.NoError(t, err)
	require.Empty(t, runs)
}

func TestConfigFile(t *testing.T) {
	batontest.Long(t, "starts servers")
	t.Parallel()
	file := filepath.Join(t.TempDir(), "node.yaml")
	run := func(t *testing.T, text string, env []string, args ...string) outcome {
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
		return batonWith(t, env, "", append([]string{"node", "run", "--config", file}, args...)...)
	}
	for name, c := range map[string]struct{ text, says string }{
		"unknown key":                {"id: n1\nidd: n2\n", `line 2: unknown key "idd"`},
		"nested config key":          {"config: x\n", `line 1: unknown key "config"`},
		"duplicate key":              {"id: n1\n\nid: n2\n", `line 3: duplicate key "id"`},
		"a value of the wrong type":  {"id: n1\nreplicas: many\n", "line 2: "},
		"a duration without a unit":  {"quorum-timeout: 5\n", "line 1: "},
		"nested list":                {"zk:\n  - [a]\n", "line 2: expected a single value"},
		"not a mapping":              {"- id\n", "line 1: expected a mapping (key: value)"},
		"invalid YAML":               {"id: [\n", "--config " + file + ", line 1"},
		"destinations is not a list": {"id: n1\ndestinations: 5\n", "--config " + file + ", line 2: expected a list"},
		"empty destinations":         {"id: n1\ndestinations:\n", `line 2: "destinations" has no value`},
		"multiple YAML documents":    {"id: n1\n---\nreplicas: 5\n", "line 2: the file must contain only one YAML document"},
		"a size with a comma":        {"store-limit: 1,5GB\n", "commas are not allowed"},
		"duplicate destinations key": {"destinations: []\ndestinations: []\n", `line 2: duplicate key "destinations"`},
		"invalid value in a policy": {
			"destinations:\n  - match: /queue/a\n    redelivery:\n      delay: soon\n",
			`line 4: invalid duration "soon"`,
		},
		"routing cycle": {
			"id: n1\nroutes:\n  - {from: /queue/a.>, to: [/queue/a.b]}\n",
			"line 3: routing cycle: /queue/a.> -> /queue/a.b (line 3)",
		},
		"nested value for a flag": {"id: {a: {b: c}}\n", "line 1: expected a single value"},
	} {
		t.Run(name, func(t *testing.T) { run(t, c.text, nil).refused(t, exitUsage, c.says) })
	}
	t.Run("missing file", func(t *testing.T) {
		baton(t, "", "node", "run", "--config", file+".no").refused(t, exitUsage, "read --config", file+".no")
	})

	// Each source sets a different invalid ID, so the error shows which source took precedence.
	const rest = "data-dir: d\nzk: [127.0.0.1:1, 127.0.0.1:2]\n"
	taken := func(id string) string { return fmt.Sprintf("invalid --id %q", id) }
	t.Run("the file is used", func(t *testing.T) {
		run(t, rest+"id: file/\n", nil).refused(t, exitUsage, taken("file/"))
	})
	t.Run("aliases and merge keys are resolved", func(t *testing.T) {
		run(t, rest+"group: &name alias/\nsegment-size: 64MiB\n<<: {id: *name}\n", nil).refused(t, exitUsage, taken("alias/"))
	})
	t.Run("the environment overrides the file", func(t *testing.T) {
		run(t, rest+"id: file/\n", []string{"BATON_ID=env/"}).refused(t, exitUsage, taken("env/"))
	})
	t.Run("flags override the environment and the file", func(t *testing.T) {
		run(t, rest+"id: file/\n", []string{"BATON_ID=env/"}, "--id", "line/").refused(t, exitUsage, taken("line/"))
	})
	t.Run("the error names an invalid environment variable", func(t *testing.T) {
		run(t, rest, []string{"BATON_REPLICAS=many"}).refused(t, exitUsage, `environment variable BATON_REPLICAS is "many"`)
	})
	t.Run("BATON_CONFIG selects the file", func(t *testing.T) {
		require.NoError(t, os.WriteFile(file, []byte(rest+"id: file/\n"), 0o600))
		batonWith(t, []string{"BATON_CONFIG=" + file}, "", "node", "run").refused(t, exitUsage, taken("file/"))
	})
}

func TestPortsInUseAreReported(t *testing.T) {
	batontest.Long(t, "starts servers")
	t.Parallel()
	at := takenPort(t)
	t.Run("node", func(t *testing.T) {
		for _, flag := range []string{"--listen-stomp", "--listen-repl", "--listen-admin"} {
			args := []string{"node", "run", "--id", "n1", "--data-dir", t.TempDir(), "--zk", "127.0.0.1:1"}
			for _, f := range []string{"--listen-stomp", "--listen-repl", "--listen-admin"} {
				if f != flag {
					args = append(args, f, "127.0.0.1:0")
				}
			}
			baton(t, "", append(args, flag, at)...).refused(t, 1, "cannot listen on "+at+" ("+flag+")")
		}
	})
	t.Run("development ZooKeeper", func(t *testing.T) {
		baton(t, "", "dev", "zookeeper", "--listen", at).refused(t, 1, at, "stop the process that listens on it or choose another address")
	})
	t.Run("demo", func(t *testing.T) {
		base := clustertest.FreeBase(t)
		ln, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(base+13)))
		require.NoError(t, err)
		defer ln.Close()
		o := baton(t, "", "demo", "--headless", "--for", "1s", "--base-port", strconv.Itoa(base))
		require.Equal(t, 3, o.code, o.stderr)
		require.Contains(t, o.stderr, fmt.Sprintf("port is in use: %d (STOMP port of n2)", base+13))
		require.Contains(t, o.stderr, "choose other ports with --base-port")
	})
}

func TestCommandsReportUnreachableCluster(t *testing.T) {
	zk := zooKeeper(t)
	for _, args := range []string{"status --zk 127.0.0.1:1", "cluster transfer-leader --zk 127.0.0.1:1", "node stop n1 --zk 127.0.0.1:1"} {
		t.Run(args, func(t *testing.T) {
			t.Parallel() // each command retries for seconds
			baton(t, "", strings.Fields(args)...).refused(t, 3, "ZooKeeper is unreachable (127.0.0.1:1: ", "use --endpoints")
		})
	}
	for _, args := range []string{"status", "cluster transfer-leader", "node stop n1"} {
		t.Run(args+" without a cluster", func(t *testing.T) {
			baton(t, "", append(strings.Fields(args), "--zk", zk, "--zk-path", "/nothing")...).refused(t, 3,
				"there is no cluster at /nothing on "+zk+": start the nodes")
		})
	}
	baton(t, "", "send", "orders", "--body", "x", "--zk", zk, "--uri", "127.0.0.1:1").refused(t, exitUsage,
		"--uri and --zk cannot be used together")
	for _, args := range []string{"send orders --body x", "receive orders"} {
		t.Run(args, func(t *testing.T) {
			t.Parallel()
			o := baton(t, "", append(strings.Fields(args), "--uri", "127.0.0.1:1", "--timeout", "2s")...)
			require.Equal(t, 3, o.code)
			require.Contains(t, o.stderr, "no broker is available: ")
			require.Contains(t, o.stderr, "connection refused")
		})
	}
}

func TestCommandsOnALiveCluster(t *testing.T) {
	batontest.Long(t, "runs every command")
	t.Parallel()
	c := launch(t, nil)
	at := []string{"--zk", c.ZooKeeper()[0], "--zk-path", c.ZKPath()}
	run := func(t *testing.T, in string, args ...string) outcome {
		return baton(t, in, append(args, at...)...)
	}
	broker := []string{"--uri", uri(c)}

	t.Run("send and receive through pipes", func(t *testing.T) {
		var in strings.Builder
		for i := range 500 {
			fmt.Fprintf(&in, "line %d: \"ü\" \\ \t\n", i+1)
		}
		o := baton(t, in.String(), append([]string{"send", "piped"}, broker...)...)
		require.Equal(t, outcome{stderr: "500 sent to /queue/piped\n"}, o)

		o = baton(t, "", append([]string{"receive", "piped", "-o", "json", "--count", "200"}, broker...)...)
		require.Zero(t, o.code, o.stderr)
		require.Equal(t, "200 received from /queue/piped\n", o.stderr)
		n := 0
		for line := range strings.Lines(o.stdout) {
			var m struct {
				ID, Destination, Body string
				Headers               map[string]string
			}
			require.NoError(t, json.Unmarshal([]byte(line), &m), line)
			n++
			require.Equal(t, fmt.Sprintf("line %d: \"ü\" \\ \t", n), m.Body)
			require.Equal(t, "/queue/piped", m.Destination)
			require.Equal(t, m.ID, m.Headers["message-id"])
		}
		require.Equal(t, 200, n)
		await(t, "messages beyond --count stay in the queue", func() bool { return depthNow(c, "piped") == 300 })

		o = baton(t, "", append([]string{"receive", "/queue/piped", "--count", "300"}, broker...)...)
		require.Zero(t, o.code, o.stderr)
		require.Equal(t, 300, strings.Count(o.stdout, "\n"))
		require.True(t, strings.HasPrefix(o.stdout, "line 201: "), "the order is kept: %.20s", o.stdout)
		require.Equal(t, outcome{stderr: "0 received from /queue/piped\n"},
			baton(t, "", append([]string{"receive", "/queue/piped", "--idle", "500ms"}, broker...)...))
	})
	t.Run("send copies of one body", func(t *testing.T) {
		o := baton(t, "ignored\n", append([]string{"send", "bodies", "--body", "x", "--count", "7", "--header", "color=red"}, broker...)...)
		require.Equal(t, outcome{stderr: "7 sent to /queue/bodies\n"}, o)
		o = baton(t, "", append([]string{"receive", "bodies", "--count", "7", "-o", "json"}, broker...)...)
		require.Equal(t, 7, strings.Count(o.stdout, `"color":"red"`), o.stdout)
	})
	t.Run("browse, move and purge", func(t *testing.T) {
		lines := "one\ntwo \x1b[2J\nthree\n" + strings.Repeat("more\n", 700)
		require.Zero(t, baton(t, lines, append([]string{"send", "a/b"}, broker...)...).code)
		await(t, "all messages are stored", func() bool { return depthNow(c, "a/b") == 703 })
		o := run(t, "", "queue", "browse", "/queue/a/b", "--count", "2")
		require.Zero(t, o.code, o.stderr)
		require.Contains(t, o.stdout, "\tone\n")
		require.Contains(t, o.stdout, `two \x1b[2J`, "control characters are escaped")
		require.Equal(t, "to see more messages, continue with --after 4-2\n", o.stderr)
		o = run(t, "", "queue", "browse", "a/b", "--count", "0", "-o", "json", "--after", "4-2")
		messages := decodeJSON[[]struct{ Ref, Body string }](t, o)
		require.Len(t, messages, 701, "all pages are printed")
		require.Equal(t, []string{"4-3", "three"}, []string{messages[0].Ref, messages[0].Body})

		require.Equal(t,
			outcome{code: 1, stdout: "2 moved, 1 remaining: some messages are no longer in the queue\n", stderr: "not moved: 4-9999\n"},
			run(t, "", "queue", "move", "--yes", "a/b", "--to", "/queue/c", "--message", "4-1,4-3", "--message", "4-9999"))
		o = run(t, "", "queue", "list")
		require.Regexp(t, `(?m)^c +2 .*no consumer$`, o.stdout)
		run(t, "", "queue", "purge", "none", "--yes").refused(t, 1, "no such queue")
		o = run(t, "", "queue", "delete", "a/b", "--yes", "-o", "json")
		require.Zero(t, o.code, o.stderr)
		require.JSONEq(t, `[{"queue":"a/b","done":701,"kept":0,"total":701,"finished":true,"deleted":true}]`, o.stdout)
		o = run(t, "", "queue", "list", "-o", "json")
		require.NotContains(t, o.stdout, `"a/b"`)
		require.Regexp(t, `"name": "c",\s+"depth": 2,`, o.stdout)
		require.Equal(t, outcome{
			code:   1,
			stdout: "0 moved, 2 remaining: some messages have no original queue; specify a target queue\n",
		},
			run(t, "", "queue", "retry", "c", "--yes"))
		require.Equal(t, outcome{stdout: "2 purged\n"}, run(t, "", "queue", "purge", "c", "--yes"))
	})
	t.Run("schedules", func(t *testing.T) {
		plan := func(to, body string, headers ...string) {
			args := append([]string{"send", to, "--body", body}, broker...)
			for _, h := range headers {
				args = append(args, "--header", h)
			}
			require.Zero(t, baton(t, "", args...).code)
		}
		plan("ticks", "tick", "AMQ_SCHEDULED_PERIOD=100", "AMQ_SCHEDULED_REPEAT=-1")
		plan("ticks", "later", "AMQ_SCHEDULED_DELAY=3600000")
		plan("/queue/ticks,/queue/tocks", "nightly", "AMQ_SCHEDULED_CRON=0 3 * * *")
		await(t, "the schedule has fired", func() bool { return depthNow(c, "ticks") > 1 })
		o := run(t, "", "schedule", "list")
		require.Regexp(t, `(?m)^\S+ +/queue/ticks +\S+ +0s +every 100ms +\d+ +4 +"tick"$`, o.stdout)
		require.Regexp(t, `(?m)^\S+ +/queue/ticks +\S+ +(1h0m0s|59m\d+s) +- +0 +5 +"later"$`, o.stdout)
		require.Regexp(t, `(?m)^\S+ +/queue/ticks,/queue/tocks +\S+ +\S+ +cron "0 3 \* \* \*" UTC +0 +7 +"nightly"$`, o.stdout)
		require.Regexp(t, `(?m)^ticks .*3 scheduled, next is due \(see: baton schedule list\)$`, run(t, "", "queue", "list").stdout)
		require.Contains(t, run(t, "", "queue", "list", "-o", "json").stdout, `"scheduled": 3`)

		run(t, "", "schedule", "delete", "--yes").refused(t, exitUsage, "select the schedules to delete")
		run(t, "", "schedule", "delete", "x", "--all", "--yes").refused(t, exitUsage, "select the schedules to delete")
		run(t, "", "schedule", "delete", "--all").refused(t, exitUsage, "--yes")
		run(t, "", "schedule", "delete", "x", "--yes").refused(t, 1, `schedule "x" does not exist`)
		o = run(t, "", "queue", "delete", "ticks", "--yes")
		require.Equal(t, 1, o.code, "the nightly schedule would recreate the queue")
		require.NotContains(t, o.stderr, "scheduled messages deleted")
		schedules := decodeJSON[[]struct{ ID string }](t, run(t, "", "schedule", "list", "-o", "json", "--queue", "tocks"))
		require.Len(t, schedules, 1, "only the nightly schedule sends to both queues")
		s := schedules[0]
		require.Contains(t, o.stderr, "the queue has a scheduled message; remove it first with: baton schedule delete "+s.ID)
		require.Equal(t, outcome{stdout: "1 scheduled message deleted\n"}, run(t, "", "schedule", "delete", s.ID, "--yes"))
		require.Zero(t, run(t, "", "queue", "delete", "ticks", "--yes").code)
		require.NotContains(t, run(t, "", "queue", "list").stdout, "ticks")
		require.Equal(t, outcome{stdout: "0 scheduled messages deleted\n"}, run(t, "", "schedule", "delete", "--all", "--yes"))
	})
	t.Run("transactions", func(t *testing.T) {
		require.Regexp(t, `^ID +PREPARED +AGE +SENDS +ACKS +LOGIN\n$`, run(t, "", "transaction", "list").stdout)
		run(t, "", "transaction", "commit", "1:2:3", "--yes").refused(t, 1, `no prepared transaction has the ID "1:2:3"`)
		run(t, "", "transaction", "rollback", "1:2:3").refused(t, 1, `no prepared transaction has the ID "1:2:3"`)
	})
	t.Run("durable subscriptions", func(t *testing.T) {
		me := connect(t, c, "client-id:me")
		consume(t, me, "/topic/news.>", "activemq.subscriptionName:all the news", "selector:n > 0")
		require.Regexp(t, `(?m)^"me" +"all the news" +/topic/news\.> +0 +1 +- +- +- +"n > 0"$`, run(t, "", "subscription", "list").stdout)
		run(t, "", "subscription", "delete", "me", "all the news", "--yes").refused(t, 1,
			`subscription "all the news" of client "me" has an active consumer`)
		require.NoError(t, me.Request("UNSUBSCRIBE", "", "id:/topic/news.>"))
		require.Zero(t, baton(t, "x\ny\n", append([]string{"send", "/topic/news.today", "--header", "n=1"}, broker...)...).code)
		var s adminapi.Subscription
		await(t, "the subscription holds both messages", func() bool {
			list := decodeJSON[[]adminapi.Subscription](t, run(t, "", "subscription", "list", "-o", "json"))
			require.Len(t, list, 1)
			s = list[0]
			return s.Depth == 2
		})
		require.Equal(t, []any{"me", 0}, []any{s.ClientID, s.Consumers})
		run(t, "", "subscription", "delete", "me", "all the news").refused(t, exitUsage, "--yes")
		run(t, "", "subscription", "delete", "me", "others", "--yes").refused(t, 1, `no such durable subscription: "others" of client "me"`)
		run(t, "", "subscription", "delete", "me").refused(t, exitUsage, "NAME is missing")
		require.Equal(t, outcome{stdout: `subscription "all the news" of client "me" deleted` + "\n"},
			run(t, "", "subscription", "delete", "me", "all the news", "--yes"))
		require.Equal(t, "[]\n", run(t, "", "subscription", "list", "-o", "json").stdout)
		await(t, "the subscription's messages are deleted", func() bool { return depthNow(c, s.Queue) == 0 })
	})
	t.Run("status of a healthy cluster", func(t *testing.T) {
		require.NoError(t, c.WaitHealthy(within(t)))
		var o outcome
		await(t, "status is healthy", func() bool {
			o = run(t, "", "status")
			return o.code == 0
		})
		require.True(t, strings.HasPrefix(o.stdout, "healthy\n"), o.stdout)
		for _, name := range c.NodeNames() {
			require.Contains(t, o.stdout, name+" ")
		}
		s := statusJSON(t, run(t, "", "status", "-o", "json"), 0)
		require.Equal(t, []any{"healthy", leaderOf(t, c), 3}, []any{s.Health, s.Leader, len(s.Nodes)})
	})
	t.Run("transfer", func(t *testing.T) {
		before := leaderOf(t, c)
		var to string
		for _, n := range c.NodeNames() {
			if n != before {
				to = n
			}
		}
		o := run(t, "", "cluster", "transfer-leader", "--to", to)
		require.Zero(t, o.code, o.stderr)
		require.True(t, strings.HasPrefix(o.stdout, to+" is the leader in epoch "), o.stdout)
		require.Equal(t, to, leaderOf(t, c))
		require.NoError(t, c.WaitHealthy(within(t)))
		o = run(t, "", "cluster", "transfer-leader", "--to", to)
		require.Zero(t, o.code, o.stderr)
		require.Contains(t, o.stdout, "nothing left to do: "+to+" is already the leader")
		run(t, "", "cluster", "transfer-leader", "--to", "n9").refused(t, 1, "n9")
	})
	t.Run("a healthy cluster refuses forced recovery", func(t *testing.T) {
		run(t, "", "cluster", "recover", "--yes").refused(t, 1, "no data is lost", "nothing was changed")
	})
	t.Run("commands find a leader that has no ZooKeeper session", func(t *testing.T) {
		l := leaderOf(t, c)
		_, err := c.Inject(within(t), fault.Fault{Name: "cut-zookeeper", Node: l})
		require.NoError(t, err)
		await(t, "the leader's znode is deleted", func() bool {
			o := run(t, "", "status", "-o", "json")
			reported := strings.Contains(o.stdout, "leader "+l+" has no ZooKeeper session")
			return o.code == 1 && reported && strings.Contains(o.stdout, `"eid": ""`)
		})
		o := run(t, "", "send", "cut-off", "--body", "x")
		require.Zero(t, o.code, o.stderr)
		require.NoError(t, c.Heal(l))
		await(t, "the leader reconnects to ZooKeeper", func() bool { return run(t, "", "status").code == 0 })
	})
	t.Run("status reports degradation and then quorum loss", func(t *testing.T) {
		var followers []string
		for _, n := range c.NodeNames() {
			if n != leaderOf(t, c) {
				followers = append(followers, n)
			}
		}
		run(t, "", "node", "stop", "--yes", "n9").refused(t, 1, `unknown node "n9"`)
		o := run(t, "", "node", "stop", "--yes", followers[0])
		require.Zero(t, o.code, o.stderr)
		await(t, followers[0]+" ends", func() bool { return processOf(c, followers[0]).Exit != nil })
		require.Equal(t, 0, processOf(c, followers[0]).Exit.Code)
		await(t, "status is degraded", func() bool {
			o = run(t, "", "status", "-o", "json")
			return o.code == 1 && strings.Contains(o.stdout, "2 of 3 replicas are in sync")
		})
		require.Equal(t, "degraded", statusJSON(t, o, 1).Health)
		require.Regexp(t, followers[0]+` +\? +down`, run(t, "", "status").stdout, "the status names the stopped node")
		require.Contains(t, run(t, "", "audit", "list").stderr, "cannot read the audit log of "+followers[0])

		require.NoError(t, c.Do(t.Context(), "kill", followers[1]))
		await(t, "status reports the lost quorum", func() bool {
			o = run(t, "", "status", "-o", "json")
			return o.code == 2 && strings.Contains(o.stdout, "has no quorum (1 of 3 replicas in sync, 2 required); sends are blocked")
		})
		require.Equal(t, "no leader", statusJSON(t, o, 2).Health)

		require.NoError(t, c.StartAll())
		require.NoError(t, c.WaitHealthy(within(t)))
		await(t, "status is healthy", func() bool { return run(t, "", "status").code == 0 })
	})
}

// status holds the fields of status -o json that the tests check.
type status struct {
	Health, Reason, Leader string
	Epoch                  uint64
	Nodes                  []struct{ Node string }
}

func statusJSON(t *testing.T, o outcome, code int) status {
	t.Helper()
	require.Equal(t, code, o.code, o.stderr)
	require.Empty(t, o.stderr)
	var s status
	require.NoError(t, json.Unmarshal([]byte(o.stdout), &s), o.stdout)
	return s
}

func TestZooKeeperCommand(t *testing.T) {
	batontest.Long(t, "starts servers")
	t.Parallel()
	p := start(t, "dev", "zookeeper", "--listen", "127.0.0.1:0", "--data-dir", t.TempDir())
	at, ok := strings.CutPrefix(p.line(t), "listening on ")
	require.True(t, ok)
	baton(t, "", "dev", "zookeeper", "--listen", at).refused(t, 1, at)
	baton(t, "", "status", "--zk", at, "--zk-path", "/x").refused(t, 3, "there is no cluster at /x")
}

func TestDemoHeadless(t *testing.T) {
	o := baton(t, "", "demo", "--headless", "-o", "json", "--for", "3s", "--rate", "200",
		"--fault", "kill-leader@1s", "--election-timeout", silence.String(),
		"--data-dir", memoryDir(t), "--base-port", strconv.Itoa(clustertest.FreeBase(t)))
	require.Zero(t, o.code, o.stderr)
	var r struct {
		Sent, Confirmed, Received, Lost, Duplicates int
		Failovers                                   []struct {
			Before string `json:"leader_before"`
			After  string `json:"leader_after"`
		}
	}
	require.NoError(t, json.Unmarshal([]byte(o.stdout), &r), o.stdout)
	require.NotZero(t, r.Confirmed)
	require.GreaterOrEqual(t, r.Received, r.Confirmed)
	require.Zero(t, r.Lost)
	require.NotEmpty(t, r.Failovers)
	require.NotEqual(t, r.Failovers[0].Before, r.Failovers[0].After)
}

// The README's first command shows a failover and a catch-up in one screen, also without a terminal.
func TestDemoWithoutTerminalRunsTheTour(t *testing.T) {
	batontest.Long(t, "runs a load for ten seconds")
	t.Parallel()
	o := baton(t, "", "demo", "--election-timeout", silence.String(), "--data-dir", memoryDir(t),
		"--base-port", strconv.Itoa(clustertest.FreeBase(t)))
	require.Zero(t, o.code, o.stderr)
	require.Regexp(t, `(?s)^PASSED.*kill n\d.*log ends at \d+ +wins.*won because.*Catch-up.*in sync.*lost 0`, o.stdout)
	require.Equal(t, 1, strings.Count(o.stderr+o.stdout, "in a terminal"))
	lines := strings.Split(o.stderr+o.stdout, "\n")
	require.LessOrEqual(t, len(lines), 40)
	for _, line := range lines {
		require.LessOrEqual(t, len(line), 80, line)
	}
}
