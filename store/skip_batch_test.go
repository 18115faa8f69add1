package store_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/store"
	"baton/store/index"
	"baton/store/record"
	"baton/store/vfs/vfstest"
	"baton/store/wal"
)

// skipLog is a log that contains bad batches and the Skip records for them.
type skipLog struct {
	s        *store.Store
	decided  []index.Skipped
	open     []record.Skip            // bad batches without a Skip record
	readable map[record.Position]bool // bad batches that this version could apply
	sent     [3]record.Sequence       // number of messages sent to each queue
}

func (l *skipLog) add(t *testing.T, fill func(b *record.Batch)) record.Header {
	t.Helper()
	b := record.NewBatch(100)
	fill(b)
	at := l.s.Log().Positions().Append
	// Bypass validation, like a batch from another version.
	end, err := l.s.Log().AppendRaw(b.Seal(1, at, 0, time.UnixMicro(1), b.BodyChecksum()))
	require.NoError(t, err)
	require.NoError(t, l.s.Log().WaitFlushed(context.Background(), end))
	raw, err := l.s.Log().Read(at, 1)
	require.NoError(t, err)
	h, err := record.ParseHeader(raw)
	require.NoError(t, err)
	return h
}

func unreadable(b *record.Batch) {
	enqueue(b, "q0", "lost", nil)
	b.Add(record.TypeEnqueue, func(b []byte) []byte { return append(b, 0xff) })
}

// addBadBatch appends a batch that will be skipped.
func (l *skipLog) addBadBatch(t *testing.T, readable bool) record.Skip {
	t.Helper()
	fill := unreadable
	if readable {
		fill = func(b *record.Batch) {
			enqueue(b, "q0", "lost", []byte("x"))
			b.AddSharedBody(record.Message{ID: "lost"})
			b.AddReference(record.Reference{Queue: "q1"})
			b.AddReference(record.Reference{Queue: "q2"})
		}
	}
	skip := record.SkipOf(l.add(t, fill))
	l.open = append(l.open, skip)
	l.readable[skip.Position] = readable
	return skip
}

func (l *skipLog) addSkipRecord(t *testing.T, skip record.Skip) {
	t.Helper()
	h := l.add(t, func(b *record.Batch) { b.Add(record.TypeSkip, skip.AppendTo) })
	l.decided = append(l.decided, index.Skipped{Skip: skip, Decided: h.End()})
}

// expectedDump returns the index dump of a node that knew all Skip records from the start.
func (l *skipLog) expectedDump(t *testing.T) string {
	t.Helper()
	ix, err := index.Open(vfstest.NewMem(), "/index")
	require.NoError(t, err)
	defer ix.Close()
	for _, s := range l.decided {
		ix.Skip(s)
	}
	for at, end := record.Position(0), l.s.Log().Positions().Append; at < end; at, _ = ix.Applied() {
		raw, err := l.s.Log().Read(at, 1<<20)
		require.NoError(t, err)
		require.NoError(t, ix.Apply(raw, nil))
	}
	dump, err := ix.Dump()
	require.NoError(t, err)
	return dump
}

func newSkipLog(t *testing.T, segment int64) *skipLog {
	l := &skipLog{
		s:        openStore(t, store.Config{Dir: "/d", FS: vfstest.NewMem(), SegmentSize: segment}),
		readable: map[record.Position]bool{},
	}
	require.NoError(t, l.s.SetIdentity("c1", "n1"))
	return l
}

func TestApplyHaltsUntilSkip(t *testing.T) {
	l := newSkipLog(t, 1<<20)
	l.add(t, func(b *record.Batch) { enqueue(b, "q0", "before", nil) })
	skip := l.addBadBatch(t, false)
	l.add(t, func(b *record.Batch) { enqueue(b, "q0", "behind", nil) })
	var halt *store.HaltError
	for range 2 {
		require.ErrorAs(t, l.s.Apply(noTrimLimit, nil), &halt)
		require.Equal(t, skip, record.SkipOf(halt.Header))
		require.ErrorContains(t, halt, fmt.Sprintf("position %d of epoch 1 cannot be applied", skip.Position))
		at, _ := l.s.Applied()
		require.Equal(t, skip.Position, at, "it stays in front of the batch")
	}
	other := skip
	other.BodyCRC++
	l.addSkipRecord(t, other)
	require.ErrorAs(t, l.s.Apply(noTrimLimit, nil), &halt, "that names another batch")
	before := l.s.Log().Positions().Append
	l.addSkipRecord(t, skip)
	require.ErrorAs(t, l.s.Apply(before, nil), &halt, "the decision is not committed")
	require.NoError(t, l.s.Apply(noTrimLimit, nil))
	q, _ := l.s.Index().Queue("q0")
	require.EqualValues(t, 2, q.Depth, "nothing of the batch")
	require.Equal(t, l.expectedDump(t), dump(t, l.s))
	require.NoError(t, l.s.Truncate(before))
	require.ErrorAs(t, l.s.Apply(noTrimLimit, nil), &halt, "the decision is gone")
}

// skipNode is one node's copy of the log and its index.
type skipNode struct {
	disk *vfstest.Mem
	s    *store.Store
}

func (n *skipNode) config() store.Config {
	return store.Config{Dir: "/d", FS: n.disk, SegmentSize: 4 << 10}
}

// copyFrom replicates up to max bytes that the node lacks.
func (n *skipNode) copyFrom(t *testing.T, from *store.Store, max int) {
	t.Helper()
	raw, err := from.Log().Read(n.s.Log().Positions().Append, max)
	require.NoError(t, err)
	if len(raw) == 0 {
		return
	}
	end, err := n.s.Log().AppendRaw(raw)
	require.NoError(t, err)
	require.NoError(t, n.s.Log().WaitFlushed(context.Background(), end))
}

