package e2e

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/node/health"
)

// hosts simulates machines with network namespaces. A switch connects them and can drop the traffic
// of any host. Each host has its own /etc and /var. Host 0 runs the clients.
type hosts struct {
	t    *testing.T
	name string // prefix of the namespace names
	dir  string

	nodeCommand []string // from the installation guide
}

const switchHost = "s"

// serverHosts is the number of hosts besides host 0.
const serverHosts = 5

// networks counts the calls of newHosts, so that parallel tests use different namespaces.
var networks atomic.Int32

// address returns a host's address. Hosts 1 to 3 have those of the installation guide.
func (h *hosts) address(i int) string { return fmt.Sprintf("10.0.0.%d", cmp.Or(i, 9)) }

// machine returns the directory that holds a host's private files.
func (h *hosts) machine(i int) string { return filepath.Join(h.dir, h.address(i)) }

// on returns a command that runs with a host's network, and with its /etc and /var.
func (h *hosts) on(i int, args ...string) *exec.Cmd {
	const script = `for dir in etc var; do
		mount --no-mtab --bind "$0/$dir" "/$dir"
	done
	exec "$@"`
	return h.in(i, append([]string{"sh", "-ec", script, h.machine(i)}, args...)...)
}

// in returns a command that runs in a host's network namespace.
func (h *hosts) in(host any, args ...string) *exec.Cmd {
	return exec.Command("ip", append([]string{"netns", "exec", h.name + fmt.Sprint(host)}, args...)...)
}

func (h *hosts) run(cmd *exec.Cmd) string {
	h.t.Helper()
	out, err := cmd.CombinedOutput()
	require.NoError(h.t, err, "%v: %s", cmd.Args, out)
	return string(out)
}

// newHosts creates a switch, one client host and the server hosts.
func newHosts(t *testing.T) *hosts { return newHostsIn(t, memoryDir(t)) }

// newHostsIn is like newHosts, but keeps the files of the hosts in dir.
func newHostsIn(t *testing.T, dir string) *hosts {
	h := &hosts{t: t, name: fmt.Sprintf("baton-%d-%d-", os.Getpid(), networks.Add(1)), dir: dir}
	for _, program := range []string{"ip", "nft", "java"} {
		if _, err := exec.LookPath(program); err != nil {
			missing(t, "%v", err)
		}
	}
	if out, err := exec.Command("ip", "netns", "add", h.name+switchHost).CombinedOutput(); err != nil {
		t.Skipf("no network namespaces here: %v %s", err, out)
	}
	t.Cleanup(func() {
		_ = exec.Command("ip", "netns", "del", h.name+switchHost).Run()
		for i := range 1 + serverHosts {
			_ = exec.Command("ip", "netns", "del", fmt.Sprint(h.name, i)).Run() // fails if it was never created
		}
	})
	h.run(h.in(switchHost, "sh", "-ec", "ip link add br0 type bridge; ip link set br0 up; "+
		"nft add table bridge f; nft 'add chain bridge f cut { type filter hook forward priority 0; }'"))
	for i := range 1 + serverHosts {
		h.run(exec.Command("ip", "netns", "add", fmt.Sprint(h.name, i)))
		h.run(h.in(switchHost, "sh", "-ec",
			fmt.Sprintf("ip link add p%d type veth peer name eth0 netns %s%d; ip link set p%d master br0 up", i, h.name, i, i)))
		h.run(h.in(i, "sh", "-ec", "ip link set lo up; ip link set eth0 up; ip addr add "+h.address(i)+"/24 dev eth0"))
		require.NoError(t, errors.Join(os.MkdirAll(filepath.Join(h.machine(i), "etc"), 0o700),
			os.MkdirAll(filepath.Join(h.machine(i), "var/lib"), 0o700)))
	}
	return h
}

// cut silently drops the packets from a host, to it, or both.
func (h *hosts) cut(host int, from, to bool) {
	h.t.Helper()
	var rules string
	if from {
		rules += fmt.Sprintf("add rule bridge f cut iifname p%d drop\n", host)
	}
	if to {
		rules += fmt.Sprintf("add rule bridge f cut oifname p%d drop\n", host)
	}
	cmd := h.in(switchHost, "nft", "-f", "-")
	cmd.Stdin = strings.NewReader(rules)
	h.run(cmd)
}

func (h *hosts) heal() { h.run(h.in(switchHost, "nft", "flush chain bridge f cut")) }

// installBlock returns the first code block of the installation guide that starts with prefix.
func installBlock(t *testing.T, prefix string) string {
	t.Helper()
	return manualBlock(t, "operations/install.md", prefix)
}

// manualBlock returns the first code block of a manual page that starts with prefix.
func manualBlock(t *testing.T, page, prefix string) string {
	t.Helper()
	for _, block := range codeBlocks(manualPage(t, page)) {
		if strings.HasPrefix(block.text, prefix) {
			return block.text
		}
	}
	t.Fatalf("%s has no code block that starts with %q", page, prefix)
	return ""
}

