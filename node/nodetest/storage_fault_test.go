package nodetest_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/adminapi"
	"baton/node/nodetest"
	"baton/store"
	"baton/store/record"
	"baton/zkclient/group"
)

// awaitReason waits until a node gives a reason that contains text.
func awaitReason(c *nodetest.Cluster, id, text string) {
	c.Until(id+" reports "+text, func() string {
		if s := c.Status(id); !strings.Contains(s.Reason, text) {
			return fmt.Sprintf("it is %s: %s", s.Role, s.Reason)
		}
		return ""
	})
}

// awaitRecorded waits until the progress record that holder keeps on disk has
// the current position of id.
func awaitRecorded(c *nodetest.Cluster, holder, id string) {
	flushed := c.Status(id).Positions.Flush
	c.Until(holder+" has recorded the progress of "+id, func() string {
		var p group.ProgressData
		b, _ := os.ReadFile(filepath.Join(c.NodeConfig(holder).DataDir, "PROGRESS"))
		if json.Unmarshal(b, &p) != nil || p.Members[id].End.Position < flushed {
			return "the record is: " + string(b)
		}
		return ""
	})
}

func TestRolledBackDiskDoesNotVote(t *testing.T) {
	skipUnlessLong(t)
	for name, wipeZooKeeper := range map[string]bool{
		"ZooKeeper has the progress record":   false,
		"only a peer has the progress record": true,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			memnet.Test(t, func(t *testing.T) {
				c := nodetest.Start(t, nodetest.Config{VolatileZooKeeper: true})
				leader := c.Healthy()
				victim := c.Followers(leader)[0]
				stale := c.Followers(leader)[1]
				orders := c.Traffic("orders")
				dir := c.NodeConfig(victim).DataDir
				copied := t.TempDir()
				orders.Send(20)
				c.Stop(victim)
				require.NoError(t, os.CopyFS(copied, os.DirFS(dir)))
				c.StartNodes(victim)
				orders.Send(20)
				c.Converged()
				awaitRecorded(c, stale, victim)
				incarnation := c.Status(victim).Incarnation
				c.Stop(stale)
				orders.Send(50) // in the same epoch as the copy
				c.Stop(victim, leader)
				c.Wipe(victim)
				require.NoError(t, os.CopyFS(dir, os.DirFS(copied)))
				if wipeZooKeeper {
					c.StopZooKeeper()
					c.StartZooKeeper()
				}

				c.StartNodes(victim, stale)
				require.Contains(t, c.AwaitEvent(victim, adminapi.KindCorruption, nil).Text, "rolled back")
				awaitReason(c, stale, "start "+leader)
				require.NotEqual(t, incarnation, c.Status(victim).Incarnation)
				require.DirExists(t, filepath.Join(dir, "damaged-1"))
				c.StartNodes(leader)
				c.Healthy()
				orders.ExactlyOnce()
			})
		})
	}
}

func TestIntactLogRepairsTwoCorruptLogs(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{Edit: scrubQuickly})
		leader := c.Healthy()
		second := c.Followers(leader)[0]
		intact := c.Followers(leader)[1]
		orders := c.Traffic("orders")
		orders.Send(300)
		c.Converged()
		corruptOldestSegment(t, c.NodeConfig(leader).DataDir)
		corruptOldestSegment(t, c.NodeConfig(second).DataDir)
		for _, id := range []string{leader, second} {
			c.AwaitEvent(id, adminapi.KindSnapshotFinished, func(e nodetest.Event) bool {
				return contains(e.Text, "installed a snapshot from "+intact)
			})
		}
		require.Equal(t, intact, c.Healthy())
		orders.ExactlyOnce()
	})
}

// The leader's log is ahead of its only follower by uncommitted batches.
func TestCorruptLeaderUnderLoadWithOneFollower(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{Edit: scrubQuickly})
		leader := c.Healthy()
		follower := c.Followers(leader)[0]
		c.Stop(c.Followers(leader)[1])
		orders := c.Traffic("orders")
		orders.Send(300)
		stop := orders.Produce(8)
		corruptOldestSegment(t, c.NodeConfig(leader).DataDir)
		c.AwaitEvent(leader, adminapi.KindSnapshotFinished, nil)
		orders.AwaitReceipts(50)
		stop()
		require.Equal(t, follower, c.Healthy())
		orders.ExactlyOnce()
	})
}

func TestStaleNodeIsNotElectedWhileOtherLogsAreCorrupt(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{Edit: smallSegments})
		leader := c.Healthy()
		victim := c.Followers(leader)[0]
		stale := c.Followers(leader)[1]
		orders := c.Traffic("orders")
		c.Stop(stale)
		orders.Send(300)
		c.Stop(victim, leader)
		segments, err := filepath.Glob(filepath.Join(c.NodeConfig(victim).DataDir, "log", "*.log"))
		require.NoError(t, err)
		require.NoError(t, os.Remove(segments[len(segments)-1]))

		c.StartNodes(victim, stale)
		awaitReason(c, stale, "the log of "+victim+" is corrupt")
		c.Stop(victim) // the restart must not make it forget the loss
		c.StartNodes(victim)
		awaitReason(c, victim, "start "+leader)
		c.StartNodes(leader)
		require.Equal(t, leader, c.Healthy())
		c.Until("the loss is cleared", func() string {
			if lost := c.Status(victim).Storage.LostEnd; lost.Position != 0 {
				return fmt.Sprint(lost)
			}
			return ""
		})
		orders.ExactlyOnce()
	})
}

