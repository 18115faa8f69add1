package repl_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/cmd/batontest/memnet"
	"baton/repl"
	"baton/repl/internal/transport"
	"baton/repl/wire"
	"baton/store/record"
)

// source creates snapshots of a trimmed log. Part 1 holds the trimmed prefix.
type source struct{ log *memLog }

type snapshotSender struct {
	start record.Position
	data  []byte
}

func (g source) Snapshot(context.Context) (repl.OutgoingSnapshot, error) {
	return &snapshotSender{g.log.Positions().Start, g.log.Bytes()}, nil
}

func (g *snapshotSender) Describe() (start, end record.Position, manifest []byte) {
	return g.start, record.Position(len(g.data)), fmt.Appendf(nil, "%d %d", g.start, len(g.data))
}

func (g *snapshotSender) Next(w wire.Want, limit int) (c wire.Chunk, next wire.Want, err error) {
	end := len(g.data)
	if w.Part == 1 {
		end = int(g.start)
	}
	if int(w.At) > end {
		return c, w, fmt.Errorf("no position %d", w.At)
	}
	b := g.data[w.At:end]
	b = b[:min(len(b), limit, 900)]
	c = wire.Chunk{Part: w.Part, At: w.At, Sum: sha256.Sum256(b), Data: b}
	next = wire.Want{Part: w.Part, At: w.At + record.Position(len(b))}
	if w.Part == 1 && int(next.At) == end {
		next.Part = 2
	}
	return c, next, nil
}

func (g *snapshotSender) Release() {}

// sink implements SnapshotSink and IncomingSnapshot. It keeps its data between links.
type sink struct {
	mu         sync.Mutex
	start, end int
	data       []byte
	finished   bool
	takes      int
	begin      func()            // hook that Receive calls; may be nil
	write      func(n int) error // called before the n-th byte is kept; may be nil
	finish     func()            // hook that Finish calls; may be nil
}

