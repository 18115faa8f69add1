package node

import (
	"crypto/tls"
	"testing"

	"github.com/stretchr/testify/require"

	"baton/node/admin/adminapi"
)

func TestOnlyBrowsersGetNoCertificateRequest(t *testing.T) {
	server := &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		return &tls.Config{ClientAuth: tls.RequestClientCert}, nil
	}}
	omitCertificateRequestForBrowsers(server)
	clientAuth := func(protocol string, suite uint16) tls.ClientAuthType {
		c, err := server.GetConfigForClient(&tls.ClientHelloInfo{SupportedProtos: []string{protocol}, CipherSuites: []uint16{suite}})
		require.NoError(t, err)
		return c.ClientAuth
	}
	const grease = 0x3a3a
	require.Equal(t, tls.NoClientCert, clientAuth("http/1.1", grease))
	require.Equal(t, tls.RequestClientCert, clientAuth("http/1.1", tls.TLS_AES_128_GCM_SHA256))
	require.Equal(t, tls.RequestClientCert, clientAuth("stomp", grease))
}

func TestDifferentWebSocketSettingsAreReported(t *testing.T) {
	settings := func(enabled bool, origins ...string) string {
		return Config{WebSocket: enabled, WebSocketOrigins: origins}.sharedSettings()
	}
	const a, b = "https://a.test", "https://b.test"
	require.Equal(t, []string{"websocket"}, differentSettings(settings(true), settings(false)))
	require.Equal(t, []string{"websocket-origins"}, differentSettings(settings(true, a), settings(true, b)))
	require.Empty(t, adminapi.DiffSettings(settings(true, a, b), settings(true, b, a)))
}
