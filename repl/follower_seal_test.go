package repl_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/repl"
	"baton/repl/internal/transport"
	"baton/repl/wire"
)

// A node can seal a higher epoch at any moment, and then reports its log in an election. Each test seals
// just before one step of the follower, so that only the check in that step can stop it.

func TestSealPreventsAttach(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		b := newNode(t, "n2")
		fake := newFakeLeader(t, b, 1)
		b.follow(&node{id: fake.id, server: fake.server}, 1, fake.at)
		socket, err := fake.ln.Accept()
		require.NoError(t, err)
		defer socket.Close()
		synctest.Wait() // the follower has sent Hello
		require.NoError(t, b.Seal(2))

		conn, _, err := transport.Accept(socket, transport.Options{Identity: fake.id, Epoch: 1, Handshake: deadline})
		require.NoError(t, err)
		epoch, body, err := conn.Next()
		require.NoError(t, err)
		require.IsType(t, wire.Refuse{}, body)
		require.EqualValues(t, 2, epoch)
	})
}

func TestSealPreventsTruncation(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a := newNode(t, "n1")
		b := newNode(t, "n2")
		fill(t, b, 1, 3)
		a.lead(2, []*node{b})
		b.follow(a, 2, func(c *repl.FollowerConfig) {
			c.Capacity = func() int64 { // the follower is about to send Attach
				require.NoError(t, b.Seal(3))
				return 0
			}
		})
		b.journal.wait(t, "fenced 3")
		require.Empty(t, b.log.Truncations())
		a.journal.wait(t, "attached n2 voter=true truncated=true")
		a.journal.wait(t, "fenced 3")
	})
}

// startIdleFollower returns a follower of epoch 1, and a function that sends it one batch. No heartbeat is
// due during a test, because the follower also checks the seal at each heartbeat.
func startIdleFollower(t *testing.T) (b *node, sendBatch func()) {
	t.Helper()
	b = newNode(t, "n2")
	fake := newFakeLeader(t, b, 1)
	b.follow(&node{id: fake.id, server: fake.server}, 1, fake.at, func(c *repl.FollowerConfig) {
		c.HeartbeatInterval = deadline / 4
	})
	conn := fake.accept(wire.Position{})
	b.journal.wait(t, "link up")
	synctest.Wait()
	return b, func() {
		m := message("too late")
		require.NoError(t, conn.Send(1, wire.Append{Batches: m.Seal(1, 0, 0, time.Unix(0, 0), m.BodyChecksum())}))
	}
}

func TestSealPreventsAppend(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		b, sendBatch := startIdleFollower(t)
		require.NoError(t, b.Seal(2))
		sendBatch()
		b.journal.wait(t, "fenced 2")
		require.Zero(t, b.log.Positions().Append)
	})
}

func TestSealPreventsRetryOfAppend(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		b, sendBatch := startIdleFollower(t)
		b.log.SetFull(true)
		sendBatch()
		synctest.Wait() // the follower waits for disk space
		b.log.SetFull(false)
		synctest.Wait()
		require.NoError(t, b.Seal(2))
		b.journal.wait(t, "fenced 2")
		require.Zero(t, b.log.Positions().Append)
	})
}

func TestSealPreventsAck(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a := newNode(t, "n1")
		b := newNode(t, "n2")
		a.lead(1, []*node{b})
		b.follow(a, 1)
		a.mustCommit("x")
		b.log.HoldFlush(true)
		outcome := a.propose("too late")
		sameLogs(t, a, b)
		synctest.Wait()
		require.NoError(t, b.Seal(2))
		b.log.HoldFlush(false)
		require.ErrorIs(t, result(t, outcome), repl.ErrFenced)
	})
}

func TestSealPreventsSnapshotInstallation(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a, _, c := trimmed(t)
		seal := func() { require.NoError(t, c.Seal(2)) }
		c.follow(a, 1, receives(&sink{finish: seal}, c.snapshotEvents))
		<-c.follower.Done()
		require.Zero(t, c.journal.count("snapshot received"))
		c.journal.wait(t, "fenced 2")
	})
}
