package cluster

import (
	"net"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBrowserExampleRefusesReboundNames(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	c := &Cluster{reservation: ln}
	go c.serveBrowserExample()
	for host, want := range map[string]int{"page.example": http.StatusForbidden, "localhost": http.StatusOK} {
		req, err := http.NewRequest(http.MethodGet, c.BrowserExampleURL()+"?nodes=", nil)
		require.NoError(t, err)
		req.Host = host
		resp, err := http.DefaultClient.Do(req)
		require.NoError(t, err)
		resp.Body.Close()
		require.Equal(t, want, resp.StatusCode, host)
	}
}
