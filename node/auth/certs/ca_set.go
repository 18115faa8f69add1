package certs

import (
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"fmt"
	"slices"
)

// CASet is a list of CA certificates. Certificates with the same public key are the same CA. The
// methods do not modify the list, and ignore validity periods.
type CASet []*x509.Certificate

// KeyID returns the SHA-256 hash of a certificate's SubjectPublicKeyInfo, in hexadecimal.
func KeyID(c *x509.Certificate) string {
	sum := sha256.Sum256(c.RawSubjectPublicKeyInfo)
	return hex.EncodeToString(sum[:])
}

// KeyIDs returns the [KeyID] of each certificate.
func (s CASet) KeyIDs() []string {
	var ids []string
	for _, c := range s {
		ids = append(ids, KeyID(c))
	}
	return ids
}

// Contains reports whether the set has a certificate with the public key of c.
func (s CASet) Contains(c *x509.Certificate) bool {
	return slices.ContainsFunc(s, func(own *x509.Certificate) bool {
		return bytes.Equal(own.RawSubjectPublicKeyInfo, c.RawSubjectPublicKeyInfo)
	})
}

// Without returns the CAs of s that other lacks.
func (s CASet) Without(other CASet) CASet {
	return slices.DeleteFunc(slices.Clone(s), other.Contains)
}

// With returns s, followed by the CAs of other that s lacks.
func (s CASet) With(other CASet) CASet { return slices.Concat(s, other.Without(s)) }

// PEM returns the certificates in PEM format. Roots come first, as in [Authority.PEM].
func (s CASet) PEM() []byte { return encodeCertificates(rootsFirst(s)...) }

// IssuersOf returns the CAs of s that have signed chain[0], directly or through other certificates of s
// or chain. chain must not be empty.
func (s CASet) IssuersOf(chain []*x509.Certificate) CASet {
	issuers := CASet{}
	candidates := slices.Concat(s, chain[1:])
	queue := []*x509.Certificate{chain[0]}
	for len(queue) > 0 {
		current := queue[0]
		queue = queue[1:]
		for _, c := range candidates {
			alreadyFound := slices.ContainsFunc(issuers, c.Equal)
			if !alreadyFound && current.CheckSignatureFrom(c) == nil {
				issuers = append(issuers, c)
				queue = append(queue, c)
			}
		}
	}
	return slices.DeleteFunc(issuers, func(c *x509.Certificate) bool { return !s.Contains(c) })
}

// Signed reports whether a CA of s is among the issuers of chain[0].
func (s CASet) Signed(chain []*x509.Certificate) bool { return len(s.IssuersOf(chain)) > 0 }

// CheckSuccessor returns an error unless a rotation can replace the CAs of s with those of next. next[0]
// is the new signing CA. The two sets must share no key, no issuer and no subject.
func (s CASet) CheckSuccessor(next CASet) error {
	if s.Contains(next[0]) {
		return fmt.Errorf("the CA %q has the key of the old CA: create a CA with a new key", subjectOf(next[0]))
	}
	for _, c := range next {
		for _, old := range s {
			trustsOldCA := next.Contains(old) || old.CheckSignatureFrom(c) == nil
			if trustsOldCA {
				return fmt.Errorf("the old and the new CA have a common issuer, so the nodes would still accept "+
					"the old CA: remove all certificates except that of %q from the file", subjectOf(next[0]))
			}
		}
	}
	for _, c := range next {
		// ZooKeeper stores the certificates of a PEM file under their subjects, so one would replace the other.
		if slices.ContainsFunc(s, func(old *x509.Certificate) bool { return subjectOf(old) == subjectOf(c) }) {
			return fmt.Errorf("the old and the new CA both have the subject %q, so not every program can "+
				"trust both: create a CA with another subject", subjectOf(c))
		}
	}
	return nil
}

// Trust identifies the CAs that [Keys] uses, each by its [KeyID].
type Trust struct {
	Issuer  string   // CA that has signed the presented certificate; empty if it is unknown
	Trusted []string // CAs in the CA file; callers must not modify it
	// Reduced is true if a reload has removed a CA. Connections that depend on it may still be open.
	Reduced bool
}

// Trust describes the CAs in use.
func (k *Keys) Trust() Trust { return k.current.Load().trust }

// describeTrust returns the trust of a new bundle. previous is the bundle that it replaces, or nil.
func (b *bundle) describeTrust(previous *bundle) Trust {
	trust := Trust{Trusted: CASet(b.anchors).KeyIDs()}
	if previous != nil {
		removed := CASet(previous.anchors).Without(b.anchors)
		trust.Reduced = previous.trust.Reduced || len(removed) > 0
	}
	if b.certificate == nil {
		return trust
	}
	chain, _ := b.contents.cert.parseCertificates() // parseBundle has parsed the same text
	for _, c := range slices.Concat(b.anchors, chain[1:]) {
		if chain[0].CheckSignatureFrom(c) == nil {
			trust.Issuer = KeyID(c)
		}
	}
	return trust
}