// startZooKeepers starts a server on each host, tuned as in the installation guide.
func (h *hosts) startZooKeepers() {
	cfg := installBlock(h.t, "tickTime=") + "\nclientPort=2181\nadmin.enableServer=false\n"
	for i := 1; i <= 3; i++ {
		cfg += fmt.Sprintf("server.%d=%s:2888:3888\n", i, h.address(i))
	}
	for i := 1; i <= 3; i++ {
		dir := filepath.Join(h.dir, fmt.Sprint("zookeeper", i))
		require.NoError(h.t, os.MkdirAll(dir, 0o700))
		require.NoError(h.t, os.WriteFile(filepath.Join(dir, "myid"), fmt.Append(nil, i), 0o600))
		require.NoError(h.t, os.WriteFile(filepath.Join(dir, "zoo.cfg"), []byte(cfg+"dataDir="+dir+"\n"), 0o600))
		h.start(i, fmt.Sprint("zookeeper", i), "java", "-Xms32m", "-Xmx128m",
			"-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dzookeeper.preAllocSize=1024",
			"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", "/usr/share/java/zookeeper.jar:/usr/share/java/slf4j-simple.jar",
			"org.apache.zookeeper.server.quorum.QuorumPeerMain", filepath.Join(dir, "zoo.cfg"))
	}
}

// zooKeeperLeader waits until all servers have joined the ensemble, and returns the leader's host.
func (h *hosts) zooKeeperLeader() (leader int) {
	h.t.Helper()
	require.Eventually(h.t, func() bool {
		modes := ""
		for i := 1; i <= 3; i++ {
			out, _ := h.in(i, "bash", "-c", "exec 3<>/dev/tcp/"+h.address(i)+"/2181; printf srvr >&3; timeout 2 cat <&3").Output()
			_, mode, _ := strings.Cut(string(out), "Mode: ")
			modes += (mode + "?")[:1]
		}
		leader = 1 + strings.Index(modes, "l")
		return strings.Count(modes, "l") == 1 && strings.Count(modes, "f") == 2
	}, patience, 50*time.Millisecond, "ZooKeeper is not complete")
	return leader
}

// start starts a program on a host. Its output is logged if the test fails.
func (h *hosts) start(host int, name string, args ...string) *process {
	h.t.Helper()
	return h.startCommand(name, h.in(host, args...))
}

