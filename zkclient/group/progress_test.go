package group_test

import (
	"encoding/binary"
	"fmt"
	"math"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/syndtr/goleveldb/leveldb"

	"baton/zkclient"
	"baton/zkclient/devserver"
	"baton/zkclient/group"
	"baton/zkclient/zktest"
)

// setStoredVersion changes the version of a znode in the data directory of a stopped embedded server.
func setStoredVersion(t *testing.T, dir, path string, version int32) {
	t.Helper()
	db, err := leveldb.OpenFile(dir, nil)
	require.NoError(t, err)
	defer db.Close()
	key := []byte("n" + path)
	znode, err := db.Get(key, nil)
	require.NoError(t, err)
	binary.BigEndian.PutUint32(znode[len(znode)-12:], uint32(version)) // the ACL version and the child count follow
	require.NoError(t, db.Put(key, znode, nil))
}

// A znode's version turns negative after 2^31 writes, and reaches -1 after 2^32-1 writes.
func TestProgressIsWrittenAtEveryZnodeVersion(t *testing.T) {
	for _, start := range []int32{math.MaxInt32, -2, -1} {
		t.Run(fmt.Sprint(start), func(t *testing.T) {
			cfg := devserver.Config{DataDir: t.TempDir(), NoSync: true}
			first := zktest.StartDev(t, cfg)
			e := newEnv(t, first.Addr())
			path := e.path + "/progress"
			require.NoError(t, e.admin.CreateAll(e.within(), path))
			e.admin.Close()
			require.NoError(t, first.Close())
			setStoredVersion(t, cfg.DataDir, path, start)

			addr := zktest.StartDev(t, cfg).Addr()
			_, stat, err := e.client(addr).Get(e.within(), path)
			require.NoError(t, err)
			require.Equal(t, start, stat.Version)
			g := e.group(addr)
			for i := range 3 {
				want := group.ProgressData{ClusterID: fmt.Sprint(i)}
				want.Checksum = want.Sum()
				_, version, err := g.ReadProgress(e.within())
				require.NoError(t, err)
				require.NoError(t, g.WriteProgress(e.within(), want, version))
				got, _, err := g.ReadProgress(e.within())
				require.NoError(t, err)
				require.Equal(t, want, got)
				if start == math.MaxInt32 {
					require.ErrorIs(t, g.WriteProgress(e.within(), want, version), zkclient.ErrVersion)
				}
			}
		})
	}
}
