package certs_test

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/node/adminapi"
	"baton/node/auth/certs"
	"baton/node/auth/certs/certstest"
	"baton/zkclient/resolver"
)

var start = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

func newAuthority(t *testing.T, cluster string) *certs.Authority {
	return certstest.Authority(t, cluster, start)
}

func issueCertDir(t *testing.T, a *certs.Authority, kind certs.Kind, id string, life time.Duration) string {
	return certstest.TempDir(t, a, kind, id, start, life)
}

func open(t *testing.T, dir, node string, now func() time.Time) *certs.Keys {
	k, err := certs.Open(certs.FilesIn(dir), node, now)
	require.NoError(t, err)
	return k
}

func at(d time.Duration) func() time.Time { return func() time.Time { return start.Add(d) } }

// reissueWithUsage re-signs the certificate in a directory with another extended key usage.
func reissueWithUsage(a *certs.Authority, usage ...x509.ExtKeyUsage) func(*testing.T, string) {
	return func(t *testing.T, dir string) {
		cert, key, err := a.PEM()
		require.NoError(t, err)
		ca, err := tls.X509KeyPair(cert, key)
		require.NoError(t, err)
		f := certs.FilesIn(dir)
		own, err := tls.LoadX509KeyPair(f.Cert, f.Key)
		require.NoError(t, err)
		own.Leaf.ExtKeyUsage = usage
		der, err := x509.CreateCertificate(rand.Reader, own.Leaf, ca.Leaf, own.Leaf.PublicKey, ca.PrivateKey)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(f.Cert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600))
	}
}

// TestOpenRejectsInvalidFiles checks that each error names the file and the remedy.
func TestOpenRejectsInvalidFiles(t *testing.T) {
	prod := newAuthority(t, "prod")
	other := newAuthority(t, "other")
	take := func(file, from string) func(*testing.T, string) {
		return func(t *testing.T, dir string) {
			b, err := os.ReadFile(filepath.Join(from, file))
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(filepath.Join(dir, file), b, 0o600))
		}
	}
	put := func(file, text string) func(*testing.T, string) {
		return func(t *testing.T, dir string) {
			require.NoError(t, os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600))
		}
	}
	ended, _, err := certstest.Authority(t, "prod", start.Add(-2*certs.AuthorityLifetime)).PEM()
	require.NoError(t, err)
	current, _, err := prod.PEM()
	require.NoError(t, err)
	mode := func(m os.FileMode) func(*testing.T, string) {
		return func(t *testing.T, dir string) { require.NoError(t, os.Chmod(filepath.Join(dir, "tls.key"), m)) }
	}
	for _, c := range []struct {
		name   string
		change func(t *testing.T, dir string)
		id     string
		after  time.Duration
		want   string // expected error; "" means success
	}{
		{"valid files", nil, "n1", 0, ""},
		{"group-readable key is accepted", mode(0o440), "n1", 0, ""},
		{"world-readable key", mode(0o444), "n1", 0, "run: chmod o= "},
		{
			"certificate of another node",
			nil,
			"n2",
			0,
			"is for node n1, but this is node n2; use the files of n2, or issue new ones with: baton cert issue prod n2",
		},
		{
			"user certificate on a node",
			take("tls.crt", issueCertDir(t, prod, certs.User, "ann", certs.Lifetime)),
			"n1",
			0,
			"is for user ann, but this is node n1",
		},
		{
			"key does not match the certificate",
			take("tls.key", issueCertDir(t, prod, certs.Node, "n1", certs.Lifetime)),
			"n1",
			0,
			"tls.key does not match the certificate ",
		},
		{
			"CA of another cluster",
			take("ca.crt", issueCertDir(t, other, certs.Node, "n1", certs.Lifetime)),
			"n1",
			0,
			`but by "baton prod"; either the CA is wrong, or that intermediate CA is missing from the certificate file; ` +
				`install the files from the newest copy of the cluster directory (an older copy can have a retired CA)`,
		},
		{
			"expired certificate",
			nil,
			"n1",
			certs.Lifetime + time.Second,
			"expired on 28 February 2031, 12:00:00 UTC; issue a new certificate with: baton cert issue prod n1",
		},
		{"expired CA", nil, "n1", certs.AuthorityLifetime + time.Second, "the CA certificate expired on"},
		{"expired CA next to a valid CA is ignored", put("ca.crt", string(ended)+string(current)), "n1", 0, ""},
		{"certificate is not valid yet", nil, "n1", -24 * time.Hour, "check this host's clock"},
		{
			"node certificate without clientAuth",
			reissueWithUsage(prod, x509.ExtKeyUsageServerAuth),
			"n1",
			0,
			"must allow both serverAuth and clientAuth",
		},
		{
			"node certificate without serverAuth",
			reissueWithUsage(prod, x509.ExtKeyUsageClientAuth),
			"n1",
			0,
			"must allow both serverAuth and clientAuth",
		},
		{"client needs only clientAuth", reissueWithUsage(prod, x509.ExtKeyUsageClientAuth), "", 0, ""},
		{"unrestricted key usage is accepted", reissueWithUsage(prod), "n1", 0, ""},
		{"no certificate in the file", put("tls.crt", "hello"), "n1", 0, "no PEM certificate found"},
		{
			"truncated CA file",
			put("ca.crt", "-----BEGIN CERTIFICATE-----\nAA"),
			"n1",
			0,
			"ca.crt contains a truncated or damaged PEM block",
		},
		{
			"missing key file",
			func(t *testing.T, dir string) { require.NoError(t, os.Remove(filepath.Join(dir, "tls.key"))) },
			"n1",
			0,
			"no such file or directory; a TLS directory must contain",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := issueCertDir(t, prod, certs.Node, "n1", certs.Lifetime)
			if c.change != nil {
				c.change(t, dir)
			}
			_, err := certs.Open(certs.FilesIn(dir), c.id, at(c.after))
			if c.want == "" {
				require.NoError(t, err)
				return
			}
			require.ErrorContains(t, err, c.want)
			require.ErrorContains(t, err, dir, "it names the file")
			require.NotContains(t, err.Error(), "\n")
		})
	}
}