func (h *hosts) startCommand(name string, cmd *exec.Cmd) *process {
	h.t.Helper()
	log, err := os.OpenFile(filepath.Join(h.dir, name+".log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	require.NoError(h.t, err)
	cmd.Stderr = log
	p := startCommand(h.t, cmd)
	h.t.Cleanup(func() {
		if h.t.Failed() {
			b, _ := os.ReadFile(log.Name())
			h.t.Logf("%s:\n%s", name, b[max(0, len(b)-40000):])
		}
		log.Close()
	})
	return p
}

// generatedPassword matches the password in the output of baton cluster init.
var generatedPassword = regexp.MustCompile(`\b[A-Z2-7]{26}\b`)

// setUp creates the configuration as in the installation guide, and copies it to the hosts. The
// caller starts the nodes. It returns the password of the user "app".
func (h *hosts) setUp() (passcode string) {
	h.t.Helper()
	bin := filepath.Join(h.dir, "bin")
	require.NoError(h.t, errors.Join(os.Mkdir(bin, 0o700), os.Symlink(os.Getenv(builtAs), filepath.Join(bin, "baton"))))
	h.t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	h.t.Setenv("XDG_CONFIG_HOME", filepath.Join(h.dir, "config"))
	const page, heading = "operations/install.md", "Install on three hosts"
	out := h.typed(manualVariables(h.t, page, heading) + "\n" + shellScript(manualSteps(h.t, page, heading)[0]))
	passcode = generatedPassword.FindString(out)
	require.NotEmpty(h.t, passcode, "no password in: %s", out)
	for i := 1; i <= 3; i++ {
		h.typed(fmt.Sprintf("cp -r prod/n%d '%s/etc/baton'", i, h.machine(i)))
	}
	h.nodeCommand = strings.Fields(installBlock(h.t, "baton node run "))
	return passcode
}

// typed runs a shell command on host 0 and returns its output.
func (h *hosts) typed(line string) string {
	h.t.Helper()
	cmd := h.in(0, "sh", "-ec", line)
	cmd.Dir, cmd.Env = h.dir, cleanEnv()
	return h.run(cmd)
}

// baton returns an operator command that runs on a host.
func (h *hosts) baton(host int, args ...string) *exec.Cmd {
	cmd := h.in(host, append([]string{"baton"}, args...)...)
	cmd.Env = cleanEnv()
	return cmd
}

func (h *hosts) node(i int, more ...string) *process {
	return h.startCommand(fmt.Sprint("n", i), h.on(i, slices.Concat(h.nodeCommand, more)...))
}

// leader waits until all three nodes are in sync, and returns the leader's host. The status remembers
// repeated partitions for some minutes, so leader accepts that problem.
func (h *hosts) leader() (host int) {
	h.t.Helper()
	require.EventuallyWithT(h.t, func(t *assert.CollectT) {
		out, _ := h.baton(0, "status", "-o", "json").Output()
		var status struct {
			Health   string
			Leader   string
			Problems []health.Problem
		}
		require.NoError(t, json.Unmarshal(out, &status))
		require.NotEmpty(t, status.Leader)
		unstable := false
		for _, p := range status.Problems {
			unstable = unstable || p.Kind == health.UnstableLink
			require.False(t, p.Degrades && p.Kind != health.UnstableLink, "%s: %s", p.Kind, p.Cause)
		}
		require.True(t, status.Health == "healthy" || unstable, "%s", out)
		host = int(status.Leader[1] - '0')
	}, patience, 50*time.Millisecond, "the cluster does not get healthy")
	return host
}

const python = "/usr/bin/python3" // the system interpreter has Debian's modules

// producer runs testdata/hosts.py on host 0.
type producer struct {
	*process
	in io.Closer
	mu struct {
		sync.Mutex
		sent int
		last time.Time
		gap  time.Duration // longest time between two confirmations
		got  map[string]int
	}
	ended chan struct{}
}

// produce starts a producer that connects to the nodes directly.
func (h *hosts) produce(login, passcode string) *producer {
	at := make([]string, 3)
	for i := range at {
		at[i] = h.address(i+1) + ":61613"
	}
	return h.produceAt(at, login, passcode, filepath.Join(h.dir, "prod", "ca.crt"), fullRate)
}

// fullRate is the rate of a producer that measures outages, in messages per second.
const fullRate = 500

// produceAt starts a producer that tries the addresses in turn, and trusts the CA file. It sends at most
// rate messages per second.
func (h *hosts) produceAt(at []string, login, passcode, ca string, rate int) *producer {
	if out, err := exec.Command(python, "-c", "import stomp").CombinedOutput(); err != nil {
		missing(h.t, "%s has no module stomp (Debian: python3-stomp): %v %s", python, err, out)
	}
	script := filepath.Join("testdata", "hosts.py")
	cmd := h.in(0, python, script, strings.Join(at, ","), "orders", login, passcode, ca, strconv.Itoa(rate))
	return h.startProducer(cmd)
}

// startProducer starts a client that prints the lines that testdata/hosts.py describes.
func (h *hosts) startProducer(cmd *exec.Cmd) *producer {
	in, err := cmd.StdinPipe()
	require.NoError(h.t, err)
	cmd.Stderr = os.Stderr
	c := &producer{process: startCommand(h.t, cmd), in: in, ended: make(chan struct{})}
	c.mu.got = map[string]int{}
	c.mu.last = time.Now()
	go func() {
		defer close(c.ended)
		for line := range c.lines {
			word, rest, _ := strings.Cut(line, " ")
			c.mu.Lock()
			switch word {
			case "sent":
				c.mu.gap = max(c.mu.gap, time.Since(c.mu.last))
				c.mu.sent, _ = strconv.Atoi(rest)
				c.mu.last = time.Now()
			case "got":
				c.mu.got[rest]++
			}
			c.mu.Unlock()
		}
	}()
	return c
}

// outage calls f and measures the longest gap between confirmations. It measures for at least the
// given duration, and until 50 more sends are confirmed. It returns the time during which the test
// was starved of CPU.
func (c *producer) outage(t *testing.T, least time.Duration, f func()) (lacked time.Duration) {
	t.Helper()
	c.mu.Lock()
	c.mu.gap = 0
	c.mu.Unlock()
	f()
	c.mu.Lock()
	begun := c.mu.sent
	c.mu.Unlock()
	const interval = 5 * time.Millisecond
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for start, at := time.Now(), time.Now(); time.Since(start) < patience; {
		<-tick.C
		if late := time.Since(at) - interval; late > interval/5 {
			lacked += late
		}
		at = time.Now()
		c.mu.Lock()
		sent, gap := c.mu.sent, c.mu.gap
		c.mu.Unlock()
		if sent >= begun+50 && time.Since(start) > least {
			t.Logf("longest gap between confirmations %v, CPU starvation %v", gap, lacked)
			return lacked
		}
	}
	t.Fatal("no receipts")
	return 0
}

// end waits for the given number of confirmations, and then until the client has received each
// message once.
func (c *producer) end(t *testing.T, least int) {
	t.Helper()
	require.Eventually(t, func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.mu.sent >= least
	}, patience, 50*time.Millisecond)
	require.NoError(t, c.in.Close())
	select {
	case <-c.ended:
	case <-time.After(patience):
		t.Fatal("the client does not end")
	}
	t.Log(c.mu.sent, "messages")
	require.Len(t, c.mu.got, c.mu.sent)
	for name, times := range c.mu.got {
		require.Equal(t, 1, times, "message %s", name)
	}
}
