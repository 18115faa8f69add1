package e2e

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
)

// TestThreeHostsSurviveNetworkPartitions follows docs/operations/install.md. Each of three hosts
// runs a node and a ZooKeeper server, and a fourth runs a third-party client. Service must continue
// without loss or duplicates when any host is partitioned in either direction.
func TestThreeHostsSurviveNetworkPartitions(t *testing.T) {
	batontest.Long(t, "starts three ZooKeepers and three nodes on hosts of their own")
	h := newHosts(t)
	h.startZooKeepers()
	passcode := h.setUp()
	nodes := map[int]*process{}
	for i := 1; i <= 3; i++ {
		nodes[i] = h.node(i)
	}
	h.awaitSeparateLeaders()
	h.checkRejectedNodes()
	c := h.produce("app", passcode)
	l := h.awaitSeparateLeaders()
	c.outage(t, 0, func() { require.NoError(t, nodes[l].cmd.Process.Kill()) })
	nodes[l] = h.node(l)
	for _, way := range []struct {
		what     string
		from, to bool
	}{{"silent and deaf", true, true}, {"silent", true, false}, {"deaf", false, true}} {
		first := h.awaitSeparateLeaders()
		for i := 0; i < 3; i += batontest.ExhaustiveStride(3) { // the first host leads
			h.silence(c, 1+(first-1+i)%3, way.what, way.from, way.to)
		}
	}
	h.checkErrorMessages(nodes, passcode)
	c.end(t, 10_000)

	leader := h.awaitSeparateLeaders()
	other := leader%3 + 1
	require.NoError(t, nodes[other].cmd.Process.Signal(syscall.SIGTERM))
	require.NoError(t, nodes[other].cmd.Wait())
	h.node(other, "--like", "activemq")
	h.awaitStatus(0, fmt.Sprintf("n%d and n%d have different settings: destinations is", other, leader))
}

// awaitSeparateLeaders waits until the cluster is healthy, and requests a leadership transfer if the Baton leader
// shares a host with the ZooKeeper leader. It returns the Baton leader's host, whose loss needs no ZooKeeper election.
func (h *hosts) awaitSeparateLeaders() int {
	h.t.Helper()
	h.awaitZooKeeperWrites()
	zooKeeperLeader := h.zooKeeperLeader()
	leader := h.leader()
	if leader != zooKeeperLeader {
		return leader
	}
	h.run(h.baton(0, "cluster", "transfer-leader"))
	leader = h.leader()
	require.NotEqual(h.t, zooKeeperLeader, leader, "the leader is still on the host of the ZooKeeper leader")
	return leader
}

// awaitZooKeeperWrites waits until each ZooKeeper server has committed a write, which is the creation of a session.
// After a partition, a server still reports that it follows while its TCP connection to the leader waits for a
// retransmission. The loss of another host would then leave the ensemble without a quorum.
func (h *hosts) awaitZooKeeperWrites() {
	h.t.Helper()
	// A ConnectRequest with only zeros asks for a new session with the shortest timeout. The sizes are in bytes,
	// and exclude the length prefix.
	const requestSize, responseSize = 28, 36
	request := append([]byte{0, 0, 0, requestSize}, make([]byte, requestSize)...)
	for i := 1; i <= 3; i++ {
		script := fmt.Sprintf("exec 3<>/dev/tcp/%s/2181; cat >&3; timeout 2 head -c %d <&3", h.address(i), 4+responseSize)
		require.Eventually(h.t, func() bool {
			cmd := h.in(i, "bash", "-ec", script)
			cmd.Stdin = bytes.NewReader(request)
			response, _ := cmd.Output() // a failure leaves the response incomplete
			return len(response) == 4+responseSize
		}, patience, 50*time.Millisecond, "the ZooKeeper server of host %d creates no session", i)
	}
}

// backWithin is the maximum accepted failover time.
const backWithin = 1500 * time.Millisecond

// silence partitions a host temporarily. If it was the leader, a new leader must be ready within
// backWithin. A slower failover is repeated only if the test has measured CPU starvation, because the nodes
// may have lacked more time than the test has.
func (h *hosts) silence(c *producer, host int, what string, from, to bool) {
	h.t.Helper()
	for try := 1; ; try++ {
		leader := h.awaitSeparateLeaders()
		if try > 1 { // the previous attempt moved the leadership
			host = leader
		}
		var since time.Time
		lacked := c.outage(h.t, backWithin, func() {
			h.cut(host, from, to)
			since = time.Now()
		})
		h.heal()
		if host != leader {
			h.t.Logf("host %d was %s, host %d leads", host, what, leader)
			return
		}
		gap := h.failoverTime(since) - lacked
		h.t.Logf("leader host %d was %s: a new leader was ready after %v", host, what, gap)
		if gap <= backWithin {
			return
		}
		const disturbingStarvation = 100 * time.Millisecond
		failure := fmt.Sprintf("the failover from a host that was %s took %v, with %v of CPU starvation", what, gap, lacked)
		require.GreaterOrEqual(h.t, lacked, disturbingStarvation, failure)
		require.Less(h.t, try, batontest.AttemptsMax, failure)
		batontest.ReportRepetition(h.t, failure)
	}
}

