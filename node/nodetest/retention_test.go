package nodetest_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/batontest/memnet"
	"baton/node"
	"baton/node/adminapi"
	"baton/node/client"
	"baton/node/nodetest"
	"baton/store/vfs"
	"baton/store/vfs/vfstest"
)

const segment = 16 << 10

// fastRetention configures small segments and a short retention interval.
func fastRetention(cfg *node.Config) {
	cfg.SegmentSize = segment
	cfg.RetentionInterval = 5 * time.Millisecond
	cfg.CompactBytes = 4 * segment
	cfg.DedupBytes = segment
}

// logBytes returns the size of a node's log.
func logBytes(s adminapi.Status) int64 { return int64(s.Positions.Append - s.Positions.Start) }

// fillLog sends messages of 2,000 bytes until the log has grown by the given number of bytes.
func fillLog(t *testing.T, c *nodetest.Cluster, queue string, bytes int64) {
	t.Helper()
	cl := c.Client(nil)
	defer cl.Close()
	leader := c.Leader()
	until := int64(c.Status(leader).Positions.Append) + bytes
	size := 2000
	if bytes >= 10*segment && !batontest.ExhaustiveEnabled() {
		size = 8000 // each send costs an fsync on every node
	}
	body := []byte(strings.Repeat("x", size))
	for int64(c.Status(leader).Positions.Append) < until {
		_, err := cl.Send(c.RequestContext(), "/queue/"+queue, "text/plain", body, nil)
		require.NoError(t, err)
	}
}

// fillAndConsume is like fillLog, but also consumes the messages.
func fillAndConsume(t *testing.T, c *nodetest.Cluster, queue string, bytes int64) {
	t.Helper()
	cl := c.Client(nil)
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), nodetest.WaitTimeout)
	defer cancel()
	_, err := cl.Subscribe(ctx, "/queue/"+queue, client.AckIndividual, 0, func(m *client.Message) {
		_ = m.AckAsync(func(error) {})
	})
	require.NoError(t, err)
	fillLog(t, c, queue, bytes)
	leader := c.Leader()
	c.Until("all is acknowledged", func() string {
		if d := c.Queue(leader, queue).Depth; d > 0 {
			return fmt.Sprintf("%d messages are left", d)
		}
		return ""
	})
}

// awaitLogBelow waits until no running node's log exceeds max bytes.
func awaitLogBelow(c *nodetest.Cluster, max int64) {
	c.Until("the logs are short", func() string {
		for _, id := range c.Running() {
			if n := logBytes(c.Status(id)); n > max {
				return fmt.Sprintf("%s has %d bytes of log, %d expected at most: %+v", id, n, max, c.Status(id).Positions)
			}
		}
		return ""
	})
}

func TestRetentionTrimsLog(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{Edit: fastRetention})
		const deep = 40 * segment
		fillLog(t, c, "orders", deep)
		before := map[string]uint64{}
		c.Until("the data directories are as large as what is in them", func() string {
			for _, id := range c.IDs() {
				before[id] = c.Status(id).Process.StoreBytes
				if before[id] < deep {
					return fmt.Sprintf("%s says %d bytes", id, before[id])
				}
			}
			return ""
		})
		fillAndConsume(t, c, "orders", 2*segment)
		awaitLogBelow(c, 4*segment) // a follower keeps two
		c.Until("the data directories are small again", func() string {
			for _, id := range c.IDs() {
				if n := c.Status(id).Process.StoreBytes; n > before[id]/3 {
					return fmt.Sprintf("%s says %d bytes, it was %d", id, n, before[id])
				}
			}
			return ""
		})
		for _, id := range c.IDs() {
			p := c.Status(id).Positions
			require.LessOrEqual(t, p.Start, p.Checkpoint, id)
			require.LessOrEqual(t, p.Checkpoint, p.Applied, id)
			for _, e := range c.Events(id) {
				require.NotContains(t, e.Text, "segment", "routine retention is logged, but is not an event")
			}
		}
		c.Converged()
	})
}

// An unread queue that fills whole segments is compacted once it retains several times its own
// size.
func TestDeepStuckQueueDoesNotPinTheLog(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{Edit: fastRetention})
		const stuck = 4 * segment
		fillLog(t, c, "stuck", stuck)
		c.Converged() // a message is committed a moment before it is in the index
		n := c.Queue(c.Leader(), "stuck").Depth
		fillAndConsume(t, c, "busy", 80*segment)
		awaitLogBelow(c, 4*segment+5*stuck+3*segment)
		c.Converged()
		for _, id := range c.IDs() {
			require.Equal(t, n, c.Queue(id, "stuck").Depth, id)
		}
		fillAndConsume(t, c, "stuck", segment)
		awaitLogBelow(c, 8*segment) // segments: 4 below the compaction threshold, 2 for followers, 2 partial
	})
}

