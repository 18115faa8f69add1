package node

import (
	"context"
	"time"

	"baton/node/sleep"
)

// reloadInterval is the polling interval for the certificate and user files. File notifications
// would miss the symlink swaps with which Kubernetes updates a volume.
const reloadInterval = 5 * time.Second

// Reload asks the node to check its certificate, user and ZooKeeper password files now. It does not
// wait for the result.
func (n *Node) Reload() {
	sleep.Wake(n.reload)
	sleep.Wake(n.zkAuth.wake)
}

// runReload reloads changed certificate and user files until ctx ends.
func (n *Node) runReload(ctx context.Context) {
	tick := time.NewTicker(reloadInterval)
	defer tick.Stop()
	for {
		n.certs.warnOfExpiry()
		select {
		case <-ctx.Done():
			return
		case <-n.reload:
		case <-tick.C:
		}
		n.certs.reload()
		if n.users.reload() {
			n.revocations.closeRejected() // also applies new permissions to connected clients
		}
	}
}
