package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"
)

// Keys are the certificates of a node or a user. They may be replaced while they
// are in use: connections that exist stay, new ones have the new certificates.
// Its methods are safe for concurrent use.
type Keys struct {
	files Files
	node  string
	now   func() time.Time
	held  atomic.Pointer[holding]
}

// In are the files of a directory, named as in a Secret of Kubernetes.
func In(dir string) Files {
	return Files{Cert: filepath.Join(dir, "tls.crt"), Key: filepath.Join(dir, "tls.key"), CA: filepath.Join(dir, "ca.crt")}
}

// Open reads and checks files. node is the id of the node that they are for, ""
// for those of a user. now is the clock; nil means the machine's.
func Open(f Files, node string, now func() time.Time) (*Keys, error) {
	if now == nil {
		now = time.Now
	}
	k := &Keys{files: f, node: node, now: now}
	_, err := k.Reload()
	return k, err
}

// Reload reads the files again. It says whether they differ; if they are not good
// what there was stays.
func (k *Keys) Reload() (changed bool, err error) {
	t, err := k.files.read()
	if err != nil {
		return false, err
	}
	if h := k.held.Load(); h != nil && h.texts == t {
		return false, nil
	}
	h, err := examine(k.files, t, k.node, k.now())
	if err != nil {
		return false, err
	}
	k.held.Store(h)
	return true, nil
}

func (f Files) read() (t texts, err error) {
	for _, x := range []struct {
		path string
		into *string
	}{{f.CA, &t.ca}, {f.Cert, &t.cert}, {f.Key, &t.key}} {
		if x.path == "" {
			continue
		}
		b, err := os.ReadFile(x.path)
		if err != nil {
			return t, fmt.Errorf("%w: a folder for TLS has tls.crt, tls.key and ca.crt, as baton init makes them", err)
		}
		*x.into = string(b)
	}
	if f.Key != "" && f.Key != f.CA {
		st, err := os.Stat(f.Key) // through links, as Kubernetes has them
		if err != nil {
			return t, err
		}
		if st.Mode().Perm()&0o007 != 0 {
			return t, fmt.Errorf("%s can be read by everybody here (mode %#o): run chmod o= %s", f.Key, st.Mode().Perm(), f.Key)
		}
	}
	return t, nil
}

// Name is whom the certificate is for; it is false if there is none, or it names
// nobody.
func (k *Keys) Name() (Name, bool) {
	n := k.held.Load().name
	return n, n != Name{}
}

// Ends says which file's certificate ends first, and when; the time is zero if
// there is no certificate.
func (k *Keys) Ends() (file string, at time.Time) {
	h := k.held.Load()
	return h.first, h.ends
}

// Asked is which certificate a port wants to see.
type Asked int

const (
	AskNothing Asked = iota // what is shown has to be good all the same
	AskMember               // of a node or a user of the cluster
	AskNode                 // of a node
)

// base are the settings of all sides. Tickets would only help who comes back to
// the same node, and after a failover nobody does.
func (k *Keys) base() *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS12, SessionTicketsDisabled: true, DynamicRecordSizingDisabled: true, Time: k.now}
}

// Server is for a port of a node.
func (k *Keys) Server(ask Asked) *tls.Config {
	c := k.base()
	c.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		h, c := k.held.Load(), k.base()
		c.Certificates = []tls.Certificate{*h.own}
		c.ClientAuth = tls.RequestClientCert // and VerifyConnection looks at it
		c.ClientCAs = h.roots
		c.VerifyConnection = func(s tls.ConnectionState) error { return k.verifyClient(h, s, ask) }
		return c, nil
	}
	return c
}

// verifyClient says why a client may not come.
func (k *Keys) verifyClient(h *holding, s tls.ConnectionState, ask Asked) error {
	if len(s.PeerCertificates) == 0 {
		if ask != AskNothing {
			return errors.New("the client shows no certificate, and needs one of this cluster")
		}
		return nil
	}
	if err := h.trusts(s.PeerCertificates, k.now(), x509.ExtKeyUsageClientAuth); err != nil {
		return fmt.Errorf("the client's certificate %w", err)
	}
	name, ok := NameOf(s.PeerCertificates[0])
	switch {
	case ask == AskNothing:
	case !ok || name.Cluster != h.name.Cluster || name.Kind == Server:
		return fmt.Errorf("the client's certificate is not of cluster %s", h.name.Cluster)
	case ask == AskNode && name.Kind != Node:
		return fmt.Errorf("the client's certificate is for %s %s, and only nodes may come here", name.Kind, name.ID)
	}
	return nil
}

// ToNode is for connections to nodes of the cluster and nobody else, wherever
// they are found. id says to which one, "" to any.
func (k *Keys) ToNode(id string) *tls.Config {
	return k.client(func(h *holding, s tls.ConnectionState) error {
		name, ok := NameOf(s.PeerCertificates[0])
		switch {
		case !ok || name.Kind != Node:
			return errors.New("who answers there has no node's certificate")
		case h.name.Cluster != "" && name.Cluster != h.name.Cluster:
			return fmt.Errorf("who answers there is a node of cluster %s, not of %s", name.Cluster, h.name.Cluster)
		case id != "" && name.ID != id:
			return fmt.Errorf("who answers there is node %s, not %s: check the published addresses", name.ID, id)
		}
		return nil
	})
}

// ToServer is for connections to any server whose certificate has the name that
// it was dialled by, or is a node's.
func (k *Keys) ToServer() *tls.Config {
	return k.client(func(h *holding, s tls.ConnectionState) error {
		if name, ok := NameOf(s.PeerCertificates[0]); ok && name.Kind == Node && h.roots != nil {
			return nil // a public authority vouches for no such name
		}
		return s.PeerCertificates[0].VerifyHostname(s.ServerName)
	})
}

// ToHosts is for servers beside the cluster, such as ZooKeeper's: their certificate is for
// one of the names and addresses by which they are known, or for the one that was dialled.
func (k *Keys) ToHosts(hosts ...string) *tls.Config {
	return k.client(func(_ *holding, s tls.ConnectionState) error {
		err := s.PeerCertificates[0].VerifyHostname(s.ServerName)
		for _, h := range hosts {
			if err != nil && s.PeerCertificates[0].VerifyHostname(h) == nil {
				return nil
			}
		}
		return err
	})
}

func (k *Keys) client(check func(*holding, tls.ConnectionState) error) *tls.Config {
	c := k.base()
	c.InsecureSkipVerify = true // in favour of what follows
	c.VerifyConnection = func(s tls.ConnectionState) error {
		h := k.held.Load()
		if err := h.trusts(s.PeerCertificates, k.now(), x509.ExtKeyUsageServerAuth); err != nil {
			return fmt.Errorf("the server's certificate %w", err)
		}
		return check(h, s)
	}
	c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		if own := k.held.Load().own; own != nil {
			return own, nil
		}
		return new(tls.Certificate), nil
	}
	return c
}
