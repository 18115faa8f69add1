package nodetest_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node"
	"baton/node/adminapi"
	"baton/node/nodetest"
	"baton/store/vfs"
)

// A flushCluster counts the flushes of each node's log.
type flushCluster struct {
	*nodetest.Cluster
	orders  *nodetest.Traffic
	modes   map[string]string // sync mode of each node's next start
	flushes map[string]*atomic.Int64
}

func startFlushCluster(t *testing.T, mode string) *flushCluster {
	c := &flushCluster{
		modes:   map[string]string{"n1": mode, "n2": mode, "n3": mode, "n4": mode, "n5": mode},
		flushes: map[string]*atomic.Int64{"n1": {}, "n2": {}, "n3": {}, "n4": {}, "n5": {}},
	}
	c.Cluster = nodetest.Start(t, nodetest.Config{Edit: func(cfg *node.Config) {
		cfg.Sync = c.modes[cfg.ID]
		flushes := c.flushes[cfg.ID]
		cfg.FS = vfs.NewHook(vfs.OS{}, func(op vfs.Op) error {
			if op.Kind == vfs.OpSync && strings.Contains(op.Name, "/log/") {
				flushes.Add(1)
			}
			return nil
		})
	}})
	c.orders = c.Traffic("orders")
	return c
}

// lazyNodes sends messages one by one, and returns the nodes that have not flushed after each of them.
// A send takes about 20 ms, so such a node flushes less than half as often.
func (c *flushCluster) lazyNodes(t *testing.T) (lazy []string) {
	const sends = 30
	for _, flushes := range c.flushes {
		flushes.Store(0)
	}
	began := time.Now()
	c.orders.Send(sends)
	require.Less(t, time.Since(began), sends*30*time.Millisecond, "no send waits for a delayed flush")
	for _, id := range c.Running() {
		flushes := c.flushes[id].Load()
		require.Positive(t, flushes, id)
		if flushes < sends*2/3 {
			lazy = append(lazy, id)
		}
	}
	return lazy
}

func TestOnlyFollowersThatNoCommitWaitsForDelayTheirFlushes(t *testing.T) {
	t.Parallel()
	for mode, lazyFollowers := range map[string]bool{"local_disk,remote_mem": true, "remote_disk": false} {
		memnet.Run(t, mode, func(t *testing.T) {
			c := startFlushCluster(t, mode)
			requireRoles := func() (leader string) {
				leader = c.Healthy()
				var want []string
				if lazyFollowers {
					want = c.Followers(leader)
				}
				require.Equal(t, want, c.lazyNodes(t))
				return leader
			}
			leader := requireRoles()
			require.NoError(t, c.Transfer(leader, c.Followers(leader)[0]))
			requireRoles()
			c.orders.ExactlyOnce()
		})
	}
}

// During a rolling change of the sync mode, the leader still waits for the followers' disks.
func TestFollowerFlushesAtOnceForLeaderInAnotherMode(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := startFlushCluster(t, "quorum_disk")
		for _, id := range c.Followers(c.Healthy()) {
			c.modes[id] = "local_disk,remote_mem"
			c.Stop(id)
			c.StartNodes(id)
			c.Healthy()
		}
		require.Empty(t, c.lazyNodes(t))
	})
}

// The promotion of a learner waits until it has flushed up to the commit position.
func TestLearnerFlushesAtOnceUntilItsPromotion(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := startFlushCluster(t, "local_disk,remote_mem")
		leader := c.Healthy()
		voters := c.Followers(leader)
		learner, late := c.Add(), c.Add() // the change waits for both nodes
		c.ChangeMembers([]string{learner, late}, nil)
		c.StartNodes(learner)
		c.AwaitEvent(learner, adminapi.KindInSync, func(nodetest.Event) bool { return true })
		require.Equal(t, voters, c.lazyNodes(t))

		c.StartNodes(late)
		awaitMembers(c.Cluster, c.IDs()...)
		require.Equal(t, c.Followers(c.Healthy()), c.lazyNodes(t))
	})
}
