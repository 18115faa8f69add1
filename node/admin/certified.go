package admin

import (
	"context"
	"net"
	"net/http"

	"baton/node/auth/certs"
)

// connKey is the connection of a request in its context.
type connKey struct{}

func withConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, c)
}

// secure says whether a request came by TLS, and with which certificate of the cluster, if any.
func secure(r *http.Request) (name certs.Name, certified, is bool) {
	c, ok := r.Context().Value(connKey{}).(*certs.Conn)
	if !ok || c.State() == nil {
		return name, false, false
	}
	name, certified = c.Peer()
	return name, certified, true
}
