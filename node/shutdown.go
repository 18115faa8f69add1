package node

import (
	"context"
	"fmt"
	"log/slog"
	"time"
)

// stopPatience is how long one call to the disk may hold up the end of a node.
const stopPatience = 5 * time.Second

// finish closes everything. A disk that stands still keeps that from ending: then
// the node at least disappears for the others, since even a process that is
// killed keeps its sockets open until the disk lets it go.
func (n *Node) finish(closeAll func()) error {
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
		case <-time.After(stopPatience):
		}
		if call := n.disk.Oldest(); call.Number != 0 && call.Number == before.Number {
			n.abandon()
			return fmt.Errorf("%s ends without closing its store, which loses nothing: a %s of %s does not end, so look at that disk",
				n.cfg.ID, call.Kind, call.Name)
		}
	}
}

// abandon closes what others reach, without waiting for those who serve them.
func (n *Node) abandon() {
	l, _ := n.state.leading()
	if l != nil {
		l.cutOff()
		l.leader.End(errSteppedDown)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		n.disconnect()
	}()
	select {
	case <-done:
	case <-time.After(stopPatience):
	}
}

// close stops what open started, in the opposite order.
func (n *Node) close() {
	n.disconnect()
	n.audit.Close()
	if n.store != nil {
		n.snapshots.Close()
		n.logClosed("store", n.store.Close())
	}
}

// disconnect closes what others reach.
func (n *Node) disconnect() {
	n.unplug.Do(func() {
		if n.group != nil {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			defer cancel()
			if n.group.Snapshot().Connected {
				n.logClosed("membership", n.group.Leave(ctx))
			}
			n.logClosed("group", n.group.Close())
		}
		if n.zk != nil {
			n.logClosed("zookeeper client", n.zk.Close())
		}
		if n.admin != nil {
			n.logClosed("admin listener", n.admin.Close())
		}
		if n.server != nil {
			n.logClosed("replication listener", n.server.Close())
		}
	})
}

func (n *Node) logClosed(what string, err error) {
	if err != nil {
		n.cfg.Logger.Warn("close", "what", what, slog.Any("err", err))
	}
}

// runPatience says for what a node waits that does not come up, until it has
// opened its store.
func (n *Node) runPatience(opened <-chan struct{}) {
	tick := time.NewTicker(n.cfg.ElectionTimeout)
	defer tick.Stop()
	for last := n.disk.Oldest(); ; {
		select {
		case <-opened:
			return
		case <-tick.C:
		}
		call := n.disk.Oldest()
		if call.Number != 0 && call.Number == last.Number {
			n.cfg.Logger.Warn("waiting for the disk", "call", call.Kind, "file", call.Name)
		}
		last = call
	}
}
