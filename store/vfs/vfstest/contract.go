package vfstest

import (
	"io"
	"io/fs"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/store/vfs"
)

// Write writes s to f at off and fails the test on an error.
func Write(t *testing.T, f vfs.File, off int64, s string) {
	t.Helper()
	n, err := f.WriteAt([]byte(s), off)
	require.NoError(t, err)
	require.Len(t, s, n)
}

// Content returns the contents of a file of at most 1 MiB and fails the test on an error.
func Content(t *testing.T, fsys vfs.FS, name string) string {
	t.Helper()
	b, err := vfs.ReadFile(fsys, name, 1<<20)
	require.NoError(t, err)
	return string(b)
}

// CheckContract tests that fsys implements the behaviour that the store requires of a [vfs.FS].
func CheckContract(t *testing.T, fsys vfs.FS) {
	dir := filepath.Join(t.TempDir(), "a", "b")
	path := func(name string) string { return filepath.Join(dir, name) }
	require.NoError(t, vfs.MkdirAll(fsys, dir))
	require.NoError(t, vfs.MkdirAll(fsys, dir))
	require.NoError(t, fsys.Mkdir(dir))

	// Operations on a missing file fail with ErrNotExist.
	_, err := fsys.Open(path("x"))
	require.ErrorIs(t, err, fs.ErrNotExist)
	_, err = fsys.Stat(path("x"))
	require.ErrorIs(t, err, fs.ErrNotExist)
	require.ErrorIs(t, fsys.Remove(path("x")), fs.ErrNotExist)
	require.ErrorIs(t, fsys.Rename(path("x"), path("y")), fs.ErrNotExist)
	_, err = fsys.List(path("x"))
	require.ErrorIs(t, err, fs.ErrNotExist)

	// A file supports writes, reads and truncation.
	f, err := fsys.Create(path("x"))
	require.NoError(t, err)
	Write(t, f, 3, "def")
	Write(t, f, 0, "abc")
	b := make([]byte, 8)
	n, err := f.ReadAt(b, 2)
	require.ErrorIs(t, err, io.EOF)
	require.Equal(t, "cdef", string(b[:n]))
	require.NoError(t, f.Truncate(4))
	require.NoError(t, f.Truncate(6))
	require.NoError(t, f.Sync())
	size, err := f.Size()
	require.NoError(t, err)
	require.Equal(t, int64(6), size)
	require.NoError(t, f.Close())
	require.Equal(t, "abcd\x00\x00", Content(t, fsys, path("x")))
	_, err = vfs.ReadFile(fsys, path("x"), 5)
	require.ErrorContains(t, err, "limit of 5")

	// WriteFile, Rename and Create replace an existing file. Remove rejects a directory that is not empty.
	require.NoError(t, vfs.WriteFile(fsys, path("y"), []byte("one")))
	require.NoError(t, vfs.WriteFile(fsys, path("y"), []byte("2")))
	require.Equal(t, "2", Content(t, fsys, path("y")))
	require.NoError(t, fsys.Rename(path("y"), path("x")))
	infos, err := fsys.List(dir)
	require.NoError(t, err)
	require.Equal(t, []vfs.Info{{Name: "x", Size: 1}}, infos)
	f, err = fsys.Create(path("x"))
	require.NoError(t, err)
	require.NoError(t, f.Close())
	require.Empty(t, Content(t, fsys, path("x")))
	require.Error(t, fsys.Remove(dir))
	require.NoError(t, fsys.Remove(path("x")))
	require.NoError(t, fsys.SyncDir(dir))

	// A lock is exclusive until it is closed.
	lock, err := fsys.Lock(path("lock"))
	require.NoError(t, err)
	_, err = fsys.Lock(path("lock"))
	require.ErrorIs(t, err, vfs.ErrLocked)
	require.ErrorContains(t, err, "pid")
	require.NoError(t, lock.Close())
	lock, err = fsys.Lock(path("lock"))
	require.NoError(t, err)
	require.NoError(t, lock.Close())
}
