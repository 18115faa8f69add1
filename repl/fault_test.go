package repl_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/repl"
	"baton/repl/quorum"
	"baton/repl/wire"
	"baton/store/record"
)

const shortSilence = 500 * time.Millisecond

func short(c *repl.FollowerConfig) { c.DeadAfter = shortSilence }

// kill ends a node's connections and listener as the death of its process does.
func (n *node) kill() {
	n.t.Helper()
	require.NoError(n.t, n.server.Close())
	if n.leader != nil {
		n.leader.Stop(nil)
	}
}

func TestFollowerCatchesUpAfterReconnect(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a, b, c := startThreeNodes(t)
		<-a.leader.Ready()
		c.follower.Stop()
		body := strings.Repeat("x", 100<<10)
		for range 50 {
			a.mustCommit(body)
		}
		before := a.journal.count("catch up n3")
		c.follow(a, 1)
		for range 20 {
			a.mustCommit(body) // producers continue meanwhile
		}
		sameLogs(t, a, b, c)
		require.Equal(t, before+1, a.journal.count("catch up n3"))
		eventually(t, func() bool { return a.leader.Status().Quorum.InSync == 3 }, "in sync again")
		require.Empty(t, c.log.Truncations())
	})
}

func TestShortCatchUpIsReported(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a, b, c := startThreeNodes(t)
		<-a.leader.Ready()
		c.follower.Stop()
		require.Zero(t, a.journal.count("catch up"), "the epoch-start record alone is no catch-up")
		a.mustCommit("missed")
		c.follow(a, 1)
		sameLogs(t, a, b, c)
		require.NotZero(t, a.journal.count("catch up n3"))
	})
}

func TestFollowerTruncatesDivergentTail(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a, b, c := startThreeNodes(t)
		a.mustCommit("committed")
		sameLogs(t, a, b, c)
		common := a.log.Positions().Append
		b.follower.Stop()
		c.follower.Stop()
		lost := a.propose("never left the node")
		lostToo := a.propose("nor did this")
		a.leader.Stop(nil)
		require.ErrorIs(t, result(t, lost), repl.ErrInDoubt)
		require.ErrorIs(t, result(t, lostToo), repl.ErrStopped)
		tail := a.log.Positions().Append

		b.lead(2, []*node{a, c})
		c.follow(b, 2)
		b.mustCommit("a newer history")
		a.follow(b, 2)
		sameLogs(t, b, a, c)
		a.journal.wait(t, fmt.Sprintf("truncated %d %d 1", tail, common))
		require.Len(t, a.log.Truncations(), 1)
		require.Empty(t, c.log.Truncations())
		require.Empty(t, b.log.Truncations())
	})
}

