package certs

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"baton/node/pkg/escape"
)

// maxChainLength bounds the search for a certification path.
const maxChainLength = 8

// Positions of a certificate in its chain.
const (
	Leaf         = "leaf"
	Intermediate = "intermediate"
	Root         = "root"
)

// Expiry identifies the certificate of a chain that expires first.
type Expiry struct {
	At       time.Time // zero if there is no chain
	File     string    // path of the file that contains the certificate
	Subject  string    // distinguished name, such as "CN=Example CA"
	Position string    // Leaf, Intermediate or Root
}

// trustStore holds the trusted CA certificates. The zero value stands for the system root CAs.
type trustStore struct {
	path    string
	anchors []*x509.Certificate
	roots   *x509.CertPool
}

func newTrustStore(path string, anchors []*x509.Certificate) trustStore {
	return trustStore{path, anchors, newPool(anchors)}
}

func newPool(list []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range list {
		pool.AddCert(c)
	}
	return pool
}

// isRoot reports whether c is self-signed. A self-issued certificate that links a CA's old and new
// key is not a root.
func isRoot(c *x509.Certificate) bool {
	return bytes.Equal(c.RawSubject, c.RawIssuer) && (len(c.AuthorityKeyId) == 0 || bytes.Equal(c.AuthorityKeyId, c.SubjectKeyId))
}

func caPosition(c *x509.Certificate) string {
	if isRoot(c) {
		return Root
	}
	return Intermediate
}

func subjectOf(c *x509.Certificate) string { return strings.ToValidUTF8(c.Subject.String(), "?") }