func (t *sink) Receive(m []byte) (repl.IncomingSnapshot, error) {
	if t.begin != nil {
		t.begin()
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.takes++
	_, err := fmt.Sscan(string(m), &t.start, &t.end)
	return t, err
}

func (t *sink) Want() (wire.Want, record.Position, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	at := record.Position(len(t.data))
	if len(t.data) < t.start {
		return wire.Want{Part: 1, At: at}, at, false
	}
	return wire.Want{Part: 2, At: at}, at, len(t.data) == t.end
}

func (t *sink) Write(c wire.Chunk) error {
	want, _, _ := t.Want()
	if c.Part != want.Part || c.At != want.At || c.Sum != sha256.Sum256(c.Data) {
		return errors.New("another chunk")
	}
	if t.write != nil {
		if err := t.write(int(c.At)); err != nil {
			return err
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.data = append(t.data, c.Data...)
	return nil
}

func (t *sink) Finish(context.Context) error {
	if t.finish != nil {
		t.finish()
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.finished = true
	return nil
}

func (t *sink) Close() error { return nil }

func receives(tk *sink, change ...func(*repl.FollowerConfig)) func(*repl.FollowerConfig) {
	return func(c *repl.FollowerConfig) {
		c.Snapshots = tk
		for _, f := range change {
			f(c)
		}
	}
}

func whole(c *repl.FollowerConfig) { c.ForceSnapshot = true }

// snapshotEvents records the snapshot callbacks in the journal.
func (n *node) snapshotEvents(c *repl.FollowerConfig) {
	c.Listener.SnapshotStarted = func(e repl.SnapshotEvent) {
		n.journal.add("snapshot started from %d at %d", e.Start, e.Resumed)
	}
	c.Listener.SnapshotReceived = func(e repl.SnapshotEvent) { n.journal.add("snapshot received up to %d", e.End) }
}

func sends(n *node) func(*repl.LeaderConfig) {
	return func(c *repl.LeaderConfig) {
		c.Snapshots = source{n.log}
		c.Listener.SnapshotStarted = func(e repl.SnapshotEvent) {
			n.journal.add("sending %s from %d: %s", e.Node, e.Resumed, e.Reason)
		}
		c.Listener.SnapshotFinished = func(e repl.SnapshotEvent, err error) {
			n.journal.add("gave %s: %v", e.Node, err)
		}
	}
}

// install replaces the node's log with the received snapshot.
func (n *node) install(tk *sink) {
	n.t.Helper()
	n.follower.Stop()
	require.True(n.t, tk.finished)
	n.log = newMemLog()
	_, err := n.log.AppendRaw(tk.data)
	require.NoError(n.t, err)
	n.log.Trim(record.Position(tk.start))
}

// trimmed returns a leader that retains only the second half of its log, a follower in sync, and an
// empty node.
func trimmed(t testing.TB, change ...func(*repl.LeaderConfig)) (a, b, c *node) {
	t.Helper()
	a, b, c = newNode(t, "n1"), newNode(t, "n2"), newNode(t, "n3")
	a.lead(1, []*node{b, c}, append(change, sends(a))...)
	b.follow(a, 1)
	b.journal.wait(t, "in sync")
	for i := range 20 {
		a.mustCommit(strings.Repeat("x", 500))
		if i == 9 {
			a.log.Trim(a.log.Positions().Append)
		}
	}
	return a, b, c
}

func TestSnapshot(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a, b, c := trimmed(t)
		tk := &sink{}
		c.follow(a, 1, receives(tk, c.snapshotEvents))
		c.journal.wait(t, "snapshot received")
		const reason = "the follower needs log position 0, but the leader's log starts at"
		a.journal.wait(t, fmt.Sprintf("sending n3 from %v: %s", a.log.Positions().Start, reason))
		a.journal.wait(t, "gave n3: <nil>")
		<-c.follower.Done()
		st := c.follower.Status()
		require.True(t, st.Ended)
		require.ErrorIs(t, st.Err, repl.ErrSnapshot)
		require.Zero(t, c.journal.count("commit"), "nothing is applied meanwhile")
		a.mustCommit("and one more")
		c.install(tk)
		c.follow(a, 1, receives(tk))
		c.journal.wait(t, "in sync")
		require.Equal(t, 1, tk.takes)
		sameLogs(t, a, b, c)
		b.follower.Stop()
		a.mustCommit("it counts")
	})
}

// A follower that resumes a large snapshot first rereads it, and must not time out meanwhile.
func TestSnapshotSurvivesSlowResume(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const deadAfter = time.Second
		a := newNodeWithTimeout(t, "n1", deadAfter)
		c := newNodeWithTimeout(t, "n3", deadAfter)
		a.lead(1, nil, sends(a), func(cfg *repl.LeaderConfig) { cfg.Membership.Replicas = 1 })
		a.mustCommit("trimmed")
		a.log.Trim(a.log.Positions().Append)
		a.mustCommit("retained")
		a.leader.SetVoter("n3", "") // add n3 as a learner

		tk := &sink{begin: func() { batontest.AdvanceClock(10 * deadAfter) }}
		c.follow(a, 1, receives(tk, c.snapshotEvents))
		c.journal.wait(t, "snapshot received")
		require.Equal(t, 1, tk.takes, "the leader took it for dead")
	})
}

func TestSnapshotIsRefusedWithoutAReceiver(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a, _, c := trimmed(t)
		c.follow(a, 1)
		c.journal.wait(t, "refused snapshot needed")
	})
}

// A follower's earlier acks must not count after a snapshot has started to replace its log.
func TestSnapshotDiscardsEarlierAcks(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a, b, c := startThreeNodes(t, func(cfg *repl.LeaderConfig) {})
		a.leader.Stop(nil)
		b.follower.Stop()
		c.follower.Stop()
		a.lead(2, []*node{b, c}, sends(a))
		c.follow(a, 2)
		c.journal.wait(t, "in sync")
		a.mustCommit("with n3")
		a.log.HoldFlush(true)
		out := a.propose("n3 alone has it on its disk")
		end := a.log.Positions().Append
		eventually(t, func() bool { return flushedAt(a, "n3") >= end }, "n3 has acknowledged")

		gate := make(chan struct{})
		open := sync.OnceFunc(func() { close(gate) })
		t.Cleanup(open)
		tk := &sink{write: func(int) error {
			<-gate
			return nil
		}}
		c.follow(a, 2, receives(tk, whole, c.snapshotEvents))
		a.journal.wait(t, "sending n3 from 0: the follower's log is corrupt")
		a.log.HoldFlush(false)
		ticks := a.leader.Status()
		requirePending(t, out, func() bool {
			s := a.leader.Status()
			return s.Commit == ticks.Commit && a.log.Positions().Flush >= end && flushedAt(a, "n3") == 0
		})
		open()
		c.journal.wait(t, "snapshot received")
		c.install(tk)
		c.follow(a, 2)
		require.NoError(t, result(t, out))
		sameLogs(t, a, c)
	})
}