func TestStaleLeaderCommitsNothing(t *testing.T) {
	memnet.Run(t, "a follower seals a higher epoch while it is connected", func(t *testing.T) {
		a, b, c := startThreeNodes(t)
		a.mustCommit("x")
		b.log.HoldFlush(true)
		c.log.HoldFlush(true)
		out := a.propose("too late")
		require.NoError(t, b.Seal(2))
		err := result(t, out)
		require.ErrorIs(t, err, repl.ErrFenced)
		require.ErrorIs(t, err, repl.ErrInDoubt)
		a.journal.wait(t, "fenced 2")
		b.journal.wait(t, "fenced 2")
		<-b.follower.Done()
		require.ErrorIs(t, result(t, a.propose("y")), repl.ErrFenced)
		require.Equal(t, 1, a.journal.count("fenced"))
		require.Equal(t, 1, b.journal.count("fenced"))
		c.journal.wait(t, "fenced 2") // the old leader reports why it no longer leads
	})
	memnet.Run(t, "the leader resumes after both followers sealed and disconnected", func(t *testing.T) {
		a, b, c := startThreeNodes(t)
		a.mustCommit("x")
		for _, n := range []*node{b, c} {
			require.NoError(t, n.Seal(2))
			n.follower.Stop()
		}
		b.lead(2, []*node{a, c})
		c.follow(b, 2)
		<-b.leader.Ready()
		err := result(t, a.propose("too late"))
		require.ErrorIs(t, err, repl.ErrFenced)
	})
	memnet.Run(t, "a follower of a newer epoch fences the old leader", func(t *testing.T) {
		a, b, c := startThreeNodes(t)
		b.follower.Stop()
		c.follower.Stop()
		a.journal.wait(t, "lost n3")
		// Node c follows epoch 2 but has the old leader's address.
		c.follow(a, 2)
		a.journal.wait(t, "fenced 2")
		require.ErrorIs(t, a.leader.Err(), repl.ErrFenced)
		require.Zero(t, c.journal.count("truncated"))
	})
	memnet.Run(t, "a frame of an older epoch is never appended", func(t *testing.T) {
		b := newNode(t, "n2")
		require.NoError(t, b.Seal(5))
		a := newNode(t, "n1")
		a.lead(4, []*node{b})
		b.follow(a, 4)
		b.journal.wait(t, "fenced 5")
		a.journal.wait(t, "fenced 5")
		require.Zero(t, b.log.Positions().Append)
		require.EqualValues(t, 5, b.Sealed())
	})
	memnet.Run(t, "an unauthenticated hello does not fence the leader", func(t *testing.T) {
		a, _, _ := startThreeNodes(t)
		evil := newNode(t, "n2")
		evil.id.Token = []byte("guess")
		evil.follow(a, 99)
		evil.journal.wait(t, "refused wrong token")
		a.mustCommit("still leading")
		require.Zero(t, a.journal.count("fenced"))
	})
}

func TestFollowerOfOlderEpochIsFenced(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a := newNode(t, "n1")
		b := newNode(t, "n2")
		a.lead(7, []*node{b})
		b.follow(a, 6)
		b.journal.wait(t, "fenced 7")
		<-b.follower.Done()
		require.True(t, b.follower.Status().Ended)
		require.Zero(t, b.log.Positions().Append)
		require.Zero(t, a.journal.count("fenced"), "a lower epoch does not bother a leader")
	})
}

// The role loop may seal a higher epoch after a link has read the seal and before the link
// seals its own epoch. That fences the link and is not a log failure.
func TestConcurrentHigherSealFencesFollower(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a := newNode(t, "n1")
		b := newNode(t, "n2")
		a.lead(2, []*node{b})
		b.follow(a, 2, func(c *repl.FollowerConfig) {
			seal := c.Seal
			c.Seal = func(e record.Epoch) error {
				require.NoError(t, b.Seal(3))
				return seal(e)
			}
		})
		b.journal.wait(t, "fenced 3")
		<-b.follower.Done()
		require.NotContains(t, b.journal.all(), "log failed")
	})
}

// TestSecondSessionCountsOnce has five replicas, so that a node counted twice
// would make a quorum of three out of two nodes.
func TestSecondSessionCountsOnce(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a := newNode(t, "n1")
		b := newNode(t, "n2")
		twin := newNode(t, "n2")
		c := newNode(t, "n3")
		a.lead(1, []*node{b, c, newNode(t, "n4"), newNode(t, "n5")}, func(cfg *repl.LeaderConfig) {
			cfg.Membership.Replicas = 5
		})
		b.follow(a, 1)
		b.journal.wait(t, "in sync")
		twin.follow(a, 1)
		b.journal.wait(t, "link lost")
		twin.journal.wait(t, "in sync")
		out := a.propose("x")
		end := a.log.Positions().Append
		requirePending(t, out, func() bool {
			f := a.leader.Status().Followers[0]
			return f.Node == "n2" && f.Flushed == end
		})
		twin.follower.Stop()
		c.follow(a, 1)
		require.NoError(t, result(t, out), "a third node makes the quorum")
	})
}

