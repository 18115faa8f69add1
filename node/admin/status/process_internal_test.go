package status

import (
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/store"
	"baton/store/vfs"
)

func TestMemoryIsKnownOnEveryPlatform(t *testing.T) {
	require.Greater(t, readProcessStats(t.TempDir()).RSSBytes, uint64(1<<20))
}

// stallingFS delays directory listings by a minute: the next one after stallsNext is set, and all while stallsAll is set.
type stallingFS struct {
	vfs.OS
	stallsNext atomic.Bool
	stallsAll  atomic.Bool
}

func (f *stallingFS) List(dir string) ([]vfs.Info, error) {
	if f.stallsNext.Swap(false) || f.stallsAll.Load() {
		batontest.AdvanceClock(time.Minute)
	}
	return f.OS.List(dir)
}

func TestOneSlowListingDelaysNoOtherSample(t *testing.T) {
	fs := &stallingFS{}
	storeDir := t.TempDir()
	st, err := store.Open(store.Config{Dir: storeDir, FS: fs})
	require.NoError(t, err)
	defer st.Close()
	volume := filepath.Join(t.TempDir(), "volume") // its free space is unknown until it exists

	synctest.Test(t, func(t *testing.T) {
		s := sampler{cfg: &Config{Store: st, DataDir: volume}}
		go s.run(t.Context())
		synctest.Wait()
		before := s.latestSample()
		require.Nil(t, before.DiskFree)

		fs.stallsNext.Store(true)
		synctest.Sleep(5 * time.Second)
		require.NoError(t, os.Mkdir(volume, 0o700))
		synctest.Sleep(2 * time.Second)
		assert.NotNil(t, s.latestSample().DiskFree, "during the listing")

		synctest.Sleep(time.Minute)
		require.NoError(t, os.WriteFile(filepath.Join(storeDir, "new"), make([]byte, 1<<16), 0o600))
		synctest.Sleep(2 * time.Second)
		assert.Greater(t, s.latestSample().StoreBytes, before.StoreBytes, "after the listing")

		before = s.latestSample()
		fs.stallsAll.Store(true)
		synctest.Sleep(time.Hour)
		fs.stallsAll.Store(false)
		synctest.Sleep(time.Minute) // the last slow listing ends
		require.NoError(t, os.WriteFile(filepath.Join(storeDir, "newer"), make([]byte, 1<<16), 0o600))
		synctest.Sleep(time.Minute)
		assert.Greater(t, s.latestSample().StoreBytes, before.StoreBytes, "after many slow listings")
	})
}
