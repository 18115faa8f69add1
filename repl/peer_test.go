package repl_test

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/repl"
	"baton/repl/internal/transport"
	"baton/repl/wire"
	"baton/store/record"
	"baton/store/record/reuse"
)

// TestProtocolViolationsEndSession drives both sides with hand-made frames.
func TestProtocolViolationsEndSession(t *testing.T) {
	batch := func(epoch record.Epoch, at record.Position) []byte {
		b := message("x")
		return b.Seal(epoch, at, 0, time.Unix(0, 0), b.BodyChecksum())
	}
	damaged := batch(1, 0)
	damaged[len(damaged)-1] ^= 1
	for name, c := range map[string]struct {
		epoch   record.Epoch
		body    wire.Body
		refused string
	}{
		"a batch after a gap": {
			1,
			wire.Append{Batches: batch(1, 100)},
			"refused protocol error: received a batch for position 100, but the log ends at position 0",
		},
		"a batch of a newer epoch":  {1, wire.Append{Batches: batch(2, 0)}, "refused protocol error: received a batch of epoch 2"},
		"a damaged batch":           {1, wire.Append{Batches: damaged}, "refused protocol error: invalid batch at position 0"},
		"a truncated batch":         {1, wire.Append{Batches: batch(1, 0)[:60]}, "refused protocol error: invalid batch at position 0"},
		"an empty append":           {1, wire.Append{}, "refused protocol error: invalid batch at position 0"},
		"an unexpected frame type":  {1, wire.Ack{}, "refused protocol error: unexpected ack frame"},
		"a frame of an older epoch": {0, wire.Heartbeat{}, "refused protocol error: received a heartbeat frame of epoch 0"},
		"a frame of a newer epoch":  {2, wire.Heartbeat{}, "fenced 2"},
	} {
		memnet.Run(t, "leader sends "+name, func(t *testing.T) {
			b := newNode(t, "n2")
			fake := newFakeLeader(t, b, 1)
			b.follow(&node{id: fake.id, server: fake.server}, 1, fake.at)
			conn := fake.accept(wire.Position{})
			defer conn.Close()
			b.journal.wait(t, "link up")
			require.NoError(t, conn.Send(c.epoch, c.body))
			b.journal.wait(t, c.refused)
			require.Zero(t, b.log.Positions().Append)
		})
	}
	for name, answer := range map[string]wire.Position{
		"a position past the log end":   {At: 1},
		"a truncation past the log end": {Truncate: true, At: 5000},
	} {
		memnet.Run(t, "leader answers "+name, func(t *testing.T) {
			b := newNode(t, "n2")
			fake := newFakeLeader(t, b, 1)
			b.follow(&node{id: fake.id, server: fake.server}, 1, fake.at)
			defer fake.accept(answer).Close()
			b.journal.wait(t, "refused protocol error: the leader sent the invalid start position")
		})
	}
	for name, c := range map[string]struct {
		epoch record.Epoch
		body  wire.Body
		lost  string
	}{
		"an ack beyond the sent data":                    {1, wire.Ack{Received: 1 << 40}, "invalid acknowledgement"},
		"a flushed position above the received position": {1, wire.Ack{Flushed: 1}, "invalid acknowledgement"},
		"an ack of another epoch":                        {0, wire.Ack{}, "ack frame of epoch 0"},
		"an unexpected frame type":                       {1, wire.Heartbeat{}, "unexpected heartbeat"},
		"no frames":                                      {0, nil, "timed out waiting for data"},
		"a refusal":                                      {1, wire.Refuse{Code: wire.CodeProtocol, Text: "no thanks"}, "no thanks"},
		"an ack of a newer epoch":                        {3, wire.Ack{}, "fenced"},
	} {
		memnet.Run(t, "follower sends "+name, func(t *testing.T) {
			a := newNode(t, "n1")
			if c.body == nil {
				a = newNodeWithTimeout(t, "n1", shortSilence)
			}
			a.lead(1, []*node{newNode(t, "n2")})
			nc, err := memnet.Dial(t, a.server.Addr().String())
			require.NoError(t, err)
			id := a.id
			id.Node, id.Incarnation = "n2", "n2-a"
			conn, _, err := transport.Connect(nc, transport.Options{Identity: id, Epoch: 1, Handshake: deadline}, "n1")
			require.NoError(t, err)
			defer conn.Close()
			require.NoError(t, conn.Send(1, wire.Attach{}))
			a.journal.wait(t, "attached n2")
			if c.body != nil {
				require.NoError(t, conn.Send(c.epoch, c.body))
			}
			a.journal.wait(t, "lost n2: ")
			require.Contains(t, a.journal.all(), c.lost)
			require.Less(t, a.leader.Commit(), a.log.Positions().Append)
		})
	}
}

