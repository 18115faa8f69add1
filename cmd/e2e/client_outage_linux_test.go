package e2e

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"baton/cmd/batontest"
	"baton/node/client"
)

// TestJavaClientsSurviveHostLoss drops the packets of the leader's host. It is the short variant of
// TestCompareFailoverAfterHostLoss.
func TestJavaClientsSurviveHostLoss(t *testing.T) {
	batontest.Long(t, "starts ZooKeeper, three nodes and four Java clients in network namespaces")
	c := newHostLossCluster(newHosts(t))
	c.startJavaClients("javax")
	election, outages := c.loseHost(c.placeLeader(false, 1))
	t.Logf("new leader after %v; outages: %v", election, outages)
}

// TestCompareFailoverAfterHostLoss drops the packets of the leader's host while three versions of the Java client
// and all examples run. Every client must resume, and every confirmed message must arrive. The test prints the
// table of docs/performance.md.
func TestCompareFailoverAfterHostLoss(t *testing.T) {
	rounds := failoverRounds(t)
	c := newHostLossCluster(newHostsIn(t, t.TempDir())) // the measurement includes the syncs of a real disk
	c.startExample("Go example", goExample(t))
	c.startExample("Python example", pyPIExample(t))
	c.startExample("Node.js example", nodeExample(t))
	c.startBrowserExample()
	c.startExample("JMS example", jmsExample(t))
	c.startExample("Spring Boot example", springBootExample(t))
	for _, profile := range []string{"javax", "jakarta-6.1", "jakarta"} {
		c.startJavaClients(profile)
	}

	const newLeader = "New leader is ready"
	measure := func(withZooKeeperLeader bool) map[string][]time.Duration {
		times := map[string][]time.Duration{}
		for round := range rounds {
			// A Java client checks for silence every 3 s, or 15 messages. The rounds spread the faults over that period.
			messages := 1 + 15*round/rounds
			election, outages := c.loseHost(c.placeLeader(withZooKeeperLeader, messages))
			t.Logf("round %d: new leader after %v; outages: %v", round+1, election, outages)
			times[newLeader] = append(times[newLeader], election)
			for name, outage := range outages {
				times[name] = append(times[name], outage)
			}
		}
		return times
	}
	separate := measure(false)
	shared := measure(true)

	var table strings.Builder
	table.WriteString("| | ZooKeeper's leader on another host | ZooKeeper's leader on the lost host |\n|---|---|---|\n")
	addRow := func(name string) {
		fmt.Fprintf(&table, "| %s | %s | %s |\n", name, describeSpread(separate[name]), describeSpread(shared[name]))
	}
	addRow(newLeader)
	for _, each := range c.clients {
		addRow(each.name)
	}
	t.Logf("medians and ranges of %d rounds:\n%s", rounds, &table)
}

// failoverRounds returns how often a measurement repeats each fault. It skips the test unless measurements are enabled.
func failoverRounds(t *testing.T) int {
	if os.Getenv("BATON_COMPARE_FAILOVER") == "" {
		t.Skip("measures time: runs with BATON_COMPARE_FAILOVER=1")
	}
	rounds, err := strconv.Atoi(cmp.Or(os.Getenv("BATON_FAILOVER_ROUNDS"), "7"))
	require.NoError(t, err, "BATON_FAILOVER_ROUNDS")
	require.Positive(t, rounds, "BATON_FAILOVER_ROUNDS")
	return rounds
}

// TestCompareFailoverByFault prints how long a JMS producer waits after each kind of leader failure. The cluster
// has the settings of baton cluster init, and the client has those of docs/clients.md. See docs/performance.md.
func TestCompareFailoverByFault(t *testing.T) {
	rounds := failoverRounds(t)
	signals := []syscall.Signal{syscall.SIGKILL, syscall.SIGTERM, syscall.SIGSTOP}
	elections := map[syscall.Signal][]time.Duration{}
	waits := map[syscall.Signal][]time.Duration{}
	round := func(t *testing.T) {
		h := newHostsIn(t, t.TempDir()) // the measurement includes the syncs of a real disk
		h.startZooKeepers()
		passcode := h.setUp()
		nodes := map[int]*process{}
		for i := 1; i <= 3; i++ {
			nodes[i] = h.node(i)
		}
		client := h.produceJMS("app", passcode)

		for _, signal := range signals {
			if h.leader() == h.zooKeeperLeader() { // an automatic transfer would disturb the measurement
				h.run(h.baton(0, "cluster", "transfer-leader"))
			}
			leader := h.awaitSeparateLeaders()
			client.outage(t, time.Second, func() {})

			cmd := nodes[leader].cmd
			signaled := time.Now()
			client.outage(t, time.Second, func() { require.NoError(t, cmd.Process.Signal(signal)) })
			elections[signal] = append(elections[signal], h.failoverTime(signaled))
			client.mu.Lock()
			waits[signal] = append(waits[signal], client.mu.gap)
			client.mu.Unlock()

			_ = cmd.Process.Kill() // the process may have exited
			_ = cmd.Wait()         // reports the signal
			nodes[leader] = h.node(leader)
		}
	}
	for i := range rounds {
		require.True(t, t.Run(fmt.Sprint("round", i+1), round))
	}
	for _, signal := range signals {
		t.Logf("%s: new leader after %s; the producer waited %s",
			unix.SignalName(signal), describeSpread(elections[signal]), describeSpread(waits[signal]))
	}
}

// produceJMS starts a JMS producer that connects to the nodes with TLS. It does not support producer.end.
func (h *hosts) produceJMS(login, passcode string) *producer {
	trustStore := h.createTrustStore()
	uri := client.JMSURI(h.nodeAddresses("%s:61616"), true)
	java := javac(h.t, filepath.Join("testdata", "outage"), "jakarta")
	return h.startProducer(h.in(0, java("Producer", uri, login, passcode, trustStore).Args...))
}

// describeSpread returns the median, the minimum and the maximum of the durations.
func describeSpread(durations []time.Duration) string {
	sorted := slices.Sorted(slices.Values(durations))
	median := (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
	if median >= time.Second {
		return fmt.Sprintf("%.1f s (%.1f to %.1f)", median.Seconds(), sorted[0].Seconds(), sorted[len(sorted)-1].Seconds())
	}
	return fmt.Sprintf("%d ms (%d to %d)", median.Milliseconds(), sorted[0].Milliseconds(), sorted[len(sorted)-1].Milliseconds())
}
