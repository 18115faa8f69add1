package rootcmd

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/cmd/internal/cli"
)

// A producer receives its receipt before the index has the new queue. The proxy simulates that delay.
func TestPatternSelectsQueuesThatTheIndexLacks(t *testing.T) {
	q := startQueueNode(t)
	q.send("tmp.a,tmp.b --body x")
	leader := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: q.admin})
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.RequestURI() == "/v1/queues" {
			io.WriteString(w, `[{"name":"tmp.a"}]`)
			return
		}
		leader.ServeHTTP(w, r)
	}))
	defer proxy.Close()
	q.admin = proxy.Listener.Addr().String()

	for _, verb := range []string{"purge", "delete"} {
		require.ElementsMatch(t, []string{"tmp.a", "tmp.b"}, q.values("queue", cli.ExitOK, "queue", verb, "--pattern", "tmp.>", "--yes"))
	}
}
