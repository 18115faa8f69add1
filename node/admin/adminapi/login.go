package adminapi

import (
	"errors"
	"fmt"
	"net"
	"net/http"
)

// ErrDenied means that a node does not know who asks, or that who asks lacks the role.
var ErrDenied = errors.New("refused")

// SpeaksTLS is what a port with TLS answers to plain HTTP.
const SpeaksTLS = "this port speaks TLS: use https, or --ca with Baton's commands"

// loginer logs in with each request.
type loginer struct {
	login, passcode string
	certified       bool
	base            http.RoundTripper
}

// WithLogin returns a client that logs in at each node. base may be nil. certified says
// that base speaks to nobody but nodes, as their certificates say. Otherwise the passcode stays on this machine:
// addresses of nodes come from ZooKeeper, and could be anybody's.
func WithLogin(base *http.Client, certified bool, login, passcode string) *http.Client {
	c := http.Client{}
	if base != nil {
		c = *base
	}
	if login == "" {
		return &c
	}
	if c.Transport == nil {
		c.Transport = http.DefaultTransport
	}
	c.Transport = &loginer{login, passcode, certified, c.Transport}
	return &c
}

// RoundTrip implements http.RoundTripper.
func (l *loginer) RoundTrip(r *http.Request) (*http.Response, error) {
	host := r.URL.Hostname()
	if ip := net.ParseIP(host); !l.certified && host != "localhost" && (ip == nil || !ip.IsLoopback()) {
		if r.Body != nil {
			r.Body.Close()
		}
		return nil, fmt.Errorf("%w: %s has shown no certificate of the cluster, and got no passcode: use --token-file, which is proved and not sent", ErrNotProven, r.URL.Host)
	}
	r = r.Clone(r.Context())
	r.SetBasicAuth(l.login, l.passcode)
	return l.base.RoundTrip(r)
}
