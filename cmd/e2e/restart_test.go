package e2e

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/load"
	"baton/node/adminapi"
	"baton/node/auth/certs"
)

// An attached console kills the leader of a TLS cluster under load, and then does a rolling restart.
func TestAttachedKillAndRollingRestart(t *testing.T) {
	batontest.Long(t, "restarts a cluster twice")
	net := fmt.Sprintf("127.%d.%d.", 1+rand.IntN(250), rand.IntN(250))
	dir := initCluster(t, net+"1", net+"2", net+"3")
	works := func(line string) outcome {
		o := baton(t, "", strings.Fields(line)...)
		require.Zero(t, o.code, o.stderr)
		return o
	}
	works("user add load --send > --receive > --users prod/users.yaml")
	works("cert issue prod load")
	clientKeys, err := certs.Open(certs.FilesIn(filepath.Join(dir, "load")), "", nil)
	require.NoError(t, err)
	nodeKeys, err := certs.Open(certs.FilesIn(filepath.Join(dir, "n1")), "", nil)
	require.NoError(t, err)
	cfg := load.Config{Rate: 500, TLS: clientKeys.NodeClientConfig("")}
	admins := map[string]*adminapi.Client{}
	for _, id := range []string{"n1", "n2", "n3"} {
		start(t, "node", "run", "--config", filepath.Join("prod", id, "baton.yaml"), "--data-dir",
			filepath.Join(memoryDir(t), id), "--election-timeout", silence.String())
		cfg.Addresses = append(cfg.Addresses, net+id[1:]+":61613")
		admins[id] = &adminapi.Client{
			Address: net + id[1:] + ":61611",
			HTTP:    adminapi.NewHTTPClient(adminapi.HTTPConfig{TLS: nodeKeys.NodeClientConfig("")}),
		}
	}
	settle := func() (leader string, all map[string]adminapi.Status) {
		all = map[string]adminapi.Status{}
		await(t, "all nodes are ready", func() bool {
			for id, c := range admins {
				s, err := c.Status(t.Context())
				all[id], leader = s, s.Leader
				if err != nil || !s.Ready {
					return false
				}
			}
			return true
		})
		return leader, all
	}
	first, before := settle()
	traffic, err := load.Start(cfg)
	require.NoError(t, err)
	defer traffic.Close()
	await(t, "sends are confirmed", func() bool { return traffic.Summary().Confirmed > 100 })

	c := openConsole(t, "attach", "--cluster", "prod", "--allow-actions")
	c.until("prod  [attached]")
	c.until("HEALTHY")
	c.typed("x--")
	c.until("baton node kill " + first + " --delay 0s --cluster prod ")
	c.typed("+k")
	c.until("The cluster is prod.")
	c.typed(first + "\r")
	c.until("kill " + first + ": done")
	await(t, "the killed node starts again", func() bool {
		s, err := admins[first].Status(t.Context())
		return err == nil && !s.StartedAt.Equal(before[first].StartedAt)
	})
	second, killed := settle()
	require.NotEqual(t, first, second)
	require.GreaterOrEqual(t, killed[first].StartedAt.Sub(before[first].Now), 5*time.Second)
	c.until("HEALTHY") // a rolling restart is offered only for a healthy cluster
	c.typed("5")
	c.until(first + " was killed in a drill: ")

	c.typed("xA")
	c.until("type prod to confirm")
	c.typed("prod\r")
	c.until("rolling-restart: done")
	_, after := settle()
	for id, s := range after {
		require.True(t, s.StartedAt.After(killed[id].Now), id)
		require.False(t, s.StartedAt.After(after[second].StartedAt), "the leader is last")
		require.Equal(t, before[id].PID, s.PID)
	}
	require.Contains(t, works("cluster restart --yes").stderr, "is in sync (3 of 3)")

	require.NoError(t, traffic.Drain(within(t)))
	require.Empty(t, traffic.Summary().Violations(true))
	require.Regexp(t, first+` .* kill +delay=5s .*done`, works("audit list").stdout)
}