// needsCopy reports whether err means that the node has applied and trimmed a skipped batch, so
// that it needs a snapshot.
func (l *skipLog) needsCopy(t *testing.T, err error) bool {
	t.Helper()
	var halt *store.HaltError
	if gone, ok := errors.AsType[*wal.CorruptionError](err); ok {
		require.True(t, l.readable[gone.Position], "only what was applied can be freed before the decision")
		return true
	}
	if err != nil {
		require.ErrorAs(t, err, &halt)
		require.False(t, l.readable[halt.Header.Position])
	}
	return false
}

// randomStep performs one random operation on the node. It returns false if the node needs a
// snapshot.
func (n *skipNode) randomStep(t *testing.T, rng *rand.Rand, l *skipLog) bool {
	t.Helper()
	var err error
	switch p := n.s.Log().Positions(); rng.IntN(40) {
	case 0:
		require.NoError(t, n.s.Close())
		require.NoError(t, index.Wipe(n.disk, "/d/index"))
		fallthrough
	case 1:
		n.s.Close()
		var s *store.Store
		s, err = store.Open(n.config())
		if err == nil {
			n.s = s
		}
	case 2, 3, 4, 5, 6, 7:
		_, err := n.s.Trim(context.Background(), noTrimLimit)
		require.NoError(t, err)
	case 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22:
		n.copyFrom(t, l.s, 1+rng.IntN(3000))
	default:
		err = n.s.Apply(p.Start+record.Position(rng.Uint64N(uint64(p.Append-p.Start)+1)), nil)
	}
	return !l.needsCopy(t, err)
}

// copyOf returns a node that starts from a snapshot of another node's log.
func copyOf(t *testing.T, from *store.Store) *skipNode {
	t.Helper()
	n := newSkipNode(t)
	_, err := receiveAndInstall(n.s, makeSnapshot(t, from))
	require.NoError(t, err)
	return n
}

func newSkipNode(t *testing.T) *skipNode {
	t.Helper()
	n := &skipNode{disk: vfstest.NewMem()}
	n.s = openStore(t, n.config())
	require.NoError(t, n.s.SetIdentity("c1", "n2"))
	return n
}

// addRandomBatch appends a random batch.
func (l *skipLog) addRandomBatch(t *testing.T, rng *rand.Rand) {
	t.Helper()
	queue := rng.IntN(len(l.sent))
	name := fmt.Sprint("q", queue)
	switch n := rng.IntN(100); {
	case n == 0 && len(l.open) < 3:
		l.addBadBatch(t, rng.IntN(3) == 0)
	case n < 10 && len(l.open) > 0:
		l.addSkipRecord(t, l.open[0])
		if rng.IntN(4) > 0 { // otherwise the batch gets a second Skip record
			l.open = l.open[1:]
		}
	case n == 10 && rng.IntN(4) == 0:
		never := record.Position(rng.Uint64N(uint64(l.s.Log().Positions().Append) + 900))
		l.readable[never] = true // indistinguishable from an applied batch once it is trimmed
		l.addSkipRecord(t, record.Skip{Position: never, Epoch: 1, BodyCRC: 5})
	case n < 55:
		l.sent[queue]++
		l.add(t, func(b *record.Batch) { enqueue(b, name, "m", make([]byte, rng.IntN(900))) })
	default:
		a := record.Ack{Queue: name}
		for seq := l.sent[queue] - min(l.sent[queue], 20); seq < l.sent[queue]+4; seq++ {
			a.Sequences = append(a.Sequences, seq)
		}
		l.add(t, func(b *record.Batch) { b.Add(record.TypeAck, a.AppendTo) })
	}
}

// TestSkipConvergesOnAllNodes lets nodes apply, trim, reopen and rebuild in different orders, and
// learn of Skip records early or late. All nodes must end with the same index.
func TestSkipConvergesOnAllNodes(t *testing.T) {
	seed := batontest.Seed(t)
	decided := 0
	copies := 0
	freed := record.Position(0)
	runs := uint64(10)
	if !batontest.LongEnabled() {
		runs = 2
	}
	for run := range runs {
		rng := rand.New(rand.NewPCG(seed, run))
		l := newSkipLog(t, 4<<10)
		nodes := []*skipNode{newSkipNode(t), newSkipNode(t), newSkipNode(t)}
		turn := func(i int, did bool) {
			if !did {
				nodes[i].s.Close()
				nodes[i] = copyOf(t, l.s)
				copies++
			}
		}
		for range 300 {
			l.addRandomBatch(t, rng)
			for i, node := range nodes {
				turn(i, node.randomStep(t, rng, l))
			}
		}
		for _, skip := range l.open {
			l.addSkipRecord(t, skip)
		}
		want := l.expectedDump(t)
		for i, node := range nodes {
			for node.s.Log().Positions().Append < l.s.Log().Positions().Append {
				node.copyFrom(t, l.s, 1<<20)
			}
			freed += node.s.Log().Positions().Start
			turn(i, !l.needsCopy(t, node.s.Apply(noTrimLimit, nil)))
			require.NoError(t, nodes[i].s.Apply(noTrimLimit, nil))
			require.Equal(t, want, dump(t, nodes[i].s), "seed %d, run %d, node %d", seed, run, i)
		}
		decided += len(l.decided)
	}
	t.Logf("%d decisions, %d nodes needed a copy, %d bytes freed", decided, copies, freed)
	require.Positive(t, decided)
	require.Positive(t, freed)
}
