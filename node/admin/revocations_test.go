package admin_test

import (
	"context"
	"errors"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/admin"
	"baton/node/admin/events"
	"baton/node/adminapi"
	"baton/node/auth/certs"
	"baton/node/auth/certs/certstest"
	"baton/node/auth/revocation"
)

// A node that has just started reads the revocation list while a request waits for its certificate
// check. The client must get the reason, and not a closed connection.
func TestRevocationDuringAuthenticationIsExplained(t *testing.T) {
	for name, staleResult := range map[string]bool{
		"the check uses the new list":     false,
		"the check has used the old list": true,
	} {
		t.Run(name, func(t *testing.T) {
			var server atomic.Pointer[admin.Server]
			var revoked atomic.Bool
			check := func(revocation.Certificate) error {
				if revoked.CompareAndSwap(false, true) {
					server.Load().CloseRevoked()
					if staleResult {
						return nil
					}
				}
				return errors.New("the certificate was revoked")
			}
			s, client := startWithCheck(t, events.New("n1", 16, nil), check)
			server.Store(s)
			_, err := client.Status(t.Context())
			require.ErrorContains(t, err, "the certificate was revoked")
		})
	}
}

// startWithCheck starts a server with TLS, and returns a client that has a user certificate.
func startWithCheck(t *testing.T, ring *events.Ring, check func(revocation.Certificate) error) (*admin.Server, *adminapi.Client) {
	authority := certstest.Authority(t, "prod", time.Now())
	port := &certs.Port{
		TLS:     certstest.Keys(t, authority, certs.Node, "n1").ServerConfig(certs.OptionalCert),
		Cluster: "prod",
		Check:   check,
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	server := admin.Start(admin.Config{
		Listener:   port.Listen(ln),
		Revoker:    fakeRevoker{},
		Reporter:   &fakeNode{},
		Controller: &fakeNode{},
		Operator:   &fakeOperator{},
		Elections:  fakeElections{},
		Events:     ring,
		Metrics:    http.NotFoundHandler(),
	})
	t.Cleanup(func() { require.NoError(t, server.Close()) })
	client := adminapi.NewHTTPClient(adminapi.HTTPConfig{TLS: certstest.Keys(t, authority, certs.User, "ann").NodeClientConfig("")})
	t.Cleanup(client.CloseIdleConnections)
	return server, &adminapi.Client{Address: ln.Addr().String(), HTTP: client}
}

func TestStreamEndsOnlyIfItsCertificateIsRevoked(t *testing.T) {
	var revoked atomic.Bool
	ring := events.New("n1", 16, nil)
	server, client := startWithCheck(t, ring, func(revocation.Certificate) error {
		if revoked.Load() {
			return errors.New("the certificate was revoked")
		}
		return nil
	})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ring.Add("a", 1, "first")
	var got []string
	_ = client.Events(ctx, 0, func(e adminapi.Event) {
		got = append(got, e.Text)
		if len(got) > 2 {
			cancel()
		}
		revoked.Store(len(got) == 2)
		server.CloseRevoked()
		ring.Add("a", 1, "next")
	})
	require.Equal(t, []string{"first", "next"}, got)
	require.NoError(t, ctx.Err())
}
