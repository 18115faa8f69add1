package certs_test

import (
	"crypto/tls"
	"net"
	"testing"

	"baton/node/auth/certs"
	"baton/node/auth/certs/certstest"
)

// BenchmarkHandshake measures the client and server cost of one TLS handshake, which each client
// repeats after a failover.
func BenchmarkHandshake(b *testing.B) {
	a := certstest.Authority(b, "prod", start)
	n1 := certstest.Keys(b, a, certs.Node, "n1")
	ann := certstest.Keys(b, a, certs.User, "ann")
	nobody, err := certs.Open(certs.Files{CA: certs.FilesIn(certstest.TempDir(b, a, certs.User, "x", start, certs.Lifetime)).CA}, "", nil)
	if err != nil {
		b.Fatal(err)
	}
	for name, k := range map[string]*certs.Keys{"with a certificate": ann, "with a passcode": nobody} {
		b.Run(name, func(b *testing.B) {
			p := &certs.Port{TLS: n1.ServerConfig(certs.OptionalCert)}
			for b.Loop() {
				x, y := net.Pipe()
				go func() {
					if tls.Client(x, k.NodeClientConfig("n1")).Handshake() != nil {
						x.Close()
					}
				}()
				if p.Conn(y).State() == nil {
					b.Fatal("no TLS")
				}
				x.Close()
				y.Close()
			}
		})
	}
}
