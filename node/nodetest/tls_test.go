package nodetest_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node"
	"baton/node/adminapi"
	"baton/node/auth/certs"
	"baton/node/auth/certs/certstest"
	"baton/node/client"
	"baton/node/listener"
	"baton/node/nodetest"
)

// issueNodeCertificates creates the certificate directories of three nodes.
func issueNodeCertificates(t *testing.T) (*certs.Authority, map[string]string) {
	a := certstest.Authority(t, "prod", time.Now())
	dirs := map[string]string{}
	for _, id := range []string{"n1", "n2", "n3"} {
		dirs[id] = certstest.TempDir(t, a, certs.Node, id, time.Now(), certs.Lifetime)
	}
	return a, dirs
}

// Two rolling restarts enable TLS while the cluster serves.
func TestRollingMigrationToTLS(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		_, dirs := issueNodeCertificates(t)
		c := nodetest.Start(t, nodetest.Config{})
		orders := c.Traffic("orders")
		stop := orders.Produce(2)
		for _, plain := range [][]string{listener.Names(), {"stomp"}} {
			for _, id := range c.IDs() {
				orders.AwaitReceipts(10)
				c.Stop(id)
				cfg := c.NodeConfig(id)
				cfg.TLS, cfg.Plain = dirs[id], plain
				c.StartAs(id, cfg)
				c.Healthy()
				require.Equal(t, plain, c.Status(id).Security.Plain)
			}
		}
		orders.AwaitReceipts(10)
		stop()
		orders.ExactlyOnce()
		c.Converged()
	})
}

func TestClusterWithTLS(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		a, dirs := issueNodeCertificates(t)
		c := nodetest.Start(t, nodetest.Config{Edit: func(cfg *node.Config) { cfg.TLS = dirs[cfg.ID] }})
		leader := c.Healthy()
		ann := certstest.Keys(t, a, certs.User, "ann")
		nobody, err := certs.Open(certs.Files{CA: certs.FilesIn(dirs["n1"]).CA}, "", nil)
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), nodetest.WaitTimeout)
		defer cancel()

		// Clients need a certificate.
		with := func(k *certs.Keys) error {
			cl, err := client.Dial(ctx, client.Config{
				Dial:                 memnet.For(t).Dial,
				Addresses:            []string{c.Stomp(leader)},
				Secure:               true,
				TLS:                  k.NodeClientConfig(""),
				MaxReconnectAttempts: 1,
			})
			if err == nil {
				_, err = cl.Send(ctx, "/queue/q", "", []byte("hello"), nil)
				cl.Close()
			}
			return err
		}
		require.NoError(t, with(ann))
		require.ErrorContains(t, with(nobody), "certificate")

		// Only health checks are anonymous.
		at := c.Status(leader).Addresses[listener.Admin]
		_, err = (&adminapi.Client{Address: at, HTTP: c.HTTP(adminapi.HTTPConfig{})}).Status(ctx)
		require.ErrorContains(t, err, "this port requires TLS")
		_, err = (&adminapi.Client{
			Address: at,
			HTTP:    c.HTTP(adminapi.HTTPConfig{TLS: nobody.NodeClientConfig("")}),
		}).Status(ctx)
		require.ErrorContains(t, err, "pass a client certificate with --cert")
		r, err := c.HTTP(adminapi.HTTPConfig{TLS: nobody.NodeClientConfig("")}).Get("http://" + at + "/readyz")
		require.NoError(t, err)
		defer r.Body.Close()
		require.Equal(t, 200, r.StatusCode)
		st, err := (&adminapi.Client{
			Address: at,
			HTTP:    c.HTTP(adminapi.HTTPConfig{TLS: ann.NodeClientConfig(leader)}),
		}).Status(ctx)
		require.NoError(t, err)
		require.True(t, st.Security.TLS)
		require.WithinDuration(t, time.Now().Add(certs.Lifetime), st.Security.Expires, time.Hour)

		// Replication requires a matching node certificate.
		at = c.Status(leader).Addresses[listener.Repl]
		follower := c.Followers(leader)[0]
		c.Stop(follower)
		cfg := c.NodeConfig(follower)
		cfg.TLS = dirs[leader]
		_, err = node.Start(cfg)
		require.ErrorIs(t, err, node.ErrConfig)
		require.ErrorContains(t, err, "is for node "+leader+", but this is node "+follower)

		cfg.TLS = ""
		c.StartAs(follower, cfg)
		told := c.AwaitEvent(follower, adminapi.KindRefused, func(e nodetest.Event) bool {
			return strings.Contains(e.Text, "TLS")
		})
		require.Contains(t, told.Text, "requires TLS for replication; start this node with --tls")
		c.Stop(follower)
		c.StartNodes(follower)
		c.Healthy()
		nc, err := memnet.Dial(t, at)
		require.NoError(t, err, "it still listens")
		nc.Close()
	})
}
