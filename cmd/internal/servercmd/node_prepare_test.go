//go:build unix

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
	path, err := resolvePath(filepath.Join(dir, "link", "n1"), os.Getuid()+1)
	require.NoError(t, err)
	require.Equal(t, filepath.Join(dir, "disk", "baton", "n1"), path)
}

func TestHiddenDataDirIsRefused(t *testing.T) {
	err := checkDataDirLocation("/dev/baton", "/etc/baton/baton.yaml", 1)
	require.ErrorContains(t, err, "hides /dev")
}

func TestDirectoryOfAnotherProgramKeepsItsOwner(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "lost+found"), 0o700))
	require.NoError(t, os.Mkdir(filepath.Join(dir, "zookeeper"), 0o700))
	require.ErrorContains(t, assignDataDir(dir, os.Getuid()+1, os.Getgid()), "contains zookeeper")
}

func TestDataDirMustNotOverlapTheConfiguration(t *testing.T) {
	const config = "/missing/baton/baton.yaml"
	for _, dir := range []string{"/", "/missing", "/missing/baton", "/missing/baton/data"} {
		require.ErrorContains(t, checkDataDirLocation(dir, config, 1), "overlaps", dir)
	}
	require.NoError(t, checkDataDirLocation("/missing/baton-data", config, 1))
}

func TestResolvePathRefusesALinkOfTheNode(t *testing.T) {
	nodeUID := max(os.Getuid(), 1)
	oldDataDir := t.TempDir()
	require.NoError(t, os.Chown(oldDataDir, nodeUID, -1))
	nodeLink := filepath.Join(oldDataDir, "n1")
	require.NoError(t, os.Symlink("/usr/local/sbin", nodeLink))
	operatorLink := filepath.Join(t.TempDir(), "baton")
	require.NoError(t, os.Symlink(nodeLink, operatorLink))
	for _, path := range []string{nodeLink, operatorLink} {
		_, err := resolvePath(path, nodeUID)
		require.ErrorContains(t, err, "the node's user owns")
	}
}

func TestHardLinkKeepsItsOwner(t *testing.T) {
	outside := filepath.Join(t.TempDir(), "passwd")
	require.NoError(t, os.WriteFile(outside, nil, 0o600))
	root, err := os.OpenRoot(t.TempDir())
	require.NoError(t, err)
	defer root.Close()
	require.NoError(t, os.Link(outside, filepath.Join(root.Name(), "META")))
	require.ErrorContains(t, assignFile(root, "META", os.Getuid()+1, os.Getgid()), "hard link")
	require.NoError(t, assignFile(root, "META", os.Getuid(), os.Getgid()))
}
