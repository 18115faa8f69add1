package consolecmd

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/tui/recording"
)

func TestOnlyTheOldestAutomaticRecordingsArePruned(t *testing.T) {
	dir := t.TempDir()
	names := []string{"20250101-120000.000.recording.bak", "2025-incident.recording"}
	for i := range maxRecordings + 2 {
		names = append(names, fmt.Sprintf("20260101-120000.%03d.recording", i))
	}
	for _, name := range names {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
	}
	pruneRecordings(dir)
	for i, name := range names {
		_, err := os.Stat(filepath.Join(dir, name))
		require.Equal(t, i == 2 || i == 3, os.IsNotExist(err), name)
	}
}

func TestRecordingIsDiscardedOnlyIfItsRunNeverBegan(t *testing.T) {
	for _, began := range []bool{false, true} {
		path := filepath.Join(t.TempDir(), "run.recording")
		w, err := recording.Create(recording.Config{Path: path})
		require.NoError(t, err)
		finishRecording(w, began, io.Discard)
		_, err = os.Stat(path)
		require.Equal(t, began, err == nil)
		finishRecording(nil, began, io.Discard)
	}
}
