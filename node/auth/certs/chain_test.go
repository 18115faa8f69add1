package certs_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/auth/certs"
	"baton/node/auth/certs/certstest"
	"baton/zkclient/resolver"
)

const day = 24 * time.Hour

// party is a CA or a node with a fixed name and key. It can have several certificates.
type party struct {
	name string
	key  *ecdsa.PrivateKey
}

func newParty(t *testing.T, name string) party {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	return party{name, key}
}

func (p party) keyPEM(t *testing.T) string {
	der, err := x509.MarshalPKCS8PrivateKey(p.key)
	require.NoError(t, err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
}

// sign returns a PEM CA certificate for subject that expires the given number of days after start.
func (p party) sign(t *testing.T, subject party, days time.Duration, changes ...func(*x509.Certificate)) string {
	c := &x509.Certificate{
		Subject:               pkix.Name{CommonName: subject.name},
		NotBefore:             start.Add(-10 * day),
		NotAfter:              start.Add(days * day),
		IsCA:                  true,
		BasicConstraintsValid: true,
	}
	for _, change := range changes {
		change(c)
	}
	der, err := x509.CreateCertificate(rand.Reader, c, &x509.Certificate{Subject: pkix.Name{CommonName: p.name}},
		subject.key.Public(), p.key)
	require.NoError(t, err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

func asNode(c *x509.Certificate) {
	c.IsCA, c.URIs = false, []*url.URL{{Scheme: "baton", Host: "prod", Path: "/node/n1"}}
}

func writeFiles(t *testing.T, cert, key, ca string) certs.Files {
	f := certs.FilesIn(t.TempDir())
	for path, text := range map[string]string{f.Cert: cert, f.Key: key, f.CA: ca} {
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	}
	return f
}

func TestChainInUse(t *testing.T) {
	r := newParty(t, "root")
	old := newParty(t, "old")
	i := newParty(t, "issuing")
	n := newParty(t, "n1")
	root := r.sign(t, r, 3000)
	inter := r.sign(t, i, 1000)
	leaf := i.sign(t, n, 365, asNode)
	briefRoot := r.sign(t, r, 2)
	briefInter := r.sign(t, i, 2)
	briefOld := old.sign(t, old, 2)
	const unparsable = "-----BEGIN CERTIFICATE-----\nMAA=\n-----END CERTIFICATE-----\n"
	const ownLeaf = "leaf CN=n1 in tls.crt"
	for _, c := range []struct{ name, cert, ca, expiring, err string }{
		{"leaf", leaf + inter, root, ownLeaf, ""},
		{"intermediate in tls.crt", leaf + briefInter, root, "intermediate CN=issuing in tls.crt", ""},
		{"leaf expires with its issuer", i.sign(t, n, 2, asNode) + briefInter, root, "intermediate CN=issuing in tls.crt", ""},
		{"intermediate in ca.crt", leaf, root + briefInter, "intermediate CN=issuing in ca.crt", ""},
		{"root", leaf + inter + briefRoot, briefRoot, "root CN=root in ca.crt", ""},
		{"root above a trusted intermediate", leaf, inter + briefRoot, "root CN=root in ca.crt", ""},
		{"root only in tls.crt", leaf + inter + briefRoot, inter, "root CN=root in tls.crt", ""},
		{"unused CAs", leaf + inter + briefOld, briefOld + root, ownLeaf, ""},
		{
			"unused CA with the same name",
			leaf + inter,
			func() string {
				x := newParty(t, "root")
				return x.sign(t, x, 2)
			}() + root,
			ownLeaf,
			"",
		},
		{"renewed root", leaf + inter + briefRoot, briefRoot + root, ownLeaf, ""},
		{"renewed root is not trusted yet", leaf + inter + root, briefRoot + inter, "root CN=root in ca.crt", ""},
		{"renewed intermediate", leaf + briefInter + inter, root, ownLeaf, ""},
		{"renewed intermediate is not presented", leaf + briefInter, root + inter, "intermediate CN=issuing in tls.crt", ""},
		{"unneeded cross-certificate", leaf + inter + old.sign(t, r, 2), briefOld + root, ownLeaf, ""},
		{"needed cross-certificate", leaf + inter + old.sign(t, r, 2), old.sign(t, old, 3000), "intermediate CN=root in tls.crt", ""},
		{
			"cross-certificate from an untrusted root",
			leaf + briefInter + old.sign(t, i, 1000),
			root,
			"intermediate CN=issuing in tls.crt",
			"",
		},
		{"byte order marks", "\ufeff" + leaf + "\ufeff" + inter, "\ufeff" + root, ownLeaf, ""},
		{"unparsable root in ca.crt", leaf + inter, unparsable + root, ownLeaf, ""},
		{"only an unparsable root", leaf + inter, unparsable, "", "cannot parse certificate 1"},
		{"unparsable certificate in tls.crt", leaf + unparsable + inter, root, "", "cannot parse certificate 2"},
		{"UTF-16", leaf + inter, "\xff\xfe" + strings.Join(strings.Split(root, ""), "\x00") + "\x00", ownLeaf, ""},
		{"missing intermediate", leaf, root, "", `by "issuing"; either the CA is wrong, or that intermediate CA is missing`},
		{
			"expired intermediate",
			leaf + r.sign(t, i, -1),
			root,
			"",
			`intermediate CA certificate "CN=issuing", which expired on 28 February`,
		},
		{"leaf expired with its issuer", i.sign(t, n, -1, asNode) + r.sign(t, i, -1), root, "", `"CN=issuing", which expired`},
		{
			"expired root next to an unused one",
			leaf + inter,
			r.sign(t, r, -1) + briefOld,
			"",
			`root CA certificate "CN=root", which expired`,
		},
		{
			"future intermediate",
			leaf + r.sign(t, i, 9, func(c *x509.Certificate) { c.NotBefore = start.Add(day) }),
			root,
			"",
			`"CN=issuing", which is not valid until`,
		},
		{
			"intermediate for servers only",
			leaf + r.sign(t, i, 9, func(c *x509.Certificate) {
				c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
			}),
			root,
			"",
			"(EKU) of its CA lacks clientAuth",
		},
		{"truncated intermediate", leaf + inter[:200], root, "", "tls.crt contains a truncated or damaged PEM block"},
		{"missing URI", i.sign(t, n, 9) + inter, root, "", "subjectAltName=URI:baton://CLUSTER/node/n1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			k, err := certs.Open(writeFiles(t, c.cert, n.keyPEM(t), c.ca), "n1", at(0))
			if c.err != "" {
				require.ErrorContains(t, err, c.err)
				return
			}
			require.NoError(t, err)
			e, days := k.Expiry(), time.Duration(2)
			require.Equal(t, c.expiring, e.Position+" "+e.Subject+" in "+filepath.Base(e.File))
			if c.expiring == ownLeaf {
				days = 365
			}
			require.Equal(t, start.Add(days*day), e.At)
		})
	}
}

func TestIntermediateAuthority(t *testing.T) {
	r := newParty(t, "root")
	i := newParty(t, "issuing")
	root := r.sign(t, r, 3000)
	inter := r.sign(t, i, 100, func(c *x509.Certificate) { c.PermittedDNSDomains = []string{"corp.test"} })
	openAuthority := func(ca string, owner party) (*certs.Authority, error) {
		f := writeFiles(t, "", owner.keyPEM(t), ca)
		return certs.OpenAuthority("prod", f.CA, f.Key, start)
	}
	for _, ca := range []string{inter + root, root + inter, r.sign(t, i, -1) + inter + root} {
		a, err := openAuthority(ca, i)
		require.NoError(t, err)
		cert, key, err := a.Issue(certs.Node, "n1", []string{"mq.corp.test"}, start, certs.Lifetime)
		require.NoError(t, err)
		k, err := certs.Open(writeFiles(t, string(cert), string(key), root), "n1", at(0))
		require.NoError(t, err, "a peer needs only the root")
		require.Equal(t, start.Add(100*day), k.Expiry().At)
		_, _, err = a.Issue(certs.Node, "n1", []string{"other.test"}, start, certs.Lifetime)
		require.ErrorContains(t, err, "other.test")
	}
	_, err := openAuthority(root, i)
	require.ErrorContains(t, err, "does not match any certificate")
	_, err = openAuthority(r.sign(t, i, -1)+root, i)
	require.ErrorContains(t, err, "expired on")
	_, err = openAuthority(r.sign(t, i, 9, asNode)+root, i)
	require.ErrorContains(t, err, "cannot sign certificates")
}

func TestOtherBrokerIsVerifiedByDialedHost(t *testing.T) {
	broker := newParty(t, "mq.test")
	named := broker.sign(t, broker, 9, func(c *x509.Certificate) {
		c.DNSNames, c.IPAddresses = []string{"mq.test"}, []net.IP{net.ParseIP("10.0.0.5"), net.ParseIP("fe80::5")}
	})
	for _, c := range []struct{ cert, address, err string }{
		{named, "mq.test:1", ""},
		{named, "10.0.0.5:1", ""},
		{named, "[fe80::5%eth0]:1", ""},
		{named, "10.0.0.6:1", "not for 10.0.0.6"},
		{named, "[fe80::6]:1", "subject alternative name IP:fe80::6"},
		{broker.sign(t, broker, 9), "mq.test:1", "-ext SAN=DNS:mq.test"},
	} {
		f := writeFiles(t, c.cert, broker.keyPEM(t), c.cert)
		pair, err := tls.LoadX509KeyPair(f.Cert, f.Key)
		require.NoError(t, err)
		k, err := certs.Open(certs.Files{CA: f.CA}, "", at(0))
		require.NoError(t, err)
		ln, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{pair}})
		require.NoError(t, err)
		go func() {
			if nc, err := ln.Accept(); err == nil {
				_ = nc.(*tls.Conn).Handshake()
				nc.Close()
			}
		}()
		raw, err := net.Dial("tcp", ln.Addr().String())
		require.NoError(t, err)
		err = resolver.TLSClient(raw, c.address, k.ClientConfig()).Handshake()
		raw.Close()
		ln.Close()
		if c.err == "" {
			require.NoError(t, err, c.address)
		} else {
			require.ErrorContains(t, err, c.err)
		}
	}
}

