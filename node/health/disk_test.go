package health_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/health"
)

// slowDown gives a node the symptoms of a disk whose every fsync takes the given time.
func slowDown(s *adminapi.Status, fsync time.Duration) {
	var tracker health.NodeTracker
	var syncs health.Syncs
	for second := range 12 {
		s.Now = start.Add(time.Duration(second) * time.Second)
		syncs.Count++
		syncs.Total += fsync
		s.History.Symptoms = tracker.Observe(*s, syncs)
	}
}

func TestSlowDisksDegradeIfTheyDelayReceipts(t *testing.T) {
	const slow = 500 * time.Millisecond
	for name, test := range map[string]struct {
		sync   string
		fsyncs []time.Duration
		want   health.Condition
		labels string
	}{
		"one follower":           {"quorum_disk", []time.Duration{0, slow, 0}, health.Healthy, "n2"},
		"both followers":         {"quorum_disk", []time.Duration{0, slow, slow}, health.Degraded, "n2; n3"},
		"leader and follower":    {"quorum_disk", []time.Duration{slow, slow, 0}, health.Degraded, "n1; n2"},
		"two of five":            {"quorum_disk", []time.Duration{0, slow, slow, 0, 0}, health.Healthy, "n2; n3"},
		"three of five":          {"quorum_disk", []time.Duration{0, slow, slow, slow, 0}, health.Degraded, "n2; n3; n4"},
		"single node":            {"quorum_disk", []time.Duration{slow}, health.Degraded, "n1"},
		"receipts need no fsync": {"quorum_mem", []time.Duration{slow, slow, slow}, health.Healthy, "n1; n2; n3"},
		"leader with local_disk": {"local_disk", []time.Duration{slow, 0, 0}, health.Degraded, "n1"},
		"too slow to be in sync": {"quorum_disk", []time.Duration{0, 2 * time.Second, 0}, health.Degraded, "n2"},
	} {
		t.Run(name, func(t *testing.T) {
			nodes := healthyNodes(len(test.fsyncs))
			for i, fsync := range test.fsyncs {
				nodes[i].Status.Sync = test.sync
				slowDown(nodes[i].Status, fsync)
			}
			h := health.Find(health.Cluster{Nodes: nodes})
			require.Equal(t, test.want, h.Condition)
			require.Equal(t, test.labels, labels(h.Problems))
			if test.want == health.Degraded {
				require.Contains(t, h.Reason, "the disk of n")
			}
		})
	}
}

func TestSlowDisksExplainLateReceipts(t *testing.T) {
	for name, change := range map[string]func(leader *adminapi.Status){
		"a send waits": func(leader *adminapi.Status) { leader.Sends.LongestWaitMS = 6000 },
		"stall":        func(leader *adminapi.Status) { leader.State = adminapi.StateStalled },
		"no quorum": func(leader *adminapi.Status) {
			leader.State = adminapi.StateNoQuorum
			leader.Quorum = adminapi.Quorum{Replicas: 3, Size: 2, InSync: 1, Missing: []string{"n2", "n3"}}
			leader.Followers[0].State = adminapi.StateLagging
			leader.Followers[1].State = adminapi.StateLagging
		},
	} {
		t.Run(name, func(t *testing.T) {
			nodes := healthyNodes(3)
			slowDown(nodes[1].Status, 6*time.Second)
			slowDown(nodes[2].Status, 6*time.Second)
			change(nodes[0].Status)
			for _, p := range health.Find(health.Cluster{Nodes: nodes}).Problems {
				require.Regexp(t, "Check the disk of n[23] and other processes", p.Remedy)
			}
		})
	}
}

func TestSlowDiskOutlastsOneFastSample(t *testing.T) {
	c := newCluster()
	syncTakes := func(d time.Duration) func(int) {
		return func(int) {
			c.syncs.Count++
			c.syncs.Total += d
		}
	}
	require.Len(t, c.run(11, syncTakes(time.Second)), 1)
	require.Contains(t, describe(c.run(5, syncTakes(time.Millisecond))), "fsync takes 1000 ms")
	require.Len(t, c.run(0, syncTakes(time.Second)), 1)
	require.Empty(t, c.run(10, syncTakes(time.Millisecond)))
}

func TestUnwritableNodeGivesOneProblem(t *testing.T) {
	c := newCluster()
	c.n2.DiskFault = adminapi.DiskUnwritable
	c.n2.State = adminapi.StateUnwritable
	c.loseSync(0, adminapi.Follower{Connected: true, State: adminapi.StateUnwritable})
	const want = "WARN redundancy-lost n2 | unable to vote for 9s: n2 cannot create files in its data directory; " +
		"one more failure loses quorum | baton node logs --tail 50 n2"
	require.Equal(t, want, describe(c.run(9, nil)))
	require.Equal(t, want, describe(health.FindLocal(c.n1)), "the leader's metrics agree")
	require.Equal(t, health.Degraded, health.Find(c.input).Condition)
	require.Contains(t, health.FindLocal(c.n1)[0].Remedy, "can exit at its next write", "a read-only disk does not wait for an election")
}

func TestFollowerIsNotBlamedForTheLeadersDisk(t *testing.T) {
	for _, fault := range []adminapi.DiskFault{"", adminapi.DiskUnresponsive, adminapi.DiskFull} {
		c := newCluster()
		c.n1.DiskFault = fault
		c.n3 = nil
		c.loseSync(0, adminapi.Follower{Connected: true, State: adminapi.StateLagging})
		c.loseSync(1, adminapi.Follower{})
		isLag := func(p health.Problem) bool { return p.Kind == health.FollowerLagging }
		require.Equal(t, fault == "", slices.ContainsFunc(c.run(10, nil), isLag), "fault %q", fault)
	}
}

func TestRemedyDrainsOnlyQueuesThatUseSpace(t *testing.T) {
	for _, queued := range []int64{0, 80 << 10, 50 << 20} {
		c := newCluster()
		c.n1.Usage.Store.Used = queued
		c.n1.DiskShortage.HeadroomBytes = 1 << 20
		c.n2.DiskFault = adminapi.DiskFull
		c.n3.Process = adminapi.Process{DiskSize: 1 << 30, DiskFree: new(uint64(0))}
		problems := c.run(0, nil)
		require.Len(t, problems, 3)
		for _, p := range problems {
			require.Contains(t, p.Cause, "disk full")
			require.Contains(t, p.Remedy, "other files")
			require.Equal(t, queued == 50<<20, strings.Contains(p.Remedy, "drain"), p.Remedy)
		}
	}
}
