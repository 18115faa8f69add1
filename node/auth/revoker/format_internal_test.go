package revoker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/auth/revocation"
	"baton/store/vfs"
	"baton/store/vfs/vfstest"
)

func TestLocalCopyFormat(t *testing.T) {
	const stored = `{"entries":null,"membership":{"cluster_id":"a","version":1,"nodes":["b"]},"peers":{"c":"d"}}` +
		"\x79\xf2\x34\x5c"
	file := revocationsFile{
		List:  revocation.List{Membership: revocation.Membership{ClusterID: "a", Version: 1, Nodes: []string{"b"}}},
		Peers: map[string]string{"c": "d"},
	}
	disk := vfstest.NewMem()
	v := New(Config{FS: disk, Dir: "/"})
	v.list.Store(&file.List)
	v.peers.Store(&file.Peers)
	require.NoError(t, v.save())
	written, err := vfs.ReadFile(disk, "/REVOCATIONS", 1<<10)
	require.NoError(t, err)
	require.Equal(t, stored, string(written))
	decoded, err := v.readLocalCopy()
	require.NoError(t, err)
	require.Equal(t, file, decoded)
}
