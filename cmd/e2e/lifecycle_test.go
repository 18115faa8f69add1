package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/load"
	"baton/node/adminapi"
	"baton/node/health"
)

// TestClusterLifecycleUnderLoad restarts and resizes a cluster at 2,000 messages per second.
// It checks every message, and logs the longest gap between confirmations for each step.
// On an idle machine, BATON_PAUSE_MAX=100ms fails the test for a longer gap.
func TestClusterLifecycleUnderLoad(t *testing.T) {
	batontest.Long(t, "restarts nodes a dozen times")
	l := newLifecycle(t)
	this := os.Getenv(builtAs)
	l.begin(this)
	l.step("nothing", func() {})
	before := l.logged(`msg="transferring leadership"`)
	l.step("rolling restart", func() { l.roll(this) })
	require.Greater(t, l.logged(`msg="transferring leadership"`), before, "a leader transfers leadership on SIGTERM")
	l.step("replace a follower", func() {
		old := l.leaderLast()[0]
		l.change([]string{"n4"}, []string{old}, "member", "replace", "--yes", old, "--with", "n4")
	})
	grow := func(a, b string) { l.change([]string{a, b}, nil, "member", "add", a, b) }
	shrink := func(ids []string) { l.change(nil, ids, "member", "remove", "--yes", ids[0], ids[1]) }
	l.step("grow to five", func() { grow("n5", "n6") })
	l.step("shrink to three without the leader", func() { shrink(l.leaderLast()[3:]) })
	l.step("shrink to one", func() { shrink(l.leaderLast()[:2]) })
	l.step("grow to three", func() { grow("n7", "n8") })

	l.checkMessages()
	baton(t, "", "member", "replace", "--yes", "n9", "--with", "n10", "--zk", l.zk).refused(t, 1, `unknown node "n9"`)
	baton(t, "", "member", "add", "n9,n10", "--zk", l.zk).refused(t, exitUsage, "invalid node ID")
	baton(t, "", "member", "remove", "--yes", "n9,n10", "--zk", l.zk).refused(t, exitUsage, "invalid node ID")
	baton(t, "", "member", "remove", "--yes", "--zk", l.zk).refused(t, exitUsage, "baton member remove n4 n5")
}

// A single-node cluster from baton cluster init grows to three nodes.
func TestSecureClusterAddsMembers(t *testing.T) {
	batontest.Long(t, "starts three nodes")
	l := newLifecycle(t)
	dir := initClusterAt(t, l.zk, l.net+"1")
	run := func(id string) {
		l.nodes[id] = start(t, "node", "run", "--config", filepath.Join(dir, id, "baton.yaml"), "--data-dir",
			filepath.Join(l.dir, id), "--election-timeout", silence.String())
	}
	works := func(args ...string) string {
		o := baton(t, "", args...)
		require.Zero(t, o.code, o.stderr)
		return o.stdout
	}
	healthy := func() { await(t, "the cluster is healthy", func() bool { return baton(t, "", "status").code == 0 }) }
	run("n1")
	healthy()
	works("send", "orders", "--body", "kept")
	early := start(t, "receive", "news") // this client initially knows only n1
	works("send", "news", "--body", "before")
	require.Equal(t, "before", early.line(t))
	for _, id := range []string{"n2", "n3"} {
		works("cert", "issue", dir, id, "--address", l.net+id[1:])
		run(id)
	}
	require.Equal(t, "membership changed: the members are n1, n2, n3; a quorum is 2 of 3\n", works("member", "add", "n2", "n3"))
	l.stop("n1")
	works("send", "news", "--body", "after")
	require.Equal(t, "after", early.line(t))
	run("n1") // its configuration still says replicas: 1
	healthy()
	require.Equal(t, "kept\n", works("receive", "orders", "--count", "1"))
}

// lifecycle is a cluster of processes with a workload. Each node has its own IP address.
type lifecycle struct {
	t            *testing.T
	net, zk, dir string
	nodes        map[string]*process
	load         *load.Load
	mu           struct {
		sync.Mutex
		last  time.Time
		pause time.Duration
	}
}

func newLifecycle(t *testing.T) *lifecycle {
	l := &lifecycle{
		t:     t,
		net:   fmt.Sprintf("127.%d.%d.", 1+rand.IntN(250), rand.IntN(250)),
		zk:    zooKeeper(t),
		dir:   t.TempDir(),
		nodes: map[string]*process{},
	}
	t.Log("addresses:", l.net)
	t.Cleanup(func() {
		if t.Failed() {
			log, _ := os.ReadFile(filepath.Join(l.dir, "log"))
			t.Logf("%s", log)
		}
	})
	return l
}

func (l *lifecycle) address(id, port string) string { return l.net + id[1:] + ":" + port }

