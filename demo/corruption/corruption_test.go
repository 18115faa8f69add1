package corruption_test

import (
	"context"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/corruption"
	"baton/store"
	"baton/store/inspect"
	"baton/store/record"
	"baton/store/vfs"
)

// appendBatches appends n batches to the store in dir and closes it.
func appendBatches(t *testing.T, dir string, n int) {
	t.Helper()
	s, err := store.Open(store.Config{Dir: dir, FS: vfs.OS{}, SegmentSize: 16 << 10})
	require.NoError(t, err)
	var end record.Position
	for range n {
		b := record.NewBatch(200)
		e := record.Enqueue{Queue: "q", Message: record.Message{ID: "id", Body: make([]byte, 200)}}
		b.Add(record.TypeEnqueue, e.AppendTo)
		end, err = s.Log().Append(1, 0, b)
		require.NoError(t, err)
	}
	require.NoError(t, s.Log().WaitFlushed(context.Background(), end))
	require.NoError(t, s.Close())
}

// walk returns the number of valid batches and of findings in dir.
func walk(t *testing.T, dir string) (batches, findings int) {
	t.Helper()
	w := inspect.Walker{
		Dir:     dir,
		Finding: func(inspect.Finding) { findings++ },
		Batch: func(record.Header, []byte) error {
			batches++
			return nil
		},
	}
	require.NoError(t, w.Walk())
	w.CheckRepairable()
	return batches, findings
}

// Every fault must damage written data, not preallocated space or padding.
func TestFaultsCorruptTheStore(t *testing.T) {
	const batches = 200
	intact := filepath.Join(t.TempDir(), "n1")
	appendBatches(t, intact, batches)
	for name, tc := range map[string]struct {
		inject corruption.Func
		flip   bool
	}{
		"bit flip in the log":          {corruption.FlipLog, true},
		"bit flip in the log tail":     {corruption.FlipTail, true},
		"bit flip in a segment header": {corruption.FlipHeader, true},
		"bit flip in the META file":    {corruption.FlipMeta, true},
		"newest segment removed":       {inject: corruption.RemoveNewestSegment},
		"oldest segment removed":       {inject: corruption.RemoveOldestSegment},
		"middle segment removed":       {inject: corruption.RemoveMiddleSegment},
		"segment truncated":            {inject: corruption.TruncateSegment},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "n1")
			require.NoError(t, os.CopyFS(dir, os.DirFS(intact)))
			for seed := range uint64(20 / batontest.Stride(5)) {
				_, err := corruption.CopyDir(dir, nil)
				require.NoError(t, err)
				d, err := tc.inject(dir, rand.New(rand.NewPCG(seed, 0)))
				require.NoError(t, err)
				valid, findings := walk(t, dir)
				require.True(t, valid < batches || findings > 0, "seed %d: %s had no effect", seed, d.Text)
				require.Equal(t, tc.flip, d.Present(), "seed %d: %s", seed, d.Text)

				_, err = corruption.RollBackDir(dir, nil)
				require.NoError(t, err)
				require.False(t, d.Present(), "seed %d: %s", seed, d.Text)
			}
		})
	}
}

func TestUndoRestoresAFlippedBitOnce(t *testing.T) {
	const batches = 20
	dir := filepath.Join(t.TempDir(), "n1")
	appendBatches(t, dir, batches)
	d, err := corruption.FlipLog(dir, rand.New(rand.NewPCG(1, 0)))
	require.NoError(t, err)
	require.NoError(t, d.Undo())
	valid, findings := walk(t, dir)
	require.Equal(t, batches, valid)
	require.Zero(t, findings)

	require.NoError(t, os.RemoveAll(dir))
	require.NoError(t, d.Undo(), "the node has replaced its log")
}

func TestRollBackRestoresTheCopyOnce(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "n1")
	appendBatches(t, dir, 10)
	_, err := corruption.CopyDir(dir, nil)
	require.NoError(t, err)
	appendBatches(t, dir, 100)
	_, err = corruption.RollBackDir(dir, nil)
	require.NoError(t, err)
	_, err = corruption.RollBackDir(dir, nil)
	require.ErrorIs(t, err, corruption.ErrNoTarget)
	batches, findings := walk(t, dir)
	require.Equal(t, []int{10, 0}, []int{batches, findings})
}

func TestMissingFlushedFileIsReportedUntilRecreated(t *testing.T) {
	dir := t.TempDir()
	_, err := corruption.RemoveFlushed(dir, nil)
	require.ErrorIs(t, err, fs.ErrNotExist)
	path := filepath.Join(dir, "FLUSHED")
	require.NoError(t, os.WriteFile(path, nil, 0o600))
	d, err := corruption.RemoveFlushed(dir, nil)
	require.NoError(t, err)
	require.True(t, d.Present())
	require.NoError(t, os.WriteFile(path, nil, 0o600))
	require.False(t, d.Present())
}