func TestLearnerVotesOnlyAfterPromotion(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a := newNode(t, "n1")
		b := newNode(t, "n2")
		c := newNode(t, "n3")
		b.id.Incarnation = "replaced-disk"
		a.lead(1, []*node{c}, func(cfg *repl.LeaderConfig) { cfg.Membership.Members["n2"] = "n2-a" })
		b.follow(a, 1)
		a.journal.wait(t, "attached n2 voter=false")
		out := a.propose("x")
		end := a.log.Positions().Append
		requirePending(t, out, func() bool { return a.leader.Status().Followers[0].Flushed == end })
		require.Zero(t, a.journal.count("learner"), "nothing is committed that it could have caught up with")
		require.False(t, a.leader.Status().Quorum.OK)

		c.follow(a, 1)
		require.NoError(t, result(t, out))
		a.journal.wait(t, "learner n2 replaced-disk")
		c.follower.Stop()
		a.journal.wait(t, "lost n3")
		out = a.propose("y")
		end = a.log.Positions().Append
		requirePending(t, out, func() bool { return a.leader.Status().Followers[0].Flushed == end })
		a.leader.SetVoter("n2", "replaced-disk")
		require.NoError(t, result(t, out))
		require.True(t, a.leader.Status().Followers[0].Voter)

		// The replaced incarnation no longer votes.
		old := newNode(t, "n2")
		b.follower.Stop()
		old.follow(a, 1)
		old.journal.wait(t, "in sync")
		out = a.propose("z")
		end = a.log.Positions().Append
		requirePending(t, out, func() bool { return a.leader.Status().Followers[0].Flushed == end })
		old.follower.Stop()
		c.follow(a, 1)
		require.NoError(t, result(t, out))

		// A member that registers during the epoch can replicate.
		late := newNode(t, "n7")
		late.follow(a, 1)
		late.journal.wait(t, "refused stranger")
		a.leader.SetVoter("n7", "")
		late.journal.wait(t, "in sync")
		a.journal.wait(t, "learner n7 n7-a")
	})
}

func TestReplacedIncarnationDoesNotVoteDuringPromotion(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		x := newNode(t, "n1")
		y := newNode(t, "n3")
		old := newNode(t, "n2")
		wiped := newNode(t, "n2")
		wiped.id.Incarnation = "n2-b"
		x.lead(1, []*node{old, y})
		y.follow(x, 1)
		wiped.follow(x, 1)
		x.journal.wait(t, "learner n2 n2-b")
		wiped.follower.Stop()
		y.follower.Stop()
		old.follow(x, 1)
		old.journal.wait(t, "in sync")
		out := x.propose("z")
		end := x.log.Positions().Append
		requirePending(t, out, func() bool {
			f := x.leader.Status().Followers[0]
			return f.Incarnation == "n2-a" && f.Flushed == end && f.Applied == end
		})
		x.journal.wait(t, "learner n2 n2-a") // the learner is reported for promotion again
		x.leader.SetVoter("n2", "n2-a")
		require.NoError(t, result(t, out))
	})
}

