package certs

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"net/url"
	"path/filepath"
	"slices"
	"time"

	"baton/node/pkg/escape"
)

const (
	year = 365 * 24 * time.Hour
	// AuthorityLifetime and Lifetime are the validity periods of CA certificates and leaf
	// certificates.
	AuthorityLifetime = 10 * year
	Lifetime          = 5 * year
	// clockSkew is how far new certificates are backdated, to tolerate clock differences.
	clockSkew = time.Hour
)

// Authority is the certificate authority (CA) of one cluster. Its private key is sufficient to
// impersonate any node or user.
type Authority struct {
	cluster string
	chain   []*x509.Certificate // the CA's certificate, followed by its issuers
	trust   trustStore
	key     crypto.Signer
}

// NewAuthority creates a self-signed CA with a new ECDSA P-256 key.
func NewAuthority(cluster string, now time.Time) (*Authority, error) {
	if err := (Name{Cluster: cluster, ID: "ca"}).Validate(); err != nil {
		return nil, err
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("cannot generate a private key: %w", err)
	}
	// The serial number gives the old and the new CA of a rotation different subjects.
	subject := pkix.Name{CommonName: "baton " + cluster, SerialNumber: rand.Text()[:8]}
	template := &x509.Certificate{
		Subject:               subject,
		URIs:                  []*url.URL{{Scheme: scheme, Host: cluster}},
		NotBefore:             now.Add(-clockSkew),
		NotAfter:              now.Add(AuthorityLifetime),
		IsCA:                  true,
		BasicConstraintsValid: true,
		MaxPathLenZero:        true,
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	cert, err := signCertificate(template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	chain := []*x509.Certificate{cert}
	return &Authority{cluster: cluster, chain: chain, trust: newTrustStore("", chain), key: key}, nil
}

// OpenAuthority loads a root or intermediate CA. keyPath holds its private key. certPath holds its
// certificate and, in any order, its issuers and other trusted CAs. If cluster is empty, the name
// comes from a certificate that [NewAuthority] created, or else from the directory of certPath.
func OpenAuthority(cluster, certPath, keyPath string, now time.Time) (*Authority, error) {
	certFile, certErr := readFile(certPath)
	keyFile, keyErr := readFile(keyPath)
	if err := cmp.Or(certErr, keyErr); err != nil {
		return nil, err
	}
	list, certErr := certFile.parseCertificates()
	key, keyErr := keyFile.parseKey()
	if err := cmp.Or(certErr, certFile.checkSyntax(), keyErr); err != nil {
		return nil, err
	}

	list = rootsFirst(list)
	a := &Authority{key: key, trust: newTrustStore(certPath, list)}
	a.selectChain(list, now)
	if a.chain == nil {
		return nil, fmt.Errorf(
			"the private key %s does not match any certificate in %s; "+
				"if it is the key of an intermediate CA, add that CA's certificate with: cat intermediate.crt >> %s",
			keyPath, certPath, escape.ShellQuote(certPath))
	}

	if err := a.checkCanSign(certPath, now); err != nil {
		return nil, err
	}

	own := a.chain[0]
	namesCluster := len(own.URIs) == 1 && own.URIs[0].Scheme == scheme
	if cluster == "" && namesCluster {
		cluster = own.URIs[0].Host
	}
	dir, _ := filepath.Abs(filepath.Dir(certPath))
	a.cluster = cmp.Or(cluster, filepath.Base(dir))
	return a, Name{Cluster: a.cluster, ID: "ca"}.Validate()
}

// checkCanSign checks that the CA's certificate may sign others, and that its whole chain is valid at
// now. Errors name the file certPath.
func (a *Authority) checkCanSign(certPath string, now time.Time) error {
	own := a.chain[0]
	usageAllowsSigning := own.KeyUsage == 0 || own.KeyUsage&x509.KeyUsageCertSign != 0
	if !own.IsCA || !usageAllowsSigning {
		return fmt.Errorf(
			"the certificate %q in %s cannot sign certificates; a CA needs basicConstraints=CA:TRUE and keyUsage=keyCertSign",
			subjectOf(own), certPath)
	}
	for _, c := range a.chain {
		if err := checkValidity(c, caPosition(c), now); err != nil {
			return fmt.Errorf("the %s CA certificate %q in %s %w; replace it with a valid certificate",
				caPosition(c), subjectOf(c), certPath, err)
		}
	}
	return nil
}

// selectChain sets a.chain to the chain of a certificate in list that matches a.key. A renewed or
// cross-signed CA has several such certificates. A later one wins if it is already valid and its chain
// expires later.
func (a *Authority) selectChain(list []*x509.Certificate, now time.Time) {
	for _, c := range list {
		if !matchesKey(c, a.key) {
			continue
		}
		chain := a.trust.findChain([]*x509.Certificate{c}, now)
		if a.chain == nil {
			a.chain = chain
			continue
		}
		alreadyValid := !now.Before(c.NotBefore)
		lastsLonger := firstToExpire(chain).NotAfter.After(a.Expiry())
		if alreadyValid && lastsLonger {
			a.chain = chain
		}
	}
}

// rootsFirst returns a copy of list in which the roots precede the intermediates, because keytool imports
// only the first certificate of a file.
func rootsFirst(list []*x509.Certificate) []*x509.Certificate {
	var roots, intermediates []*x509.Certificate
	for _, c := range list {
		if isRoot(c) {
			roots = append(roots, c)
		} else {
			intermediates = append(intermediates, c)
		}
	}
	return append(roots, intermediates...)
}

// Chain returns the CA's certificate, followed by its known issuers.
func (a *Authority) Chain() CASet { return slices.Clone(a.chain) }

// Expiry returns the first expiry time in the CA's chain. No issued certificate is valid for longer.
func (a *Authority) Expiry() time.Time { return firstToExpire(a.chain).NotAfter }

// HasRoot reports whether the CA's chain includes its root certificate.
func (a *Authority) HasRoot() bool { return isRoot(a.chain[len(a.chain)-1]) }

// PEM returns all trusted CA certificates and the CA's private key in PEM format.
func (a *Authority) PEM() (cert, key []byte, err error) {
	key, err = encodeKey(a.key)
	return encodeCertificates(a.trust.anchors...), key, err
}

// Issue returns a new certificate with the given lifetime and its private key, both in PEM format.
// The intermediate CAs follow the certificate. hosts are the DNS names and IP addresses that
// third-party clients verify. Issue fails if the constraints of a CA forbid the certificate.
func (a *Authority) Issue(kind Kind, id string, hosts []string, now time.Time, life time.Duration) (cert, key []byte, err error) {
	name := Name{Cluster: a.cluster, Kind: kind, ID: id}
	if err := name.Validate(); err != nil {
		return nil, nil, err
	}
	leafKey, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot generate a private key: %w", err)
	}

	template := a.leafTemplate(name, hosts, now, life)
	leaf, err := signCertificate(template, a.chain[0], leafKey.Public(), a.key)
	if err != nil {
		return nil, nil, err
	}
	chain := append([]*x509.Certificate{leaf}, a.chain...)
	if err := a.checkConstraints(chain, template.ExtKeyUsage, now); err != nil {
		return nil, nil, err
	}
	if a.HasRoot() { // omit the root, because a verifier uses its own copy
		chain = chain[:len(chain)-1]
	}
	key, err = encodeKey(leafKey)
	return encodeCertificates(chain...), key, err
}

// checkConstraints verifies a new chain, leaf first, for each usage. It thus detects a leaf that the
// constraints of a CA forbid.
func (a *Authority) checkConstraints(chain []*x509.Certificate, usages []x509.ExtKeyUsage, now time.Time) error {
	loadedFromFile := a.trust.path != ""
	if !loadedFromFile {
		return nil // a CA from NewAuthority has no constraints
	}
	top := newTrustStore(a.trust.path, chain[len(chain)-1:])
	for _, usage := range usages {
		if err := top.verifyChain(chain, now, usage); err != nil {
			return fmt.Errorf("the CA in %s cannot issue this certificate: for %v, the certificate %w", a.trust.path, usage, err)
		}
	}
	return nil
}

// leafTemplate returns the template of a certificate that expires no later than the CA. A user's
// certificate is valid only for TLS clients.
func (a *Authority) leafTemplate(name Name, hosts []string, now time.Time, life time.Duration) *x509.Certificate {
	template := &x509.Certificate{
		Subject: pkix.Name{
			CommonName:   name.ID,
			SerialNumber: issuedPrefix + now.UTC().Format(time.RFC3339Nano),
		},
		URIs:                  []*url.URL{name.uri()},
		NotBefore:             now.Add(-clockSkew),
		NotAfter:              now.Add(life),
		BasicConstraintsValid: true,
		KeyUsage:              x509.KeyUsageDigitalSignature,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	if template.NotAfter.After(a.Expiry()) {
		template.NotAfter = a.Expiry()
	}
	if name.Kind != User {
		template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	}
	for _, h := range hosts {
		if ip := net.ParseIP(h); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, h)
		}
	}
	return template
}

// signCertificate creates a certificate from a template, with a random serial number.
func signCertificate(template, parent *x509.Certificate, public crypto.PublicKey, key crypto.Signer) (*x509.Certificate, error) {
	der, err := x509.CreateCertificate(rand.Reader, template, parent, public, key)
	if err != nil {
		return nil, fmt.Errorf("cannot create a certificate: %w", err)
	}
	return x509.ParseCertificate(der)
}
