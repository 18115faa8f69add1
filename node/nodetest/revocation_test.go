package nodetest_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest/memnet"
	"baton/node"
	"baton/node/adminapi"
	"baton/node/auth/certs"
	"baton/node/auth/certs/certstest"
	"baton/node/auth/revocation"
	"baton/node/listener"
	"baton/node/nodetest"
	"baton/zkclient/resolver"
)

func TestCertificateRevocation(t *testing.T) {
	skipUnlessLong(t)
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		a, dirs := issueNodeCertificates(t)
		c := nodetest.Start(t, nodetest.Config{Edit: func(cfg *node.Config) { cfg.TLS = dirs[cfg.ID] }})
		leader := c.Healthy()
		other := c.Followers(leader)[0]
		ctx, cancel := context.WithTimeout(t.Context(), 4*nodetest.WaitTimeout)
		defer cancel()
		api := func(k *certs.Keys, id string) *adminapi.Client {
			return &adminapi.Client{
				Address: c.Status(id).Addresses[listener.Admin],
				HTTP:    c.HTTP(adminapi.HTTPConfig{TLS: k.NodeClientConfig("")}),
			}
		}
		requireRevoked := func(k *certs.Keys) {
			for _, id := range c.Running() {
				_, err := api(k, id).Status(ctx)
				require.ErrorContains(t, err, "was revoked", id)
			}
		}
		connect := func(k *certs.Keys) (conn net.Conn, reply string) {
			conn, err := resolver.DialTLS(t.Context(), memnet.For(t), c.Stomp(c.Leader()), k.NodeClientConfig(""))
			require.NoError(t, err)
			t.Cleanup(func() { conn.Close() })
			conn.SetDeadline(time.Now().Add(nodetest.WaitTimeout))
			fmt.Fprint(conn, "CONNECT\naccept-version:1.2\nhost:x\n\n\x00")
			b := make([]byte, 1024)
			n, _ := conn.Read(b)
			return conn, string(b[:n])
		}
		root := certstest.Keys(t, a, certs.User, "root")
		ann := certstest.Keys(t, a, certs.User, "ann")

		// A revocation closes open connections, and reaches a node that was down.
		conn, reply := connect(ann)
		require.Contains(t, reply, "CONNECTED")
		events, err := api(ann, leader).HTTP.Get("http://" + c.Status(leader).Addresses[listener.Admin] + "/v1/events")
		require.NoError(t, err)
		defer events.Body.Close()
		c.Stop(other)
		r, err := api(root, c.Followers(leader)[0]).Revoke(ctx, adminapi.Revoke{Entry: revocation.Entry{Name: "ann"}})
		require.NoError(t, err)
		require.Empty(t, r.Unconfirmed)
		require.Equal(t, []string{other}, r.Offline)
		rest, _ := io.ReadAll(conn)
		require.Contains(t, string(rest), "was revoked")
		_, err = io.ReadAll(events.Body)
		require.Error(t, err)
		_, reply = connect(ann)
		require.Contains(t, reply, "was revoked")
		_, err = api(root, leader).Revoke(ctx, adminapi.Revoke{Entry: revocation.Entry{Name: leader}})
		require.ErrorContains(t, err, "would lose quorum")
		c.StartNodes(other)
		requireRevoked(ann)
		c.Healthy()
		_, reply = connect(certstest.Keys(t, a, certs.User, "ann"))
		require.Contains(t, reply, "CONNECTED", "a later certificate is valid")

		// The revocation of a node's certificate closes its replication link, and prevents a new link.
		leader = c.Healthy()
		other = c.Followers(leader)[0]
		_, err = api(root, leader).Revoke(ctx, adminapi.Revoke{Entry: revocation.Entry{Name: other}})
		require.NoError(t, err)
		require.Contains(t, c.AwaitEvent(other, adminapi.KindRefused, nil).Text, "was revoked")
		c.Stop(other)
		dirs[other] = certstest.TempDir(t, a, certs.Node, other, time.Now(), certs.Lifetime)
		c.StartNodes(other)
		c.Healthy()
		otherCert := certstest.Keys(t, a, certs.Node, other)

		// A removed node can join again only with a new certificate.
		c.ChangeMembers(nil, []string{other})
		require.Eventually(t, func() bool {
			_, err := api(otherCert, c.Leader()).Status(ctx)
			return err != nil
		}, nodetest.WaitTimeout, 10*time.Millisecond)
		c.Stop(other)
		c.Wipe(other)
		dirs[other] = certstest.TempDir(t, a, certs.Node, other, time.Now(), certs.Lifetime)
		c.StartNodes(other)
		c.ChangeMembers([]string{other}, nil)
		c.Healthy()
		requireRevoked(otherCert)

		// Without ZooKeeper, a node that was down reads the list from the other nodes.
		bob := certstest.Keys(t, a, certs.User, "bob")
		c.Stop(other)
		_, err = api(root, leader).Revoke(ctx, adminapi.Revoke{Entry: revocation.Entry{Name: "bob"}})
		require.NoError(t, err)
		c.StopZooKeeper()
		c.StartNodes(other)
		require.Eventually(t, func() bool {
			_, err := api(bob, other).Status(ctx)
			return errors.Is(err, adminapi.ErrDenied)
		}, nodetest.WaitTimeout, 10*time.Millisecond)

		// The local copy applies without ZooKeeper and without other nodes.
		c.StopAll()
		c.StartNodes(leader)
		requireRevoked(ann)
	})
}

