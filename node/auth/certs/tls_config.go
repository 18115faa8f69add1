package certs

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"time"
)

// Keys holds the TLS certificates of a node or a user. After a [Keys.Reload], new connections use
// the new certificates and existing connections stay open. It is safe for concurrent use.
type Keys struct {
	files   Files
	node    string
	now     func() time.Time
	current atomic.Pointer[bundle]
}

// FilesIn returns the paths of tls.crt, tls.key and ca.crt in dir. These are the file names of a
// Kubernetes TLS Secret.
func FilesIn(dir string) Files {
	return Files{
		Cert: filepath.Join(dir, "tls.crt"),
		Key:  filepath.Join(dir, "tls.key"),
		CA:   filepath.Join(dir, "ca.crt"),
	}
}

// Open loads and validates certificate files. node is the ID of the node that uses them, or "" for
// a user. If now is nil, time.Now is used.
func Open(f Files, node string, now func() time.Time) (*Keys, error) {
	if now == nil {
		now = time.Now
	}
	k := &Keys{files: f, node: node, now: now}
	_, err := k.Reload()
	return k, err
}

// Reload reads the files again and reports whether they have changed. If they are invalid, the
// previous certificates stay in use.
func (k *Keys) Reload() (changed bool, err error) {
	latest, err := k.files.readContents()
	if err != nil {
		return false, err
	}
	current := k.current.Load()
	if current != nil && current.contents == latest {
		return false, k.checkKeyFileMode() // the mode can change independently of the contents
	}

	b, err := parseBundle(latest, k.node, k.now())
	if err != nil {
		return false, err
	}
	if err := k.checkKeyFileMode(); err != nil {
		return false, err
	}
	b.trust = b.describeTrust(k.current.Load())
	k.current.Store(b)
	return true, nil
}

// checkKeyFileMode checks the permissions of the key file, if there is one apart from the CA file.
func (k *Keys) checkKeyFileMode() error {
	if k.files.Key == "" || k.files.Key == k.files.CA {
		return nil
	}
	return checkKeyMode(k.files.Key)
}

// Name returns the identity in the certificate. The result is false if there is no certificate or
// it has no Baton identity.
func (k *Keys) Name() (Name, bool) {
	n := k.current.Load().name
	return n, n != Name{}
}

// Expiry returns the certificate that expires first in the chain of the presented certificate. CAs
// that are not part of that chain are ignored.
func (k *Keys) Expiry() Expiry { return k.current.Load().expiry }

// ClientAuth specifies the client certificate that a port requires.
type ClientAuth int

const (
	OptionalCert       ClientAuth = iota // no certificate is required, but a presented one must be valid
	RequireClusterCert                   // requires a node or user certificate of this cluster
	RequireNodeCert                      // requires a node certificate of this cluster
)

// baseConfig returns the TLS settings shared by clients and servers. Session tickets are disabled,
// because clients reconnect to a different node after a failover.
// stomp.py 8 can also lose a frame that it sends while it reads a ticket.
func (k *Keys) baseConfig() *tls.Config {
	return &tls.Config{
		MinVersion:                  tls.VersionTLS12,
		SessionTicketsDisabled:      true,
		DynamicRecordSizingDisabled: true,
		Time:                        k.now,
	}
}

// ServerConfig returns the TLS configuration for a listening port of a node. Each handshake uses the
// certificates that were loaded last.
func (k *Keys) ServerConfig(requirement ClientAuth) *tls.Config {
	c := k.baseConfig()
	c.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		return k.handshakeConfig(requirement), nil
	}
	return c
}

// handshakeConfig returns the server configuration for one handshake, with the current certificates.
func (k *Keys) handshakeConfig(requirement ClientAuth) *tls.Config {
	b := k.current.Load()
	c := k.baseConfig()
	c.Certificates = []tls.Certificate{*b.certificate}
	c.ClientAuth = tls.RequestClientCert // VerifyConnection checks the certificate
	c.ClientCAs = b.roots
	c.VerifyConnection = func(s tls.ConnectionState) error { return k.verifyClient(b, s, requirement) }
	return c
}

