// Package certs makes and checks the certificates by which the nodes and the
// users of a cluster know each other, and puts TLS on connections.
//
// What a certificate is for stands in it as a URI, baton://CLUSTER/node/ID or
// baton://CLUSTER/user/NAME. An authority may therefore sign for others as well,
// as that of a company does, and makes none of them a node. Who dials a node looks
// at this name and not at the address, which may change or be translated.
package certs

import (
	"crypto/x509"
	"fmt"
	"net/url"
	"regexp"
	"strings"
)

// Kind is what a certificate makes of who has it.
type Kind string

// Kinds.
const (
	Node Kind = "node" // replicates, and is trusted with tokens and passcodes
	User Kind = "user" // a client or an operator
	// Server is something beside the cluster that its nodes dial, as ZooKeeper.
	Server Kind = "server"
)

const scheme = "baton"

// Name is whom a certificate is for.
type Name struct {
	Cluster string
	Kind    Kind
	ID      string // of the node, or login of the user
}

func (n Name) String() string { return n.uri().String() }

func (n Name) uri() *url.URL {
	return &url.URL{Scheme: scheme, Host: n.Cluster, Path: "/" + string(n.Kind) + "/" + n.ID}
}

// clusterPattern keeps names of clusters usable as the host of a URI, and as a folder.
var clusterPattern = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9-]{0,61}[A-Za-z0-9])?$`)

// Validate says what cannot stand in a certificate.
func (n Name) Validate() error {
	if !clusterPattern.MatchString(n.Cluster) {
		return fmt.Errorf("%q cannot name a cluster: use 1 to 63 letters, digits and dashes, with no dash at the ends", n.Cluster)
	}
	if n.ID == "" || len(n.ID) > 255 || strings.ContainsAny(n.ID, "/\x00\r\n") {
		return fmt.Errorf("%q cannot name a %s in a certificate", n.ID, n.Kind)
	}
	return nil
}

// NameOf reads the name in a certificate. It is false if there is none, or more
// than one.
func NameOf(c *x509.Certificate) (found Name, ok bool) {
	for _, u := range c.URIs {
		if u.Scheme != scheme {
			continue
		}
		part := strings.Split(u.Path, "/")
		if ok || len(part) != 3 {
			return Name{}, false
		}
		found = Name{Cluster: u.Host, Kind: Kind(part[1]), ID: part[2]}
		ok = found.Validate() == nil && (found.Kind == Node || found.Kind == User || found.Kind == Server)
		if !ok {
			return Name{}, false
		}
	}
	return found, ok
}
