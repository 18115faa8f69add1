package servercmd

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMissingDataDiskIsRefused(t *testing.T) {
	const system = "21 1 8:1 / / rw - ext4 /dev/sda1 rw\n22 21 8:2 / /mnt/my rw - ext4 /dev/sda2 rw\n"
	const disk = `23 21 8:17 / /mnt/my\040disk rw - ext4 /dev/sdb1 rw` + "\n"
	record := filepath.Join(t.TempDir(), mountRecordName)
	start := func(mountInfo string) error {
		return checkAndRecordMount("/mnt/my disk/baton", record, parseMountPoints(mountInfo))
	}

	require.NoError(t, start(system), "a node needs no dedicated disk")
	require.NoError(t, start(system+disk))
	for range 2 {
		require.ErrorContains(t, start(system), "not mounted at /mnt/my disk,")
	}
	require.NoError(t, start(system+disk))
	require.NoError(t, os.Remove(record))
	require.NoError(t, start(system))
}

func TestResolvePathFollowsALinkToAMissingDirectory(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	require.NoError(t, os.Symlink("disk/baton", filepath.Join(dir, "link")))
	path, err := resolvePath(filepath.Join(dir, "link", "n1"))
	require.NoError(t, err)
	require.Equal(t, filepath.Join(dir, "disk", "baton", "n1"), path)
}

func TestHiddenDataDirIsRefused(t *testing.T) {
	err := prepareDataDir(t.Context(), "/dev/baton", "", "")
	require.ErrorContains(t, err, "hides /dev")
}

func TestDirectoryOfAnotherProgramKeepsItsOwner(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "lost+found"), 0o700))
	require.NoError(t, os.Mkdir(filepath.Join(dir, "zookeeper"), 0o700))
	require.ErrorContains(t, assignDataDir(dir, os.Getuid()+1, os.Getgid()), "contains zookeeper")
}
