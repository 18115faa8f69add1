package certs

import (
	"context"
	"crypto/tls"
	"net"
)

// DialZooKeeper returns how to reach ZooKeeper's servers, host:port, at their
// secureClientPort with the certificates in a directory. It is nil, for no TLS, if there is
// no directory.
func DialZooKeeper(dir string, servers []string) (func(ctx context.Context, network, address string) (net.Conn, error), error) {
	if dir == "" {
		return nil, nil
	}
	k, err := Open(In(dir), "", nil)
	if err != nil {
		return nil, err
	}
	var hosts []string
	for _, s := range servers {
		host, _, _ := net.SplitHostPort(s)
		hosts = append(hosts, host)
	}
	d := &tls.Dialer{Config: k.ToHosts(hosts...)}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		_, _ = k.Reload() // if the new files are not good, the old ones are
		return d.DialContext(ctx, network, address)
	}, nil
}
