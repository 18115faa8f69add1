package atomicfile_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/pkg/atomicfile"
)

// TestCommandsSyncTheirFiles in cmd/e2e checks the sync calls themselves.

func TestWriteFileIsPrivate(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, atomicfile.WriteFile(filepath.Join(dir, "a", "b", "key"), []byte("secret")))
	for name, want := range map[string]os.FileMode{"a": 0o700, "a/b": 0o700, "a/b/key": 0o600} {
		info, err := os.Stat(filepath.Join(dir, name))
		require.NoError(t, err)
		require.Equal(t, want, info.Mode().Perm(), name)
	}
}

func TestFailedWriteChangesNothing(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "file")
	failure := errors.New("failure")
	require.NoError(t, atomicfile.WriteFile(path, []byte("old")))
	require.ErrorIs(t, atomicfile.Write(path, func(f *os.File) error {
		_, err := f.WriteString("new")
		return errors.Join(err, failure)
	}), failure)
	content, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, "old", string(content))
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, entries, 1)
}
