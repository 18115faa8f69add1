package e2e

import (
	"crypto/tls"
	"encoding/json"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"baton/cmd/batontest"
	"baton/demo/cluster"
	"baton/node/listener"
)

// requireDeploy names an environment variable. If it is 1, a missing validation tool fails the test
// instead of skipping it.
const requireDeploy = "BATON_REQUIRE_DEPLOY"

func requireProgram(t *testing.T, name string) {
	t.Helper()
	if _, err := exec.LookPath(name); err != nil {
		require.NotEqual(t, "1", os.Getenv(requireDeploy), "%s is not installed", name)
		t.Skipf("%s is not installed", name)
	}
}

// check runs a validation tool, which must succeed.
func check(t *testing.T, program string, args ...string) {
	t.Helper()
	requireProgram(t, program)
	out, err := exec.Command(program, args...).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

// Each file from baton deploy passes the validation of its tool and contains the cluster's
// addresses.
func TestDeployGeneratesValidFiles(t *testing.T) {
	batontest.Long(t, "starts servers")
	source, err := os.Getwd()
	require.NoError(t, err)
	dir := filepath.Dir(initClusterAt(t, "10.0.0.1,10.0.0.2,10.0.0.3", "10.0.0.1", "10.0.0.2", "10.0.0.3"))
	settings := filepath.Join(dir, "prod", "n1", "baton.yaml")
	made, err := os.ReadFile(settings)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(settings, append(made, "destinations: [{match: /queue/a, alarm: {messages: 1}}]\n"...), 0o600))
	print := func(t *testing.T, kind string) (text, path string) {
		o := baton(t, "", "deploy", kind, "--cluster", "prod")
		require.Zero(t, o.code, o.stderr)
		path = filepath.Join(dir, "baton."+kind)
		require.NoError(t, os.WriteFile(path, []byte(o.stdout), 0o600))
		return o.stdout, path
	}
	t.Run("systemd", func(t *testing.T) {
		text, _ := print(t, "systemd")
		unit := filepath.Join(dir, "baton.service")
		text = strings.ReplaceAll(text, "baton node ", os.Getenv(builtAs)+" node ") // the binary is not installed
		require.NoError(t, os.WriteFile(unit, []byte(text), 0o600))
		check(t, "systemd-analyze", "verify", unit)
	})
	t.Run("zookeeper-systemd", func(t *testing.T) {
		text, _ := print(t, "zookeeper-systemd")
		unit := filepath.Join(dir, "zookeeper.service")
		text = strings.ReplaceAll(text, "/usr/bin/java", os.Getenv(builtAs)) // Java may not be installed
		require.NoError(t, os.WriteFile(unit, []byte(text), 0o600))
		check(t, "systemd-analyze", "verify", unit)
	})
	t.Run("haproxy", func(t *testing.T) {
		text, path := print(t, "haproxy")
		require.Contains(t, text, "server n2 10.0.0.2:61613 check port 61611")
		require.NoError(t, os.WriteFile(path,
			[]byte(strings.ReplaceAll(text, "/etc/haproxy/baton-ca.crt", filepath.Join(dir, "prod", "ca.crt"))), 0o600))
		check(t, "haproxy", "-c", "-f", path)
	})
	t.Run("alerts", func(t *testing.T) {
		text, path := print(t, "alerts")
		require.Contains(t, text, `["10.0.0.1:61611", "10.0.0.2:61611", "10.0.0.3:61611"]`)
		requireMetricsExist(t, source, text)
		check(t, "promtool", "check", "rules", path)
	})
	t.Run("grafana", func(t *testing.T) {
		text, _ := print(t, "grafana")
		require.True(t, json.Valid([]byte(text)))
		for _, expr := range regexp.MustCompile(`"expr": .*`).FindAllString(text, -1) {
			selectors := regexp.MustCompile(`\b(baton|process)_\w+`).FindAllString(expr, -1)
			require.Len(t, selectors, strings.Count(expr, `{cluster=\"$cluster\"`), expr)
		}
		requireMetricsExist(t, source, text)
	})
	t.Run("compose", func(t *testing.T) {
		text, _ := print(t, "compose")
		require.Contains(t, text, "server.3=10.0.0.3:2888:3888;10.0.0.3:2181")
		require.Contains(t, text, "connectToLearnerMasterLimit=5 ")
		require.NoError(t, yaml.Unmarshal([]byte(text), new(any)))
	})
	text, _ := print(t, "zookeeper")
	require.Contains(t, text, "\nconnectToLearnerMasterLimit=5\n")
	require.Contains(t, text, "server.2=10.0.0.2:2888:3888\n")
	t.Chdir(t.TempDir())
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	require.Zero(t, baton(t, "", "deploy", "systemd").code, "needs no cluster")
}

