package nodetest_test

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/batontest/memnet"
	"baton/demo/tcpproxy"
	"baton/node/adminapi"
	"baton/node/nodetest"
	"baton/node/protocol/stompserver/stomptest"
)

// startPartitionable starts a cluster whose replication links can be cut. ZooKeeper stays
// reachable.
func startPartitionable(t *testing.T) *nodetest.Cluster {
	return nodetest.Start(t, nodetest.Config{Links: true})
}

// awaitNewLeader waits until a node other than old serves with a quorum.
func awaitNewLeader(c *nodetest.Cluster, old string) (leader string) {
	c.Until("another node leads", func() string {
		leader = c.Leader()
		if leader == old {
			return old + " still does"
		}
		return ""
	})
	return leader
}

func TestLeaderPartitionedFromFollowers(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	for name, mode := range map[string]tcpproxy.PartitionMode{
		"both directions are dropped":        tcpproxy.PartitionSilent,
		"traffic to the leader is dropped":   tcpproxy.PartitionToTarget,
		"traffic from the leader is dropped": tcpproxy.PartitionToDialler,
		"connections are reset":              tcpproxy.PartitionReset,
	} {
		t.Run(name, func(t *testing.T) {
			if mode != tcpproxy.PartitionSilent {
				batontest.Exhaustive(t, "repeats the test with another type of partition")
			}
			t.Parallel()
			memnet.Test(t, func(t *testing.T) {
				c := startPartitionable(t)
				old := c.Healthy()
				epoch := c.Status(old).Epoch
				orders := c.Traffic("orders")
				stop := orders.Produce(2)
				orders.AwaitReceipts(20)
				for _, f := range c.Followers(old) {
					c.Link(f, old).Partition(mode)
					c.Link(old, f).Partition(mode)
				}
				leader := awaitNewLeader(c, old)
				c.AwaitEvent(old, adminapi.KindSteppedDown, nil)
				orders.AwaitReceipts(50)
				require.LessOrEqual(t, c.Status(leader).Epoch, epoch+2, "no flapping")
				settled := c.Status(leader).Epoch
				orders.AwaitReceipts(200) // only this follower suspects the leader
				require.Equal(t, settled, c.Status(c.Leader()).Epoch, "no flapping while it is cut off")
				c.HealLinks()
				require.Equal(t, leader, c.Healthy(), "who comes back moves nothing")
				stop()
				c.Converged()
				orders.ExactlyOnce()
			})
		})
	}
}

// A leader without a quorum and without ZooKeeper must disconnect its clients. If no other leader
// was elected, it serves again once the followers return, even without ZooKeeper.
func TestLeaderPartitionedFromFollowersAndZooKeeper(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		c := startPartitionable(t)
		leader := c.Healthy()
		epoch := c.Status(leader).Epoch
		orders := c.Traffic("orders")
		stop := orders.Produce(2)
		orders.AwaitReceipts(20)
		c.StopZooKeeper()
		orders.AwaitReceipts(20)
		for range 2 {
			idle, err := stomptest.DialOn(memnet.For(t), []string{c.Stomp(leader)})
			require.NoError(t, err)
			t.Cleanup(idle.Close)
			for _, f := range c.Followers(leader) {
				c.Link(f, leader).Partition(tcpproxy.PartitionSilent)
			}
			c.Until("its clients are let go", func() string {
				if nc, err := memnet.Dial(t, c.Stomp(leader)); err == nil {
					nc.Close()
					return "it takes more"
				}
				return ""
			})
			requireDisconnected(t, idle)
			s := c.Status(leader)
			require.Equal(t, adminapi.StateNoQuorum, s.State)
			require.Contains(t, s.Reason, "isolated from the other members and from ZooKeeper")
			c.HealLinks()
			orders.AwaitReceipts(50)
			require.Equal(t, epoch, c.Status(c.Leader()).Epoch, "the same leadership")
		}
		c.StartZooKeeper()
		stop()
		require.Equal(t, leader, c.Healthy())
		c.Converged()
		orders.ExactlyOnce()
	})
}

// A leader with a quorum keeps leading, even though the partitioned follower suspects it.
func TestFollowerPartitionedFromLeader(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	for name, mode := range map[string]tcpproxy.PartitionMode{
		"both directions are dropped":          tcpproxy.PartitionSilent,
		"traffic from the follower is dropped": tcpproxy.PartitionToTarget,
		"traffic to the follower is dropped":   tcpproxy.PartitionToDialler,
	} {
		t.Run(name, func(t *testing.T) {
			if mode != tcpproxy.PartitionToDialler {
				batontest.Exhaustive(t, "repeats the test with another type of partition")
			}
			t.Parallel()
			memnet.Test(t, func(t *testing.T) {
				c := startPartitionable(t)
				leader := c.Healthy()
				epoch := c.Status(leader).Epoch
				cut := c.Followers(leader)[0]
				orders := c.Traffic("orders")
				stop := orders.Produce(2)
				orders.AwaitReceipts(20)
				c.Link(cut, leader).Partition(mode)
				c.Link(leader, cut).Partition(mode)
				c.AwaitEvent(cut, adminapi.KindSuspected, nil)
				orders.AwaitReceipts(300)
				require.Equal(t, leader, c.Leader())
				require.Equal(t, epoch, c.Status(leader).Epoch, "one of three moves nobody")
				c.HealLinks()
				require.Equal(t, leader, c.Healthy())
				stop()
				c.Converged()
				orders.ExactlyOnce()
			})
		})
	}
}

// Links are cut in one order and healed in another.
func TestPartitionsHealInAnyOrder(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		seed := batontest.Seed(t)
		rng := rand.New(rand.NewPCG(seed, 0))
		c := startPartitionable(t)
		orders := c.Traffic("orders")
		stop := orders.Produce(2)
		orders.AwaitReceipts(20)
		var pairs [][2]string
		for _, a := range c.IDs() {
			for _, b := range c.IDs() {
				if a != b {
					pairs = append(pairs, [2]string{a, b})
				}
			}
		}
		modes := []tcpproxy.PartitionMode{
			tcpproxy.PartitionSilent,
			tcpproxy.PartitionReset,
			tcpproxy.PartitionToTarget,
			tcpproxy.PartitionToDialler,
		}
		for range 3 / batontest.ExhaustiveStride(3) {
			rng.Shuffle(len(pairs), func(i, j int) { pairs[i], pairs[j] = pairs[j], pairs[i] })
			for _, p := range pairs {
				c.Link(p[0], p[1]).Partition(modes[rng.IntN(len(modes))])
			}
			c.Until("nobody has a quorum", func() string {
				for _, id := range c.IDs() {
					if c.Status(id).Quorum.OK {
						return id + " has"
					}
				}
				return ""
			})
			rng.Shuffle(len(pairs), func(i, j int) { pairs[i], pairs[j] = pairs[j], pairs[i] })
			for _, p := range pairs {
				c.Link(p[0], p[1]).Heal()
			}
			c.Healthy()
			orders.AwaitReceipts(20)
		}
		stop()
		c.Converged()
		orders.ExactlyOnce()
	})
}
