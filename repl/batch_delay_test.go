package repl_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/repl"
	"baton/repl/quorum"
	"baton/repl/tracker"
)

// batchDelay is the interval at which a follower that the quorum does not need receives records.
const batchDelay = 10 * time.Millisecond

// A rankedCluster has followers that answer in the order of their index, unless a test reorders them.
type rankedCluster struct {
	t         *testing.T
	leader    *node
	followers []*node
}

// startRanked starts a cluster whose followers are in sync. Its heartbeat interval is 100 ms.
func startRanked(t *testing.T, replicas int, mode string) *rankedCluster {
	policy, err := quorum.Parse(mode)
	require.NoError(t, err)
	c := &rankedCluster{t: t, leader: newNode(t, "n1")}
	for i := 2; i <= replicas; i++ {
		c.followers = append(c.followers, newNode(t, fmt.Sprint("n", i)))
	}
	c.leader.lead(1, c.followers, func(cfg *repl.LeaderConfig) {
		cfg.Policy = policy
		cfg.Membership.Replicas = replicas
		cfg.HeartbeatInterval = 100 * time.Millisecond
	})
	for _, f := range c.followers {
		f.follow(c.leader, 1)
	}
	eventually(t, func() bool { return c.leader.leader.Status().Quorum.InSync == replicas }, "all followers are in sync")
	synctest.Sleep(2 * batchDelay)
	return c
}

// commit commits one record, which the followers store in their order. It returns the latency.
func (c *rankedCluster) commit() time.Duration {
	for _, f := range c.followers {
		f.log.HoldWrites(true)
	}
	began := time.Now()
	done := c.leader.propose("m")
	for _, f := range c.followers {
		synctest.Wait()
		f.log.HoldWrites(false)
	}
	require.NoError(c.t, result(c.t, done))
	synctest.Wait()
	return time.Since(began)
}

// produce commits one record per millisecond for the given time. No commit may wait. It returns how often each
// follower has received records.
func (c *rankedCluster) produce(d time.Duration) (receptions []int) {
	receptions = make([]int, len(c.followers))
	for range d / time.Millisecond {
		require.Zero(c.t, c.commit())
		for i, f := range c.followers {
			if f.log.Positions().Append == c.leader.log.Positions().Append {
				receptions[i]++
			}
		}
		synctest.Sleep(time.Millisecond)
	}
	return receptions
}

// stall stops the writes of the fastest follower, and returns it.
func (c *rankedCluster) stall() *node {
	stalled := c.followers[0]
	stalled.log.HoldWrites(true)
	c.followers = c.followers[1:]
	return stalled
}

// requireBatched checks that a follower that the quorum does not need is delayed, and stays in sync.
func (c *rankedCluster) requireBatched(f *node) {
	c.produce(2 * batchDelay)
	frames := 0
	end := f.log.Positions().Append
	for range 100 {
		c.produce(time.Millisecond)
		if next := f.log.Positions().Append; next != end {
			end = next
			frames++
		}
		for _, status := range c.leader.leader.Status().Followers {
			require.Equal(c.t, tracker.InSync, status.State)
			require.LessOrEqual(c.t, status.Lag, 2*batchDelay)
		}
	}
	require.InDelta(c.t, 10, frames, 1, "frames for %s in 100 ms", f.id.Node)
}

func TestUnneededFollowerReceivesBatches(t *testing.T) {
	for _, mode := range []string{"quorum_disk", "quorum_mem", "quorum_disk,local_disk", "quorum_mem,remote_disk"} {
		for _, replicas := range []int{3, 5} {
			memnet.Run(t, fmt.Sprint(mode, "/", replicas), func(t *testing.T) {
				c := startRanked(t, replicas, mode)
				c.requireBatched(c.followers[replicas-2])

				// Only one commit waits when a needed follower stalls.
				stalled := c.stall()
				require.LessOrEqual(t, c.commit()+c.commit(), batchDelay)
				c.produce(3 * batchDelay)

				// The stalled follower returns as the slowest one.
				stalled.log.HoldWrites(false)
				c.followers = append(c.followers, stalled)
				c.requireBatched(stalled)
				sameLogs(t, append(c.followers, c.leader)...)
			})
		}
	}
}

// A failover in a mode without a quorum would lose the records that the leader has not sent.
func TestModeWithoutQuorumSendsAtOnce(t *testing.T) {
	for _, mode := range []string{"local_mem", "local_disk", "remote_mem", "remote_disk", "local_disk,remote_mem"} {
		memnet.Run(t, mode, func(t *testing.T) {
			c := startRanked(t, 3, mode)
			require.Equal(t, []int{30, 30}, c.produce(30*time.Millisecond))
		})
	}
}

func TestLearnerReceivesEachRecordAtOnce(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := startRanked(t, 3, "quorum_disk")
		c.leader.leader.SetVoter("n3", "")
		require.Equal(t, []int{30, 30}, c.produce(30*time.Millisecond))
	})
}

func TestDelayedFollowerReceivesHeartbeatsOnTime(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := startRanked(t, 3, "quorum_disk")
		c.produce(100 * time.Millisecond)
		for range 100 {
			c.produce(batchDelay)
			require.Equal(t, c.followers[0].follower.Status().HeartbeatSent, c.followers[1].follower.Status().HeartbeatSent)
		}
	})
}

func TestTransferToDelayedFollower(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := startRanked(t, 3, "quorum_disk")
		c.produce(5 * time.Millisecond)
		target := c.followers[1]
		require.Less(t, target.log.Positions().Append, c.leader.leader.Commit())

		began := time.Now()
		_, err := c.leader.leader.Transfer(t.Context(), target.id.Node)
		require.NoError(t, err)
		require.LessOrEqual(t, time.Since(began), batchDelay)
		require.Equal(t, c.leader.log.Positions().Append, target.log.Positions().Flush)
	})
}

// The new members' quorum needs the delayed follower, although the outgoing members' quorum does not.
func TestJointConsensusEndsTheDelay(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := startRanked(t, 3, "quorum_disk")
		c.produce(5 * time.Millisecond)
		require.NoError(t, c.leader.leader.SetMembership(nil, quorum.Membership{
			Replicas: 2,
			Members:  map[string]string{"n1": "n1-a", "n3": "n3-a"},
			Outgoing: quorum.Configuration{Replicas: 3, Members: map[string]string{"n1": "n1-a", "n2": "n2-a", "n3": "n3-a"}},
			Version:  1,
		}))
		require.LessOrEqual(t, c.commit(), batchDelay)
		require.Equal(t, []int{30, 30}, c.produce(30*time.Millisecond))
	})
}
