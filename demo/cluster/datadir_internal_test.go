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