func TestMembersExchangeRevocationsWithoutZooKeeper(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		a, dirs := issueNodeCertificates(t)
		c := nodetest.Start(t, nodetest.Config{Edit: func(cfg *node.Config) { cfg.TLS = dirs[cfg.ID] }})
		leader := c.Healthy()
		followers := c.Followers(leader)
		root := certstest.Keys(t, a, certs.User, "root")
		ann := certstest.Keys(t, a, certs.User, "ann")
		api := func(k *certs.Keys, id string) *adminapi.Client {
			return &adminapi.Client{
				Address: c.Status(id).Addresses[listener.Admin],
				HTTP:    c.HTTP(adminapi.HTTPConfig{TLS: k.NodeClientConfig("")}),
				Force:   true,
			}
		}
		revoke := func(on, kind, name string) {
			_, err := api(root, on).Revoke(t.Context(), adminapi.Revoke{Entry: revocation.Entry{Kind: kind, Name: name}})
			require.NoError(t, err)
		}
		awaitEntries := func(id string, count int) {
			require.Eventually(t, func() bool {
				entries, err := api(root, id).Revocations(t.Context())
				return err == nil && len(entries) == count
			}, nodetest.WaitTimeout, 100*time.Millisecond)
		}
		events, err := api(ann, leader).HTTP.Get("http://" + c.Status(leader).Addresses[listener.Admin] + "/v1/events")
		require.NoError(t, err)
		defer events.Body.Close()

		c.StopZooKeeper()
		revoke(followers[0], revocation.User, "ann")
		awaitEntries(leader, 1)
		_, err = api(ann, leader).Status(t.Context())
		require.ErrorContains(t, err, "was revoked")
		_, err = io.ReadAll(events.Body)
		require.Error(t, err, "the open connection is closed")

		// The list of a node with a revoked certificate has no effect on the others.
		revoke(followers[0], revocation.Node, followers[1])
		awaitEntries(leader, 2)
		revoke(followers[1], revocation.User, "bob")
		require.Never(t, func() bool {
			entries, err := api(root, leader).Revocations(t.Context())
			return err != nil || len(entries) != 2
		}, 3500*time.Millisecond, time.Second)
	})
}

func TestRevocationClosesOnlyTheLinkOfTheRevokedNode(t *testing.T) {
	t.Parallel()
	memnet.Test(t, func(t *testing.T) {
		a, dirs := issueNodeCertificates(t)
		c := nodetest.Start(t, nodetest.Config{Edit: func(cfg *node.Config) { cfg.TLS = dirs[cfg.ID] }})
		leader := c.Healthy()
		followers := c.Followers(leader)
		revoked, kept := followers[0], followers[1]
		lostBefore := len(c.Events(kept, adminapi.KindLinkLost))
		root := &adminapi.Client{
			Address: c.Status(leader).Addresses[listener.Admin],
			HTTP:    c.HTTP(adminapi.HTTPConfig{TLS: certstest.Keys(t, a, certs.User, "root").NodeClientConfig("")}),
		}
		_, err := root.Revoke(t.Context(), adminapi.Revoke{Entry: revocation.Entry{Name: revoked}})
		require.NoError(t, err)
		require.Contains(t, c.AwaitEvent(revoked, adminapi.KindRefused, nil).Text, "was revoked")
		require.Len(t, c.Events(kept, adminapi.KindLinkLost), lostBefore)
	})
}
