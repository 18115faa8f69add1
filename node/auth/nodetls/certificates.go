// Package nodetls holds the certificates that a node uses, reloads them, and applies them to the
// node's listeners and outgoing connections. It asks [Revocations] whether a certificate is accepted.
//
// The package has no lock of its own. One goroutine calls Reload and WarnOfExpiry; all other methods
// are safe for concurrent use.
//
// The node checks the files every 5 s. It ignores invalid files and reports them in its status. The expiry
// of a certificate affects only new connections.
//
// The status identifies the node's issuer and its trusted CAs, so that each step of a CA rotation can wait
// for the previous one. It also reports a CA that was removed since the start, because only a restart
// closes the connections of that CA.
//
// A leader with TLS publishes its replication address with the prefix tls://. A follower without
// certificates connects in plaintext, which succeeds only with --plain repl. Health checks need no client
// certificate, because load balancers usually have none.
package nodetls

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"time"

	"baton/node/admin/events"
	"baton/node/adminapi"
	"baton/node/auth"
	"baton/node/auth/certs"
	"baton/node/auth/revocation"
	"baton/node/listener"
	"baton/repl/wire"
	"baton/zkclient/resolver"
)

// Config configures [Certificates].
type Config struct {
	Node      string           // node ID, which the certificate must name
	Dir       string           // directory with the certificates; empty disables TLS
	ZKDir     string           // directory with the certificates for ZooKeeper; may be empty
	Plain     []string         // names of the listeners that also accept plaintext
	HasUsers  bool             // clients can log in with a password
	WebSocket bool             // WebSocket is enabled
	Network   resolver.Network // reaches the other nodes; nil means the operating system's
	Events    *events.Ring
	Logger    *slog.Logger
}

func (c Config) allowsPlaintext(id listener.ID) bool {
	return slices.Contains(c.Plain, id.String())
}

// Revocations decides whether a certificate that the cluster's CA has signed is still accepted.
type Revocations interface {
	// CheckClient applies to the client and admin ports, and CheckPeer to the replication port.
	CheckClient(revocation.Certificate) error
	CheckPeer(revocation.Certificate) error
}

// Certificates holds the node's TLS keys. Its methods also work if TLS is disabled.
type Certificates struct {
	cfg  Config
	keys *certs.Keys // nil if TLS is disabled
	// zkKeys monitors the files of --zk-tls. It is nil unless they differ from those of --tls.
	zkKeys *certs.Keys

	reloadErr    events.ReloadError
	expiryWarned string // text of the last warning; owned by WarnOfExpiry
}

// Open reads the certificates from cfg.Dir, if that is set.
func Open(cfg Config) (c *Certificates, err error) {
	c = &Certificates{cfg: cfg}
	if cfg.Dir == "" {
		return c, nil
	}
	c.keys, err = certs.Open(certs.FilesIn(cfg.Dir), cfg.Node, nil)
	if err != nil {
		return nil, fmt.Errorf("--tls: %w", err)
	}
	if cfg.ZKDir != "" && cfg.ZKDir != cfg.Dir {
		zkKeys, err := certs.Open(certs.FilesIn(cfg.ZKDir), "", nil)
		if err == nil { // certs.DialZooKeeper reports the error
			c.zkKeys = zkKeys
		}
	}
	return c, nil
}

// Keys returns the node's keys, or nil if TLS is disabled.
func (c *Certificates) Keys() *certs.Keys { return c.keys }

// Reload reads the certificate files again, and uses them if they have changed and are valid.
// Existing connections are not affected.
func (c *Certificates) Reload() {
	if c.keys == nil {
		return
	}
	changed, err := c.keys.Reload()
	if c.zkKeys != nil {
		_, zkErr := c.zkKeys.Reload()
		err = cmp.Or(err, zkErr)
	}
	isNewError := c.reloadErr.Set(err)
	if isNewError {
		text := "cannot reload the certificates; the previous certificates remain in use: " + err.Error()
		log := c.cfg.Events.Add(adminapi.KindCertificates, events.NoEpoch, text)
		log.Error("certificate reload failed; keeping the previous certificates", "error", err)
	}
	if changed {
		at := c.keys.Expiry().At
		text := "reloaded the certificates; they expire on " + at.Format(time.DateOnly)
		c.cfg.Events.Add(adminapi.KindCertificates, events.NoEpoch, text).Info("certificates reloaded", "expires", at)
	}
}