func TestCertificateIdentities(t *testing.T) {
	a := newAuthority(t, "prod")
	for _, bad := range []string{"", "a/b", "a\nb", strings.Repeat("x", 256)} {
		_, _, err := a.Issue(certs.User, bad, nil, start, certs.Lifetime)
		require.Error(t, err, "%q", bad)
	}
	for _, bad := range []string{"", "-a", "a b", "a/b", "a.b"} {
		_, err := certs.NewAuthority(bad, start)
		require.Error(t, err, "%q", bad)
	}
	k := open(t, issueCertDir(t, a, certs.User, "ann@example.org", certs.Lifetime), "", at(0))
	name, ok := k.Name()
	require.True(t, ok)
	require.Equal(t, certs.Name{Cluster: "prod", Kind: certs.User, ID: "ann@example.org"}, name)
}

// exchangeMessages connects a client to a port over loopback and sends one message in each
// direction.
func exchangeMessages(t *testing.T, p *certs.Port, c *tls.Config) (server *certs.Conn, clientErr, serverErr error) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	secure := p.Listen(ln)
	defer secure.Close()
	said := make(chan error, 1)
	go func() {
		nc, err := net.Dial("tcp", ln.Addr().String())
		if err != nil {
			said <- err
			return
		}
		defer nc.Close()
		if c != nil {
			nc = resolver.TLSClient(nc, ln.Addr().String(), c)
		}
		_, err = nc.Write([]byte("hello\n"))
		if err == nil {
			_, err = io.ReadFull(nc, make([]byte, 5))
		}
		said <- err
	}()
	nc, err := secure.Accept()
	require.NoError(t, err)
	defer nc.Close()
	_, serverErr = io.ReadFull(nc, make([]byte, 6))
	if serverErr == nil {
		_, serverErr = nc.Write([]byte("hello"))
	}
	nc.Close()
	return nc.(*certs.Conn), <-said, serverErr
}

