//go:build unix

package setupcmd

import (
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestImportReadsPipesOnlyFromTheCommandLine(t *testing.T) {
	enterTempDir(t)
	require.NoError(t, syscall.Mkfifo("activemq.xml", 0o600))
	require.NoError(t, syscall.Mkfifo("unused", 0o600))
	written := make(chan error, 1)
	go func() {
		written <- os.WriteFile("activemq.xml", []byte(`<beans><import resource="unused"/><broker/></beans>`), 0o600)
	}()
	out := mustRun(t, ConfigImportCommand(), "activemq.xml --allow-unsupported")
	require.NoError(t, <-written)
	require.Contains(t, out, "not a regular file")
}