// checkHAProxy runs HAProxy at address with the configuration from baton deploy. It checks that clients
// reach the leader before and after a leadership transfer.
func checkHAProxy(t *testing.T, dir, address string) {
	requireProgram(t, "haproxy")
	o := baton(t, "", "deploy", "haproxy")
	require.Zero(t, o.code, o.stderr)
	path := filepath.Join(t.TempDir(), "haproxy.cfg")
	openwire := listener.OpenWire.Derive(address)
	text := strings.NewReplacer("/etc/haproxy/baton-ca.crt", filepath.Join(dir, "ca.crt"), "bind :61613", "bind "+address,
		"bind :61616", "bind "+openwire).Replace(o.stdout)
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	startCommand(t, exec.Command("haproxy", "-db", "-f", path))
	for _, to := range []string{"n2", "n3"} {
		require.Contains(t, []int{0, 1}, baton(t, "", "cluster", "transfer-leader", "--to", to).code,
			"the target may already be the leader")
		for _, address := range []string{address, openwire} {
			await(t, "clients of "+address+" reach "+to, func() bool {
				c, err := tls.Dial("tcp", address, &tls.Config{InsecureSkipVerify: true})
				if err != nil {
					return false
				}
				defer c.Close()
				return filepath.Base(c.ConnectionState().PeerCertificates[0].URIs[0].Path) == to
			})
		}
	}
}

// requireMetricsExist checks that the nodes export every metric that text mentions.
func requireMetricsExist(t *testing.T, source, text string) {
	t.Helper()
	var names strings.Builder
	metrics := os.DirFS(filepath.Join(source, "..", "..", "node", "admin", "metrics"))
	files, err := fs.Glob(metrics, "[^.]*.go")
	require.NoError(t, err)
	for _, f := range files {
		b, err := fs.ReadFile(metrics, f)
		require.NoError(t, err)
		names.Write(b)
	}
	for _, m := range regexp.MustCompile(`\bbaton_([a-z_]+)`).FindAllStringSubmatch(text, -1) {
		require.Contains(t, names.String(), `newDesc("`+m[1]+`"`)
	}
}

// A node extends its start timeout and then reports its readiness on NOTIFY_SOCKET.
func TestNodeNotifiesServiceManager(t *testing.T) {
	batontest.Long(t, "starts servers")
	path := filepath.Join(t.TempDir(), "notify")
	c, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	require.NoError(t, err)
	defer c.Close()
	t.Setenv("NOTIFY_SOCKET", path)
	start(t, "node", "run", "--id", "n1", "--data-dir", t.TempDir(), "--zk", zooKeeper(t), "--replicas", "1",
		"--listen-stomp", "127.0.0.1:0", "--listen-repl", "127.0.0.1:0", "--listen-admin", "127.0.0.1:0")
	require.NoError(t, c.SetReadDeadline(time.Now().Add(patience)))
	b := make([]byte, 100)
	for _, want := range []string{"EXTEND_TIMEOUT_USEC=86400000000", "READY=1"} {
		n, err := c.Read(b)
		require.NoError(t, err)
		require.Equal(t, want, string(b[:n]))
	}
}

// A queue alarm appears in the status, the queue list and the metrics.
func TestQueueAlarmIsReportedConsistently(t *testing.T) {
	batontest.Long(t, "launches a cluster")
	t.Parallel()
	c := launch(t, func(cfg *cluster.Config) {
		cfg.Policies = "destinations:\n  - match: /queue/orders.>\n    alarm: {messages: 1, no-consumer: true}\n"
	})
	ask := func(command string) outcome {
		return baton(t, "", append(strings.Fields(command), "--zk", strings.Join(c.ZooKeeper(), ","), "--zk-path", c.ZKPath())...)
	}
	require.NoError(t, c.WaitHealthy(within(t)))
	conn := connect(t, c)
	for _, q := range []string{"orders.eu", "orders.eu", "other"} {
		require.NoError(t, conn.Request("SEND", "x", "destination:/queue/"+q))
	}
	const says = "has 2 messages (alarm threshold 1), has messages but no consumer"
	await(t, "status warns", func() bool {
		o := ask("status")
		return o.code == 1 && strings.Contains(o.stdout, "degraded: queue orders.eu "+says+"\n")
	})
	require.Regexp(t, `orders\.eu .* alarm: `+regexp.QuoteMeta(says), ask("queue list").stdout)
	resp, err := http.Get("http://" + c.AdminAddresses()[leaderOf(t, c)] + "/metrics")
	require.NoError(t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.Contains(t, string(text), `baton_queue_alarm{alarm="no-consumer",queue="orders.eu"} 1`)
	consume(t, conn, "/queue/orders.eu")
	for range 2 {
		ackOf(t, conn, nextMessage(t, conn))
	}
	await(t, "the alarm clears", func() bool { return ask("status").code == 0 })
}
