package openwireclient

import (
	"context"
	"crypto/tls"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestDialAnyDoesNotRetryUntrustedCertificate(t *testing.T) {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	_, err := DialAny(ctx, []string{server.Listener.Addr().String()}, Config{TLS: &tls.Config{}})
	require.ErrorContains(t, err, "certificate")
	require.NoError(t, ctx.Err())
}
