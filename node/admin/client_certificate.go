package admin

import (
	"context"
	"net"
	"net/http"

	"baton/node/auth/certs"
)

// connKey is the context key of a request's connection.
type connKey struct{}

func withConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, c)
}

// peerCertificate returns the name in the client's cluster certificate. It also reports whether
// there is such a certificate, and whether the request came over TLS.
func peerCertificate(r *http.Request) (name certs.Name, certified, is bool) {
	c, ok := r.Context().Value(connKey{}).(*certs.Conn)
	if !ok || c.State() == nil {
		return name, false, false
	}
	name, certified = c.Peer()
	return name, certified, true
}