func TestPeerVerification(t *testing.T) {
	prod, other := newAuthority(t, "prod"), newAuthority(t, "prod") // same cluster name, different CA key
	n1 := open(t, issueCertDir(t, prod, certs.Node, "n1", certs.Lifetime), "n1", at(0))
	n2 := open(t, issueCertDir(t, prod, certs.Node, "n2", certs.Lifetime), "n2", at(0))
	ann := open(t, issueCertDir(t, prod, certs.User, "ann", certs.Lifetime), "", at(0))
	strange := open(t, issueCertDir(t, other, certs.Node, "n2", certs.Lifetime), "n2", at(0))
	brief := open(t, issueCertDir(t, prod, certs.Node, "n2", 20*time.Second), "n2", at(0))
	nobody, err := certs.Open(certs.Files{CA: filepath.Join(issueCertDir(t, prod, certs.User, "x", certs.Lifetime), "ca.crt")}, "", at(0))
	require.NoError(t, err)
	late := open(t, issueCertDir(t, prod, certs.Node, "n1", certs.Lifetime), "n1", at(21*time.Second))

	for _, c := range []struct {
		name           string
		server         *certs.Keys
		ask            certs.ClientAuth
		client         *tls.Config
		clientErr, why string // expected errors; "" means none
	}{
		{"node to node", n1, certs.RequireNodeCert, n2.NodeClientConfig("n1"), "", ""},
		{"unexpected server node ID", n1, certs.RequireNodeCert, n2.NodeClientConfig("n3"), "is node n1, expected node n3", "certificate"},
		{
			"user is rejected on a node-only port",
			n1,
			certs.RequireNodeCert,
			ann.NodeClientConfig("n1"),
			"bad certificate",
			"is for user ann, but this port accepts only nodes",
		},
		{"user is accepted when a cluster certificate is required", n1, certs.RequireClusterCert, ann.NodeClientConfig(""), "", ""},
		{
			"anonymous client is rejected when a certificate is required",
			n1,
			certs.RequireClusterCert,
			nobody.NodeClientConfig(""),
			"bad certificate",
			"sent no certificate",
		},
		{"anonymous client is accepted when a certificate is optional", n1, certs.OptionalCert, nobody.NodeClientConfig(""), "", ""},
		{
			"client certificate from another CA",
			n1,
			certs.OptionalCert,
			&tls.Config{
				InsecureSkipVerify:   true,
				GetClientCertificate: strange.NodeClientConfig("").GetClientCertificate,
			},
			"bad certificate",
			"was not signed by the CA in",
		},
		{
			"server certificate from another CA",
			strange,
			certs.OptionalCert,
			n1.NodeClientConfig(""),
			"was not signed by the CA in",
			"certificate",
		},
		{
			"server presents a user certificate",
			ann,
			certs.OptionalCert,
			n1.NodeClientConfig(""),
			"the server's certificate is invalid",
			"certificate",
		},
		{
			"expired client certificate",
			late,
			certs.RequireNodeCert,
			brief.NodeClientConfig("n1"),
			"bad certificate",
			"the client's certificate expired on 1 March 2026, 12:00:20 UTC",
		},
		{
			"expired server certificate",
			brief,
			certs.OptionalCert,
			late.NodeClientConfig(""),
			"the server's certificate expired on 1 March 2026, 12:00:20 UTC",
			"certificate",
		},
		{
			"TLS 1.1",
			n1,
			certs.OptionalCert,
			&tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS11, MaxVersion: tls.VersionTLS11},
			"protocol version",
			"unsupported versions",
		},
		{"client verifies only the host name", n1, certs.OptionalCert, nobody.ClientConfig(), "", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			var refused error
			p := &certs.Port{TLS: c.server.ServerConfig(c.ask), Refused: func(_ net.Addr, why error) { refused = why }}
			_, clientErr, serverErr := exchangeMessages(t, p, c.client)
			if c.clientErr == "" {
				require.NoError(t, clientErr)
				require.NoError(t, serverErr)
				return
			}
			require.ErrorContains(t, clientErr, c.clientErr)
			require.ErrorContains(t, serverErr, c.why)
			require.Equal(t, serverErr, refused, "and the log hears of it")
		})
	}
}