func flushedAt(a *node, id string) record.Position {
	for _, f := range a.leader.Status().Followers {
		if f.Node == id {
			return f.Flushed
		}
	}
	return 0
}

func TestSnapshotResumesAfterDisconnect(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a, _, c := trimmed(t)
		fail := true
		tk := &sink{write: func(n int) error {
			if fail && n > 7000 {
				fail = false
				return errors.New("the disk says no")
			}
			return nil
		}}
		c.follow(a, 1, receives(tk, c.snapshotEvents))
		c.journal.wait(t, "refused cannot take in the snapshot: node n3 cannot write the snapshot at")
		c.journal.wait(t, "snapshot received")
		require.Equal(t, 2, tk.takes)
		// The first transfer ends with whichever error the closed link causes first.
		a.journal.wait(t, "gave n3: <nil>")
		eventually(t, func() bool { return a.journal.count("gave n3: ") == 2 }, "the end of both is told")
		require.Equal(t, a.log.Bytes(), tk.data)
	})
}

func TestSnapshotShowsInStatusAndDoesNotBlockCommits(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a, _, c := trimmed(t)
		whole := len(a.log.Bytes())
		half := whole / 2
		gate := make(chan struct{})
		tk := &sink{write: func(n int) error {
			if n > half {
				<-gate
			}
			return nil
		}}
		c.follow(a, 1, receives(tk, c.snapshotEvents))
		eventually(t, func() bool {
			for _, f := range a.leader.Status().Followers {
				if f.Node == "n3" && f.Snapshot && f.CatchUp.Done > record.Position(half) && f.CatchUp.To == record.Position(whole) {
					return true
				}
			}
			return false
		}, "the leader shows progress")
		eventually(t, func() bool {
			s := c.follower.Status().Snapshot
			return s != nil && int(s.At) > half && int(s.End) == whole
		}, "the follower shows progress")
		a.mustCommit("meanwhile")
		require.Zero(t, a.journal.count("lost n3"))
		close(gate)
		c.journal.wait(t, "snapshot received")
	})
}

func TestSnapshotTransferAborts(t *testing.T) {
	// The follower's first write of the snapshot waits until resume is called.
	for name, end := range map[string]func(a, c *node, resume func()){
		"the follower is stopped": func(a, c *node, resume func()) {
			go c.follower.Stop() // waits for the write
			synctest.Wait()
			resume()
			<-c.follower.Done()
		},
		"the leader is stopped": func(a, c *node, resume func()) {
			a.leader.Stop(nil)
			resume()
			synctest.Wait()
			require.Nil(c.t, c.follower.Status().Snapshot, "the follower shows no transfer")
		},
		"a higher epoch was sealed": func(a, c *node, resume func()) {
			require.NoError(c.t, c.Seal(2))
			resume()
			<-c.follower.Done()
			require.Equal(c.t, 1, c.journal.count("fenced 2"))
		},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			// With a small window, most of the snapshot is still unsent while the write waits.
			a, _, c := trimmed(t, func(cfg *repl.LeaderConfig) { cfg.Tracker.Window = 2000 })
			begun := make(chan struct{})
			once := sync.Once{}
			gate := make(chan struct{})
			tk := &sink{write: func(n int) error {
				once.Do(func() { close(begun) })
				<-gate
				return nil
			}}
			c.follow(a, 1, receives(tk, c.snapshotEvents))
			<-begun
			end(a, c, func() { close(gate) })

			a.journal.wait(t, "gave n3: ")
			require.Zero(t, a.journal.count("gave n3: <nil>"), "the leader reports an error")
			require.Zero(t, c.journal.count("snapshot received"))
			require.False(t, tk.finished)
		})
	}
}

func TestLeaderLearnsWhyASnapshotWriteFailed(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a, _, c := trimmed(t)
		c.follow(a, 1, receives(&sink{write: func(int) error { return errors.New("injected write error") }}))
		refusal := transport.RefusedError{
			Refuse: wire.Refuse{
				Code:  wire.CodeReceive,
				Epoch: 1,
				Text:  "node n3 cannot write the snapshot at position 0: injected write error",
			},
			ByPeer: true,
		}
		a.journal.wait(t, "gave n3: "+refusal.Error())
	})
}