// failoverTime returns the time until another node accepted connections, according to the nodes' logs.
// It waits for that line, because the confirmations that a caller has seen can be from the old leader.
func (h *hosts) failoverTime(since time.Time) time.Duration {
	h.t.Helper()
	var all []time.Duration
	require.EventuallyWithT(h.t, func(t *assert.CollectT) {
		for i := 1; i <= 3; i++ {
			b, err := os.ReadFile(filepath.Join(h.dir, fmt.Sprint("n", i, ".log")))
			require.NoError(t, err)
			for line := range strings.Lines(string(b)) {
				stamp, ok := strings.CutPrefix(strings.Fields(line + " -")[0], "time=")
				at, err := time.Parse(time.RFC3339Nano, stamp)
				recent := ok && err == nil && at.After(since)
				if recent && strings.Contains(line, `msg="accepting client connections"`) {
					all = append(all, at.Sub(since))
				}
			}
		}
		require.NotEmpty(t, all, "no new leader was elected")
	}, patience, 50*time.Millisecond)
	return slices.Min(all)
}

// awaitStatus waits until the output of baton status on a host contains a text, and returns the output.
func (h *hosts) awaitStatus(host int, what string) string {
	h.t.Helper()
	var out []byte
	require.Eventually(h.t, func() bool {
		out, _ = h.baton(host, "status").CombinedOutput()
		return bytes.Contains(out, []byte(what))
	}, patience, 50*time.Millisecond, "%s, but:\n%s", what, &out)
	return string(out)
}

// checkErrorMessages checks the error messages of invalid requests.
func (h *hosts) checkErrorMessages(nodes map[int]*process, passcode string) {
	h.t.Helper()
	l := h.awaitSeparateLeaders()
	id := fmt.Sprint("n", l)
	ca := filepath.Join(h.dir, "prod", "ca.crt")
	says := func(what, passcode, ca string) {
		h.t.Helper()
		var out []byte
		require.Eventually(h.t, func() bool {
			out, _ = h.in(0, python, filepath.Join("testdata", "answer.py"), h.address(l), "61613", "app", passcode, ca).CombinedOutput()
			return bytes.Contains(out, []byte(what))
		}, patience, 50*time.Millisecond, "%s, but:\n%s", what, &out)
	}
	says("CONNECTED", passcode, ca)
	says("authentication failed (wrong user name or password)", passcode+"x", ca)
	says("this port requires TLS", passcode, "")
	h.typed("XDG_CONFIG_HOME=$PWD/other-config baton cluster init other --nodes n1=10.0.0.1 --zk 10.0.0.1")
	says("certificate verify failed", passcode, filepath.Join(h.dir, "other", "ca.crt"))

	renew := func(life string) {
		h.typed(fmt.Sprintf("baton cert issue prod %s --valid-for %s; cp -r prod/%s/. '%s/etc/baton'", id, life, id, h.machine(l)))
		require.NoError(h.t, nodes[l].cmd.Process.Signal(syscall.SIGHUP))
	}
	renew("8s")
	says("CONNECTED", passcode, ca)
	says("expired", passcode, ca)
	h.awaitStatus(0, "the certificate of "+id+" expired")
	renew("720h")
	says("CONNECTED", passcode, ca)

	out, err := h.on(l%3+1, "baton", "node", "run", "--config", "/etc/baton/baton.yaml", "--id", id, "--data-dir",
		"/var/lib/x").CombinedOutput()
	require.Error(h.t, err)
	require.Contains(h.t, string(out), fmt.Sprintf("is for node n%d, but this is node %s", l%3+1, id))
}

// checkRejectedNodes checks that the cluster rejects an unreachable node and a copied data directory.
func (h *hosts) checkRejectedNodes() {
	for i := 1; i <= 3; i++ {
		out := h.awaitStatus(i, "healthy")
		for _, node := range []string{"\nn1 ", "\nn2 ", "\nn3 "} {
			require.Contains(h.t, out, node, "on host %d", i)
		}
	}
	out, err := h.in(0, "baton", "node", "run", "--id", "n4", "--data-dir", filepath.Join(h.dir, "n4"), "--zk", h.address(1),
		"--zk-password-file", filepath.Join(h.dir, "prod", "n1", "zk.secret"), "--zk-session-timeout", "1s").CombinedOutput()
	require.Error(h.t, err)
	require.Contains(h.t, string(out),
		"cannot reach n4 at 127.0.0.1:61611; set --listen-admin to an address of this host, such as "+h.address(0)+":61611")

	h.run(exec.Command("cp", "-r", filepath.Join(h.machine(3), "etc"), filepath.Join(h.machine(3), "var"), h.machine(0)))
	for _, address := range []string{h.address(0), "127.0.0.1"} {
		copied := h.on(0, append(slices.Clone(h.nodeCommand), "--listen-stomp", address+":61613", "--listen-repl",
			address+":61619", "--listen-admin", address+":61611")...)
		said, err := copied.StderrPipe()
		require.NoError(h.t, err)
		p := startCommand(h.t, copied)
		lines := bufio.NewScanner(said)
		for lines.Scan() && !strings.Contains(lines.Text(), "node ID n3 is in use by another process (admin address "+h.address(3)) {
		}
		require.NoError(h.t, lines.Err())
		require.NotEmpty(h.t, lines.Text(), "it ended")
		require.NoError(h.t, p.cmd.Process.Signal(syscall.SIGTERM))
		_, err = io.Copy(io.Discard, said) // waits for the exit, because the next process needs the lock of the directory
		require.NoError(h.t, err)
	}
	h.leader()
}
