package cluster

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyAbandonedTemporaryDirectoriesAreRemoved(t *testing.T) {
	tmp := t.TempDir()
	t.Setenv("TMPDIR", tmp)
	open := func(named string) dataDir {
		d, err := openDataDir(named)
		require.NoError(t, err)
		return d
	}
	running := open("")
	killed := open("")
	reopened := open("")
	foreign := open("")
	named := open(filepath.Join(tmp, tempPrefix+"named"))
	copied := filepath.Join(tmp, tempPrefix+"copy")
	require.NoError(t, os.CopyFS(copied, os.DirFS(killed.path)))
	kept := []string{running.path, reopened.path, named.path, copied}
	if os.Chown(foreign.path, os.Geteuid()+1, -1) == nil { // only root can change the owner
		kept = append(kept, foreign.path)
	}
	for _, d := range []dataDir{killed, reopened, foreign} {
		require.NoError(t, d.marker.Close()) // the kernel releases the lock of a killed demo
	}

	require.NoError(t, open(reopened.path).close())
	require.NoError(t, open("").close())
	require.NoDirExists(t, killed.path)
	for _, dir := range kept {
		require.DirExists(t, dir)
	}
	require.NoError(t, running.close())
	require.NoDirExists(t, running.path)
}

func TestKilledDemoKeepsADirectoryThatTheUserReuses(t *testing.T) {
	tmp := t.TempDir()
	t.Setenv("TMPDIR", tmp)
	t.Chdir(t.TempDir())
	killed := func() string {
		d, err := createTempDir()
		require.NoError(t, err)
		require.NoError(t, d.marker.Close())
		return d.path
	}
	reuse := func(named, dir string) {
		d, err := openDataDir(named)
		require.NoError(t, err)
		require.NoError(t, d.close())
		require.DirExists(t, dir, named)
	}
	dir := killed()
	reuse(filepath.Join(dir, "n1"), dir)
	dir = killed()
	require.NoError(t, os.Symlink(dir, "link"))
	reuse("link", dir)
	dir = killed()
	t.Chdir(dir)
	reuse(".", dir)

	// Another program's directory can have a file with the name of the marker.
	foreign := filepath.Join(tmp, "other")
	require.NoError(t, os.Mkdir(foreign, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(foreign, tempMarker), []byte("other"), 0o600))
	reuse(foreign, foreign)
	require.FileExists(t, filepath.Join(foreign, tempMarker))
}
