package shovel

import (
	"errors"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFileThatCannotBeSyncedConfirmsNoCopy(t *testing.T) {
	f, err := os.OpenFile("/proc/self/comm", os.O_WRONLY, 0) // a regular file without fsync, which holds the name of this process
	if errors.Is(err, os.ErrNotExist) {
		t.Skip("needs /proc")
	}
	require.NoError(t, err)
	defer f.Close()
	target := &WriterTarget[int]{Out: f, Format: func(int) ([]byte, error) { return []byte("shovel.test"), nil }}
	n, err := target.Store(t.Context(), make([]Copy[int], 2))
	require.ErrorContains(t, err, "sync")
	require.Zero(t, n)
}
