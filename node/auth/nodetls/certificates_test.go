package nodetls

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/auth/certs"
	"baton/node/auth/certs/certstest"
	"baton/node/auth/revocation"
	"baton/node/listener"
)

type acceptAll struct{ Revocations }

func TestPlainAffectsOnlyNamedPorts(t *testing.T) {
	keys := certstest.Keys(t, certstest.Authority(t, "prod", time.Now()), certs.Node, "n1")
	for set := range 1 << len(listener.All()) {
		var cfg Config
		for i, port := range listener.Names() {
			if set>>i&1 == 1 {
				cfg.Plain = append(cfg.Plain, port)
			}
		}
		c := &Certificates{cfg: cfg, keys: keys}
		for _, port := range listener.All() {
			require.Equal(t, slices.Contains(cfg.Plain, port.String()), c.PortConfig(port, acceptAll{}).Plain,
				"%s with --plain %v", port, cfg.Plain)
		}
		require.Equal(t, cfg.Plain, c.Describe("").Plain)
	}
}

// During a migration to TLS, a node with --plain admin has peers with and without certificates.
func TestPlainAdminReachesAllPeers(t *testing.T) {
	keys := certstest.Keys(t, certstest.Authority(t, "prod", time.Now()), certs.Node, "n1")
	c := &Certificates{cfg: Config{Plain: []string{"admin"}}, keys: keys}
	for _, secure := range []bool{true, false} {
		peer := httptest.NewUnstartedServer(http.NotFoundHandler())
		if secure {
			peer.Listener = (&certs.Port{TLS: keys.ServerConfig(certs.RequireNodeCert)}).Listen(peer.Listener)
		}
		peer.Config.ReadHeaderTimeout = time.Second // a ClientHello may contain no line break
		peer.Start()
		require.Eventually(t, func() bool {
			r, err := c.PeerHTTP().Get(peer.URL)
			return err == nil && r.Body.Close() == nil && r.StatusCode == http.StatusNotFound
		}, 20*time.Second, time.Millisecond, "TLS: %v", secure)
		peer.Close()
	}
}

func TestExpiryCoversZooKeeperCertificate(t *testing.T) {
	a := certstest.Authority(t, "prod", time.Now())
	cfg := Config{
		Node:  "n1",
		Dir:   certstest.TempDir(t, a, certs.Node, "n1", time.Now(), certs.Lifetime),
		ZKDir: certstest.TempDir(t, a, certs.User, "zk", time.Now(), time.Hour),
	}
	c, err := Open(cfg)
	require.NoError(t, err)
	require.Equal(t, certs.FilesIn(cfg.ZKDir).Cert, c.Describe("").File)
}

// peersOnly rejects every certificate on the client and admin ports.
type peersOnly struct{}

func (peersOnly) CheckClient(revocation.Certificate) error { return errors.New("not a member") }
func (peersOnly) CheckPeer(revocation.Certificate) error   { return nil }

func TestOnlyTheReplicationPortAcceptsAJoiningNode(t *testing.T) {
	c := &Certificates{keys: certstest.Keys(t, certstest.Authority(t, "prod", time.Now()), certs.Node, "n1")}
	for _, port := range listener.All() {
		err := c.PortConfig(port, peersOnly{}).Check(revocation.Certificate{})
		require.Equal(t, port == listener.Repl, err == nil, port)
	}
}
