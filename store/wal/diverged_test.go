package wal_test

import (
	"fmt"
	"io/fs"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/store/record"
	"baton/store/vfs"
	"baton/store/vfs/vfstest"
)

// Each leader change can add a file to diverged/, so only the newest copies stay.
func TestOldDivergedCopiesAreDeleted(t *testing.T) {
	const (
		dir       = "/data/diverged/"
		kept      = 16
		otherFile = "2-0000000000000001-0000000000000002.log.keep"
	)
	mem := vfstest.NewMem()
	l, _ := open(t, mem)
	require.NoError(t, vfs.MkdirAll(mem, dir))
	copies := []string{"torn-0000000000000000-0000000000000009.log"}
	require.NoError(t, vfs.WriteFile(mem, dir+copies[0], nil))
	require.NoError(t, vfs.WriteFile(mem, dir+otherFile, nil))

	for epoch := record.Epoch(1); epoch <= 2*kept; epoch++ {
		at := fill(t, l, epoch, 2, 100)
		require.NoError(t, l.TruncateTo(at[1]))
		copies = append(copies, fmt.Sprintf("%d-%016x-%016x.log", epoch, uint64(at[1]), uint64(at[2])))

		entries, err := mem.List(dir)
		require.NoError(t, err)
		var got []string
		for _, entry := range entries {
			got = append(got, entry.Name)
		}
		newest := copies[max(0, len(copies)-kept):]
		require.ElementsMatch(t, append([]string{otherFile}, newest...), got)
	}
}

// protectedCopiesFS refuses to delete the files in diverged/.
type protectedCopiesFS struct{ vfs.FS }

func (p protectedCopiesFS) Remove(name string) error {
	if strings.Contains(name, "diverged") {
		return fs.ErrPermission
	}
	return p.FS.Remove(name)
}

func TestUndeletableCopyDoesNotStopTheLog(t *testing.T) {
	l, _ := open(t, protectedCopiesFS{vfstest.NewMem()})
	for epoch := record.Epoch(1); epoch <= 20; epoch++ {
		at := fill(t, l, epoch, 2, 100)
		require.NoError(t, l.TruncateTo(at[1]))
	}
}
