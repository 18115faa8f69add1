// Package certs issues and verifies the certificates of a cluster's nodes and users, and adds TLS
// and mutual TLS to connections.
//
// A certificate carries its identity as a URI: baton://CLUSTER/node/ID or
// baton://CLUSTER/user/NAME. A shared corporate CA is therefore safe to use, because its other
// certificates lack such a URI. Replication and the admin API verify a node by this identity instead of
// its address, which may change or be translated. Messaging clients verify the address.
//
// A follower's certificate must match its Hello frame, and a leader's certificate must match the elected
// node. A command that acts as a messaging client checks the host name as OpenSSL does, so it fails if
// applications would fail.
//
//   - The expiry warning covers the chain in use: of all trusted paths from the node's certificate to a
//     root, the one that expires last. x509.Verify stops at a trusted intermediate, but OpenSSL clients do
//     not, so the package has its own path search. That search never decides trust and never sees a peer's
//     input.
//   - The first byte of a connection shows whether it uses TLS, so a port can accept both TLS and plaintext
//     during a migration. The connection's own goroutine reads that byte, so the accept loop never blocks.
//   - A write that times out breaks a TLS connection. The short write deadlines that detect slow readers
//     are therefore handled below the TLS layer.
//   - The number of concurrent handshakes is limited. After a failover, all clients reconnect at once.
//     Without the limit, all handshakes would finish late, after many clients had timed out.
package certs

import (
	"crypto/x509"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// Kind is the type of identity in a certificate.
type Kind string

const (
	Node Kind = "node" // a cluster member, trusted with data, tokens and passcodes
	User Kind = "user" // a client application or an operator
	// Server is an external server that nodes connect to, such as ZooKeeper.
	Server Kind = "server"
)

const scheme = "baton"

// Name is the identity in a certificate.
type Name struct {
	Cluster string
	Kind    Kind
	ID      string // node ID or user name
}

func (n Name) String() string { return n.uri().String() }

func (n Name) uri() *url.URL {
	return &url.URL{Scheme: scheme, Host: n.Cluster, Path: "/" + string(n.Kind) + "/" + n.ID}
}

// clusterPattern matches cluster names that are valid as a URI host and as a directory name.
var clusterPattern = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9-]{0,61}[A-Za-z0-9])?$`)

// Validate returns an error if the name cannot be encoded in a certificate.
func (n Name) Validate() error {
	const maxIDLength = 255
	if !clusterPattern.MatchString(n.Cluster) {
		return fmt.Errorf("invalid cluster name %q: use 1 to 63 letters, digits and dashes, starting and ending with a letter or digit",
			n.Cluster)
	}
	if n.ID == "" || len(n.ID) > maxIDLength || strings.ContainsAny(n.ID, "/\x00\r\n") {
		return fmt.Errorf("%q is not a valid %s name for a certificate", n.ID, n.Kind)
	}
	return nil
}

// NameOf returns the identity in a certificate. ok is false unless the certificate has exactly one
// valid baton:// URI.
func NameOf(c *x509.Certificate) (name Name, ok bool) {
	isBatonURI := func(u *url.URL) bool { return u.Scheme == scheme }
	first := slices.IndexFunc(c.URIs, isBatonURI)
	hasExactlyOne := first >= 0 && !slices.ContainsFunc(c.URIs[first+1:], isBatonURI)
	if !hasExactlyOne {
		return Name{}, false
	}

	uri := c.URIs[first]
	parts := strings.Split(uri.Path, "/") // the path is /KIND/ID
	if len(parts) != 3 {
		return Name{}, false
	}
	name = Name{Cluster: uri.Host, Kind: Kind(parts[1]), ID: parts[2]}
	knownKind := name.Kind == Node || name.Kind == User || name.Kind == Server
	if !knownKind || name.Validate() != nil {
		return Name{}, false
	}
	return name, true
}