func TestPortAcceptsTLSAndPlaintext(t *testing.T) {
	prod := newAuthority(t, "prod")
	n1 := open(t, issueCertDir(t, prod, certs.Node, "n1", certs.Lifetime), "n1", at(0))
	n2 := open(t, issueCertDir(t, prod, certs.Node, "n2", certs.Lifetime), "n2", at(0))
	p := &certs.Port{TLS: n1.ServerConfig(certs.RequireNodeCert), Cluster: "prod", Plain: true}
	c, clientErr, serverErr := exchangeMessages(t, p, nil)
	require.NoError(t, clientErr)
	require.NoError(t, serverErr)
	_, known := c.Peer()
	require.False(t, known)
	c, clientErr, serverErr = exchangeMessages(t, p, n2.NodeClientConfig("n1"))
	require.NoError(t, clientErr)
	require.NoError(t, serverErr)
	name, known := c.Peer()
	require.True(t, known)
	require.Equal(t, "n2", name.ID)

	t.Run("plaintext client gets an error message", func(t *testing.T) {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		secure := (&certs.Port{
			TLS:  n1.ServerConfig(certs.RequireNodeCert),
			Hint: []byte("HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\nTLS"),
		}).Listen(ln)
		defer secure.Close()
		go func() {
			if nc, err := secure.Accept(); err == nil {
				nc.Read(make([]byte, 1))
				nc.Close()
			}
		}()
		r, err := http.Get("http://" + ln.Addr().String())
		require.NoError(t, err)
		defer r.Body.Close()
		b, err := io.ReadAll(r.Body)
		require.NoError(t, err)
		require.Equal(t, "TLS", string(b))
	})
}

// TestReloadAppliesToNewConnections checks that new connections use reloaded certificates, and that
// invalid files are ignored.
func TestReloadAppliesToNewConnections(t *testing.T) {
	prod := newAuthority(t, "prod")
	dir := issueCertDir(t, prod, certs.Node, "n1", 20*time.Second)
	k := open(t, dir, "n1", at(0))
	ends := k.Expiry().At
	require.Equal(t, start.Add(20*time.Second), ends)
	changed, err := k.Reload()
	require.NoError(t, err)
	require.False(t, changed)

	require.NoError(t, os.WriteFile(filepath.Join(dir, "tls.crt"), []byte("half"), 0o600))
	_, err = k.Reload()
	require.ErrorContains(t, err, "no PEM certificate found")
	ends = k.Expiry().At
	require.Equal(t, start.Add(20*time.Second), ends, "the old one is in use")

	server := k.ServerConfig(certs.OptionalCert) // created before the reload
	fresh := issueCertDir(t, prod, certs.Node, "n1", certs.Lifetime)
	for _, f := range []string{"tls.crt", "tls.key"} {
		b, err := os.ReadFile(filepath.Join(fresh, f))
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(dir, f), b, 0o600))
	}
	changed, err = k.Reload()
	require.NoError(t, err)
	require.True(t, changed)
	late := open(t, fresh, "n1", at(time.Hour))
	_, clientErr, _ := exchangeMessages(t, &certs.Port{TLS: server}, late.NodeClientConfig("n1"))
	require.NoError(t, clientErr)
}

func TestServerSendsNoSessionTicket(t *testing.T) {
	k := open(t, issueCertDir(t, newAuthority(t, "prod"), certs.Node, "n1", certs.Lifetime), "n1", at(0))
	client := &tls.Config{ServerName: "n1", InsecureSkipVerify: true, ClientSessionCache: tls.NewLRUClientSessionCache(1)}
	_, clientErr, serverErr := exchangeMessages(t, &certs.Port{TLS: k.ServerConfig(certs.OptionalCert)}, client)
	require.NoError(t, clientErr)
	require.NoError(t, serverErr)
	_, hasTicket := client.ClientSessionCache.Get("n1")
	require.False(t, hasTicket)
}

