package node

import (
	"context"
	"net"
	"time"

	"baton/node/auth/certs"
	"baton/node/pkg/sleep"
)

const (
	// reloadInterval is the polling interval for the certificate, user and configuration files. File
	// notifications would miss the symlink swaps with which Kubernetes updates a volume.
	reloadInterval = 5 * time.Second
	// rereadInterval replaces reloadInterval while the configuration file may be incomplete.
	rereadInterval = 3 * time.Second
)

// Reload asks the node to check its certificate, user, configuration and ZooKeeper password files now. It
// does not wait for the result.
func (n *Node) Reload() {
	sleep.Wake(n.reload)
	n.zkAuth.Wake()
}

// runReload reloads changed certificate, user and configuration files until ctx ends.
func (n *Node) runReload(ctx context.Context) {
	interval := reloadInterval
	for {
		n.certs.WarnOfExpiry()
		requested := false
		select {
		case <-ctx.Done():
			return
		case <-n.reload:
			requested = true
		case <-time.After(interval):
		}
		n.certs.Reload()
		usersChanged := n.users.Reload()
		if usersChanged {
			n.closeRejected()
		}
		mayBeIncomplete := n.reloadLimits(requested)
		interval = reloadInterval
		if mayBeIncomplete {
			interval = rereadInterval
		}
	}
}

// reloadLimits calls [configReloader.reload], and passes new limits to the broker if this node leads.
func (n *Node) reloadLimits(requested bool) (mayBeIncomplete bool) {
	before := n.config.current.Load()
	mayBeIncomplete = n.config.reload(requested)
	l, _ := n.state.currentLeadership()
	if l != nil && n.config.current.Load() != before {
		l.applyLimits()
	}
	return mayBeIncomplete
}

// closeRejected closes the incoming connections whose credentials are no longer accepted. It also applies
// the current permissions to the remaining clients.
func (n *Node) closeRejected() {
	n.admin.CloseRevoked()
	if n.server == nil { // the node is opening its store
		return
	}
	n.server.CloseIf(func(nc net.Conn) bool {
		c, ok := nc.(*certs.Conn)
		return ok && c.CheckCertificate() != nil
	})
	l, _ := n.state.currentLeadership()
	if l == nil {
		return
	}
	_, server := l.currentService()
	if server != nil {
		server.RefreshUsers()
	}
}
