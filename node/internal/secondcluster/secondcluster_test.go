package secondcluster

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/auth/certs"
	"baton/node/auth/certs/certstest"
	"baton/node/auth/nodetls"
	"baton/node/auth/revocation"
)

// The test uses real sockets, because it waits for no timer.
func TestRequestsNeedTheNodesCertificateAndCarryNoCredentials(t *testing.T) {
	authority := certstest.Authority(t, "prod", time.Now())
	own, err := nodetls.Open(nodetls.Config{Node: "n1", Dir: certstest.TempDir(t, authority, certs.Node, "n1", time.Now(), time.Hour)})
	require.NoError(t, err)
	removed := revocation.List{Entries: []revocation.Entry{{Kind: revocation.Node, Name: "n2", RevokedAt: time.Now().Add(time.Hour)}}}
	m := New(Config{ClusterID: func() string { return "c" }, HTTP: own.AnonymousPeerHTTP(), CheckCertificate: removed.Check})

	ask := func(keys *certs.Keys) answer {
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			assert.Empty(t, r.Header.Get("Authorization"))
			assert.Empty(t, r.TLS.PeerCertificates)
			if r.URL.Path == "/leaderz" {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
			_ = json.NewEncoder(w).Encode(adminapi.Identity{Node: "n2", ClusterID: "c"})
		}))
		server.TLS = keys.ServerConfig(certs.OptionalCert)
		server.StartTLS()
		defer server.Close()
		return m.ask(t.Context(), adminapi.Peer{Node: "n2", Admin: server.Listener.Addr().String()})
	}
	a := ask(certstest.Keys(t, authority, certs.Node, "n2"))
	require.True(t, a.revoked && a.ready && !a.serves, "%+v", a)
	require.Zero(t, ask(certstest.Keys(t, authority, certs.Node, "n4")))
	require.Zero(t, ask(certstest.Keys(t, certstest.Authority(t, "prod", time.Now()), certs.Node, "n2")))
}