// TestConcurrentHandshakes checks that all handshakes finish, even if some clients abort theirs.
func TestConcurrentHandshakes(t *testing.T) {
	a := newAuthority(t, "prod")
	n1 := open(t, issueCertDir(t, a, certs.Node, "n1", certs.Lifetime), "n1", at(0))
	p := &certs.Port{TLS: n1.ServerConfig(certs.OptionalCert)}
	ended := make(chan error, 200)
	for i := range cap(ended) {
		x, y := net.Pipe()
		c := n1.NodeClientConfig("")
		if i%2 == 0 { // this client rejects the server certificate and aborts
			c = &tls.Config{ServerName: "x"}
		}
		go func() {
			_ = tls.Client(x, c).Handshake()
			x.Close()
		}()
		go func() {
			p.Conn(y).State()
			y.Close()
			ended <- nil
		}()
	}
	for range cap(ended) {
		<-ended
	}
}

// plaintextAlerts makes a TLS client send its alert without encryption, as OpenSSL 3.0 does under
// TLS 1.3.
type plaintextAlerts struct{ net.Conn }

func (c plaintextAlerts) Write(b []byte) (int, error) {
	if b[0] == certs.FirstByte {
		return c.Conn.Write(b)
	}
	_, err := c.Conn.Write([]byte{21, 3, 3, 0, 2, 2, 48}) // fatal alert unknown_ca
	return len(b), err
}

func TestClientThatDistrustsTheCA(t *testing.T) {
	n1 := open(t, issueCertDir(t, newAuthority(t, "prod"), certs.Node, "n1", certs.Lifetime), "n1", at(0))
	port := &certs.Port{TLS: n1.ServerConfig(certs.OptionalCert)}
	unchanged := func(nc net.Conn) net.Conn { return nc }
	for name, test := range map[string]struct {
		version uint16
		wrap    func(net.Conn) net.Conn
	}{
		"TLS 1.2":                        {tls.VersionTLS12, unchanged},
		"TLS 1.3":                        {tls.VersionTLS13, unchanged},
		"TLS 1.3 with a plaintext alert": {tls.VersionTLS13, func(nc net.Conn) net.Conn { return plaintextAlerts{nc} }},
	} {
		t.Run(name, func(t *testing.T) {
			ln, err := net.Listen("tcp", "127.0.0.1:0")
			require.NoError(t, err)
			defer ln.Close()
			client, err := net.Dial("tcp", ln.Addr().String())
			require.NoError(t, err)
			defer client.Close()
			server, err := port.Listen(ln).Accept()
			require.NoError(t, err)
			defer server.Close()

			config := &tls.Config{ServerName: "n1", RootCAs: x509.NewCertPool(), MaxVersion: test.version}
			go tls.Client(test.wrap(client), config).Handshake()
			_, err = server.Read(make([]byte, 1))
			require.ErrorContains(t, err, "the client rejected the server's certificate")
		})
	}
}

func TestClientLearnsWhichCertificateHasExpired(t *testing.T) {
	a := newAuthority(t, "prod")
	n1 := open(t, issueCertDir(t, a, certs.Node, "n1", time.Hour), "n1", at(0))
	client := open(t, issueCertDir(t, a, certs.Node, "n2", certs.Lifetime), "n2", at(2*time.Hour))
	port := &certs.Port{TLS: n1.ServerConfig(certs.OptionalCert)}
	_, err, _ := exchangeMessages(t, port, client.NodeClientConfig("n1"))
	expired := adminapi.ExpiredCertificateOf(err)
	require.NotNil(t, expired, "%v", err)
	require.Equal(t, certs.Leaf, expired.Position)
	require.Equal(t, n1.Expiry().At, expired.Expires)
}