// WarnOfExpiry emits an event and logs a warning if the certificate that expires first does so within
// [adminapi.ExpiryWarning]. It does not repeat the previous warning.
func (c *Certificates) WarnOfExpiry() {
	if c.keys == nil {
		return
	}
	s := c.Describe("")
	text := describeExpiry(s, "expires")
	expiresSoon := time.Until(s.Expires) < adminapi.ExpiryWarning
	alreadyWarned := c.expiryWarned == text
	if expiresSoon && !alreadyWarned {
		c.expiryWarned = text
		log := c.cfg.Events.Add(adminapi.KindCertificates, events.NoEpoch, text)
		log.Warn("certificate expires soon", "file", s.File, "position", s.Position, "subject", s.Subject, "expires", s.Expires)
	}
}

// describeExpiry names the certificate that expires first, its expiry time and the remedy.
func describeExpiry(s adminapi.Security, verb string) string {
	at := s.Expires.UTC().Format(time.RFC1123)
	if ca := s.ExpiringCA(); ca != "" {
		return fmt.Sprintf("the %s in %s %s on %s; replace it with a renewed CA certificate", ca, s.File, verb, at)
	}
	return fmt.Sprintf("certificate %s %s on %s; renew it with baton cert issue", s.File, verb, at)
}

// PortConfig returns the TLS configuration of a listener, or nil if TLS is disabled.
func (c *Certificates) PortConfig(id listener.ID, revocations Revocations) *certs.Port {
	if c.keys == nil {
		return nil
	}
	requirement := c.certRequirement(id)
	check := revocations.CheckClient
	if id == listener.Repl {
		check = revocations.CheckPeer
	}
	hint, httpHint := c.plaintextHints(id)

	ownName, _ := c.keys.Name()
	server := c.keys.ServerConfig(requirement)
	if id.Spec().WebSocket && requirement == certs.OptionalCert {
		omitCertificateRequestForBrowsers(server)
	}
	// Plaintext has its own limit, so that the probes of a load balancer do not hide a certificate error.
	var plaintextLog, handshakeLog auth.LogLimiter
	return &certs.Port{
		TLS:      server,
		Cluster:  ownName.Cluster,
		Plain:    c.cfg.allowsPlaintext(id),
		Hint:     hint,
		Check:    check,
		HTTPHint: httpHint,
		Refused: func(remote net.Addr, why error) {
			limiter := &handshakeLog
			refusal, ok := errors.AsType[*certs.HandshakeError](why)
			if ok && refusal.Plaintext != nil {
				limiter = &plaintextLog
			}
			attrs, mayLog := limiter.Allow(time.Now())
			if mayLog {
				attrs = append(attrs, "port", id.String(), "remote", remote, "error", why)
				c.cfg.Logger.Info("TLS connection rejected", attrs...)
			}
		},
	}
}

// certRequirement returns which certificate the clients of a listener must present.
func (c *Certificates) certRequirement(id listener.ID) certs.ClientAuth {
	switch {
	case id.Spec().Client && !c.cfg.allowsPlaintext(id) && !c.cfg.HasUsers:
		return certs.RequireClusterCert // without a users file, the certificate is the only authentication
	case id == listener.Repl:
		return certs.RequireNodeCert
	}
	return certs.OptionalCert
}

// plaintextHints returns the refusals that a listener sends to plaintext clients: hint in its own
// protocol, and httpHint for an HTTP request to a client port.
func (c *Certificates) plaintextHints(id listener.ID) (hint, httpHint []byte) {
	switch {
	case id.Spec().Client:
		hint = []byte(id.Spec().TLSRequired)
		httpHint = c.cfg.plaintextHTTPRefusal(id)
	case id == listener.Repl:
		text := fmt.Sprintf("node %s requires TLS for replication; start this node with --tls", c.cfg.Node)
		hint = wire.AppendFrame(nil, 0, wire.Refuse{Code: wire.CodeNotMember, Text: text})
	case id == listener.Admin:
		const header = "HTTP/1.1 400 Bad Request\r\nContent-Type: application/json\r\nConnection: close\r\n\r\n"
		const message = "this port requires TLS; use https, or pass --ca to the baton command"
		body := fmt.Sprintf(`{"code":%q,"message":%q}`, adminapi.CodeTLSRequired, message)
		hint = []byte(header + body + "\n")
	}
	return hint, httpHint
}

// WrapListener adds TLS to a listener, if TLS is enabled.
func (c *Certificates) WrapListener(id listener.ID, ln net.Listener, r Revocations) net.Listener {
	if p := c.PortConfig(id, r); p != nil {
		return p.Listen(ln)
	}
	return ln
}

// VerifyPeer checks that a follower's certificate matches the node ID in its handshake, and is not
// revoked.
func VerifyPeer(nc net.Conn, node string) error {
	conn, ok := nc.(*certs.Conn)
	if !ok || conn.State() == nil {
		return nil // the port accepted a plaintext connection
	}
	name, _ := conn.Peer()
	if name.ID != node {
		return fmt.Errorf("node %s presented the certificate of node %s; give each node its own certificate", node, name.ID)
	}
	return conn.CheckCertificate()
}

