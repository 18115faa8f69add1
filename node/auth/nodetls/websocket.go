package nodetls

import (
	"crypto/tls"
	"net/http"
	"slices"

	"baton/node/listener"
	"baton/node/protocol/connector"
	"baton/node/protocol/stompws"
)

// plaintextHTTPRefusal returns the response to a plaintext HTTP request on a messaging port that
// requires TLS.
func (c Config) plaintextHTTPRefusal(id listener.ID) []byte {
	reason := connector.NoWebSocketReason
	if c.WebSocket && id.Spec().WebSocket {
		reason = "this port requires TLS; connect with wss://"
	}
	return (&stompws.Refusal{Status: http.StatusBadRequest, Reason: reason}).Response()
}

// omitCertificateRequestForBrowsers changes a server configuration with optional client
// certificates. Chromium cancels a WebSocket connection if the server requests a certificate, even
// an optional one. Such a browser could otherwise not log in with a password.
func omitCertificateRequestForBrowsers(server *tls.Config) {
	configFor := server.GetConfigForClient
	server.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		c, err := configFor(hello)
		if err == nil && isBrowser(hello) {
			c.ClientAuth = tls.NoClientCert
		}
		return c, err
	}
}

// isBrowser reports whether a client offers HTTP and a GREASE cipher suite (RFC 8701), as Chromium
// does. ALPN alone is not enough, because WebSocket libraries with client certificates also offer
// HTTP. OpenSSL, Java and Go send no GREASE values. Firefox sends none and accepts the request.
func isBrowser(hello *tls.ClientHelloInfo) bool {
	isGREASE := func(suite uint16) bool { return suite&0x0f0f == 0x0a0a }
	return slices.Contains(hello.SupportedProtos, "http/1.1") && slices.ContainsFunc(hello.CipherSuites, isGREASE)
}
