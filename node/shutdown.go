package node

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"baton/node/adminapi"
)

// stopRequest records a request for a graceful stop or restart. It is safe for concurrent use.
type stopRequest struct {
	requested chan struct{} // closed by begin
	once      sync.Once
	exiting   atomic.Bool // the request is a stop
}

func (s *stopRequest) begin() { s.once.Do(func() { close(s.requested) }) }

func (s *stopRequest) isRequested() bool {
	select {
	case <-s.requested:
		return true
	default:
		return false
	}
}

// cause returns why a node that is stopping gracefully does so. A stop overrides a restart.
func (s *stopRequest) cause() string {
	if s.exiting.Load() {
		return adminapi.CauseStop
	}
	return adminapi.CauseRestart
}

// stopDiskTimeout is how long a single disk operation may delay shutdown.
const stopDiskTimeout = 5 * time.Second

// closeWithDiskTimeout runs closeAll and waits for it. If a disk operation hangs, it closes the
// network connections and returns an error instead. Exiting would not be enough, because a process
// that is blocked on a disk keeps its sockets open.
func (n *Node) closeWithDiskTimeout(closeAll func()) error {
	done := make(chan struct{})
	go func() {
		defer close(done)
		closeAll()
	}()
	for {
		before := n.disk.Oldest()
		select {
		case <-done:
			return nil
		case <-time.After(stopDiskTimeout):
		}
		call := n.disk.Oldest()
		inProgress := call.Number != 0
		hung := inProgress && call.Number == before.Number
		if hung {
			n.forceDisconnect()
			return fmt.Errorf(
				"%s stopped without closing its store because a %s call on %s has not returned; no confirmed messages are lost; "+
					"check the disk",
				n.cfg.ID, call.Kind, call.Name)
		}
	}
}

// forceDisconnect closes all listeners and connections without waiting for goroutines that are
// blocked on the disk.
func (n *Node) forceDisconnect() {
	l, _ := n.state.currentLeadership()
	if l != nil {
		l.closeConnections()
		l.leader.End(errSteppedDown)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		n.closeNetwork()
	}()
	select {
	case <-done:
	case <-time.After(stopDiskTimeout):
	}
}

// close stops all components. It also works after a failed start.
func (n *Node) close() {
	n.closeNetwork()
	n.audit.Close()
	if n.store != nil {
		n.snapshots.ReleaseFinished()
		n.logCloseError("store", n.store.Close())
	}
}

// closeNetwork leaves the ZooKeeper group and closes the admin and replication listeners. Only the
// first call has an effect.
func (n *Node) closeNetwork() {
	n.networkOnce.Do(func() {
		if n.group != nil {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second+3*n.zk.RoundTrip())
			defer cancel()
			if n.group.Snapshot().Connected {
				n.logCloseError("membership", n.group.Leave(ctx))
			}
			n.logCloseError("group", n.group.Close())
		}
		if n.zk != nil {
			n.logCloseError("ZooKeeper client", n.zk.Close())
		}
		if n.admin != nil {
			n.logCloseError("admin listener", n.admin.Close())
		}
		if n.server != nil {
			n.logCloseError("replication listener", n.server.Close())
		} else if n.replListener != nil {
			n.logCloseError("replication listener", n.replListener.Close())
		}
	})
}

func (n *Node) logCloseError(what string, err error) {
	if err != nil {
		n.cfg.Logger.Warn("cannot close component", "component", what, "error", err)
	}
}

// warnWhileDiskBlocks logs disk operations that hang during startup. It returns when the channel is
// closed.
func (n *Node) warnWhileDiskBlocks(opened <-chan struct{}) {
	tick := time.NewTicker(n.cfg.ElectionTimeout)
	defer tick.Stop()
	last := n.disk.Oldest()
	for {
		select {
		case <-opened:
			return
		case <-tick.C:
		}
		call := n.disk.Oldest()
		inProgress := call.Number != 0
		hung := inProgress && call.Number == last.Number
		if hung {
			n.cfg.Logger.Warn("startup blocked by a slow disk operation", "call", call.Kind, "file", call.Name)
		}
		last = call
	}
}
