package cluster

import (
	"net/http"
	"strings"
	"time"

	"baton/node/listener"
)

// localOrigins matches the pages that are served from this machine. A demo has no authentication,
// so it must not accept a web site that happens to be open in the user's browser.
const localOrigins = "http://localhost:*,http://127.0.0.1:*,http://[::1]:*,https://localhost:*,https://127.0.0.1:*,https://[::1]:*"

// BrowserExampleURL returns the address at which the cluster serves Config.BrowserExample.
func (c *Cluster) BrowserExampleURL() string {
	return "http://" + c.reservation.Addr().String() + "/"
}

// serveBrowserExample serves Config.BrowserExample on the reserved port until the cluster is closed.
// It passes the addresses of the nodes to the page in the query parameter "nodes".
func (c *Cluster) serveBrowserExample() {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, r *http.Request) {
		if listener.CanRebind(r.Host) { // guard against DNS rebinding
			http.Error(w, "open this page at "+c.BrowserExampleURL(), http.StatusForbidden)
			return
		}
		if !r.URL.Query().Has("nodes") {
			http.Redirect(w, r, "/?nodes=ws://"+strings.Join(c.StompAddresses(), ",ws://"), http.StatusFound)
			return
		}
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		w.Write(c.cfg.BrowserExample)
	})
	server := &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second}
	defer server.Close()
	_ = server.Serve(c.reservation) // returns when Close closes the listener
}
