//go:build unix

package setupcmd

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUsersFileUpdatesAreSerialized(t *testing.T) {
	dir, err := os.Open(t.TempDir())
	require.NoError(t, err)
	defer dir.Close()
	require.NoError(t, updateUsersFile(filepath.Join(dir.Name(), usersName), func(text []byte) ([]byte, error) {
		require.ErrorIs(t, syscall.Flock(int(dir.Fd()), syscall.LOCK_SH|syscall.LOCK_NB), syscall.EWOULDBLOCK)
		return text, nil
	}))
}

func TestUsersFileKeepsOwner(t *testing.T) {
	path := filepath.Join(t.TempDir(), usersName)
	require.NoError(t, os.WriteFile(path, nil, 0o600))
	require.NoError(t, os.Chmod(path, 0o640))
	_ = os.Chown(path, 12, 34) // succeeds only as root
	owner := func() []any {
		var st syscall.Stat_t
		require.NoError(t, syscall.Stat(path, &st))
		return []any{st.Uid, st.Gid, st.Mode}
	}
	before := owner()
	require.NoError(t, writeUsers(path, nil))
	require.Equal(t, before, owner())
}
