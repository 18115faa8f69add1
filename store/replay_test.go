package store_test

import (
	"errors"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/store"
	"baton/store/index"
	"baton/store/record"
	"baton/store/vfs/vfstest"
)

func closedChannel() <-chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}

// Each start is interrupted after one segment of a trimmed log.
func TestInterruptedRebuildContinuesAtTheNextStart(t *testing.T) {
	disk := vfstest.NewMem()
	s := trimmedStoreOn(t, disk)
	fill(t, s, s.Log().Positions().Epoch, 100)
	end := s.Log().Positions().Append
	require.NoError(t, s.Apply(end, nil))
	want := listMessages(t, s)
	require.NoError(t, s.Close())
	require.NoError(t, index.Wipe(disk, "/trimmed/index"))

	var shares []float64
	cfg := crashConfig(disk)
	cfg.Dir = "/trimmed"
	cfg.Interrupt = closedChannel()
	cfg.OnReplay = func(share float64) { shares = append(shares, share) }
	interruptions := 0
	reached := 0.0
	for {
		shares = nil
		var err error
		s, err = store.Open(cfg)
		require.Equal(t, reached, shares[0], "the start continues the rebuild")
		if !errors.Is(err, store.ErrInterrupted) {
			require.NoError(t, err)
			break
		}
		interruptions++
		require.Len(t, shares, 2)
		require.Greater(t, shares[1], reached)
		require.Less(t, shares[1], 1.0)
		reached = shares[1]
	}
	defer s.Close()
	require.Greater(t, interruptions, 2)

	shares = nil
	require.NoError(t, s.Apply(end, nil))
	require.Empty(t, shares, "only Open reports its progress")
	require.Equal(t, want, listMessages(t, s))
}

func TestInterruptEndsTheRebuildOfAnOpenStore(t *testing.T) {
	interrupt := make(chan struct{})
	cfg := store.Config{Dir: "/data", FS: vfstest.NewMem(), SegmentSize: 8 << 10, Interrupt: interrupt}
	s := openStore(t, cfg)
	end := fill(t, s, 1, 200)[200]
	require.NoError(t, s.Apply(end, nil))
	want := dump(t, s)

	s.Index().MarkCorrupt(index.ErrCorrupt)
	close(interrupt)
	require.ErrorIs(t, s.Apply(end, nil), store.ErrInterrupted)
	reached, _ := s.Applied()
	require.Less(t, reached, end/2)
	require.NoError(t, s.Close())

	cfg.Interrupt = nil
	s = openStore(t, cfg)
	require.Equal(t, reached, s.Recovered().Applied)
	require.NoError(t, s.Apply(end, nil))
	require.Equal(t, want, dump(t, s))
}

// The batches that expire the IDs take less than one KiB of log.
func TestInterruptEndsTheExpiryOfManyDeduplicationIDs(t *testing.T) {
	const batches, idsPerBatch = 12, 4096
	interrupt := make(chan struct{})
	s := openStore(t, store.Config{Dir: "/data", FS: vfstest.NewMem(), SegmentSize: 8 << 20, Interrupt: interrupt})
	var end record.Position
	add := func(b *record.Batch) {
		var err error
		end, err = s.Log().Append(1, end, b)
		require.NoError(t, err)
		require.NoError(t, s.Log().WaitFlushed(t.Context(), end))
	}
	var ends []record.Position
	for i := range batches {
		b := record.NewBatch(0)
		for j := range idsPerBatch {
			id := strconv.Itoa(i*idsPerBatch + j)
			b.Add(record.TypeEnqueue, record.Enqueue{Queue: "q", Message: record.Message{ID: id, DedupID: id}}.AppendTo)
		}
		add(b)
		ends = append(ends, end)
		require.NoError(t, s.Apply(end, nil))
	}
	for _, below := range ends {
		b := record.NewBatch(0)
		b.Add(record.TypeForget, record.Forget{Below: below}.AppendTo)
		add(b)
	}

	close(interrupt)
	require.ErrorIs(t, s.Apply(end, nil), store.ErrInterrupted)
	require.NoError(t, s.Apply(end, nil), "the next call continues")
}
