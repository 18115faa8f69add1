package e2e

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/cluster"
	"baton/demo/ensemble/ensembletest"
	"baton/demo/fault"
	"baton/demo/load"
	"baton/node/adminapi"
)

// The warnings that are true after each kind of event.
var (
	afterFollowerStop = []string{"follower disconnected"}
	afterTransfer     = []string{"disconnected from leader"}
	afterCrash        = []string{"the previous process did not stop cleanly", "incomplete write removed from the end of the log"}
	afterLeaderLoss   = []string{"disconnected from leader", "leader failure suspected", "log truncated", "uncommitted log tail truncated"}
	afterServerLoss   = []string{"ZooKeeper server unreachable", "ZooKeeper session expired"}
)

// A start logs no warning or error. A kill, a stop, a transfer and a ZooKeeper failover log only those that are true.
func TestLogHasNoFalseWarnings(t *testing.T) {
	batontest.Long(t, "starts three Java processes")
	t.Parallel()
	ensembletest.RequireInstalled(t)
	c := launch(t, func(cfg *cluster.Config) {
		cfg.DataDir = memoryDir(t)
		cfg.Ensemble = 3
		cfg.Direct = true // disk fault injection has its own warning
	})
	workload, err := c.StartLoad(load.Config{Rate: 50, BodySize: 100, Producers: 1})
	require.NoError(t, err)
	read := map[string]uint64{} // number of the last line that was checked, by node ID
	check := func(after string, allowed []string) {
		require.NoError(t, c.WaitHealthy(within(t)))
		confirmed := workload.Summary().Confirmed
		require.Eventually(t, func() bool { return workload.Summary().Confirmed > confirmed+5 }, patience, 10*time.Millisecond)
		for _, node := range c.NodeNames() {
			lines, dropped, err := c.Logs(node, read[node])
			require.NoError(t, err)
			require.Zero(t, dropped)
			for _, line := range lines {
				read[node] = line.Seq
				var record struct{ Level, Msg, Error string }
				require.NoError(t, json.Unmarshal([]byte(line.Text), &record), line.Text)
				// On a busy machine, a new Java process can answer its first handshakes too late. That warning is true.
				slowZooKeeper := record.Msg == "ZooKeeper server unreachable" && strings.HasSuffix(record.Error, "i/o timeout")
				if record.Level != "INFO" && !slowZooKeeper && !slices.Contains(allowed, record.Msg) {
					t.Errorf("after %s: %s", after, line.Text)
				}
			}
			require.NotZero(t, read[node], "%s has logged nothing", node)
		}
	}
	check("the start", nil)

	steps := []struct {
		faults  string // the first fault chooses the target
		target  string
		allowed []string
	}{
		{"kill start", fault.FollowerNode, slices.Concat(afterFollowerStop, afterCrash)},
		{"kill start", fault.LeaderNode, slices.Concat(afterLeaderLoss, afterCrash)},
		{"stop start", fault.FollowerNode, afterFollowerStop},
		{"stop start", fault.LeaderNode, slices.Concat(afterTransfer, afterFollowerStop)},
		{"transfer", fault.FollowerNode, afterTransfer},
		{"transfer", fault.FollowerNode, afterTransfer},
		{"transfer", fault.FollowerNode, afterTransfer},
		{"kill-zookeeper", fault.LeaderNode, afterServerLoss},
		{"transfer", fault.FollowerNode, slices.Concat(afterTransfer, afterServerLoss)},
	}
	for _, step := range steps {
		target := step.target
		for name := range strings.FieldsSeq(step.faults) {
			target, err = c.Inject(within(t), fault.Fault{Name: name, Node: target})
			require.NoError(t, err, name)
			require.NoError(t, c.WaitHealthy(within(t)))
		}
		if step.faults == "kill-zookeeper" {
			awaitSessions(t, c)
		}
		check(step.faults+" of the "+step.target, step.allowed)
	}
}

// awaitSessions waits until each node has lost ZooKeeper and has connected again.
func awaitSessions(t *testing.T, c *cluster.Cluster) {
	require.Eventually(t, func() bool {
		events, _ := c.Events(0)
		reconnected := map[string]bool{}
		for _, e := range events {
			_, wasLost := reconnected[e.Node]
			switch e.Kind {
			case adminapi.KindZKLost:
				reconnected[e.Node] = false
			case adminapi.KindZKConnected:
				if wasLost {
					reconnected[e.Node] = true
				}
			}
		}
		return !slices.ContainsFunc(c.NodeNames(), func(node string) bool { return !reconnected[node] })
	}, patience, 10*time.Millisecond)
}
