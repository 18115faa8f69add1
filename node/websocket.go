package node

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"baton/node/protocol/connector"
	"baton/node/protocol/stompws"
)

// webSocketOrigins returns the origin allow-list of the STOMP port, or nil if WebSocket is disabled.
func (c Config) webSocketOrigins() (*stompws.Origins, error) {
	if !c.WebSocket {
		if len(c.WebSocketOrigins) > 0 {
			return nil, errors.New("--websocket-origins has no effect because WebSocket is disabled: set --websocket, or remove the origins")
		}
		return nil, nil
	}
	origins, err := stompws.ParseOrigins(c.WebSocketOrigins)
	if err != nil {
		return nil, fmt.Errorf("--websocket-origins: %w", err)
	}
	return &origins, nil
}

// plaintextHTTPRefusal returns the response to a plaintext HTTP request on a messaging port that
// requires TLS.
func (c Config) plaintextHTTPRefusal(port string) []byte {
	reason := connector.NoWebSocketReason
	if c.WebSocket && port == portStomp {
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
