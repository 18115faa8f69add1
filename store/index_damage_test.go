package store_test

import (
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/store"
	"baton/store/index"
	"baton/store/record"
	"baton/store/vfs"
	"baton/store/vfs/vfstest"
)

const indexPath = "/data/index"

// indexRuns opens a store three times and applies more messages each time. It returns the disk
// after each run, and the final content of the index.
func indexRuns(t *testing.T) (disks []*vfstest.Mem, want string) {
	disk := vfstest.NewMem()
	for range 3 {
		s := openStore(t, memberConfig(disk))
		at := fill(t, s, 1, 9)
		require.NoError(t, s.Apply(at[9], nil))
		want = dump(t, s)
		require.NoError(t, s.Close())
		disks = append(disks, disk.Clone())
	}
	return disks, want
}

func indexFiles(t *testing.T, disk vfs.FS) map[string][]byte {
	infos, err := disk.List(indexPath)
	require.NoError(t, err)
	files := map[string][]byte{}
	for _, info := range infos {
		path := filepath.Join(indexPath, info.Name)
		files[path], err = vfs.ReadFile(disk, path, 1<<20)
		require.NoError(t, err)
	}
	return files
}

// requireIndex checks that a store repairs its index, or that the damage has no effect.
func requireIndex(t *testing.T, disk vfs.FS, want string, damage ...any) {
	s := openStore(t, memberConfig(disk))
	_ = s.Index().Verify(func(int) bool { return true }) // Apply acts on the result
	require.NoError(t, s.Apply(s.Log().Positions().Append, nil), damage...)
	require.Equal(t, want, dump(t, s), damage...)
	require.Empty(t, s.Recovered().Quarantined, damage...)
	require.NoError(t, s.Close(), damage...)
}

func TestDamagedIndexFileNeverChangesTheContent(t *testing.T) {
	disks, want := indexRuns(t)
	for path, b := range indexFiles(t, disks[2]) {
		for at := 0; at < len(b); at += max(batontest.Stride(47), batontest.ExhaustiveStride(5)) {
			disk := disks[2].Clone()
			editFile(t, disk, path, func(b []byte) []byte {
				b[at] ^= 1 << (at % 8)
				return b
			})
			requireIndex(t, disk, want, "%s with a flipped bit in byte %d", path, at)
			disk = disks[2].Clone()
			editFile(t, disk, path, func(b []byte) []byte { return b[:at] })
			requireIndex(t, disk, want, "%s truncated to %d bytes", path, at)
		}
	}
}

// goleveldb accepts a journal that does not follow the other files.
func TestGapBetweenIndexJournalsIsDetected(t *testing.T) {
	disks, _ := indexRuns(t)
	for name, c := range map[string]struct {
		journalOf int
		want      error
	}{
		"the next journal": {1, nil},
		"a later journal":  {2, index.ErrCorrupt},
	} {
		disk := disks[0].Clone()
		for path, b := range indexFiles(t, disks[c.journalOf]) {
			if strings.HasSuffix(path, ".log") {
				require.NoError(t, vfs.WriteFile(disk, path, b))
			}
		}
		require.NoError(t, index.VerifyDir(disk, "/no/index"))
		if c.want == nil {
			require.NoError(t, index.VerifyDir(disk, indexPath), name)
		}
		ix, err := index.Open(disk, indexPath)
		require.ErrorIs(t, err, c.want, name)
		if err == nil {
			require.NoError(t, ix.Close())
		}
	}
}

func TestFailedIndexReadMakesApplyRebuild(t *testing.T) {
	for name, read := range map[string]func(*store.Store) error{
		"scan": func(s *store.Store) error {
			_, err := s.Index().Scan("q1", 1000, 10)
			return err
		},
		"verify": func(s *store.Store) error { return s.Index().Verify(func(int) bool { return true }) },
		"compaction": func(s *store.Store) error {
			return s.BuildMoves(store.Segment{To: s.Log().Positions().Append}, func(*record.Batch) error { return nil })
		},
	} {
		t.Run(name, func(t *testing.T) {
			disk := vfstest.NewFaults(vfstest.NewMem())
			reports := 0
			cfg := store.Config{Dir: "/data", FS: disk, OnIndexCorruption: func(error) { reports++ }}
			s := openStore(t, cfg)
			end := fill(t, s, 1, 6000)[6000]
			require.NoError(t, s.Apply(end, nil))
			want := dump(t, s)
			require.NoError(t, s.Close())

			s = openStore(t, cfg)
			disk.Set(vfstest.Rule{
				Err:   syscall.EIO,
				Match: func(op vfs.Op) bool { return op.Kind == vfs.OpRead && strings.HasSuffix(op.Name, ".ldb") },
			})
			require.ErrorIs(t, read(s), index.ErrCorrupt)
			require.Error(t, s.Index().Corruption())
			require.NoError(t, s.Apply(end, nil))
			require.NoError(t, s.Index().Corruption())
			require.Equal(t, want, dump(t, s))
			require.Equal(t, 1, reports)
		})
	}
}
