package node

import (
	"bytes"
	"log/slog"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/auth/certs"
	"baton/store/vfs"
)

func TestDamageDoesNotAlterTheRevocationFile(t *testing.T) {
	n := &Node{cfg: Config{DataDir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)}, disk: vfs.NewWatch(vfs.OS{})}
	n.certs.keys = new(certs.Keys)
	saved, peers := newRevocations(n), map[string]string{"n2": "10.0.0.2:61611"}
	saved.peers.Store(&peers)
	require.NoError(t, saved.save())
	intact, err := os.ReadFile(saved.filePath())
	require.NoError(t, err)
	for mask, want := range map[byte]map[string]string{1: peers, 3: nil} {
		damaged := bytes.Clone(intact)
		damaged[bytes.Index(damaged, []byte("61611"))] ^= mask
		require.NoError(t, os.WriteFile(saved.filePath(), damaged, 0o600))
		loaded := newRevocations(n)
		loaded.load()
		require.Equal(t, want, *loaded.peers.Load(), "mask %d", mask)
	}
}