// DialPeer returns the function that connects to the replication port of a node. `secure` means that
// the node accepts TLS. `check` rejects a revoked certificate.
// The TCP connect and the TLS handshake may each take up to timeout.
func (c *Certificates) DialPeer(
	node string, secure bool, timeout time.Duration, check func(net.Conn, revocation.Certificate) error,
) func(context.Context, string) (net.Conn, error) {
	dialTCP := func(ctx context.Context, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return resolver.OrSystem(c.cfg.Network).Dial(ctx, "tcp", address)
	}
	usesPlaintext := c.keys == nil || (!secure && c.cfg.allowsPlaintext(listener.Repl))
	switch {
	case usesPlaintext:
		return dialTCP
	case !secure:
		return func(context.Context, string) (net.Conn, error) {
			return nil, fmt.Errorf(
				"%s does not use TLS, but this node requires it; "+
					"start %[1]s with --tls, or start this node with --plain repl until all nodes have certificates",
				node)
		}
	}
	config := c.keys.NodeClientConfig(node)
	return func(ctx context.Context, address string) (net.Conn, error) {
		raw, err := dialTCP(ctx, address)
		if err != nil {
			return nil, err
		}
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		conn := resolver.TLSClient(raw, address, config)
		if err := conn.HandshakeContext(ctx); err != nil {
			raw.Close()
			return nil, err
		}
		leaf := conn.ConnectionState().PeerCertificates[0]
		if err := check(conn, certs.Describe(leaf)); err != nil {
			conn.Close()
			return nil, fmt.Errorf("%s is not trusted: %w", node, err)
		}
		return conn, nil
	}
}

// PeerHTTP returns a new HTTP client for the admin ports of other nodes. The caller owns its idle connections.
// With --plain admin, the client also reaches nodes that have no certificates yet.
func (c *Certificates) PeerHTTP() *http.Client { return c.newPeerHTTP(func(*tls.Config) {}) }

// AnonymousPeerHTTP is like [Certificates.PeerHTTP], but the client presents no certificate.
func (c *Certificates) AnonymousPeerHTTP() *http.Client {
	return c.newPeerHTTP(func(config *tls.Config) { config.GetClientCertificate = nil })
}

// newPeerHTTP implements PeerHTTP. If TLS is enabled, edit can change the client's configuration.
func (c *Certificates) newPeerHTTP(edit func(*tls.Config)) *http.Client {
	plainClient := adminapi.NewHTTPClient(adminapi.HTTPConfig{Network: c.cfg.Network})
	if c.keys == nil {
		return plainClient
	}
	config := c.keys.NodeClientConfig("")
	edit(config)
	client := adminapi.NewHTTPClient(adminapi.HTTPConfig{TLS: config, Network: c.cfg.Network})
	if c.cfg.allowsPlaintext(listener.Admin) {
		client.Transport = plaintextFallback{secure: client.Transport, plain: plainClient.Transport}
	}
	return client
}

// plaintextFallback repeats a request in plaintext if the server does not support TLS.
type plaintextFallback struct{ secure, plain http.RoundTripper }

// RoundTrip sends the request over TLS. It repeats the request in plaintext if the server does not use TLS.
func (t plaintextFallback) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := t.secure.RoundTrip(r)
	_, serverUsesPlaintext := errors.AsType[tls.RecordHeaderError](err)
	if !serverUsesPlaintext {
		return resp, err
	}
	if r.GetBody != nil { // the first attempt closed the body
		r = r.Clone(r.Context())
		r.Body, err = r.GetBody()
		if err != nil {
			return nil, err
		}
	}
	return t.plain.RoundTrip(r)
}

// Describe summarizes the TLS configuration for Status.Security. `revoked` describes the
// revocation of the node's own certificate, or is empty.
func (c *Certificates) Describe(revoked string) adminapi.Security {
	s := adminapi.Security{Plain: c.cfg.Plain}
	if c.keys == nil {
		return s
	}
	s.Problem = cmp.Or(revoked, c.reloadErr.Get())
	s.Revoked = revoked != ""
	expiry := c.keys.Expiry()
	if c.zkKeys != nil && c.zkKeys.Expiry().At.Before(expiry.At) {
		expiry = c.zkKeys.Expiry()
	}
	s.File = expiry.File
	s.Subject = expiry.Subject
	s.Position = expiry.Position
	s.Expires = expiry.At
	s.TLS = true
	name, _ := c.keys.Name()
	trust := c.keys.Trust()
	s.Cluster = name.Cluster
	s.Issuer = trust.Issuer
	s.Trusted = trust.Trusted
	s.TrustReduced = trust.Reduced
	if s.Problem == "" && time.Now().After(s.Expires) {
		s.Problem = describeExpiry(s, "expired")
	}
	return s
}
