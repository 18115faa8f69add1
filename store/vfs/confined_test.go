package vfs_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/store/vfs"
)

func TestConfinedOSDoesNotWriteThroughLinks(t *testing.T) {
	outside := t.TempDir()
	victim := filepath.Join(outside, "passwd")
	require.NoError(t, os.WriteFile(victim, []byte("root"), 0o600))
	dir := filepath.Join(t.TempDir(), "new", "data")
	files := vfs.ConfinedOS{Dir: dir}
	require.NoError(t, vfs.MkdirAll(files, dir+"/index"))
	require.NoError(t, os.Symlink(victim, dir+"/LOCK"))
	require.NoError(t, os.Symlink(outside, dir+"/log"))

	for _, name := range []string{dir + "/LOCK", dir + "/log/passwd"} {
		_, err := files.Lock(name)
		require.Error(t, err)
		_, err = files.Create(name)
		require.Error(t, err)
		_, err = files.Open(name)
		require.Error(t, err)
	}
	require.Error(t, files.Mkdir(dir+"/log/new"))
	require.Error(t, files.Rename(dir+"/log/passwd", dir+"/stolen"))
	require.Error(t, files.Rename(dir+"/LOCK", dir+"/log/passwd"))
	require.Error(t, files.Remove(dir+"/log/passwd"))
	text, err := os.ReadFile(victim)
	require.NoError(t, err)
	require.Equal(t, "root", string(text))
}

func TestConfinedOSReportsAMissingFileLikeOS(t *testing.T) {
	dir := t.TempDir()
	name := filepath.Join(dir, "CURRENT")
	_, err := vfs.ConfinedOS{Dir: dir}.Open(name)
	require.True(t, os.IsNotExist(err))
	require.ErrorContains(t, err, name)
}
