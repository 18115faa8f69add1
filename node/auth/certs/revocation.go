package certs

import (
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"time"

	"baton/node/auth/revocation"
)

// issuedPrefix starts the subject attribute serialNumber, in which [Authority.Issue] records the
// exact time of issue. NotBefore cannot serve this purpose: it is backdated and has whole seconds.
const issuedPrefix = "issued "

// Describe returns the fields of c that revocation depends on. For a certificate from another CA,
// the time of issue is NotBefore. A backdated certificate thus counts as older than it is, so it
// cannot escape a revocation.
func Describe(c *x509.Certificate) revocation.Certificate {
	name, _ := NameOf(c)
	d := revocation.Certificate{
		Kind:   string(name.Kind),
		Name:   name.ID,
		Serial: fmt.Sprintf("%X", c.SerialNumber),
		Issued: c.NotBefore,
	}
	// An Authority stores the exact time of issue in the subject.
	text, hasIssueTime := strings.CutPrefix(c.Subject.SerialNumber, issuedPrefix)
	if hasIssueTime {
		at, err := time.Parse(time.RFC3339Nano, text)
		if err == nil {
			d.Issued = at
		}
	}
	return d
}

// ParseLeaf returns the first certificate in PEM data that is not a CA certificate. The path appears
// in errors.
func ParseLeaf(path string, data []byte) (*x509.Certificate, error) {
	list, err := file{path, string(data)}.parseCertificates()
	if err != nil {
		return nil, err
	}
	for _, c := range list {
		if !c.IsCA {
			return c, nil
		}
	}
	return nil, errors.New("the file contains only CA certificates")
}

// Describe describes the certificate in use, which must exist.
func (k *Keys) Describe() revocation.Certificate {
	return Describe(k.current.Load().certificate.Leaf)
}

// CheckCertificate applies [Port.Check] to the client certificate. It returns nil if the client has
// presented none, or if the handshake has not finished. It may be called from any goroutine.
func (c *Conn) CheckCertificate() error {
	if leaf := c.leaf.Load(); leaf != nil && c.port.Check != nil {
		return c.port.Check(*leaf)
	}
	return nil
}
