package nodetls

import (
	"crypto/tls"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyBrowsersGetNoCertificateRequest(t *testing.T) {
	server := &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		return &tls.Config{ClientAuth: tls.RequestClientCert}, nil
	}}
	omitCertificateRequestForBrowsers(server)
	clientAuth := func(protocol string, suite uint16) tls.ClientAuthType {
		c, err := server.GetConfigForClient(&tls.ClientHelloInfo{
			SupportedProtos: []string{protocol},
			CipherSuites:    []uint16{suite},
		})
		require.NoError(t, err)
		return c.ClientAuth
	}
	const grease = 0x3a3a
	require.Equal(t, tls.NoClientCert, clientAuth("http/1.1", grease))
	require.Equal(t, tls.RequestClientCert, clientAuth("http/1.1", tls.TLS_AES_128_GCM_SHA256))
	require.Equal(t, tls.RequestClientCert, clientAuth("stomp", grease))
}