// A batch whose write was torn can look like corruption on every node at once.
func TestSuspectTailsOnAllNodesRecoverAutomatically(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{})
		orders := c.Traffic("orders")
		orders.Send(20)
		c.Converged()
		c.StopAll()
		for _, id := range c.IDs() {
			dir := c.NodeConfig(id).DataDir
			log, err := store.SurveyLog(t.Context(), store.Config{Dir: dir}, store.CurrentLog)
			require.NoError(t, err)
			b := record.NewBatch(100)
			b.Add(record.TypeEnqueue, record.Enqueue{
				Queue:   "orders",
				Message: record.Message{ID: "x", Body: []byte("never confirmed")},
			}.AppendTo)
			torn := b.Seal(log.End.Epoch, log.End.Position, 0, time.Now(), b.BodyChecksum())
			copy(torn[len(torn)-9:], "garbled!!")
			f, err := os.OpenFile(filepath.Join(dir, "log", "0000000000000000.log"), os.O_WRONLY, 0)
			require.NoError(t, err)
			_, err = f.WriteAt(torn, 4096+int64(log.End.Position))
			require.NoError(t, err)
			require.NoError(t, f.Close())
		}
		c.StartNodes("n1", "n2")
		awaitReason(c, "n1", "start n3")
		c.StartNodes("n3")
		c.Healthy()
		orders.ExactlyOnce()
	})
}

func TestRestoredNodeMayStartLast(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	source, err := store.Open(store.Config{Dir: t.TempDir()})
	require.NoError(t, err)
	defer source.Close()
	require.NoError(t, source.SetIdentity("old", "n1"))
	b := record.NewBatch(100)
	b.Add(record.TypeEnqueue, record.Enqueue{
		Queue:   "orders",
		Message: record.Message{ID: "x", Body: []byte("kept")},
	}.AppendTo)
	_, err = source.Log().Append(1, 0, b)
	require.NoError(t, err)
	snap, err := source.Snapshot(t.Context())
	require.NoError(t, err)
	defer snap.Release()
	var backup strings.Builder
	_, err = snap.WriteTo(&backup)
	require.NoError(t, err)

	startRestored := func(t *testing.T, c *nodetest.Cluster) {
		_, err := store.Restore(t.Context(), store.Config{Dir: c.NodeConfig("n1").DataDir}, "n1", strings.NewReader(backup.String()))
		require.NoError(t, err)
		c.StartNodes("n1")
	}
	for name, await := range map[string]func(*nodetest.Cluster){
		"before the empty nodes form a cluster": func(c *nodetest.Cluster) {
			awaitReason(c, "n2", "2 of 3 nodes are running and none has data")
		},
		"after the empty nodes form a cluster": func(c *nodetest.Cluster) { c.Healthy() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			memnet.Test(t, func(t *testing.T) {
				c := nodetest.New(t, nodetest.Config{})
				c.StartNodes("n2", "n3")
				await(c)
				startRestored(t, c)
				c.Until("the backup is served", func() string {
					if c.Queue(c.Leader(), "orders").Depth != 1 {
						return "the queue is empty"
					}
					return ""
				})
				c.ChangeMembers([]string{"n2", "n3"}, nil)
				require.EqualValues(t, 1, c.Queue(c.Healthy(), "orders").Depth)
				c.StopAll()
				c.StartNodes(c.IDs()...)
				require.EqualValues(t, 1, c.Queue(c.Healthy(), "orders").Depth)
			})
		})
	}
	t.Run("after the new cluster stores a message", func(t *testing.T) {
		t.Parallel()
		memnet.Test(t, func(t *testing.T) {
			c := nodetest.New(t, nodetest.Config{})
			c.StartNodes("n2", "n3")
			others := c.Traffic("others")
			others.Send(1)
			startRestored(t, c)
			awaitReason(c, "n1", "has a restored backup")
			others.Send(20)
			others.ExactlyOnce()
		})
	})
}

// The corrupt logs are newer than the intact one, but their tails are readable.
func TestNewestRecordsAreCopiedFromCorruptLog(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{Edit: scrubQuickly})
		leader := c.Healthy()
		second := c.Followers(leader)[0]
		intact := c.Followers(leader)[1]
		orders := c.Traffic("orders")
		orders.Send(300)
		c.Converged()
		c.Stop(intact)
		orders.Send(50)
		corruptOldestSegment(t, c.NodeConfig(leader).DataDir)
		corruptOldestSegment(t, c.NodeConfig(second).DataDir)
		awaitReason(c, second, "no running voter has an intact log")
		c.StartNodes(intact)
		require.Equal(t, intact, c.Healthy())
		orders.ExactlyOnce()
	})
}