func TestMessagingClientsVerifyTheHostOfANode(t *testing.T) {
	a := certstest.Authority(t, "prod", time.Now())
	cert, _, err := a.Issue(certs.Node, "n1", []string{"n1.baton", "*.mq", "*.baton.ns.svc", "10.0.0.1"}, time.Now(), certs.Lifetime)
	require.NoError(t, err)
	leaf, err := certs.ParseLeaf("tls.crt", cert)
	require.NoError(t, err)
	k := certstest.Keys(t, a, certs.User, "ann")
	for host, want := range map[string]string{
		"n1.baton":           "",
		"N1.baton.ns.svc":    "",
		"10.0.0.1":           "",
		"n1.baton.other.svc": `valid for "n1.baton, *.mq, *.baton.ns.svc, 10.0.0.1", not for n1.baton.other.svc`,
		"10.0.0.2":           "baton cert issue prod n1 --san 10.0.0.2",
		"n1.baton.":          "omit the trailing dot",
		"n1.mq":              "do not accept a wildcard",
		"n_1.baton.ns.svc":   "do not accept a wildcard",
	} {
		state := tls.ConnectionState{ServerName: host, PeerCertificates: []*x509.Certificate{leaf}}
		require.NoError(t, k.NodeClientConfig("n1").VerifyConnection(state), "nodes reach each other at any address")
		for _, config := range []*tls.Config{k.ClientConfig(), k.DiscoveredClientConfig()} {
			err := config.VerifyConnection(state)
			if want == "" {
				require.NoError(t, err, host)
			} else {
				require.ErrorContains(t, err, want)
			}
		}
	}
}