// One unread message does not prevent retention. It survives failovers and index rebuilds.
func TestStuckMessageDoesNotPinTheLog(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{Edit: fastRetention})
		stuck := c.Traffic("stuck")
		stuck.Send(1)
		passed := int64(0)
		for range 4 {
			fillAndConsume(t, c, "busy", 12*segment)
			passed += 12 * segment
			awaitLogBelow(c, 8*segment) // segments: 4 before compaction, 2 for followers, 2 partial
		}
		require.EqualValues(t, 1, c.Queue(c.Leader(), "stuck").Depth)
		t.Logf("%d bytes passed", passed)

		// The leader fails.
		leader := c.Leader()
		c.Stop(leader)
		require.NotEqual(t, leader, c.Leader())
		fillAndConsume(t, c, "busy", 2*segment)
		c.StartNodes(leader)
		c.Converged()

		// The index is rebuilt from the remaining log.
		follower := c.Followers(c.Healthy())[0]
		c.Stop(follower)
		c.Remove(follower, "index")
		c.StartNodes(follower)
		leader = c.Healthy()
		c.Converged()
		require.NotZero(t, c.Status(follower).Positions.Start)
		for _, q := range []string{"stuck", "busy"} {
			of := c.Queue(leader, q) // once: it holds an age
			require.Equal(t, of, withoutConsumers(c.Queue(follower, q), of), q)
		}
		require.NoError(t, c.Transfer(leader, follower))
		stuck.ExactlyOnce()
		fillAndConsume(t, c, "busy", 8*segment)
		awaitLogBelow(c, 8*segment)
		c.Converged()
	})
}

// withoutConsumers copies from leader the figures that a follower cannot know.
func withoutConsumers(follower, leader adminapi.Queue) adminapi.Queue {
	leader.Depth = follower.Depth
	leader.Bytes = follower.Bytes
	leader.Enqueued = follower.Enqueued
	leader.Acked = follower.Acked
	return leader
}

// The leader retains the log for an absent member up to the limit, and trims it beyond that.
func TestLeaderRetainsLogForLaggingMember(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		const retain = 20 * segment
		c := nodetest.Start(t, nodetest.Config{Edit: func(cfg *node.Config) {
			fastRetention(cfg)
			cfg.RetainBytes = retain
		}})
		away := c.Followers(c.Healthy())[0]
		fillAndConsume(t, c, "q", 4*segment)
		awaitLogBelow(c, 4*segment)
		c.Stop(away)
		fillAndConsume(t, c, "q", 10*segment)
		require.Greater(t, logBytes(c.Status(c.Leader())), int64(9*segment), "kept for the one that is away")
		c.StartNodes(away)
		c.Converged()
		awaitLogBelow(c, 4*segment)

		c.Stop(away)
		fillAndConsume(t, c, "q", 30*segment)
		awaitLogBelow(c, retain+4*segment)
		c.StartNodes(away)
		c.AwaitEvent(away, adminapi.KindSnapshotFinished, nil)
		c.Converged()
		awaitLogBelow(c, retain+4*segment)
	})
}

// A follower's small disk is full of messages that have since been consumed. It recovers by
// deleting its obsolete log to make space for the leader's snapshot.
func TestFollowerDeletesObsoleteLogForSnapshot(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{Edit: func(cfg *node.Config) {
			fastRetention(cfg)
			cfg.RetainBytes = segment
			if cfg.ID == "n3" {
				cfg.FS = vfstest.NewDisk(vfs.OS{}, 40*segment)
				cfg.Weight = -1
			}
		}})
		require.NotEqual(t, "n3", c.Healthy())
		fillLog(t, c, "orders", 80*segment)
		c.Until("its disk is full", func() string {
			if s := c.Status("n3"); !contains(s.Reason, "the disk of n3 is full") {
				return s.State + ": " + s.Reason
			}
			return ""
		})
		fillAndConsume(t, c, "orders", segment)
		c.Healthy()
		c.Converged()
		awaitLogBelow(c, 20*segment)
	})
}
