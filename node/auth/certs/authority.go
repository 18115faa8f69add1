package certs

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/url"
	"time"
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
	cert    *x509.Certificate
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
	t := &x509.Certificate{
		Subject: pkix.Name{CommonName: "baton " + cluster}, URIs: []*url.URL{{Scheme: scheme, Host: cluster}},
		NotBefore: now.Add(-clockSkew), NotAfter: now.Add(AuthorityLifetime),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	cert, err := signCertificate(t, t, key.Public(), key)
	if err != nil {
		return nil, err
	}
	return &Authority{cluster: cluster, cert: cert, key: key}, nil
}

// ParseAuthority parses the certificate and key that [Authority.PEM] returned.
func ParseAuthority(cert, key []byte) (*Authority, error) {
	list, err := parseCertificates(cert)
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(key)
	if block == nil {
		return nil, errors.New("the private key is not in PEM format")
	}
	k, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("cannot parse the private key: %w", err)
	}
	a := &Authority{cert: list[0]}
	own, ok := k.(*ecdsa.PrivateKey)
	if !ok || !own.PublicKey.Equal(a.cert.PublicKey) {
		return nil, errors.New("the private key does not match the certificate")
	}
	a.key = own
	if len(a.cert.URIs) != 1 || a.cert.URIs[0].Scheme != scheme || !a.cert.IsCA {
		return nil, errors.New("the certificate is not a Baton cluster CA certificate")
	}
	a.cluster = a.cert.URIs[0].Host
	return a, nil
}

// Expiry returns the time at which the CA certificate expires. No issued certificate is valid for
// longer.
func (a *Authority) Expiry() time.Time { return a.cert.NotAfter }

// PEM returns the CA certificate and its private key in PEM format.
func (a *Authority) PEM() (cert, key []byte, err error) {
	key, err = encodeKey(a.key)
	return encodeCertificate(a.cert), key, err
}

// Issue returns a new certificate with the given lifetime and its private key, both in PEM format.
// hosts are the DNS names and IP addresses that third-party clients verify.
func (a *Authority) Issue(kind Kind, id string, hosts []string, now time.Time, life time.Duration) (cert, key []byte, err error) {
	name := Name{Cluster: a.cluster, Kind: kind, ID: id}
	if err := name.Validate(); err != nil {
		return nil, nil, err
	}
	own, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot generate a private key: %w", err)
	}
	t := &x509.Certificate{
		Subject: pkix.Name{CommonName: id}, URIs: []*url.URL{name.uri()},
		NotBefore: now.Add(-clockSkew), NotAfter: now.Add(life),
		BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	if t.NotAfter.After(a.cert.NotAfter) {
		t.NotAfter = a.cert.NotAfter
	}
	if kind != User {
		t.ExtKeyUsage = append(t.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	}
	for _, h := range hosts {
		if ip := net.ParseIP(h); ip != nil {
			t.IPAddresses = append(t.IPAddresses, ip)
		} else {
			t.DNSNames = append(t.DNSNames, h)
		}
	}
	c, err := signCertificate(t, a.cert, own.Public(), a.key)
	if err != nil {
		return nil, nil, err
	}
	key, err = encodeKey(own)
	return encodeCertificate(c), key, err
}

// signCertificate creates a certificate from the template t, with a random serial number.
func signCertificate(t, parent *x509.Certificate, public crypto.PublicKey, key crypto.Signer) (*x509.Certificate, error) {
	der, err := x509.CreateCertificate(rand.Reader, t, parent, public, key)
	if err != nil {
		return nil, fmt.Errorf("cannot create a certificate: %w", err)
	}
	return x509.ParseCertificate(der)
}

const pemCertificate = "CERTIFICATE"

func encodeCertificate(c *x509.Certificate) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: pemCertificate, Bytes: c.Raw})
}

func encodeKey(key crypto.Signer) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("cannot encode the private key: %w", err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), nil
}

// parseCertificates parses the certificates in PEM data. It fails if there are none.
func parseCertificates(b []byte) (list []*x509.Certificate, err error) {
	for block, rest := pem.Decode(b); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != pemCertificate {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("cannot parse a certificate: %w", err)
		}
		list = append(list, c)
	}
	if len(list) == 0 {
		return nil, errors.New("no PEM certificate found")
	}
	return list, nil
}