func TestRefusals(t *testing.T) {
	for name, c := range map[string]struct {
		change  func(*node)
		refused string
	}{
		"stranger": {func(n *node) { n.id.Node = "n9" }, "refused stranger: node n9 is not a member"},
		"different cluster ID": {
			func(n *node) { n.id.ClusterID = "c2" },
			"refused other cluster: node n2 belongs to cluster \"c2\", but node n1 belongs to cluster \"c1\"",
		},
		"different token": {func(n *node) {
			n.id.Token = []byte("other")
		}, "refused wrong token: nodes n2 and n1"},
		"no token":                {func(n *node) { n.id.Token = nil }, "refused wrong token: nodes n2 and n1"},
		"invalid log description": {func(n *node) { fill(t, n, 1, 3) }, "refused diverged: the follower has epoch 1"},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			a, _, _ := startThreeNodes(t)
			n := newNode(t, "n2")
			c.change(n)
			n.follow(a, 1)
			n.journal.wait(t, c.refused)
			a.journal.wait(t, "peer "+n.id.Node+" "+c.refused) // both sides report the refusal
			eventually(t, func() bool { return n.follower.Status().Err != nil }, "status says why")
			require.Equal(t, 1, n.journal.count("refused"), "told once")
			require.Zero(t, n.journal.count("leader dead"), "a leader that answers is not dead")
			// The follower keeps reconnecting, and follows once the cause is removed.
		})
	}
	memnet.Run(t, "wrong node at the address", func(t *testing.T) {
		n := newNode(t, "n2")
		other := newNode(t, "n3")
		n.follow(other, 1, func(c *repl.FollowerConfig) { c.Leader = "n1" })
		n.journal.wait(t, "refused wrong node: node n2 tried to connect to node n1 but reached node n3")
	})
	memnet.Run(t, "the follower connects once its peer becomes the leader", func(t *testing.T) {
		n := newNode(t, "n2")
		other := newNode(t, "n1")
		require.NoError(t, other.Seal(1))
		n.follow(other, 1)
		n.journal.wait(t, "refused not leader: node n1 is not the leader; it has sealed epoch 1")
		other.lead(1, []*node{n})
		n.journal.wait(t, "in sync")
	})
	memnet.Run(t, "nodes without a token can connect", func(t *testing.T) {
		n := newNode(t, "n2")
		other := newNode(t, "n1")
		n.id.Token, other.id.Token = nil, []byte{}
		other.lead(1, []*node{n})
		n.follow(other, 1)
		n.journal.wait(t, "in sync")
	})
	memnet.Run(t, "the follower needs records that the leader has deleted", func(t *testing.T) {
		n := newNode(t, "n2")
		other := newNode(t, "n1")
		other.lead(1, []*node{n})
		other.propose("x")
		other.log.Trim(other.log.Positions().Append)
		n.follow(other, 1)
		n.journal.wait(t, "refused snapshot needed: the follower needs log position 0, but the leader's log starts at")
	})
}

// fill appends n messages of an epoch directly to the log of a node.
func fill(t *testing.T, n *node, epoch record.Epoch, messages int) {
	t.Helper()
	for range messages {
		_, err := n.log.Append(epoch, 0, message(strings.Repeat("x", 1000)))
		require.NoError(t, err)
	}
}

func TestFollowerRefusesToTruncateCommittedRecords(t *testing.T) {
	scene := func(t *testing.T, change func(*repl.FollowerConfig)) *node {
		a := newNode(t, "n1")
		b := newNode(t, "n2")
		fill(t, b, 1, 3)
		a.lead(2, []*node{b})
		b.follow(a, 2, func(c *repl.FollowerConfig) { c.Commit = b.log.Positions().Append }, change)
		return b
	}
	memnet.Run(t, "under quorum_disk the follower stops", func(t *testing.T) {
		b := scene(t, func(*repl.FollowerConfig) {})
		end := b.log.Positions().Append
		b.journal.wait(t, "log failed")
		require.Contains(t, b.journal.all(), fmt.Sprintf("from position %d to 0, but it is committed up to position %d", end, end))
		<-b.follower.Done()
		require.ErrorIs(t, b.follower.Status().Err, repl.ErrBelowCommit)
		require.Equal(t, end, b.log.Positions().Append)
		require.Empty(t, b.log.Truncations())
	})
	memnet.Run(t, "under quorum_mem the follower truncates", func(t *testing.T) {
		b := scene(t, func(c *repl.FollowerConfig) { c.Policy = quorum.QuorumMem })
		b.journal.wait(t, "truncated")
		b.journal.wait(t, "in sync")
	})
	memnet.Run(t, "under a local policy the follower truncates", func(t *testing.T) {
		b := scene(t, func(c *repl.FollowerConfig) { c.Policy = quorum.LocalDisk })
		b.journal.wait(t, "truncated")
		b.journal.wait(t, "in sync")
	})
}

func TestFollowerLogFailure(t *testing.T) {
	for name, hold := range map[string]bool{"on append": false, "without one": true} {
		memnet.Run(t, name, func(t *testing.T) {
			a, b, _ := startThreeNodes(t)
			a.mustCommit("x")
			if hold {
				b.log.HoldFlush(true)
			}
			b.log.Fail(errors.New("input/output error"))
			if !hold {
				a.mustCommit("y")
			}
			b.journal.wait(t, "log failed")
			<-b.follower.Done()
			require.ErrorIs(t, b.follower.Status().Err, repl.ErrLog)
			a.mustCommit("the others go on")
		})
	}
	memnet.Run(t, "sealing the epoch fails", func(t *testing.T) {
		a := newNode(t, "n1")
		b := newNode(t, "n2")
		a.lead(1, []*node{b})
		b.follow(a, 1, func(c *repl.FollowerConfig) {
			c.Seal = func(record.Epoch) error { return errors.New("read-only file system") }
		})
		b.journal.wait(t, "log failed: cannot seal epoch 1")
		require.Zero(t, b.log.Positions().Append, "nothing is accepted without the seal")
	})
}

