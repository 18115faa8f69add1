package adminapi_test

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
)

func TestAbsenceOfClassifiesFailedRequests(t *testing.T) {
	classify := func(ctx context.Context, server *httptest.Server, config *tls.Config) adminapi.Absence {
		client := adminapi.Client{
			Address: server.Listener.Addr().String(),
			HTTP:    adminapi.NewHTTPClient(adminapi.HTTPConfig{TLS: config}),
		}
		_, err := client.Status(ctx)
		require.Error(t, err)
		return adminapi.AbsenceOf(err)
	}
	startServer := func(config *tls.Config) *httptest.Server {
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusUnauthorized)
		}))
		server.Config.ErrorLog = log.New(io.Discard, "", 0)
		server.TLS = config
		server.StartTLS()
		t.Cleanup(server.Close)
		return server
	}
	trusting := &tls.Config{InsecureSkipVerify: true}
	distrusting := &tls.Config{
		InsecureSkipVerify: true,
		VerifyConnection:   func(tls.ConnectionState) error { return errors.New("unknown CA") },
	}
	server := startServer(nil)
	require.Equal(t, adminapi.NodeRejecting, classify(t.Context(), server, trusting))
	require.Equal(t, adminapi.NodeUntrusted, classify(t.Context(), server, distrusting))
	require.Equal(t, adminapi.NodeUntrusted, classify(t.Context(), server, &tls.Config{}))

	strict := startServer(&tls.Config{ClientAuth: tls.RequireAnyClientCert, MaxVersion: tls.VersionTLS12})
	require.Equal(t, adminapi.NodeRejecting, classify(t.Context(), strict, trusting))

	expired, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	require.Equal(t, adminapi.NodeSlow, classify(expired, server, trusting))

	server.Close()
	require.Equal(t, adminapi.NodePortClosed, classify(t.Context(), server, trusting))
}
