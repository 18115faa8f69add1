package diskfault

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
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
		batontest.AdvanceClock(pollInterval)
		synctest.Wait()
		require.False(t, d.full.Load())
	})
}
