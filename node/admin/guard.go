package admin

import (
	"cmp"
	"context"
	"crypto/subtle"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"baton/node/admin/adminapi"
	"baton/node/auth"
	"baton/node/auth/certs"
)

// caller is who asks.
type caller struct {
	name string // for the log
	role auth.Role
	user *auth.User // nil if it is none of the file
}

type callerKey struct{}

// callerOf returns who a request comes from.
func callerOf(r *http.Request) caller { return r.Context().Value(callerKey{}).(caller) }

// identify finds out who asks: by the token, a login, or the certificate of a node or
// a user. Errors: those of auth.Gate, and of a proof.
func (s *Server) identify(r *http.Request) (caller, error) {
	anybody := caller{name: adminapi.Anybody}
	name, certified, tls := secure(r)
	switch {
	case s.hasToken(r):
		return caller{name: "token", role: auth.Admin}, nil
	case certified && (s.cfg.Users == nil || name.Kind == certs.Node):
		return caller{name: string(name.Kind) + " " + name.ID, role: auth.Admin}, nil
	case s.cfg.Users == nil && tls:
		return anybody, nil
	case s.cfg.Users == nil:
		if anybody.role = auth.View; s.cfg.Token == "" {
			anybody.role = auth.Admin
		}
		return anybody, nil
	}
	who := auth.Credentials{}
	who.Address, _, _ = net.SplitHostPort(r.RemoteAddr)
	var ok bool
	if who.Login, who.Passcode, ok = r.BasicAuth(); !ok {
		if !certified {
			return anybody, nil
		}
		who.Certified = name.ID
	}
	u, err := s.cfg.Users.Login(r.Context(), who)
	if err != nil {
		return anybody, err
	}
	return caller{name: u.Name, role: u.Role, user: u}, nil
}

func (s *Server) hasToken(r *http.Request) bool {
	got, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	return ok && s.cfg.Token != "" && subtle.ConstantTimeCompare([]byte(got), []byte(s.cfg.Token)) == 1
}

// guard lets those ask who have the role, and logs each change with who made it.
func (s *Server) guard(rt route) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if rt.role == auth.NoRole {
			rt.do(w, r)
			return
		}
		out := &outcome{ResponseWriter: w}
		who, err := s.identify(r)
		r = r.WithContext(context.WithValue(r.Context(), callerKey{}, who))
		changes := !strings.HasPrefix(rt.pattern, "GET ") && rt.role > auth.View
		switch {
		case rt.role > auth.View && (r.Header.Get("Origin") != "" || who.name == adminapi.Anybody && who.role == auth.Admin && !literal(r.Host)):
			fail(out, http.StatusForbidden, "cross_origin", "control verbs are not for web pages: ask by address, or as localhost")
		case err != nil:
			s.unknown(out, err.Error())
		case !s.allowed(out, r, rt.role):
		default:
			rt.do(out, r)
			if changes {
				s.audit(rt, r, out)
			}
			return
		}
		if rt.role == auth.View { // a console without a login asks again and again
			s.cfg.Logger.Debug("refused: "+rt.verb, "user", who.name, "remote", r.RemoteAddr, "outcome", out.failure)
		} else if more, ok := s.quota(who).Next(time.Now()); ok {
			s.audit(rt, r, out, more...)
		}
	}
}

// quota bounds how many refusals of a caller are noted.
func (s *Server) quota(who caller) *auth.Quota {
	if who.user == nil && who.name == adminapi.Anybody {
		return &s.refused.strangers
	}
	return &s.refused.known
}

// literal says whether a request names the node by an address, or as localhost. A web page
// can have its own name mean this machine, and then it is of no other origin.
func literal(host string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	return host == "localhost" || net.ParseIP(strings.Trim(host, "[]")) != nil
}

// allowed says whether a request may have what needs a role, or answers that it may
// not.
func (s *Server) allowed(w http.ResponseWriter, r *http.Request, need auth.Role) bool {
	who := callerOf(r)
	_, _, tls := secure(r)
	switch {
	case who.role >= need:
		return true
	case who.user != nil:
		fail(w, http.StatusForbidden, "role", fmt.Sprintf("%s has the role %s, and this needs %s", who.name, who.role, need))
	case s.cfg.Users == nil && tls:
		fail(w, http.StatusUnauthorized, "no_certificate", "show a certificate of this cluster, or the token: --cert or --token-file")
	case s.cfg.Users == nil:
		fail(w, http.StatusUnauthorized, "wrong_token", "the token is missing or wrong: give it with --token-file")
	default:
		s.unknown(w, "this needs a login: give it with --login and --passcode-file, or the token with --token-file")
	}
	return false
}

func (s *Server) unknown(w http.ResponseWriter, why string) {
	w.Header().Set("WWW-Authenticate", `Basic realm="baton", charset="UTF-8"`)
	fail(w, http.StatusUnauthorized, "login", why)
}

// audit notes what came of a change, or of a request that was refused. One of somebody
// who may be anybody is in the log alone.
func (s *Server) audit(rt route, r *http.Request, o *outcome, more ...any) {
	who := callerOf(r)
	c := adminapi.Change{User: who.name, Remote: r.RemoteAddr, Verb: rt.verb, What: subject(r) + o.detail, Messages: o.messages, Outcome: cmp.Or(o.failure, adminapi.ChangeDone)}
	limit := textMax
	if who.role < rt.role {
		limit = refusedTextMax
	}
	c.What, c.Outcome = clip(c.What, limit), clip(c.Outcome, textMax)
	if who.role == auth.NoRole && who.user == nil {
		s.cfg.Audit.Tell(c, more...)
	} else {
		s.cfg.Audit.Add(c, more...)
	}
}

// The audit keeps so many bytes of a text that a caller chooses, or a few long requests
// would push all else out of its files.
const (
	textMax        = 4096 // room for a selector
	refusedTextMax = 128  // of who lacks the role
)

func clip(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit], "") + "..."
}

// subject is what a request is about: the names in its path, and what it asks for of them.
func subject(r *http.Request) string {
	var parts []string
	for _, segment := range []string{"queue", "client", "name", "id"} {
		if r.PathValue(segment) != "" {
			parts = append(parts, name(r, segment))
		}
	}
	if q, err := url.QueryUnescape(r.URL.RawQuery); err == nil && q != "" {
		parts = append(parts, q)
	}
	return strings.Join(parts, " ")
}

// outcome is an answer, and what the log tells of it.
type outcome struct {
	http.ResponseWriter
	failure  string  // "" if it was done
	messages *uint64 // that were changed
	detail   string  // after the subject
}

// Unwrap is for http.ResponseController.
func (o *outcome) Unwrap() http.ResponseWriter { return o.ResponseWriter }

// count notes how many messages a change was about.
func count(w http.ResponseWriter, n uint64) {
	if o, ok := w.(*outcome); ok {
		o.messages = &n
	}
}

// detail notes what a change was about that its path does not say.
func detail(w http.ResponseWriter, text string) {
	if o, ok := w.(*outcome); ok {
		o.detail = text
	}
}

// failed notes why a change was not made, or not to its end.
func failed(w http.ResponseWriter, why string) {
	if o, ok := w.(*outcome); ok {
		o.failure = why
	}
}
