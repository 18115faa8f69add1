package store_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/store"
	"baton/store/record"
	"baton/store/vfs"
	"baton/store/vfs/vfstest"
)

// TestQuarantineWaitsForSpareCreation covers corruption that is detected while the log is creating
// a spare file.
func TestQuarantineWaitsForSpareCreation(t *testing.T) {
	cfg := store.Config{Dir: t.TempDir(), SegmentSize: 16 << 10}
	s := openStore(t, cfg)
	at := fill(t, s, 1, 200)
	end := at[len(at)-1]
	require.NoError(t, s.Apply(end, nil))
	before := s.Meta().Incarnation
	require.NoError(t, s.Close())
	require.NoError(t, os.RemoveAll(filepath.Join(cfg.Dir, "index"))) // force Open to read the whole log
	logs, err := filepath.Glob(filepath.Join(cfg.Dir, "log", "*.log"))
	require.NoError(t, err)
	f, err := os.OpenFile(logs[0], os.O_RDWR, 0)
	require.NoError(t, err)
	_, err = f.WriteAt([]byte{0xff, 0xfe, 0xfd}, 8<<10)
	require.NoError(t, err)
	require.NoError(t, f.Close())

	spare := make(chan struct{}, 100)
	cfg.FS = vfs.NewHook(vfs.OS{}, func(op vfs.Op) error {
		if op.Kind == vfs.OpCreate && strings.Contains(op.Name, "spare") {
			time.Sleep(50 * time.Millisecond) // real time: lets Open move the directory too early
			spare <- struct{}{}
		}
		return nil
	})
	cfg.Quarantine = true
	s = openStore(t, cfg)
	require.Equal(t, before, s.Meta().Incarnation)
	require.Equal(t, record.LogEnd{Epoch: 1, Position: end}, s.Meta().Loss.Possible)
	require.NotEmpty(t, spare, "the log that was moved had one under way")
	moved, err := filepath.Glob(filepath.Join(cfg.Dir, "damaged-1", "*.log"))
	require.NoError(t, err)
	require.Equal(t, len(logs), len(moved))
}

func TestQuarantineKeepsTheEarlierLogs(t *testing.T) {
	disk := vfstest.NewMem()
	s := openStore(t, memberConfig(disk))
	require.NoError(t, disk.Mkdir("/data/damaged-7.copy"))
	for _, want := range []string{"/data/damaged-1", "/data/damaged-2"} {
		fill(t, s, 1, 3)
		moved, err := s.Quarantine(false)
		require.NoError(t, err)
		require.Equal(t, want, moved)
		require.NotEmpty(t, segmentPaths(t, disk, "/data/damaged-1"))
		require.Zero(t, s.Log().Positions().Append)
	}
}
