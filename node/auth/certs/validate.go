package certs

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Files holds the paths of a certificate, its private key and the CA certificate.
type Files struct {
	Cert, Key string // if both are empty, no certificate is presented
	CA        string // if empty, the system root CAs are used
}

// pemContents holds the contents of the certificate, private key and CA files.
type pemContents struct{ cert, key, ca string }

// bundle is a parsed and validated set of certificate files.
type bundle struct {
	contents     pemContents
	certificate  *tls.Certificate // certificate to present; nil if there is none
	name         Name             // name in the presented certificate; zero if it has none
	roots        *x509.CertPool   // trusted CAs; nil means the system root CAs
	ca           string           // path of the CA file
	expiry       time.Time        // earliest certificate expiry; zero without certificates
	expiringFile string           // path of the certificate that expires first
}

// parseBundle parses certificate files, and checks that they match and are valid at now. node is
// the ID of the node that uses them, or "" for a user. Errors explain how to fix the problem.
func parseBundle(f Files, t pemContents, node string, now time.Time) (*bundle, error) {
	h := &bundle{contents: t, ca: f.CA}
	if f.CA != "" {
		list, err := parseCertificates([]byte(t.ca))
		if err != nil {
			return nil, fmt.Errorf("%s: %w; this file must contain the CA certificate", f.CA, err)
		}
		// Ignore expired CA certificates if the file also contains a valid one.
		if good := slices.DeleteFunc(slices.Clone(list), func(c *x509.Certificate) bool { return now.After(c.NotAfter) }); len(good) > 0 {
			list = good
		}
		h.roots = x509.NewCertPool()
		for _, c := range list {
			h.roots.AddCert(c)
			h.trackExpiry(f.CA, c)
		}
		if now.After(h.expiry) {
			return nil, fmt.Errorf("%s: the CA certificate expired on %s, so all certificates that it signed are invalid; create a new CA with \"baton cluster init\"", f.CA, formatTime(h.expiry))
		}
	}
	if f.Cert == "" {
		return h, nil
	}
	list, err := parseCertificates([]byte(t.cert))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.Cert, err)
	}
	leaf := list[0]
	name, named := NameOf(leaf)
	renew := "issue a new certificate with: baton cert issue " + name.Cluster + " " + name.ID
	switch {
	case !named && node != "":
		return nil, fmt.Errorf("%s is not a node certificate: it must contain the URI name baton://CLUSTER/node/%s (\"baton cluster init\" creates such certificates)", f.Cert, node)
	case node != "" && (name.Kind != Node || name.ID != node):
		return nil, fmt.Errorf("%s is for %s %s, but this is node %s; use the files of %s, or issue new ones with: baton cert issue %s %s",
			f.Cert, name.Kind, name.ID, node, node, name.Cluster, node)
	case !named:
		renew = "request a new certificate from its issuer"
	}
	pair, err := tls.X509KeyPair([]byte(t.cert), []byte(t.key))
	if err != nil {
		return nil, fmt.Errorf("the private key %s does not match the certificate %s; copy both files from the same directory, or %s", f.Key, f.Cert, renew)
	}
	if now.Before(leaf.NotBefore) {
		return nil, fmt.Errorf("%s is not valid until %s, but the current time is %s; check this host's clock", f.Cert, leaf.NotBefore.Format(time.RFC3339), now.Format(time.RFC3339))
	}
	if now.After(leaf.NotAfter) {
		return nil, fmt.Errorf("%s expired on %s; %s", f.Cert, formatTime(leaf.NotAfter), renew)
	}
	if h.roots != nil {
		if err := h.verifyChain(list, now, x509.ExtKeyUsageAny); err != nil {
			return nil, fmt.Errorf("%s %w; copy the certificate and the CA certificate from the same directory, or %s", f.Cert, err, renew)
		}
	}
	// Require serverAuth and clientAuth at startup. Otherwise a missing key usage would go
	// unnoticed until the node's role changes.
	if node != "" && (h.verifyChain(list, now, x509.ExtKeyUsageServerAuth) != nil || h.verifyChain(list, now, x509.ExtKeyUsageClientAuth) != nil) {
		return nil, fmt.Errorf("%s must allow both serverAuth and clientAuth, because a node is both a TLS server and a TLS client; add both to its extended key usage, or %s", f.Cert, renew)
	}
	pair.Leaf = leaf
	h.certificate, h.name = &pair, name
	h.trackExpiry(f.Cert, leaf)
	return h, nil
}

func (h *bundle) trackExpiry(file string, c *x509.Certificate) {
	if h.expiry.IsZero() || c.NotAfter.Before(h.expiry) {
		h.expiry, h.expiringFile = c.NotAfter, file
	}
}

// verifyChain verifies a certificate chain, leaf first, against the trusted CAs. It does not check
// names.
func (h *bundle) verifyChain(chain []*x509.Certificate, now time.Time, usage x509.ExtKeyUsage) error {
	if now.After(chain[0].NotAfter) {
		return fmt.Errorf("expired on %s", formatTime(chain[0].NotAfter))
	}
	between := x509.NewCertPool()
	for _, c := range chain[1:] {
		between.AddCert(c)
	}
	_, err := chain[0].Verify(x509.VerifyOptions{Roots: h.roots, Intermediates: between, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{usage}})
	if _, unknown := errors.AsType[x509.UnknownAuthorityError](err); unknown {
		from := cmp.Or(h.ca, "the system trust store")
		return fmt.Errorf("was not signed by the CA in %s, but by %q", from, chain[0].Issuer.CommonName)
	}
	if err != nil {
		return fmt.Errorf("is invalid: %w", err)
	}
	return nil
}

func formatTime(t time.Time) string { return t.UTC().Format("2 January 2006, 15:04:05 MST") }
