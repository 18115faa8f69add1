package node

import (
	"context"
	"net"
	"time"

	"baton/node/auth/certs"
	"baton/node/pkg/sleep"
)

// reloadInterval is the polling interval for the certificate and user files. File notifications
// would miss the symlink swaps with which Kubernetes updates a volume.
const reloadInterval = 5 * time.Second

// Reload asks the node to check its certificate, user and ZooKeeper password files now. It does not
// wait for the result.
func (n *Node) Reload() {
	sleep.Wake(n.reload)
	n.zkAuth.Wake()
}

// runReload reloads changed certificate and user files until ctx ends.
func (n *Node) runReload(ctx context.Context) {
	tick := time.NewTicker(reloadInterval)
	defer tick.Stop()
	for {
		n.certs.WarnOfExpiry()
		select {
		case <-ctx.Done():
			return
		case <-n.reload:
		case <-tick.C:
		}
		n.certs.Reload()
		usersChanged := n.users.Reload()
		if usersChanged {
			n.closeRejected()
		}
	}
}

// closeRejected closes the incoming connections whose credentials are no longer accepted. It also applies
// the current permissions to the remaining clients.
func (n *Node) closeRejected() {
	n.admin.CloseRevoked()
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
