package diskfault

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"baton/store/vfs"
)

func TestControlFileIsReadAfterASignalAndPeriodically(t *testing.T) {
	file := filepath.Join(t.TempDir(), "drill")
	synctest.Test(t, func(t *testing.T) {
		d := &FS{}
		reload := make(chan os.Signal)
		go d.runWatch(t.Context(), file, reload, slog.New(slog.DiscardHandler))

		require.NoError(t, os.WriteFile(file, []byte(`{"full":true}`), 0o600))
		reload <- ReloadSignal
		synctest.Wait()
		require.True(t, d.full.Load())

		require.NoError(t, os.Remove(file))
		synctest.Sleep(pollInterval)
		require.False(t, d.full.Load())
	})
}

func TestLogStaysFullAfterAFileIsRemoved(t *testing.T) {
	dir := t.TempDir()
	old := filepath.Join(dir, "old")
	require.NoError(t, os.WriteFile(old, make([]byte, 1000), 0o600))
	d := &FS{}
	d.full.Store(true)
	write := func(name string) error {
		return d.injectFaults(vfs.Op{Kind: vfs.OpWrite, Name: filepath.Join(dir, name), Length: 10})
	}
	require.ErrorIs(t, write("META"), vfs.ErrFull)
	require.NoError(t, d.injectFaults(vfs.Op{Kind: vfs.OpRemove, Name: old}))
	require.NoError(t, write("META"))
	require.NoError(t, write("index/000001.log"))
	require.ErrorIs(t, write("log/0000000000000000.log"), vfs.ErrFull)
}
