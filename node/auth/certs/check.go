package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Files are where a certificate, its key and that of the authority are.
type Files struct {
	Cert, Key string // both "": none is shown
	CA        string // "": the authorities that the operating system trusts
}

// texts are the contents of Files.
type texts struct{ cert, key, ca string }

// holding is what the files of one moment are good for.
type holding struct {
	texts texts
	own   *tls.Certificate // nil: none
	name  Name             // of own, zero if it has none
	roots *x509.CertPool   // nil: the operating system's
	ca    string           // where roots are from
	ends  time.Time        // the first certificate does, zero if there is none
	first string           // file of that one
}

// examine checks files against each other and the clock. node is the id of the
// node that they are for, "" for a user's. An error says in a sentence what was
// found, what was expected and what mends it.
func examine(f Files, t texts, node string, now time.Time) (*holding, error) {
	h := &holding{texts: t, ca: f.CA}
	if f.CA != "" {
		list, err := parseCertificates([]byte(t.ca))
		if err != nil {
			return nil, fmt.Errorf("%s: %w: it is to hold the certificate of the CA", f.CA, err)
		}
		// An old CA that was left beside its successor is no reason to refuse both.
		if good := slices.DeleteFunc(slices.Clone(list), func(c *x509.Certificate) bool { return now.After(c.NotAfter) }); len(good) > 0 {
			list = good
		}
		h.roots = x509.NewCertPool()
		for _, c := range list {
			h.roots.AddCert(c)
			h.note(f.CA, c)
		}
		if now.After(h.ends) {
			return nil, fmt.Errorf("%s: the CA's certificate ended on %s, and with it all that it signed: make a new one with baton init", f.CA, day(h.ends))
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
	renew := "make a new one with: baton cert " + name.Cluster + " " + name.ID
	switch {
	case !named && node != "":
		return nil, fmt.Errorf("%s: the certificate is not for a node: it needs the name baton://CLUSTER/node/%s, as those of baton init have", f.Cert, node)
	case node != "" && (name.Kind != Node || name.ID != node):
		return nil, fmt.Errorf("%s is for %s %s, and this is node %s: take the files of %s, or make some with: baton cert %s %s",
			f.Cert, name.Kind, name.ID, node, node, name.Cluster, node)
	case !named:
		renew = "get a new one"
	}
	pair, err := tls.X509KeyPair([]byte(t.cert), []byte(t.key))
	if err != nil {
		return nil, fmt.Errorf("%s does not belong to %s: copy both from the same folder, or %s", f.Key, f.Cert, renew)
	}
	if now.Before(leaf.NotBefore) {
		return nil, fmt.Errorf("%s begins on %s, and here it is %s: set this machine's clock", f.Cert, leaf.NotBefore.Format(time.RFC3339), now.Format(time.RFC3339))
	}
	if now.After(leaf.NotAfter) {
		return nil, fmt.Errorf("%s ended on %s: %s", f.Cert, day(leaf.NotAfter), renew)
	}
	if h.roots != nil {
		if err := h.trusts(list, now, x509.ExtKeyUsageAny); err != nil {
			return nil, fmt.Errorf("%s %w: copy both from the same folder, or %s", f.Cert, err, renew)
		}
	}
	// With one of the two a node works until its role changes.
	if node != "" && (h.trusts(list, now, x509.ExtKeyUsageServerAuth) != nil || h.trusts(list, now, x509.ExtKeyUsageClientAuth) != nil) {
		return nil, fmt.Errorf("%s is not for both serverAuth and clientAuth, which a node needs to lead and to follow: have both put into its extended key usage, or %s", f.Cert, renew)
	}
	pair.Leaf = leaf
	h.own, h.name = &pair, name
	h.note(f.Cert, leaf)
	return h, nil
}

// note keeps the end that comes first.
func (h *holding) note(file string, c *x509.Certificate) {
	if h.ends.IsZero() || c.NotAfter.Before(h.ends) {
		h.ends, h.first = c.NotAfter, file
	}
}

// trusts says why a chain, the certificate itself first, is not to be trusted. It
// does not look at names.
func (h *holding) trusts(chain []*x509.Certificate, now time.Time, usage x509.ExtKeyUsage) error {
	if now.After(chain[0].NotAfter) {
		return fmt.Errorf("ended on %s", day(chain[0].NotAfter))
	}
	between := x509.NewCertPool()
	for _, c := range chain[1:] {
		between.AddCert(c)
	}
	_, err := chain[0].Verify(x509.VerifyOptions{Roots: h.roots, Intermediates: between, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{usage}})
	if unknown := (x509.UnknownAuthorityError{}); errors.As(err, &unknown) {
		from := h.ca
		if from == "" {
			from = "this machine's list"
		}
		return fmt.Errorf("was not signed by the CA in %s, but by %q", from, chain[0].Issuer.CommonName)
	}
	if err != nil {
		return fmt.Errorf("is not good: %w", err)
	}
	return nil
}

func day(t time.Time) string { return t.UTC().Format("2 January 2006, 15:04:05 MST") }
