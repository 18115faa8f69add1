package index

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/syndtr/goleveldb/leveldb/util"

	"baton/cmd/batontest"
	"baton/store/record"
	"baton/store/vfs/vfstest"
)

// applyRecords applies a batch at the end of the log of an index.
func applyRecords(t *testing.T, ix *Index, fill func(*record.Batch)) {
	t.Helper()
	batch := record.NewBatch(0)
	fill(batch)
	end, _ := ix.Applied()
	require.NoError(t, ix.Apply(batch.Seal(1, end, 0, time.UnixMilli(1), batch.BodyChecksum()), nil))
}

func sendID(id string) func(*record.Batch) {
	e := record.Enqueue{Queue: "q", Message: record.Message{DedupID: id}}
	return func(b *record.Batch) { b.Add(record.TypeEnqueue, e.AppendTo) }
}

func countKeys(t *testing.T, ix *Index, prefix byte) (n int) {
	t.Helper()
	it := ix.mu.db.NewIterator(util.BytesPrefix([]byte{prefix}), nil)
	defer it.Release()
	for it.Next() {
		n++
	}
	require.NoError(t, it.Error())
	return n
}

func TestIDsOfFormat10StayUntilTheyExpire(t *testing.T) {
	disk := vfstest.NewMem()
	ix, err := Open(disk, "/index")
	require.NoError(t, err)
	reopen := func() {
		require.NoError(t, ix.Close())
		ix, err = Open(disk, "/index")
		require.NoError(t, err)
	}
	defer func() { ix.Close() }()
	applyRecords(t, ix, sendID("a"))
	require.NoError(t, ix.writeChanges())
	want, err := ix.Dump()
	require.NoError(t, err)

	// Replace the page and the state with what format 10 stores.
	at, _, err := ix.OldestDedupID()
	require.NoError(t, err)
	oldState := ix.mu.state.encode()
	oldState[0] = 10
	kv := newBatch(0)
	kv.Delete(append(orderKey(at), 0))
	kv.Put(orderKey(at), append(appendUvarints(batontest.Hex(t, "02 01"), ix.mu.sends.bytes), 'a'))
	kv.Put([]byte("ua"), appendUvarints(nil, uint64(at)))
	kv.Put(stateKey, oldState[:len(oldState)-1])
	require.NoError(t, ix.writeBatch(kv, nil))
	reopen()
	got, err := ix.Dump()
	require.NoError(t, err)
	require.Equal(t, want, got)

	for _, id := range []string{"a", "b", "a", "b"} {
		applyRecords(t, ix, sendID(id))
		reopen()
	}
	q, _ := ix.Queue("q")
	require.EqualValues(t, 2, q.Depth)
	stored, err := ix.mu.db.Get(stateKey, nil)
	require.NoError(t, err)
	require.EqualValues(t, 11, stored[0], "an earlier build would not find the new IDs, so it must rebuild the index")

	applyRecords(t, ix, func(b *record.Batch) { b.Add(record.TypeForget, record.Forget{Below: 1 << 40}.AppendTo) })
	reopen()
	require.Zero(t, countKeys(t, ix, prefixID))
	require.Zero(t, countKeys(t, ix, prefixIDOrder))
}

func TestIDsShareDatabaseKeysWhichExpireWithThem(t *testing.T) {
	ix, err := Open(vfstest.NewMem(), "/index")
	require.NoError(t, err)
	defer ix.Close()
	const perRound = 2000
	for round := range 5 {
		end, _ := ix.Applied()
		applyRecords(t, ix, func(b *record.Batch) {
			b.Add(record.TypeForget, record.Forget{Below: end}.AppendTo)
			for i := range perRound {
				sendID(fmt.Sprintf("%020d:%020d", round, i))(b)
			}
		})
		require.NoError(t, ix.writeChanges())
		require.InDelta(t, perRound*46/pageBytes, countKeys(t, ix, prefixIDOrder), 2)
	}
}

func TestIDTableFollowsTheNumberOfIDs(t *testing.T) {
	const count = 20_000
	entry := func(i int) dedupEntry { return dedupEntry{at: record.Position(1 + i), id: strconv.Itoa(i)} }
	table := newIDTable(0)
	for i := range 3 * count {
		if i >= count {
			table.remove(entry(i - count))
		}
		table.add(entry(i))
		require.LessOrEqual(t, 4*cap(table.hashes)+8*cap(table.positions), IDMemory*max(table.count, minIDSlots))
	}
	for i := 2 * count; i < 3*count; i++ {
		require.Contains(t, slices.Collect(table.candidates(entry(i).id)), entry(i).at)
		table.remove(entry(i))
	}
	require.Len(t, table.hashes, minIDSlots)
}
