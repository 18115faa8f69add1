package e2e

import (
	"encoding/json"
	"math"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/node/adminapi"
	"baton/node/client/openwireclient"
	"baton/node/protocol/openwire"
)

// TestRollingUpgrade upgrades a cluster from the earlier release at 2,000 messages per second, and downgrades it again.
// In the mixed cluster, a node of each build takes over from a killed leader of the other build.
// A leader must flag for JMS every message that an earlier leader of either build has delivered.
// BATON_EARLIER names the binary of the earlier release; see .ci/earlier.
func TestRollingUpgrade(t *testing.T) {
	batontest.Long(t, "restarts nodes a dozen times")
	if os.Getenv("BATON_EARLIER") == "" {
		t.Skip("BATON_EARLIER is not set; see .ci/earlier")
	}
	earlier := identifyBuild(t, os.Getenv("BATON_EARLIER"))
	this := identifyBuild(t, os.Getenv(builtAs))
	require.NotEqual(t, this.version, earlier.version, "the builds need different versions; build BATON_EARLIER with .ci/earlier")
	l := newLifecycle(t)
	l.begin(earlier.program)

	// Each step delivers more messages of the queue "flags" than any step before it. They are never acknowledged.
	const flagsPerStep, steps = 40, 7
	earlier.run(t, "send", "flags", "--body", "x", "--count", strconv.Itoa(steps*flagsPerStep), "--zk", l.zk)
	delivered := 0

	// The workload keeps its queues short. The messages in the queue "backlog" stay through all later steps.
	var backlog []string
	step := func(name string, do func(), leader build, followers ...build) {
		l.step(name, do)
		l.requireBuilds(leader, followers)
		flags := l.receiveFlags("flags", delivered+flagsPerStep)
		require.NotContains(t, flags[:delivered], false, "a repeated delivery lacks JMSRedelivered")
		delivered = len(flags)
		for _, b := range []build{earlier, this} {
			body := name + " " + b.version
			b.run(t, "send", "backlog", "--body", body, "--zk", l.zk)
			backlog = append(backlog, body)
		}
	}
	step("upgrade the followers", func() { l.restart(this.program, l.leaderLast()[:2]...) }, earlier, this, this)
	step("kill the earlier leader", func() { l.killLeader(earlier.program) }, this, this, earlier)
	step("upgrade all nodes", func() { l.roll(this.program) }, this, this, this)
	step("downgrade the followers", func() { l.restart(earlier.program, l.leaderLast()[:2]...) }, this, earlier, earlier)
	step("kill the later leader", func() { l.killLeader(this.program) }, earlier, earlier, this)
	step("downgrade all nodes", func() { l.roll(earlier.program) }, earlier, earlier, earlier)
	step("upgrade all nodes again", func() { l.roll(this.program) }, this, this, this)

	l.checkMessages()
	received := earlier.run(t, "receive", "backlog", "--idle", "2s", "--zk", l.zk)
	require.Equal(t, backlog, strings.Split(strings.TrimSpace(received), "\n"))
}

// build is a binary of Baton and the version that it reports.
type build struct{ program, version string }

func identifyBuild(t *testing.T, program string) build {
	b := build{program: program}
	var result struct{ Version string }
	require.NoError(t, json.Unmarshal([]byte(b.run(t, "version", "-o", "json")), &result))
	b.version = result.Version
	t.Logf("%s has the version %s", program, b.version)
	return b
}

// run runs a command that must succeed, and returns its standard output.
func (b build) run(t *testing.T, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(within(t), b.program, args...)
	cmd.Env = cleanEnv()
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(t, err, "baton %v of version %s: %s", args, b.version, &stderr)
	return string(out)
}

// killLeader kills the leader, waits until another node confirms sends, and starts the killed node with the given program.
func (l *lifecycle) killLeader(program string) {
	ids := l.leaderLast()
	leader := ids[len(ids)-1]
	require.NoError(l.t, l.nodes[leader].cmd.Process.Kill())
	require.Error(l.t, l.nodes[leader].cmd.Wait())
	l.awaitConfirmations()
	l.start(leader, program)
	l.leaderLast()
}

// receiveFlags receives n messages over OpenWire without acknowledging them, and returns their JMSRedelivered flags.
func (l *lifecycle) receiveFlags(queue string, n int) (flags []bool) {
	ids := l.leaderLast()
	ctx := within(l.t)
	received := make(chan bool, n)
	c, err := openwireclient.Dial(ctx, openwireclient.Config{
		Address: l.address(ids[len(ids)-1], "61616"),
		Deliver: func(d *openwire.MessageDispatch) { received <- d.Message.RedeliveryCounter > 0 },
	})
	require.NoError(l.t, err)
	defer c.Close()
	require.NoError(l.t, c.Request(ctx, &openwire.ConsumerInfo{
		ConsumerID:   c.ConsumerID(1),
		Destination:  openwire.Destination{Kind: openwire.ActiveMQQueue, PhysicalName: queue},
		PrefetchSize: int32(n),
	}))
	await(l.t, "the messages arrive", func() bool { return len(received) == n })
	for range n {
		flags = append(flags, <-received)
	}
	// The sequence ID tells the broker that the application has received all messages.
	require.NoError(l.t, c.Request(ctx, &openwire.RemoveInfo{ObjectID: new(c.ConsumerID(1)), LastDeliveredSequenceID: math.MaxInt64}))
	return flags
}

// requireBuilds checks the versions that the running nodes report.
func (l *lifecycle) requireBuilds(leader build, followers []build) {
	var got, want []string
	for _, id := range l.leaderLast() {
		status, err := (&adminapi.Client{Address: l.address(id, "61611")}).Status(l.t.Context())
		require.NoError(l.t, err)
		got = append(got, status.Version)
	}
	for _, b := range followers {
		want = append(want, b.version)
	}
	require.Equal(l.t, leader.version, got[len(got)-1], "version of the leader")
	require.ElementsMatch(l.t, want, got[:len(got)-1], "versions of the followers")
}