func TestNodeRestartsItself(t *testing.T) {
	batontest.Long(t, "restarts a node several times")
	t.Chdir(t.TempDir())
	address := batontest.ReserveAddress(t)
	stomp := batontest.ReserveAddress(t)
	config := fmt.Sprintf("id: n1\ndata-dir: data\nreplicas: 1\nzk: %s\nlisten-admin: %s\nlisten-repl: %s\nlisten-openwire: none\n",
		zooKeeper(t), address, batontest.ReserveAddress(t))
	write := func(name, text string) { require.NoError(t, os.WriteFile(name, []byte(text), 0o700)) }
	write("baton.yaml", config+"listen-stomp: "+stomp)
	require.NoError(t, os.Symlink(os.Getenv(builtAs), "baton"))
	log, err := os.Create("log")
	require.NoError(t, err)
	defer log.Close()
	cmd := exec.Command("./baton", "node", "--config", "baton.yaml", "run")
	cmd.Stderr = log
	startCommand(t, cmd)
	run := func(line string) outcome { return baton(t, "", strings.Fields(line+" --endpoints "+address)...) }
	logged := func(text string) int {
		all, err := os.ReadFile("log")
		require.NoError(t, err)
		return strings.Count(string(all), text)
	}
	ready := func() bool { return run("node ready n1").code == 0 }
	await(t, "the node is ready", ready)
	run("node restart n1").refused(t, exitUsage, "The cluster is /baton in ZooKeeper at", "--yes")
	run("node kill n1 --yes --delay 31s").refused(t, exitUsage, "from 0s to 30s")

	refuses := func(says string) {
		for _, line := range []string{"node restart n1 --force", "node kill n1 --yes", "cluster restart --yes"} {
			run(line).refused(t, 1, "n1 keeps running", says)
		}
	}
	for text, says := range map[string]string{
		config + "colour: red":                        `unknown key "colour"`,
		config + "users: missing.yaml":                "missing.yaml",
		config + "zk-path: /other":                    "there is no cluster at /other",
		config + "group: other":                       "does not list the running node",
		config + "tls: missing":                       "missing",
		config + "listen-stomp: " + takenPort(t):      "cannot listen on",
		strings.Replace(config, "id: n1", "id: x", 1): "--id or --data-dir has changed",
	} {
		write("baton.yaml", text)
		refuses(says)
	}
	write("baton.yaml", config+"broker-name: edited\nlisten-stomp: "+stomp)
	require.NoError(t, os.Remove("baton"))
	refuses("cannot run the program ./baton")
	write("baton", "#!/bin/sh\n")
	refuses("is not a Baton program")
	write("baton", `#!/bin/sh`+"\n"+`echo '{"valid": true, "node": "n1"}'`)
	refuses("is an older, incompatible version")
	write("baton", "#!/bin/sh\necho new version >&2\nexec "+os.Getenv(builtAs)+` "$@"`)

	require.Zero(t, run("node kill n1 --yes --delay 200ms").code)
	await(t, "the node returns", func() bool { return logged("node started") == 2 && ready() })
	require.Equal(t, 1, logged("new version"))
	require.Zero(t, logged("node stopping"))
	require.Zero(t, run("node restart n1 --yes").code)
	require.Equal(t, 1, logged("reason=restart"))
	require.Equal(t, 1, logged("waiting before the start"), "a restart does not inherit the delay")
	settings, err := (&adminapi.Client{Address: address}).Config(t.Context())
	require.NoError(t, err)
	require.Contains(t, fmt.Sprint(settings), "edited")

	require.Zero(t, run("node kill n1 --yes --delay 30s").code)
	await(t, "the node waits", func() bool { return logged("waiting before the start") == 2 })
	require.NoError(t, cmd.Process.Signal(syscall.SIGHUP))
	require.NoError(t, cmd.Process.Signal(syscall.SIGTERM))
	require.NoError(t, cmd.Wait())
	require.Equal(t, 3, logged("node started"))
}

// A node of a demo keeps watching its parent after it has restarted itself.
func TestDemoNodeRestartsItself(t *testing.T) {
	batontest.Long(t, "launches a cluster")
	t.Parallel()
	c := launch(t, nil)
	require.NoError(t, c.WaitHealthy(within(t)))
	o := baton(t, "", "node", "restart", leaderOf(t, c), "--yes", "--zk", strings.Join(c.ZooKeeper(), ","), "--zk-path", c.ZKPath())
	require.Zero(t, o.code, o.stderr)
	require.NoError(t, c.WaitHealthy(within(t)))
}
