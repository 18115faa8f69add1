package certs

import (
	"context"
	"crypto/tls"
	"net"
)

// DialZooKeeper returns a TLS dial function that uses the certificates in dir. servers are the
// host:port addresses of ZooKeeper's secureClientPort. If dir is empty, it returns nil, which means
// no TLS.
func DialZooKeeper(dir string, servers []string) (func(ctx context.Context, network, address string) (net.Conn, error), error) {
	if dir == "" {
		return nil, nil
	}
	k, err := Open(FilesIn(dir), "", nil)
	if err != nil {
		return nil, err
	}
	var hosts []string
	for _, s := range servers {
		host, _, _ := net.SplitHostPort(s)
		hosts = append(hosts, host)
	}
	d := &tls.Dialer{Config: k.HostsClientConfig(hosts...)}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		_, _ = k.Reload() // if the new files are invalid, the old certificates stay in use
		return d.DialContext(ctx, network, address)
	}, nil
}
