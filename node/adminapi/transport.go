package adminapi

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"baton/node/internal/host"
	"baton/zkclient/resolver"
)

// ErrDenied means that authentication failed, or that the caller lacks the required role.
var ErrDenied = errors.New("access denied")

// ErrCredentialsWithheld means that the client did not send required credentials because the
// address is not trusted; see [NewHTTPClient]. Such an error also matches [ErrDenied].
var ErrCredentialsWithheld = errors.New("the connection is not encrypted and the address is not loopback")

// Credentials authenticate a client. The token takes precedence over the login. The zero value is
// anonymous.
type Credentials struct {
	Token           string // sent as a bearer token
	Login, Password string // sent with HTTP basic authentication
}

// HTTPConfig configures [NewHTTPClient].
type HTTPConfig struct {
	// TLS, if not nil, is used for every connection, although request URLs start with http://.
	TLS *tls.Config
	Credentials
	// Endpoints lists the addresses, as host:port, that the user named with --endpoints. It must not
	// contain discovered addresses, such as those from ZooKeeper, a cache or a node's status.
	Endpoints []string
	Network   resolver.Network // nil means the operating system's
}

// NewHTTPClient returns an HTTP client for the admin ports of nodes.
//
// The client sends credentials only over verified TLS, to a loopback address, or to one of
// cfg.Endpoints. To any other address it sends only GET requests, without credentials. Other
// methods, and GET requests that the node denies, fail with [ErrCredentialsWithheld].
//
// The client ignores proxy settings and does not follow redirects.
func NewHTTPClient(cfg HTTPConfig) *http.Client {
	network := resolver.OrSystem(cfg.Network)
	dial := host.PinLocalhost(network.Dial)
	if cfg.TLS != nil {
		config := markUntrusted(cfg.TLS)
		dial = func(ctx context.Context, _, address string) (net.Conn, error) {
			return resolver.DialTLS(ctx, network, address, config)
		}
	}
	dialWithTimeout := func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		return dial(ctx, network, address)
	}
	return &http.Client{
		Transport: &authTransport{cfg, &http.Transport{
			DialContext:         dialWithTimeout,
			MaxIdleConnsPerHost: ParallelRequests,
			IdleConnTimeout:     time.Minute,
		}},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// ParallelRequests is the number of concurrent requests to one node for which a result of [NewHTTPClient] reuses its
// connections.
const ParallelRequests = 16

const dialTimeout = 5 * time.Second // includes the TLS handshake

var anonymousClient = NewHTTPClient(HTTPConfig{})

// MaySendCredentials reports whether credentials may be sent to address, which is host:port. This
// is true over verified TLS, for "localhost" and loopback IP addresses, and for c.Endpoints.
func (c HTTPConfig) MaySendCredentials(address string) bool {
	// With InsecureSkipVerify, VerifyConnection replaces the standard verification.
	verifiesServer := c.TLS != nil && (!c.TLS.InsecureSkipVerify || c.TLS.VerifyConnection != nil)
	if verifiesServer || host.IsLocal(address) {
		return true
	}
	return slices.ContainsFunc(c.Endpoints, func(e string) bool {
		return strings.EqualFold(e, address)
	})
}

// authTransport adds credentials to requests for trusted addresses.
type authTransport struct {
	cfg  HTTPConfig
	base *http.Transport
}

// RoundTrip adds the credentials to a copy of the request, if its address may receive them.
func (t *authTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	credentials := t.cfg.Credentials
	switch {
	case credentials.Token == "" && credentials.Login == "":
		return t.base.RoundTrip(r)
	case !t.cfg.MaySendCredentials(r.URL.Host):
		return t.roundTripAnonymously(r)
	}
	r = r.Clone(r.Context())
	if credentials.Token != "" {
		r.Header.Set("Authorization", "Bearer "+credentials.Token)
	} else {
		r.SetBasicAuth(credentials.Login, credentials.Password)
	}
	return t.base.RoundTrip(r)
}

// roundTripAnonymously handles a request to an address that must not receive the credentials. It sends
// only a GET request. It returns [ErrCredentialsWithheld] for other methods, and if the node denies access.
func (t *authTransport) roundTripAnonymously(r *http.Request) (*http.Response, error) {
	if r.Method != http.MethodGet {
		if r.Body != nil {
			r.Body.Close() // a RoundTripper must close the body, even after an error
		}
		return nil, credentialsWithheldError(r.URL.Host)
	}
	resp, err := t.base.RoundTrip(r)
	if err != nil {
		return resp, err
	}
	if resp.StatusCode == http.StatusUnauthorized || resp.StatusCode == http.StatusForbidden {
		resp.Body.Close()
		return nil, credentialsWithheldError(r.URL.Host)
	}
	return resp, nil
}

// credentialsWithheldError returns an error that wraps [ErrDenied] and [ErrCredentialsWithheld].
func credentialsWithheldError(address string) error {
	return fmt.Errorf(
		"%w: credentials were not sent to %s because %w; use TLS (--ca), or pass --endpoints %[2]s if you trust that address",
		ErrDenied, address, ErrCredentialsWithheld)
}

// CloseIdleConnections supports [http.Client.CloseIdleConnections].
func (t *authTransport) CloseIdleConnections() { t.base.CloseIdleConnections() }
