package servercmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSyncDirFollowsSecretUpdates(t *testing.T) {
	source := t.TempDir()
	target := t.TempDir()
	_, err := syncDir(source, target)
	require.ErrorContains(t, err, "no files")
	for _, files := range []map[string]string{{"tls.key": "1", "old": "x"}, {"tls.key": "2", "new": "y"}} {
		require.NoError(t, writeConfigDir(source, files)) // the layout of a Kubernetes volume
		for _, want := range []bool{true, false} {
			changed, err := syncDir(source, target)
			require.NoError(t, err)
			require.Equal(t, want, changed)
		}
		got, err := readFiles(target)
		require.NoError(t, err)
		require.Equal(t, files, got)
		entries, err := os.ReadDir(target)
		require.NoError(t, err)
		require.Len(t, entries, len(files)+2, "old keys are deleted")
	}
	info, err := os.Stat(filepath.Join(target, "tls.key"))
	require.NoError(t, err)
	require.EqualValues(t, 0o600, info.Mode())

	require.Error(t, writeConfigDir(target, map[string]string{strings.Repeat("x", 300): "the name is too long"}))
	key, err := os.ReadFile(filepath.Join(target, "tls.key"))
	require.NoError(t, err)
	require.Equal(t, "2", string(key), "a failed update keeps the earlier files")

	foreign := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(foreign, "tls.key"), []byte("mine"), 0o600))
	_, err = syncDir(source, foreign)
	require.ErrorContains(t, err, "choose an empty directory")
}
