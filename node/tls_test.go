package node

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/auth/certs"
	"baton/node/auth/certs/certstest"
	"baton/node/listener"
)

func TestPlainAffectsOnlyNamedPorts(t *testing.T) {
	keys := certstest.Keys(t, certstest.Authority(t, "prod", time.Now()), certs.Node, "n1")
	for set := range 1 << len(listener.All()) {
		cfg := Config{ID: "n1", DataDir: "data", ZK: []string{"zk:2181"}, TLS: "tls", Listen: listener.Addresses{listener.STOMP: "10.0.0.1:61613"}}.withDefaults()
		for i, port := range listener.Names() {
			if set>>i&1 == 1 {
				cfg.Plain = append(cfg.Plain, port)
			}
		}
		c := &certificates{cfg: &cfg, keys: keys, revocations: newRevocations(&Node{})}
		for _, port := range listener.All() {
			require.Equal(t, slices.Contains(cfg.Plain, port.String()), c.portConfig(port).Plain, "%s with --plain %v", port, cfg.Plain)
		}
		require.Equal(t, cfg.Plain, c.describe().Plain)
		openwire := slices.Contains(cfg.Plain, "openwire")
		if openwire {
			require.ErrorContains(t, cfg.Validate(), "--listen-openwire 10.0.0.1:61616 accepts plaintext connections from the network without authentication")
		}

		cfg.TLS, cfg.Users = "", "users.yaml"
		address, _ := cfg.listenAddress(listener.OpenWire)
		require.Equal(t, openwire, address != "", "OpenWire without TLS, with --plain %v", cfg.Plain)
	}
}

// During a migration to TLS, a node with --plain admin has peers with and without certificates.
func TestPlainAdminReachesAllPeers(t *testing.T) {
	keys := certstest.Keys(t, certstest.Authority(t, "prod", time.Now()), certs.Node, "n1")
	c := &certificates{cfg: &Config{Plain: []string{"admin"}}, keys: keys}
	for _, secure := range []bool{true, false} {
		peer := httptest.NewUnstartedServer(http.NotFoundHandler())
		if secure {
			peer.Listener = (&certs.Port{TLS: keys.ServerConfig(certs.RequireNodeCert)}).Listen(peer.Listener)
		}
		peer.Config.ReadHeaderTimeout = time.Second // a ClientHello may contain no line break
		peer.Start()
		require.Eventually(t, func() bool {
			r, err := c.peerHTTP().Get(peer.URL)
			return err == nil && r.Body.Close() == nil && r.StatusCode == http.StatusNotFound
		}, 20*time.Second, time.Millisecond, "TLS: %v", secure)
		peer.Close()
	}
}

func TestExpiryCoversZooKeeperCertificate(t *testing.T) {
	a := certstest.Authority(t, "prod", time.Now())
	cfg := Config{ID: "n1", TLS: certstest.TempDir(t, a, certs.Node, "n1", time.Now(), certs.Lifetime), ZKTLS: certstest.TempDir(t, a, certs.User, "zk", time.Now(), time.Hour)}
	c := &certificates{cfg: &cfg, revocations: newRevocations(&Node{})}
	require.NoError(t, c.load())
	require.Equal(t, certs.FilesIn(cfg.ZKTLS).Cert, c.describe().File)
}
