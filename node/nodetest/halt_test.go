package nodetest_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/adminapi"
	"baton/node/nodetest"
	"baton/store"
	"baton/store/index"
	"baton/store/record"
)

// malformedBatch returns a batch that no version can apply.
func malformedBatch() *record.Batch {
	b := record.NewBatch(100)
	b.Add(record.TypeAck, record.Ack{Queue: "orders", Sequences: []record.Sequence{1}}.AppendTo)
	b.Add(record.TypeEnqueue, record.Enqueue{
		Queue:   "late",
		Message: record.Message{ID: "ID-never", Deadline: -9223372036854773809},
	}.AppendTo)
	return b
}

// futureBatch returns a batch with a record type of a future version.
func futureBatch() *record.Batch {
	b := record.NewBatch(100)
	b.Add(record.NewestType+1, func(b []byte) []byte { return append(b, "news"...) })
	return b
}

// appendBatch appends a batch to the log of a stopped node.
func appendBatch(t *testing.T, dir string, b *record.Batch) record.Position {
	t.Helper()
	s, err := store.Open(store.Config{Dir: dir})
	require.NoError(t, err)
	defer s.Close()
	p := s.Log().Positions()
	end, err := s.Log().AppendRaw(b.Seal(p.Epoch, p.Append, p.Append, time.Now(), b.BodyChecksum())) // another version wrote it
	require.NoError(t, err)
	require.NoError(t, s.Log().WaitFlushed(context.Background(), end))
	return p.Append
}

// awaitHalted waits until all running nodes are halted at a position and one of them leads. It
// returns the leader's status.
func awaitHalted(c *nodetest.Cluster, at record.Position) (leader adminapi.Status) {
	c.Until("all nodes stand in front of the batch", func() string {
		leader = adminapi.Status{}
		for _, id := range c.Running() {
			s := c.Status(id)
			if s.Halt == nil || s.Halt.Position != uint64(at) {
				return id + " does not: " + s.Reason
			}
			if s.State == adminapi.StateHalted {
				leader = s
			}
		}
		if leader.Node == "" || !leader.Quorum.OK {
			return "nobody leads"
		}
		return ""
	})
	return leader
}

// restartWithBatch restarts the cluster with b in all logs. It returns the node from which the
// others replicated b.
func restartWithBatch(t *testing.T, c *nodetest.Cluster, b *record.Batch) (first string, at record.Position) {
	t.Helper()
	c.Converged()
	first = c.Leader()
	followers := c.Followers(first)
	c.Stop(followers...)
	c.Stop(first)
	at = appendBatch(t, c.NodeConfig(first).DataDir, b)

	// The two followers could elect one of themselves, which would discard b. One of them must wait.
	c.StartNodes(first, followers[0])
	c.Until("a follower has the batch", func() string {
		if c.Status(followers[0]).Positions.Flush <= uint64(at) {
			return followers[0] + " lacks it"
		}
		return ""
	})
	c.StartNodes(followers[1:]...)
	return first, at
}

// Leadership moves automatically to a node that can apply the batch, as after an upgrade.
func TestLeadershipMovesToNodeThatCanApply(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{})
		orders := c.Traffic("orders")
		orders.Send(5)
		_, at := restartWithBatch(t, c, futureBatch())
		leader := awaitHalted(c, at)
		require.Contains(t, leader.Reason, "must be upgraded: a newer version wrote the batch")
		able := c.Followers(leader.Node)[1]
		c.Stop(able)
		s, err := store.Open(store.Config{Dir: c.NodeConfig(able).DataDir})
		require.NoError(t, err)
		h := leader.Halt.Skip()
		s.Index().Skip(index.Skipped{Skip: record.Skip{
			Position: record.Position(h.Position),
			Epoch:    record.Epoch(h.Epoch),
			BodyCRC:  h.Checksum,
		}})
		require.NoError(t, s.Close())
		c.StartNodes(able)
		c.Until("who can apply the log serves", func() string {
			if st := c.Status(able); st.State != adminapi.StateServing {
				return able + " is " + st.Role + ", " + st.State
			}
			return ""
		})
		orders.Send(5)
		require.NotNil(t, c.Status(leader.Node).Halt, "the others follow")
	})
}

// No node can apply the log. The nodes remain members across restarts, and an operator skips the
// batch.
func TestSkipUnappliableBatch(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{})
		orders := c.Traffic("orders")
		orders.Send(50)
		first, at := restartWithBatch(t, c, malformedBatch())
		awaitHalted(c, at)
		c.StopAll()
		c.StartNodes(c.IDs()...)
		leader := awaitHalted(c, at)
		h := leader.Halt
		require.Equal(t, 2, h.Records)
		require.Equal(t, []string{"ack", "enqueue"}, []string{h.Contents[0].Type, h.Contents[1].Type})
		require.Equal(t, []string{"late", "ID-never"}, []string{h.Contents[1].Queue, h.Contents[1].ID})
		require.Contains(t, leader.Reason, "cannot serve clients until the batch is skipped")
		require.Contains(t, leader.Reason, "baton cluster skip-batch --zk "+c.NodeConfig(first).ZK[0]+" --position ")

		other := c.Followers(leader.Node)[0]
		require.ErrorContains(t, adminOf(c, other).Skip(c.RequestContext(), h.Skip()), "send the request to the leader")
		wrong := h.Skip()
		wrong.Checksum++
		require.ErrorContains(t, adminOf(c, leader.Node).Skip(c.RequestContext(), wrong), "no batch to skip at position")
		require.NoError(t, adminOf(c, leader.Node).Skip(c.RequestContext(), h.Skip()))

		c.Healthy()
		require.Eventually(t, func() bool {
			return c.Status(leader.Node).Halt == nil
		}, nodetest.WaitTimeout, time.Millisecond, "another may be past it first")
		require.ErrorContains(t, adminOf(c, c.Leader()).Skip(c.RequestContext(), h.Skip()), "is not halted")
		orders.Send(10)
		same := func() {
			t.Helper()
			c.Converged()
			for _, id := range c.IDs() {
				require.EqualValues(t, 60, c.Queue(id, "orders").Depth, "%s: the acknowledgement is dropped as well", id)
				require.Zero(t, c.Queue(id, "late").Depth, id)
			}
		}
		same()
		c.StopAll()
		c.Remove(first, "index")
		c.Wipe(other)
		c.StartNodes(c.IDs()...)
		same()
		orders.ExactlyOnce()
	})
}
