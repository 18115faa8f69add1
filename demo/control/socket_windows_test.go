package control

import (
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The test uses real connections, because it checks the loopback listener.
func TestSocketRequiresBothSecrets(t *testing.T) {
	path := filepath.Join(t.TempDir(), "demo.sock")
	ln, err := listenSocket(path)
	require.NoError(t, err)
	go http.Serve(ln, http.NotFoundHandler())
	stranger, err := net.Dial("tcp", ln.Addr().String())
	require.NoError(t, err)
	defer stranger.Close()
	require.True(t, IsListening(path), "a silent client delays no other client")

	_, err = io.WriteString(stranger, "GET /v1/state HTTP/1.0\r\nHost: demo\r\n\r\n")
	require.NoError(t, err)
	reply, _ := io.ReadAll(stranger) // the server may reset the connection
	require.Empty(t, reply)

	text, err := os.ReadFile(path)
	require.NoError(t, err)
	for _, secret := range strings.Fields(string(text))[1:] {
		stale := strings.Replace(string(text), secret, strings.Repeat("x", len(secret)), 1)
		require.NoError(t, os.WriteFile(path, []byte(stale), 0o600))
		require.False(t, IsListening(path))
	}
	require.NoError(t, ln.Close())
	require.NoFileExists(t, path)
}
