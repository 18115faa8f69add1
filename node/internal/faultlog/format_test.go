package faultlog_test

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCrashHistoryFormat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // the clock starts at 2000-01-01T00:00:00Z
		const earlier = `{"at":"1999-12-31T23:59:59Z"}`
		dir := t.TempDir()
		path := filepath.Join(dir, "RUNNING")
		require.NoError(t, os.WriteFile(path, []byte("["+earlier+"]"), 0o600))
		open(dir)
		written, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Equal(t, "["+earlier+`,{"at":"`+time.Now().Format(time.RFC3339)+`"}]`, string(written))
	})
}
