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
	selfIssued := bytes.Equal(c.RawSubject, c.RawIssuer)
	sameKey := len(c.AuthorityKeyId) == 0 || bytes.Equal(c.AuthorityKeyId, c.SubjectKeyId)
	return selfIssued && sameKey
}

func caPosition(c *x509.Certificate) string {
	if isRoot(c) {
		return Root
	}
	return Intermediate
}

func subjectOf(c *x509.Certificate) string { return strings.ToValidUTF8(c.Subject.String(), "?") }

// firstToExpire returns the certificate of a chain that expires first. It prefers the issuer if two
// certificates expire together, because renewing the other one would not help.
func firstToExpire(chain []*x509.Certificate) *x509.Certificate {
	issuersFirst := slices.Clone(chain)
	slices.Reverse(issuersFirst) // MinFunc returns the first of equal elements
	return slices.MinFunc(issuersFirst, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
}

// findChain returns the certification path in use, from own[0] to its root or to the last issuer
// that is available. own holds the certificates that the local process presents.
//
// Renewed and cross-signed CAs offer several paths. A verifier needs only one of them, so findChain
// returns the trusted path that lasts longest. A presented intermediate takes precedence over a copy
// in the CA file, because a peer that trusts only the root depends on it. Unlike
// [x509.Certificate.Verify], the search continues past a trusted intermediate, as OpenSSL does.
func (s trustStore) findChain(own []*x509.Certificate, now time.Time) (best []*x509.Certificate) {
	candidates := slices.Clone(s.anchors)
	for _, c := range own[1:] {
		if !s.hasCopyOf(c) { // a verifier uses its own copy of a root, not the presented one
			candidates = append(candidates, c)
		}
	}

	beatsBest := func(chain []*x509.Certificate) bool {
		rank := s.rankChain(chain, own, now)
		bestRank := s.rankChain(best, own, now)
		if rank != bestRank {
			return rank > bestRank
		}
		return firstToExpire(chain).NotAfter.After(firstToExpire(best).NotAfter)
	}
	for _, chain := range completeChains(own[:1], candidates) {
		if best == nil || beatsBest(chain) {
			best = chain
		}
	}
	return best
}

// hasCopyOf reports whether the store contains c or, if c is a root, a root with the same key.
func (s trustStore) hasCopyOf(c *x509.Certificate) bool {
	return slices.ContainsFunc(s.anchors, func(anchor *x509.Certificate) bool {
		bothRoots := isRoot(anchor) && isRoot(c)
		return anchor.Equal(c) || (bothRoots && haveSameKey(anchor, c))
	})
}

func haveSameKey(a, b *x509.Certificate) bool {
	return bytes.Equal(a.RawSubjectPublicKeyInfo, b.RawSubjectPublicKeyInfo)
}

// completeChains returns all paths that start with chain and that no candidate can extend further.
func completeChains(chain, candidates []*x509.Certificate) (complete [][]*x509.Certificate) {
	for _, c := range candidates {
		if canExtend(chain, c) {
			longer := append(slices.Clip(chain), c)
			complete = append(complete, completeChains(longer, candidates)...)
		}
	}
	if len(complete) == 0 {
		return [][]*x509.Certificate{chain}
	}
	return complete
}

// canExtend reports whether issuer can follow the last certificate of chain.
func canExtend(chain []*x509.Certificate, issuer *x509.Certificate) bool {
	last := chain[len(chain)-1]
	if isRoot(last) || len(chain) >= maxChainLength {
		return false
	}
	if !bytes.Equal(last.RawIssuer, issuer.RawSubject) || slices.ContainsFunc(chain, issuer.Equal) {
		return false
	}
	return last.CheckSignatureFrom(issuer) == nil
}

// Ranks of a certification path, from worst to best.
const (
	rankUntrusted   = iota // the path contains no trusted certificate
	rankNotYetValid        // the validity of a certificate starts in the future
	rankUsesCopy           // the path uses the CA file's copy of a presented intermediate
	rankPreferred
)

// rankChain returns the rank of a certification path. own holds the presented certificates.
func (s trustStore) rankChain(chain, own []*x509.Certificate, now time.Time) int {
	trusted := func(c *x509.Certificate) bool { return slices.ContainsFunc(s.anchors, c.Equal) }
	notYetValid := func(c *x509.Certificate) bool { return now.Before(c.NotBefore) }
	isCopy := func(c *x509.Certificate) bool { return isCopyOfIntermediate(c, own) }
	switch {
	case !slices.ContainsFunc(chain, trusted):
		return rankUntrusted
	case slices.ContainsFunc(chain, notYetValid):
		return rankNotYetValid
	case slices.ContainsFunc(chain, isCopy):
		return rankUsesCopy
	}
	return rankPreferred
}

// isCopyOfIntermediate reports whether own lacks the intermediate c, but contains another one with
// the same subject and key.
func isCopyOfIntermediate(c *x509.Certificate, own []*x509.Certificate) bool {
	if isRoot(c) || slices.ContainsFunc(own, c.Equal) {
		return false
	}
	return slices.ContainsFunc(own, func(other *x509.Certificate) bool {
		return !isRoot(other) && bytes.Equal(other.RawSubject, c.RawSubject) && haveSameKey(other, c)
	})
}

// findExpiry returns the first expiry in the chain in use. path is the file that contains own.
func (s trustStore) findExpiry(path string, own []*x509.Certificate, now time.Time) Expiry {
	first := firstToExpire(s.findChain(own, now))
	expiry := Expiry{At: first.NotAfter, File: path, Subject: subjectOf(first), Position: caPosition(first)}
	presented := slices.ContainsFunc(own, first.Equal)
	trustedRoot := isRoot(first) && slices.ContainsFunc(s.anchors, first.Equal)
	switch {
	case first == own[0]:
		expiry.Position = Leaf
	case !presented || trustedRoot: // the CA file contains the certificate
		expiry.File = s.path
	}
	return expiry
}

// missingIssuerError means that a chain does not lead to a trusted CA.
type missingIssuerError struct{ store, issuer string }

func (e missingIssuerError) Error() string {
	return fmt.Sprintf(
		"was not signed by the CA in %s, but by %q; either the CA is wrong, or that intermediate CA is missing from the certificate file",
		e.store, e.issuer)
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
	if err != nil {
		return s.explainInvalidChain(chain, now, err)
	}
	return nil
}

// explainInvalidChain follows the issuers of the leaf to find the cause of verifyErr: a missing issuer, or
// a certificate outside its validity period. The chain may come from an unauthenticated peer, so the
// search is bounded and compares only names, not signatures.
func (s trustStore) explainInvalidChain(chain []*x509.Certificate, now time.Time, verifyErr error) error {
	leafErr := checkValidity(chain[0], Leaf, now)
	_, unknownAuthority := errors.AsType[x509.UnknownAuthorityError](verifyErr)
	current := chain[0]
	for range maxChainLength {
		issuer := findIssuer(current, slices.Concat(s.anchors, chain[1:]), now)
		untrustedRoot := issuer != nil && isRoot(issuer) && !slices.Contains(s.anchors, issuer)
		if issuer == nil || untrustedRoot {
			if unknownAuthority {
				return missingIssuerError{
					store:  cmp.Or(s.path, "the system trust store"),
					issuer: cmp.Or(current.Issuer.CommonName, current.Issuer.String()),
				}
			}
			break
		}
		// An expired CA takes precedence over an expired leaf, because a new leaf would not help.
		err := checkValidity(issuer, caPosition(issuer), now)
		issuerTakesPrecedence := leafErr == nil || now.After(issuer.NotAfter)
		if err != nil && issuerTakesPrecedence {
			return fmt.Errorf("depends on the %s CA certificate %q, which %w", caPosition(issuer), subjectOf(issuer), err)
		}
		current = issuer
		if slices.Contains(s.anchors, current) {
			break
		}
	}
	return cmp.Or(leafErr, fmt.Errorf("is invalid: %w", verifyErr))
}

// findIssuer returns the candidate that c names as its issuer, or nil. It prefers a candidate that
// is valid at now.
func findIssuer(c *x509.Certificate, candidates []*x509.Certificate, now time.Time) *x509.Certificate {
	var lastInvalid *x509.Certificate
	for _, candidate := range candidates {
		if !namesIssuer(c, candidate) {
			continue
		}
		if checkValidity(candidate, caPosition(candidate), now) == nil {
			return candidate
		}
		lastInvalid = candidate
	}
	return lastInvalid
}

// namesIssuer reports whether the issuer name of c matches the candidate. The key IDs must match
// too, if both are present.
func namesIssuer(c, candidate *x509.Certificate) bool {
	haveKeyIDs := len(c.AuthorityKeyId) > 0 && len(candidate.SubjectKeyId) > 0
	if haveKeyIDs && !bytes.Equal(c.AuthorityKeyId, candidate.SubjectKeyId) {
		return false
	}
	return bytes.Equal(c.RawIssuer, candidate.RawSubject)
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
		return fmt.Errorf("is not valid until %s, but the current time is %s; check this host's clock",
			c.NotBefore.UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339))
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
	rejectsWildcards := strings.Contains(label, "_") || !strings.Contains(domain, ".")
	if rejectsWildcards {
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
	names := HostsOf(c)
	if name, ok := NameOf(c); ok && name.Kind == Node {
		return fmt.Errorf(
			"the certificate of node %s is valid for %q, not for %s; "+
				"connect to one of those names, or run \"baton cert issue %s %s --san %[3]s\" and deploy the new certificate",
			escape.Name(name.ID), strings.Join(names, ", "), host, name.Cluster, escape.ShellQuote(name.ID))
	}

	san := "DNS:" + host
	if net.ParseIP(host) != nil {
		san = "IP:" + host
	}
	if len(names) > 0 {
		return fmt.Errorf(
			"the server's certificate is valid for %q, not for %s; "+
				"connect to one of those names, or reissue the certificate with the subject alternative name %s",
			strings.Join(names, ", "), host, san)
	}
	return fmt.Errorf(
		"the server's certificate has only the common name (CN) %q and no subject alternative name (SAN), so it is not valid for %s; "+
			"reissue it with keytool -ext SAN=%[3]s or openssl req -addext subjectAltName=%[3]s",
		c.Subject.CommonName, host, san)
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
