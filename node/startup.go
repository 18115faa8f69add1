package node

import (
	"context"
	"errors"
	"net"
	"sync"

	"baton/node/admin"
	"baton/node/admin/metrics"
	"baton/node/adminapi"
	"baton/node/listener"
	"baton/store"
)

// Opening the store takes minutes if the index must be rebuilt. Meanwhile the admin port answers that the node is
// starting, so that no operator takes it for lost. The node has no member znode yet, so elections ignore it.

// ErrStopped is the result of [Node.Open] if its context has ended before the store was open.
var ErrStopped = errors.New("the node has stopped during its start")

// Open opens the store and creates the components that need it. It fails if the data directory is locked or corrupt.
// If ctx ends during an index rebuild, Open saves the progress and returns [ErrStopped]. After any error, the node
// is closed.
func (n *Node) Open(ctx context.Context) error {
	defer context.AfterFunc(ctx, n.interruptStore)()
	stopLoops := n.startStartupLoops()
	opened := make(chan struct{})
	var err error // valid after opened is closed
	go func() {
		defer close(opened)
		err = n.openStore()
	}()
	go n.warnWhileDiskBlocks(opened)

	select {
	case <-opened:
	case <-ctx.Done():
		if diskErr := n.closeWithDiskTimeout(func() { <-opened }); diskErr != nil {
			stopLoops()
			go func() { // the disk may never return
				<-opened
				n.close()
			}()
			return diskErr
		}
	}
	stopLoops()
	if err == nil {
		err = n.createComponents()
	}
	if err != nil {
		n.close()
	}
	if errors.Is(err, store.ErrInterrupted) {
		n.cfg.Logger.Info("index rebuild interrupted; the next start continues it", "percent", n.rebuildPercent.Load())
		return ErrStopped
	}
	return err
}

// startStartupLoops keeps the users, the certificates and the revocations up to date until stop is called. stop waits
// for the loops.
func (n *Node) startStartupLoops() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var loops sync.WaitGroup
	loops.Go(func() { n.runReload(ctx) })
	loops.Go(func() { n.revocations.Observe(ctx) })
	return func() {
		cancel()
		loops.Wait()
	}
}

// startAdmin serves the admin API of a starting node on ln.
func (n *Node) startAdmin(ln net.Listener) *admin.Server {
	cfg := &n.cfg
	return admin.Start(admin.Config{
		Listener:       n.certs.WrapListener(listener.Admin, n.fdLimit.AdminListener(ln), n.revocations),
		MaxConnections: n.fdLimit.AdminConnections(cfg.Limits.Server.MaxConnections),
		Advertised:     n.published[listener.Admin],
		Startup:        n.describeStartup,
		Metrics:        metrics.StartingHandler(cfg.Version, n.describeStartup),
		Token:          cfg.AdminToken,
		Users:          n.users.Authenticator(),
		Audit:          n.audit,
		Logger:         cfg.Logger,
	})
}

// noRebuild is the value of Node.rebuildPercent until the store applies its log.
const noRebuild = -1

// recordRebuild stores the share of the log that the index covers, which is less than 1.
func (n *Node) recordRebuild(share float64) { n.rebuildPercent.Store(int32(100 * share)) }

func (n *Node) describeStartup() adminapi.Startup {
	startup := adminapi.Startup{Node: n.cfg.ID, Replicas: n.initialSize}
	if percent := n.rebuildPercent.Load(); percent != noRebuild {
		startup.RebuildPercent = new(int(percent))
	}
	return startup
}