func TestFollowerSuspectsDeadLeader(t *testing.T) {
	memnet.Run(t, "a killed leader is suspected immediately", func(t *testing.T) {
		a, b, c := startThreeNodes(t)
		a.mustCommit("x")
		a.kill()
		b.journal.wait(t, "leader dead") // the read timeout is longer than this wait
		c.journal.wait(t, "leader dead")
		require.Contains(t, b.journal.all(), "reconnecting failed")
		eventually(t, func() bool { return errors.Is(b.follower.Status().Err, syscall.ECONNREFUSED) }, "goes on trying")
		require.Equal(t, 1, b.journal.count("leader dead"), "once per loss")
		require.Equal(t, 1, b.journal.count("link lost"))
	})
	memnet.Run(t, "a dead leader behind a proxy is suspected", func(t *testing.T) {
		ln := memnet.Listen(t)
		accepting := make(chan struct{})
		go func() {
			defer close(accepting)
			for {
				nc, err := ln.Accept()
				if err != nil {
					return
				}
				nc.Close()
			}
		}()
		b := newNode(t, "n2")
		b.follow(newNode(t, "n1"), 1, func(c *repl.FollowerConfig) { c.Address = ln.Addr().String() })
		b.journal.wait(t, "leader dead")
		b.follower.Stop()
		ln.Close()
		<-accepting
	})
	memnet.Run(t, "a silent leader is suspected after DeadAfter", func(t *testing.T) {
		b := newNode(t, "n2")
		fake := newFakeLeader(t, b, 1)
		began := time.Now()
		b.follow(&node{id: fake.id, server: fake.server}, 1, short, fake.at)
		conn := fake.accept(wire.Position{})
		defer conn.Close()
		b.journal.wait(t, "link up")
		b.journal.wait(t, "leader dead: no heartbeat for "+shortSilence.String())
		require.GreaterOrEqual(t, time.Since(began), shortSilence)
	})
	memnet.Run(t, "a leader that never responds is suspected", func(t *testing.T) {
		b := newNode(t, "n2")
		fake := newFakeLeader(t, b, 1)
		b.follow(&node{id: fake.id, server: fake.server}, 1, short, fake.at)
		b.journal.wait(t, "leader dead: no heartbeat for")
		require.Zero(t, b.journal.count("link"))
	})
	memnet.Run(t, "a leader is suspected again after a reconnect", func(t *testing.T) {
		a, b, _ := startThreeNodes(t)
		addr := a.server.Addr().String()
		require.NoError(t, a.server.Close())
		b.journal.wait(t, "leader dead")
		ln, err := memnet.For(t).Listen(t.Context(), addr)
		require.NoError(t, err)
		a.serve(ln)
		a.server.SetLeader(a.leader)
		eventually(t, func() bool { return b.journal.count("link up") == 2 }, "link again")
		require.Equal(t, 1, b.journal.count("leader dead"))
		a.mustCommit("nobody was harmed")
		require.NoError(t, a.server.Close())
		eventually(t, func() bool { return b.journal.count("leader dead") == 2 }, "suspected again")
	})
	memnet.Run(t, "a leader that stepped down is suspected", func(t *testing.T) {
		a, b, _ := startThreeNodes(t)
		a.server.SetLeader(nil)
		a.leader.Stop(nil)
		b.journal.wait(t, "leader dead: node n1 is not the leader")
	})
}

