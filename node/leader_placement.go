package node

import (
	"context"
	"slices"
	"time"

	"baton/node/internal/host"
	"baton/zkclient/fourletter"
	"baton/zkclient/group"
)

const (
	moveInterval = time.Second     // between two looks whether there is a reason to move
	moveTimeout  = 5 * time.Second // for the hand-over
)

// runMove keeps clients from being served on the machine that leads ZooKeeper. If it
// failed or was cut off, nobody could take over until ZooKeeper has noticed and elected
// a leader of its own, which is 2 s at best and 10 with its usual settings. An operator
// who hands over to that machine all the same is not contradicted.
func (l *leadership) runMove() {
	n := l.n
	own := host.LocalServer(n.cfg.ZK)
	if own == "" || n.cfg.ZKTLS != "" { // the port for TLS does not say who leads
		return
	}
	tick := time.NewTicker(moveInterval)
	defer tick.Stop()
	wanted := l.handed
	for asked := uint64(0); ; {
		select {
		case <-l.ctx.Done():
			return
		case <-tick.C:
		}
		snap := n.group.Snapshot()
		if !l.serving() || !snap.Connected || snap.Reads == asked {
			continue // when ZooKeeper gets another leader, all its clients are disconnected
		}
		switch fourletter.QueryMode(l.ctx, own) {
		case fourletter.ModeLeader:
			if to := l.elsewhere(snap); !wanted && (to == "" || !l.moveTo(to)) {
				continue
			}
		case fourletter.ModeFollower, fourletter.ModeStandalone:
			wanted = false
		default:
			continue
		}
		asked = snap.Reads
	}
}

// elsewhere is a follower on another machine that could lead at once, "" if there is none.
func (l *leadership) elsewhere(snap group.Snapshot) string {
	ready := l.followers().InSync
	for _, m := range snap.Members {
		if d := m.Data; d.Machine != "" && d.Machine != l.n.host.Machine && d.Trouble == "" && slices.Contains(ready, d.Node) {
			return d.Node
		}
	}
	return ""
}

func (l *leadership) moveTo(node string) bool {
	log := l.n.cfg.Logger.With("to", node)
	log.Info("hands over, for ZooKeeper's leader runs on this machine: if it failed, both would be gone at once")
	ctx, cancel := context.WithTimeout(l.ctx, moveTimeout)
	defer cancel()
	err := l.n.Transfer(ctx, node)
	if err != nil && l.ctx.Err() == nil {
		log.Warn("could not hand over", "err", err)
	}
	return err == nil
}
