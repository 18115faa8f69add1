package e2e

import (
	"context"
	"crypto/tls"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/store/sysdep"
)

// The nginx configuration in the manual must reach a new leader as soon as that leader accepts clients.
func TestNginxFollowsTheLeader(t *testing.T) {
	batontest.Long(t, "starts nginx and a cluster")
	requireProgram(t, "nginx")
	page, err := os.ReadFile(docsDir + "/operations/install.md")
	require.NoError(t, err)
	_, snippet, found := strings.Cut(string(page), "```nginx\n")
	require.True(t, found)
	snippet, _, _ = strings.Cut(snippet, "```")

	network := fmt.Sprintf("127.%d.%d.", 1+rand.IntN(250), rand.IntN(250)) // a random loopback network, so that the default ports are free
	dir := initCluster(t, network+"1", network+"2", network+"3")
	added := baton(t, "a long password\n", "user", "add", "web", "--users", filepath.Join(dir, "users.yaml"), "--own-passcode")
	require.Zero(t, added.code, added.stderr)
	nodes := map[string]*process{} // by STOMP address
	for _, n := range []string{"1", "2", "3"} {
		issued := baton(t, "", "cert", "issue", dir, "n"+n, "--san", "mq.example.com")
		require.Zero(t, issued.code, issued.stderr)
		nodes[network+n+":61613"] = start(t, "node", "run", "--config", filepath.Join(dir, "n"+n, "baton.yaml"),
			"--data-dir", memoryDir(t), "--websocket")
	}
	proxy := network + "9:8443"
	startNginx(t, strings.NewReplacer("10.0.0.", network, "listen 443", "listen "+proxy,
		"/etc/nginx/baton-ca.crt", filepath.Join(dir, "ca.crt"),
		"/etc/nginx/public.", filepath.Join(dir, "n1", "tls.")).Replace(snippet))

	awaitLeader := func(old string) (leader string) {
		await(t, "a node accepts clients", func() bool {
			for leader = range nodes {
				if leader != old && connectWebSocket(leader) == nil {
					return true
				}
			}
			return false
		})
		return leader
	}
	for _, signal := range []syscall.Signal{sysdep.SIGSTOP, syscall.SIGKILL} {
		await(t, "the cluster is healthy", func() bool { return baton(t, "", "status").code == 0 })
		old := awaitLeader("")
		await(t, "nginx has started", func() bool { return connectWebSocket(proxy) == nil })
		for range nodes { // each follower refuses a connection of nginx
			require.NoError(t, connectWebSocket(proxy))
		}
		require.NoError(t, nodes[old].cmd.Process.Signal(signal))
		awaitLeader(old)
		for range nodes { // nginx starts with each node once
			require.NoError(t, connectWebSocket(proxy), "the old leader is %s", signal)
		}
		_ = nodes[old].cmd.Process.Signal(sysdep.SIGCONT) // fails if the process was killed
	}
}

// startNginx runs nginx until the test ends. config is the content of its http block.
func startNginx(t *testing.T, config string) {
	dir := t.TempDir()
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} { // the default paths need root
		config += kind + "_temp_path " + dir + ";\n"
	}
	path := filepath.Join(dir, "nginx.conf")
	require.NoError(t, os.WriteFile(path,
		[]byte("daemon off; master_process off; pid nginx.pid; events {}\nhttp {\naccess_log off;\n"+config+"}\n"), 0o600))
	args := []string{"-p", dir, "-c", path, "-e", "stderr"}
	check(t, "nginx", append(args, "-t")...)
	startCommand(t, exec.Command("nginx", args...))
}

// connectWebSocket makes one attempt to log in with STOMP over WebSocket. It gives up before nginx's
// default connection timeout of 60 seconds.
func connectWebSocket(address string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	defer transport.CloseIdleConnections()
	c, _, err := websocket.Dial(ctx, "wss://"+address+"/stomp", &websocket.DialOptions{HTTPClient: &http.Client{Transport: transport}})
	if err != nil {
		return err
	}
	defer c.CloseNow()
	connect := []byte("CONNECT\naccept-version:1.2\nlogin:web\npasscode:a long password\n\n\x00")
	if err := c.Write(ctx, websocket.MessageText, connect); err != nil {
		return err
	}
	_, reply, err := c.Read(ctx)
	if err == nil && !strings.HasPrefix(string(reply), "CONNECTED") {
		err = fmt.Errorf("unexpected reply %q", reply)
	}
	return err
}