func (l *lifecycle) begin(program string) {
	for _, id := range []string{"n1", "n2", "n3"} {
		l.start(id, program)
	}
	l.leaderLast()
	cfg := load.Config{
		Rate:      2000,
		Producers: 32,
		Queues:    []string{"a", "b"},
		OnReceipt: func(_, _ time.Time) {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.mu.pause = max(l.mu.pause, time.Since(l.mu.last))
			l.mu.last = time.Now()
		},
	}
	for i := 1; i <= 8; i++ {
		cfg.Addresses = append(cfg.Addresses, l.address(fmt.Sprint("n", i), "61613"))
	}
	var err error
	l.load, err = load.Start(cfg)
	require.NoError(l.t, err)
	l.t.Cleanup(func() { _ = l.load.Close() })
	l.awaitConfirmations()
}

func (l *lifecycle) start(id, program string) {
	log, err := os.OpenFile(filepath.Join(l.dir, "log"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	require.NoError(l.t, err)
	defer log.Close()
	cmd := exec.Command(program, "node", "run", "--id", id, "--data-dir", filepath.Join(l.dir, id),
		"--zk", l.zk, "--election-timeout", silence.String(),
		"--listen-stomp", l.address(id, "61613"), "--listen-repl", l.address(id, "61619"), "--listen-admin", l.address(id, "61611"))
	cmd.Stderr = log
	l.nodes[id] = startCommand(l.t, cmd)
}

// logged counts the occurrences of a text in the nodes' logs.
func (l *lifecycle) logged(what string) int {
	log, err := os.ReadFile(filepath.Join(l.dir, "log"))
	require.NoError(l.t, err)
	return strings.Count(string(log), what)
}

func (l *lifecycle) stop(id string) {
	require.NoError(l.t, l.nodes[id].cmd.Process.Signal(syscall.SIGTERM))
	require.NoError(l.t, l.nodes[id].cmd.Wait())
	delete(l.nodes, id)
}

// leaderLast waits until the running nodes are healthy, and returns their IDs with the leader last.
func (l *lifecycle) leaderLast() (ids []string) {
	var h health.Health
	require.Eventually(l.t, func() bool {
		var all []adminapi.NodeReport
		for id := range l.nodes {
			s, err := (&adminapi.Client{Address: l.address(id, "61611")}).Status(context.Background())
			if err != nil {
				return false
			}
			all = append(all, adminapi.NodeReport{Node: id, Status: &s})
		}
		h = health.Find(health.Cluster{Now: time.Now(), Nodes: all})
		return h.Condition == health.Healthy && h.Leader.Quorum.Replicas == len(l.nodes)
	}, patience, 50*time.Millisecond, "%v", &h)
	for id := range l.nodes {
		if id != h.Leader.Node {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return append(ids, h.Leader.Node)
}

// awaitConfirmations waits for 500 more confirmations.
func (l *lifecycle) awaitConfirmations() {
	from := l.load.Summary().Confirmed
	await(l.t, "producers continue", func() bool { return l.load.Summary().Confirmed >= from+500 })
}

// checkMessages stops the producers, and compares what the consumers received with what was confirmed.
func (l *lifecycle) checkMessages() {
	require.NoError(l.t, l.load.Drain(within(l.t)))
	sum := l.load.Summary()
	l.t.Logf("%+v", sum)
	require.Empty(l.t, sum.Violations(true))
	require.Zero(l.t, sum.Refused)
}

// roll restarts all nodes with the given program, the leader last.
func (l *lifecycle) roll(program string) { l.restart(program, l.leaderLast()...) }

// restart restarts the given nodes with the given program, one at a time.
func (l *lifecycle) restart(program string, ids ...string) {
	for _, id := range ids {
		l.stop(id)
		l.start(id, program)
		l.leaderLast()
		l.awaitConfirmations()
	}
}

func (l *lifecycle) change(join, leave []string, command ...string) {
	for _, id := range join {
		l.start(id, os.Getenv(builtAs))
	}
	o := baton(l.t, "", append(command, "--zk", l.zk)...)
	require.Zero(l.t, o.code, o.stderr)
	for _, id := range leave {
		l.stop(id)
	}
	require.Contains(l.t, o.stdout, fmt.Sprintf("of %d\n", len(l.nodes)))
	l.leaderLast()
}

func (l *lifecycle) step(name string, do func()) {
	longest := func() (pause time.Duration) {
		l.mu.Lock()
		defer l.mu.Unlock()
		pause, l.mu.pause = l.mu.pause, 0
		return pause
	}
	longest()
	began := time.Now()
	from := l.load.Summary().Confirmed
	do()
	l.awaitConfirmations()
	took := time.Since(began).Seconds()
	pause := longest()
	l.t.Logf("%-33s %4.1f s, %4.0f messages a second, longest pause %3d ms",
		name, took, float64(l.load.Summary().Confirmed-from)/took, pause.Milliseconds())
	if v := os.Getenv("BATON_PAUSE_MAX"); v != "" {
		limit, err := time.ParseDuration(v)
		require.NoError(l.t, err)
		require.LessOrEqual(l.t, pause, limit, name)
	}
}