// firstToExpire prefers the issuer if two certificates expire together, because renewing the other
// one would not help.
func firstToExpire(chain []*x509.Certificate) *x509.Certificate {
	chain = slices.Clone(chain)
	slices.Reverse(chain)
	return slices.MinFunc(chain, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
}

// findChain returns the certification path in use, from own[0] to its root or to the last issuer
// that is available. own holds the certificates that the local process presents.
//
// Renewed and cross-signed CAs offer several paths. A verifier needs only one of them, so findChain
// returns the trusted path that lasts longest. A presented intermediate takes precedence over a copy
// in the CA file, because a peer that trusts only the root depends on it. Unlike
// [x509.Certificate.Verify], the search continues past a trusted intermediate, as OpenSSL does.
func (s trustStore) findChain(own []*x509.Certificate, now time.Time) (best []*x509.Certificate) {
	isPresentedInstead := func(c *x509.Certificate) bool {
		return !isRoot(c) && !slices.ContainsFunc(own, c.Equal) && slices.ContainsFunc(own, func(o *x509.Certificate) bool {
			return !isRoot(o) && bytes.Equal(o.RawSubject, c.RawSubject) && bytes.Equal(o.RawSubjectPublicKeyInfo, c.RawSubjectPublicKeyInfo)
		})
	}
	rank := func(chain []*x509.Certificate) int {
		switch {
		case !slices.ContainsFunc(chain, func(c *x509.Certificate) bool {
			return slices.ContainsFunc(s.anchors, c.Equal)
		}):
			return 0
		case slices.ContainsFunc(chain, func(c *x509.Certificate) bool { return now.Before(c.NotBefore) }):
			return 1
		case slices.ContainsFunc(chain, isPresentedInstead):
			return 2
		}
		return 3
	}
	candidates := slices.Clone(s.anchors)
	for _, c := range own[1:] {
		// A verifier uses its own copy of a root, not the presented one.
		if !slices.ContainsFunc(s.anchors, func(a *x509.Certificate) bool {
			return a.Equal(c) || isRoot(a) && isRoot(c) && bytes.Equal(a.RawSubjectPublicKeyInfo, c.RawSubjectPublicKeyInfo)
		}) {
			candidates = append(candidates, c)
		}
	}
	var extend func(chain []*x509.Certificate)
	extend = func(chain []*x509.Certificate) {
		last := chain[len(chain)-1]
		complete := true
		for _, c := range candidates {
			if !isRoot(last) && len(chain) < maxChainLength && bytes.Equal(last.RawIssuer, c.RawSubject) && !slices.ContainsFunc(chain, c.Equal) && last.CheckSignatureFrom(c) == nil {
				complete = false
				extend(append(slices.Clip(chain), c))
			}
		}
		if complete && (best == nil || cmp.Or(rank(chain)-rank(best), firstToExpire(chain).NotAfter.Compare(firstToExpire(best).NotAfter)) > 0) {
			best = chain
		}
	}
	extend(own[:1])
	return best
}

// findExpiry returns the first expiry in the chain in use. path is the file that contains own.
func (s trustStore) findExpiry(path string, own []*x509.Certificate, now time.Time) Expiry {
	c := firstToExpire(s.findChain(own, now))
	e := Expiry{At: c.NotAfter, File: path, Subject: subjectOf(c), Position: caPosition(c)}
	switch {
	case c == own[0]:
		e.Position = Leaf
	case !slices.ContainsFunc(own, c.Equal), isRoot(c) && slices.ContainsFunc(s.anchors, c.Equal):
		e.File = s.path
	}
	return e
}

// missingIssuerError means that a chain does not lead to a trusted CA.
type missingIssuerError struct{ store, issuer string }

func (e missingIssuerError) Error() string {
	return fmt.Sprintf("was not signed by the CA in %s, but by %q; either the CA is wrong, or that intermediate CA is missing from the certificate file", e.store, e.issuer)
}

// verifyChain verifies a certificate chain, leaf first. It does not check names. The error text is
// a predicate whose subject is the leaf certificate.
func (s trustStore) verifyChain(chain []*x509.Certificate, now time.Time, usage x509.ExtKeyUsage) error {
	_, err := chain[0].Verify(x509.VerifyOptions{
		Roots:         s.roots,
		Intermediates: newPool(chain[1:]),
		CurrentTime:   now,
		KeyUsages:     []x509.ExtKeyUsage{usage},
	})
	if err == nil {
		return nil
	}
	// Find the cause by names only. The chain may come from an unauthenticated peer, so the work is
	// bounded and includes no signature checks.
	// An expired CA takes precedence over an expired leaf, because a new leaf would not help.
	leafErr := checkValidity(chain[0], Leaf, now)
	_, unknown := errors.AsType[x509.UnknownAuthorityError](err)
	c := chain[0]
	for range maxChainLength {
		issuer := findIssuer(c, slices.Concat(s.anchors, chain[1:]), now)
		if issuer == nil || isRoot(issuer) && !slices.Contains(s.anchors, issuer) {
			if unknown {
				return missingIssuerError{cmp.Or(s.path, "the system trust store"), cmp.Or(c.Issuer.CommonName, c.Issuer.String())}
			}
			break
		}
		err := checkValidity(issuer, caPosition(issuer), now)
		if err != nil && (leafErr == nil || now.After(issuer.NotAfter)) {
			return fmt.Errorf("depends on the %s CA certificate %q, which %w", caPosition(issuer), subjectOf(issuer), err)
		}
		c = issuer
		if slices.Contains(s.anchors, c) {
			break
		}
	}
	return cmp.Or(leafErr, fmt.Errorf("is invalid: %w", err))
}

// findIssuer returns the candidate that c names as its issuer, or nil. It prefers a candidate that
// is valid at now.
func findIssuer(c *x509.Certificate, candidates []*x509.Certificate, now time.Time) (issuer *x509.Certificate) {
	for _, x := range candidates {
		sameKey := len(c.AuthorityKeyId) == 0 || len(x.SubjectKeyId) == 0 || bytes.Equal(c.AuthorityKeyId, x.SubjectKeyId)
		if sameKey && bytes.Equal(c.RawIssuer, x.RawSubject) && (issuer == nil || checkValidity(issuer, caPosition(issuer), now) != nil) {
			issuer = x
		}
	}
	return issuer
}

// expiredError means that a certificate of a chain has expired. Its Expiry has no File.
type expiredError struct{ Expiry }

func (e expiredError) Error() string { return "expired on " + formatTime(e.At) }

// ExpiredCertificate describes the certificate for adminapi.ExpiredCertificateOf.
func (e expiredError) ExpiredCertificate() (position, subject string, at time.Time) {
	return e.Position, e.Subject, e.At
}

// checkValidity returns an error if now is outside the validity period of c. position is the place of c
// in its chain.
func checkValidity(c *x509.Certificate, position string, now time.Time) error {
	switch {
	case now.Before(c.NotBefore):
		return fmt.Errorf("is not valid until %s, but the current time is %s; check this host's clock", c.NotBefore.UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339))
	case now.After(c.NotAfter):
		return expiredError{Expiry{At: c.NotAfter, Subject: subjectOf(c), Position: position}}
	}
	return nil
}