// verifyClient returns an error if the client certificate does not meet the port's requirement.
func (k *Keys) verifyClient(b *bundle, state tls.ConnectionState, requirement ClientAuth) error {
	if len(state.PeerCertificates) == 0 {
		if requirement != OptionalCert {
			return errors.New("the client sent no certificate; this port requires a certificate issued for this cluster")
		}
		return nil
	}
	if err := b.verifyChain(state.PeerCertificates, k.now(), x509.ExtKeyUsageClientAuth); err != nil {
		return fmt.Errorf("the client's certificate %w", err)
	}
	if requirement == OptionalCert {
		return nil
	}
	name, ok := NameOf(state.PeerCertificates[0])
	switch {
	case !ok || name.Cluster != b.name.Cluster || name.Kind == Server:
		return fmt.Errorf("the client's certificate was not issued for cluster %s", b.name.Cluster)
	case requirement == RequireNodeCert && name.Kind != Node:
		return fmt.Errorf("the client's certificate is for %s %s, but this port accepts only nodes", name.Kind, name.ID)
	}
	return nil
}

// NodeClientConfig returns a client configuration that accepts only nodes of the cluster, at any
// address. If id is not empty, it accepts only that node. It is for replication and the admin API.
func (k *Keys) NodeClientConfig(id string) *tls.Config {
	return k.newClientConfig(func(b *bundle, s tls.ConnectionState) error {
		return b.verifyNode(s.PeerCertificates[0], id)
	})
}

// verifyNode checks that a server certificate belongs to a node of the cluster. If id is not empty, it
// must belong to that node.
func (b *bundle) verifyNode(c *x509.Certificate, id string) error {
	name, ok := NameOf(c)
	switch {
	case !ok || name.Kind != Node:
		return errors.New("the server's certificate is not a node certificate")
	case b.name.Cluster != "" && name.Cluster != b.name.Cluster:
		return fmt.Errorf("the server is a node of cluster %s, expected cluster %s", name.Cluster, b.name.Cluster)
	case id != "" && name.ID != id:
		return fmt.Errorf("the server is node %s, expected node %s; check the advertised addresses", name.ID, id)
	}
	return nil
}

// ClientConfig returns the configuration of a messaging client. Like the TLS libraries of
// applications, it accepts a server only if the certificate matches the dialed host. To verify an IP
// address, pass the configuration to resolver.TLSClient.
func (k *Keys) ClientConfig() *tls.Config {
	return k.newClientConfig(func(_ *bundle, s tls.ConnectionState) error {
		return verifyBrokerHost(s.PeerCertificates[0], s.ServerName)
	})
}

// DiscoveredClientConfig is like [Keys.ClientConfig], but the server must also be a node of the
// cluster. It is for addresses that come from ZooKeeper or from a node.
func (k *Keys) DiscoveredClientConfig() *tls.Config {
	return k.newClientConfig(func(b *bundle, s tls.ConnectionState) error {
		leaf := s.PeerCertificates[0]
		return cmp.Or(b.verifyNode(leaf, ""), verifyBrokerHost(leaf, s.ServerName))
	})
}

// HostsClientConfig returns a client configuration for external servers such as ZooKeeper. The
// server certificate must match the dialed host name or one of hosts.
func (k *Keys) HostsClientConfig(hosts ...string) *tls.Config {
	return k.newClientConfig(func(_ *bundle, s tls.ConnectionState) error {
		leaf := s.PeerCertificates[0]
		firstHost := cmp.Or(hosts...)
		err := verifyHost(leaf, cmp.Or(s.ServerName, firstHost))
		if err == nil {
			return nil
		}
		for _, host := range hosts {
			if leaf.VerifyHostname(host) == nil {
				return nil
			}
		}
		return err
	})
}

// newClientConfig returns a client configuration that verifies the server's chain against the current
// CAs, and then calls check to verify the server's name.
func (k *Keys) newClientConfig(check func(*bundle, tls.ConnectionState) error) *tls.Config {
	c := k.baseConfig()
	c.InsecureSkipVerify = true // VerifyConnection replaces the default verification
	c.VerifyConnection = func(s tls.ConnectionState) error {
		b := k.current.Load()
		if err := b.verifyChain(s.PeerCertificates, k.now(), x509.ExtKeyUsageServerAuth); err != nil {
			return fmt.Errorf("the server's certificate %w", err)
		}
		return check(b, s)
	}
	c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		return cmp.Or(k.current.Load().certificate, new(tls.Certificate)), nil
	}
	return c
}
