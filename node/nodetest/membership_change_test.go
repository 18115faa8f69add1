package nodetest_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node/nodetest"
)

// Each member is replaced under load: a stopped follower, a running follower, and the original
// leader after a failover.
func TestReplaceAllMembersUnderLoad(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{})
		orders := c.Traffic("orders")
		stop := orders.Produce(4)
		first := c.Healthy()
		followers := c.Followers(first)

		c.Stop(followers[0])
		replaceMember(c, followers[0])
		c.StartNodes(followers[0])
		c.Until("who was replaced is refused", func() string {
			if s := c.Status(followers[0]); !contains(s.Reason, "baton member replace") {
				return s.Role + " " + s.Reason
			}
			return ""
		})
		c.Stop(followers[0])

		replaceMember(c, followers[1])
		c.Stop(followers[1])

		c.Stop(first)
		replaceMember(c, first)
		stop()
		c.Healthy()
		c.Converged()
		require.Greater(t, orders.Receipts(), 0)
		depth := c.Queue(c.Leader(), "orders").Depth
		require.GreaterOrEqual(t, int(depth), orders.Receipts()) // a send that is in doubt may be stored too
		for _, id := range c.Running() {
			require.Equal(t, depth, c.Queue(id, "orders").Depth, id)
		}
		orders.ExactlyOnce()
	})
}

// replaceMember replaces a member with a new node, and waits until that node votes.
func replaceMember(c *nodetest.Cluster, member string) {
	with := c.Add()
	c.StartNodes(with)
	c.ChangeMembers([]string{with}, []string{member})
	awaitMembers(c, slices.DeleteFunc(c.Running(), func(id string) bool { return id == member })...)
}

// awaitMembers waits until the members are exactly ids and one of them leads.
func awaitMembers(c *nodetest.Cluster, ids ...string) {
	c.Until(fmt.Sprint("the members are ", ids), func() string {
		s := c.Status(c.Leader())
		all := []string{s.Node}
		for _, f := range s.Followers {
			all = append(all, f.Node)
		}
		slices.Sort(all)
		if !slices.Equal(all, slices.Sorted(slices.Values(ids))) || s.Quorum.InSync != len(ids) || s.Quorum.Replicas != len(ids) {
			return fmt.Sprintf("%v, %+v", all, s.Quorum)
		}
		return ""
	})
}

// The leader that accepted the change stops before the new node starts.
func TestNewLeaderCompletesMembershipChange(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{})
		orders := c.Traffic("orders")
		first := c.Healthy()
		with := c.Add()
		c.ChangeMembers([]string{with}, []string{first})
		c.Stop(first)
		orders.Send(10)
		c.StartNodes(with)
		awaitMembers(c, c.Running()...)
		orders.ExactlyOnce()
	})
}

// Two removed members were once a quorum, but lack the later records of the third. All three
// restart with their original configuration.
func TestRemovedMembersDoNotServeAfterZooKeeperDataLoss(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := nodetest.Start(t, nodetest.Config{})
		orders := c.Traffic("orders")
		stays := c.Healthy()
		left := c.Followers(stays)
		c.ChangeMembers(nil, left)
		awaitMembers(c, stays)
		orders.Send(10)
		c.StopAll()
		start := func(id string) {
			cfg := c.NodeConfig(id)
			cfg.ZKPath = "/empty"
			c.StartAs(id, cfg)
		}
		start(left[0])
		start(left[1])
		c.Until("they ask for the one that stayed", func() string {
			if s := c.Status(left[0]); s.Quorum.Replicas != 1 || s.Leader != "" || s.Epoch == 0 {
				return s.Role + " " + s.Reason
			}
			return ""
		})
		start(stays)
		awaitMembers(c, stays)
		c.ChangeMembers(left, nil)
		awaitMembers(c, c.IDs()...)
		orders.ExactlyOnce()
	})
}
