package vfs_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/store/vfs"
)

func TestAllocate(t *testing.T) {
	var ops []vfs.Op
	name := filepath.Join(t.TempDir(), "file")
	f, err := vfs.NewHook(vfs.OS{}, func(op vfs.Op) error {
		ops = append(ops, op)
		return nil
	}).Create(name)
	require.NoError(t, err)
	defer f.Close()
	_, err = f.WriteAt([]byte("kept"), 0)
	require.NoError(t, err)
	n, err := vfs.Allocate(f, 4, 10000)
	require.NoError(t, err)
	require.EqualValues(t, 10000, n)
	require.Contains(t, ops, vfs.Op{
		Kind:   vfs.OpWrite,
		Name:   name,
		Offset: 4,
		Length: 10000,
	}, "who watches the disk sees it")
	all, err := os.ReadFile(name)
	require.NoError(t, err)
	require.Equal(t, append([]byte("kept"), make([]byte, 10000)...), all)
}