// One follower stops reading. The other completes the quorum, and the data in flight stays within
// the window.
func TestHungFollowerDoesNotBlockCommits(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const window = 64 << 10
		a, b, c := startThreeNodes(t, func(cfg *repl.LeaderConfig) { cfg.Tracker.Window = window })
		<-a.leader.Ready()
		c.log.HoldWrites(true)
		body := strings.Repeat("x", 8<<10)
		for range 100 {
			a.mustCommit(body)
		}
		f := a.leader.Status().Followers[1]
		require.Equal(t, "n3", f.Node)
		require.LessOrEqual(t, int(f.Next-f.Received), window+10<<10)
		require.Positive(t, f.LagBytes)
		c.log.HoldWrites(false)
		sameLogs(t, a, b, c)
	})
}

// A follower catches up while its flushes hang and heartbeats are off. Its write acks must still
// open the leader's window.
func TestWriteAcksOpenWindowWhileFlushHangs(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a := newNode(t, "n1")
		b := newNode(t, "n2")
		c := newNode(t, "n3")
		a.server.Close()
		a.deadAfter = time.Minute
		ln := memnet.Listen(t)
		a.serve(ln)
		a.lead(1, []*node{b, c}, func(cfg *repl.LeaderConfig) {
			cfg.Tracker.Window = 1 << 20
			cfg.HeartbeatInterval = time.Hour
		})
		silent := func(cfg *repl.FollowerConfig) {
			cfg.DeadAfter = time.Minute
			cfg.HeartbeatInterval = time.Hour
		}
		b.follow(a, 1, silent)
		<-a.leader.Ready()
		body := strings.Repeat("x", 64<<10)
		for range 64 {
			a.mustCommit(body)
		}
		c.log.HoldFlush(true)
		c.follow(a, 1, silent)
		sameLogs(t, a, b, c)
		c.log.HoldFlush(false)
	})
}

// The log can be flushed before the commit loop subscribes to it. The commit must not wait for the
// next heartbeat.
func TestLeaderCommitsFlushThatPrecedesCommitLoop(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a := newNode(t, "n1")
		a.lead(1, nil, func(cfg *repl.LeaderConfig) {
			cfg.Membership.Replicas = 1
			cfg.HeartbeatInterval = time.Hour
		})
		eventually(t, func() bool { return a.leader.Status().Ready }, "the first record is committed")
	})
}

func TestServerClosesDuringHandshakes(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a := newNode(t, "n1")
		for range 100 { // more connections than the limit of concurrent handshakes
			nc, err := memnet.Dial(t, a.server.Addr().String())
			require.NoError(t, err)
			defer nc.Close()
		}
		a.lead(1, []*node{newNode(t, "n2")})
		require.NoError(t, a.server.Close())
	})
}

func TestFollowerConfig(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := newNode(t, "n2")
		good := func() repl.FollowerConfig {
			return repl.FollowerConfig{Identity: n.id, Leader: "n1", Epoch: 1, Log: n.log, Seal: n.Seal, Sealed: n.Sealed}
		}
		require.NoError(t, good().Validate())
		for name, spoil := range map[string]func(*repl.FollowerConfig){
			"no log":                  func(c *repl.FollowerConfig) { c.Log = nil },
			"missing Seal function":   func(c *repl.FollowerConfig) { c.Seal = nil },
			"missing Sealed function": func(c *repl.FollowerConfig) { c.Sealed = nil },
			"itself":                  func(c *repl.FollowerConfig) { c.Leader = "n2" },
			"nobody":                  func(c *repl.FollowerConfig) { c.Leader = "" },
			"no epoch":                func(c *repl.FollowerConfig) { c.Epoch = 0 },
			"bad policy":              func(c *repl.FollowerConfig) { c.Policy = 64 },
			"no node id":              func(c *repl.FollowerConfig) { c.Identity.Node = "" },
		} {
			c := good()
			spoil(&c)
			_, err := repl.StartFollower(c)
			require.ErrorIs(t, err, repl.ErrConfig, name)
		}
		_, err := repl.NewServer(repl.ServerConfig{})
		require.ErrorIs(t, err, repl.ErrConfig)
		_, err = repl.DialTCP(context.Background(), "127.0.0.1:1")
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
	})
}