// verifyHost checks that a server certificate is valid for a host name or an IP address.
func verifyHost(c *x509.Certificate, host string) error {
	if c.VerifyHostname(host) == nil {
		return nil
	}
	return hostMismatch(c, host)
}

// verifyBrokerHost is like verifyHost, but also rejects the matches that Go accepts and OpenSSL
// rejects: a host with a trailing dot, a wildcard that is followed by only one label, and a wildcard
// that stands for a label with an underscore. See X509_check_host.
func verifyBrokerHost(c *x509.Certificate, host string) error {
	if strings.HasSuffix(host, ".") {
		return fmt.Errorf("many clients do not match %s with a certificate; omit the trailing dot", host)
	}
	label, domain, _ := strings.Cut(host, ".")
	usable := *c
	if strings.Contains(label, "_") || !strings.Contains(domain, ".") {
		usable.DNSNames = slices.DeleteFunc(slices.Clone(c.DNSNames), func(name string) bool {
			return strings.HasPrefix(name, "*")
		})
	}
	switch {
	case usable.VerifyHostname(host) == nil:
		return nil
	case c.VerifyHostname(host) == nil:
		return fmt.Errorf("many clients do not accept a wildcard for this name: %w", hostMismatch(c, host))
	}
	return hostMismatch(c, host)
}

// hostMismatch returns the error for a server certificate that is not valid for a host.
func hostMismatch(c *x509.Certificate, host string) error {
	if name, ok := NameOf(c); ok && name.Kind == Node {
		return fmt.Errorf("the certificate of node %s is valid for %q, not for %s; connect to one of those names, or run \"baton cert issue %s %s --san %[3]s\" and deploy the new certificate",
			escape.Name(name.ID), strings.Join(HostsOf(c), ", "), host, name.Cluster, escape.ShellQuote(name.ID))
	}
	san := "DNS:" + host
	if net.ParseIP(host) != nil {
		san = "IP:" + host
	}
	if names := HostsOf(c); len(names) > 0 {
		return fmt.Errorf("the server's certificate is valid for %q, not for %s; connect to one of those names, or reissue the certificate with the subject alternative name %s", strings.Join(names, ", "), host, san)
	}
	return fmt.Errorf("the server's certificate has only the common name (CN) %q and no subject alternative name (SAN), so it is not valid for %s; "+
		"reissue it with keytool -ext SAN=%[3]s or openssl req -addext subjectAltName=%[3]s", c.Subject.CommonName, host, san)
}

// HostsOf returns the DNS names and IP addresses for which a certificate is valid.
func HostsOf(c *x509.Certificate) []string {
	hosts := slices.Clone(c.DNSNames)
	for _, ip := range c.IPAddresses {
		hosts = append(hosts, ip.String())
	}
	return hosts
}

func formatTime(t time.Time) string { return t.UTC().Format("2 January 2006, 15:04:05 MST") }