// Log data can wait in socket buffers for a long time, so only a heartbeat shows how current the
// follower is.
func TestAppendDoesNotAdvanceHeartbeatTime(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		b := newNode(t, "n2")
		fake := newFakeLeader(t, b, 1)
		b.follow(&node{id: fake.id, server: fake.server}, 1, fake.at)
		conn := fake.accept(wire.Position{})
		defer conn.Close()
		b.journal.wait(t, "link up")
		require.NoError(t, conn.Send(1, wire.Heartbeat{}))
		require.Eventually(t, func() bool {
			return !b.follower.Status().HeartbeatSent.IsZero()
		}, deadline, time.Millisecond)
		sent := b.follower.Status().HeartbeatSent
		m := message("x")
		require.NoError(t, conn.Send(1, wire.Append{
			Commit:  1,
			Batches: m.Seal(1, 0, 0, time.Unix(0, 0), m.BodyChecksum()),
		}))
		require.Eventually(t, func() bool { return b.follower.Status().LeaderCommit == 1 }, deadline, time.Millisecond)
		require.Equal(t, sent, b.follower.Status().HeartbeatSent)
	})
}

// slowLog blocks reads until the test releases them.
type slowLog struct {
	repl.Log
	read chan struct{}
}

func (l slowLog) ReadInto(buf *reuse.Buffer, from record.Position, most int) ([]byte, error) {
	<-l.read
	return l.Log.ReadInto(buf, from, most)
}

// The leader sends heartbeats during a slow read. Otherwise the follower would reconnect and wait
// for the same batch again.
func TestLeaderSendsHeartbeatsDuringSlowRead(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a := newNode(t, "n1")
		slow := slowLog{a.log, make(chan struct{})}
		a.lead(1, []*node{newNode(t, "n2")}, func(c *repl.LeaderConfig) { c.Log = slow })
		a.propose(strings.Repeat("x", 1<<20))
		nc, err := memnet.Dial(t, a.server.Addr().String())
		require.NoError(t, err)
		id := a.id
		id.Node, id.Incarnation = "n2", "n2-a"
		conn, _, err := transport.Connect(nc, transport.Options{Identity: id, Epoch: 1, Handshake: deadline}, "n1")
		require.NoError(t, err)
		defer conn.Close()
		require.NoError(t, conn.Send(1, wire.Attach{}))
		beats := 0
		for {
			require.NoError(t, nc.SetReadDeadline(time.Now().Add(deadline)))
			_, body, err := conn.Next()
			require.NoError(t, err, "after %d heartbeats", beats)
			switch b := body.(type) {
			case wire.Heartbeat:
				beats++
				if beats == 5 { // the leader sends the first heartbeat before the read
					close(slow.read)
				}
			case wire.Append:
				require.GreaterOrEqual(t, beats, 5)
				if len(b.Batches) > 1<<20 { // the epoch-start record was sent earlier
					return
				}
			}
		}
	})
}

// fakeLeader completes the handshake and then lets the test send frames.
type fakeLeader struct {
	t      *testing.T
	id     repl.Identity
	ln     net.Listener
	epoch  record.Epoch
	server *repl.Server
	at     func(*repl.FollowerConfig)
}

func newFakeLeader(t *testing.T, follower *node, epoch record.Epoch) *fakeLeader {
	ln := memnet.Listen(t)
	t.Cleanup(func() {
		follower.follower.Stop()
		ln.Close()
	})
	id := follower.id
	id.Node = "n1"
	return &fakeLeader{
		t:      t,
		id:     id,
		ln:     ln,
		epoch:  epoch,
		server: follower.server,
		at:     func(c *repl.FollowerConfig) { c.Address = ln.Addr().String() },
	}
}

// accept serves one session up to the Position frame, and then reads until the session ends.
func (f *fakeLeader) accept(answer wire.Position) *transport.Conn {
	f.t.Helper()
	nc, err := f.ln.Accept()
	require.NoError(f.t, err)
	conn, _, err := transport.Accept(nc, transport.Options{Identity: f.id, Epoch: f.epoch, Handshake: deadline})
	require.NoError(f.t, err)
	_, _, err = conn.Next()
	require.NoError(f.t, err)
	require.NoError(f.t, conn.Send(f.epoch, answer))
	go func() {
		for {
			if _, _, err := conn.Next(); err != nil {
				conn.Close()
				return
			}
		}
	}()
	return conn
}
