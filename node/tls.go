package node

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"time"

	"baton/node/admin/adminapi"
	"baton/node/auth/certs"
	"baton/repl"
	"baton/repl/wire"
)

// Ports of a node, as --plain names them.
const (
	portStomp    = "stomp"
	portOpenwire = "openwire"
	portRepl     = "repl"
	portAdmin    = "admin"
)

// Ports are all that Config.Plain may name.
var Ports = []string{portStomp, portOpenwire, portRepl, portAdmin}

// secureScheme stands before the replication address of a leader with TLS. One that
// takes plain connections as well publishes it, too: who has no certificate
// dials it without TLS.
const secureScheme = "tls://"

const (
	// reloadInterval is how often the files of certificates and users are compared. Watching
	// them would miss what Kubernetes does with links.
	reloadInterval = 5 * time.Second
)

// openKeys reads the certificates, if the node has some.
func (n *Node) openKeys() (err error) {
	if n.cfg.TLS == "" {
		return nil
	}
	if n.keys, err = certs.Open(certs.In(n.cfg.TLS), n.cfg.ID, nil); err != nil {
		return configError{fmt.Errorf("--tls: %w", err)}
	}
	return nil
}

// plain says whether a port takes connections without TLS. That for OpenWire is as that for
// STOMP, if nobody has asked for it.
func (c Config) plain(port string) bool {
	if port == portOpenwire && c.ListenOpenwire == "" {
		port = portStomp
	}
	return slices.Contains(c.Plain, port)
}

// port is what a listener speaks; nil without certificates: then no TLS.
func (n *Node) port(name string) *certs.Port {
	if n.keys == nil {
		return nil
	}
	ask := certs.AskNothing
	var hint []byte
	switch name {
	case portStomp, portOpenwire:
		if !n.cfg.plain(name) && n.users == nil {
			ask = certs.AskMember // there are no logins
		}
		if name == portOpenwire {
			break
		}
		hint = []byte("ERROR\nmessage:this port speaks TLS: connect with stomp+ssl://\n\n\x00")
	case portRepl:
		ask = certs.AskNode
		hint = wire.AppendFrame(nil, 0, wire.Refuse{Code: wire.CodeStranger,
			Text: fmt.Sprintf("node %s speaks TLS for replication, and this node does not: start it with --tls", n.cfg.ID)})
	case portAdmin:
		hint = []byte("HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nConnection: close\r\n\r\n" + adminapi.SpeaksTLS + "\n")
	}
	own, _ := n.keys.Name()
	return &certs.Port{TLS: n.keys.Server(ask), Cluster: own.Cluster, Plain: n.cfg.plain(name), Hint: hint, Refused: func(remote net.Addr, why error) {
		n.cfg.Logger.Info("connection refused", "port", name, "remote", remote, "err", why)
	}}
}

// secured puts TLS on a listener, if the node has certificates.
func (n *Node) secured(name string, ln net.Listener) net.Listener {
	if p := n.port(name); p != nil {
		return p.Listen(ln)
	}
	return ln
}

// vouch lets a follower in whose certificate is that of the node it says it is.
func (n *Node) vouch(nc net.Conn, node string) error {
	c, ok := nc.(*certs.Conn)
	if !ok || c.State() == nil {
		return nil // it was let in without TLS
	}
	if name, _ := c.Peer(); name.ID != node {
		return fmt.Errorf("node %s shows the certificate of node %s: give each node the files of its own", node, name.ID)
	}
	return nil
}

// dialLeader returns how a follower reaches its leader, whose address in ZooKeeper
// says whether it speaks TLS.
func (n *Node) dialLeader(leader string, secure bool) func(context.Context, string) (net.Conn, error) {
	switch {
	case n.keys == nil || !secure && n.cfg.plain(portRepl):
		return repl.DialTCP
	case !secure:
		return func(context.Context, string) (net.Conn, error) {
			return nil, errors.New("it has no TLS, and this node replicates over nothing else: start it with --tls, or this one with --plain repl until all have certificates")
		}
	}
	d := tls.Dialer{Config: n.keys.ToNode(leader)}
	return func(ctx context.Context, address string) (net.Conn, error) { return d.DialContext(ctx, "tcp", address) }
}

// peerHTTP speaks to the admin ports of other nodes.
func (n *Node) peerHTTP() *http.Client {
	if n.keys == nil || n.cfg.plain(portAdmin) {
		return nil
	}
	return certs.HTTP(n.keys.ToNode(""))
}

// Reload looks at once whether certificates and users have changed, and does not wait
// for it.
func (n *Node) Reload() { poke(n.reload) }

// runReload takes in files that were replaced.
func (n *Node) runReload(ctx context.Context) {
	tick := time.NewTicker(reloadInterval)
	defer tick.Stop()
	for warned := ""; ; {
		warned = n.warnOfExpiry(warned)
		select {
		case <-ctx.Done():
			return
		case <-n.reload:
		case <-tick.C:
		}
		n.reloadKeys()
		n.reloadUsers()
	}
}

// warnOfExpiry says once that a certificate ends soon: which one it was about stands in
// warned.
func (n *Node) warnOfExpiry(warned string) string {
	if n.keys == nil {
		return ""
	}
	file, at := n.keys.Ends()
	if about := file + at.String(); time.Until(at) < adminapi.ExpiryWarning && warned != about {
		n.events.Add(adminapi.KindCertificates, 0, fmt.Sprintf("%s ends on %s: make a new one with baton cert", file, at.UTC().Format(time.RFC1123)))
		return about
	}
	return warned
}

// reloadKeys takes in certificates that were replaced. Connections that exist stay.
func (n *Node) reloadKeys() {
	if n.keys == nil {
		return
	}
	changed, err := n.keys.Reload()
	n.setKeysError(err)
	if changed {
		_, at := n.keys.Ends()
		n.events.Add(adminapi.KindCertificates, 0, fmt.Sprintf("new certificates are in use, until %s", at.Format(time.DateOnly)))
	}
}

// setKeysError notes why the files as they are now are not in use, nil if they are.
func (n *Node) setKeysError(err error) {
	text := ""
	if err != nil {
		text = err.Error()
	}
	n.mu.Lock()
	was := n.mu.keysError
	n.mu.keysError = text
	n.mu.Unlock()
	if text != "" && text != was {
		n.events.Add(adminapi.KindCertificates, 0, "new certificates are not in use, the old ones are: "+text)
	}
}

// security is what the status says of certificates and plain ports.
func (n *Node) security() adminapi.Security {
	s := adminapi.Security{Plain: n.cfg.Plain}
	if n.keys == nil {
		return s
	}
	n.mu.Lock()
	s.Trouble = n.mu.keysError
	n.mu.Unlock()
	s.File, s.Ends = n.keys.Ends()
	s.TLS = true
	if s.Trouble == "" && time.Now().After(s.Ends) {
		s.Trouble = fmt.Sprintf("%s ended on %s: make a new one with baton cert", s.File, s.Ends.UTC().Format(time.DateOnly))
	}
	return s
}
