package index

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/syndtr/goleveldb/leveldb/storage"

	"baton/store/vfs"
	"baton/store/vfs/vfstest"
)

func TestSyncFailsUntilTheDirectoryIsSynced(t *testing.T) {
	var syncDirErr error
	fsys := vfs.NewHook(vfstest.NewMem(), func(op vfs.Op) error {
		if op.Kind == vfs.OpSyncDir {
			return syncDirErr
		}
		return nil
	})
	require.NoError(t, fsys.Mkdir("/index"))
	files := &fileStorage{fs: fsys, dir: "/index"}
	w, err := files.Create(storage.FileDesc{Type: storage.TypeJournal, Num: 1})
	require.NoError(t, err)
	defer w.Close()

	syncDirErr = syscall.ENOSPC
	require.ErrorIs(t, w.Sync(), syscall.ENOSPC)
	require.ErrorIs(t, w.Sync(), syscall.ENOSPC, "the directory entry is still not durable")
	syncDirErr = nil
	require.NoError(t, w.Sync())
}
