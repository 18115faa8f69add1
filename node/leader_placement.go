package node

import (
	"context"
	"slices"
	"time"

	"baton/node/internal/host"
	"baton/node/sleep"
	"baton/zkclient/fourletter"
	"baton/zkclient/group"
)

const (
	placementInterval = time.Second     // period of the placement check
	placementTimeout  = 5 * time.Second // timeout of the leadership transfer
)

// runLeaderPlacement transfers leadership away from the machine that runs ZooKeeper's leader. If
// that machine failed, failover would have to wait for ZooKeeper's own election, which takes 2 to
// 10 s. A node that became leader through a transfer keeps its leadership.
func (l *leadership) runLeaderPlacement() {
	n := l.n
	own := host.LocalServer(n.cfg.ZK)
	if own == "" || n.cfg.ZKTLS != "" { // ZooKeeper's TLS port does not answer four-letter commands
		return
	}
	wanted := l.viaTransfer
	for asked := uint64(0); sleep.For(l.ctx, placementInterval); {
		snap := n.group.Snapshot()
		if !l.isServing() || !snap.Connected || snap.Reads == asked {
			continue // already checked; a ZooKeeper election would have incremented snap.Reads
		}
		switch fourletter.QueryMode(l.ctx, own) {
		case fourletter.ModeLeader:
			if to := l.followerOnOtherMachine(snap); !wanted && (to == "" || !l.transferAway(to)) {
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

// followerOnOtherMachine returns a healthy, in-sync follower on another machine, or "".
func (l *leadership) followerOnOtherMachine(snap group.Snapshot) string {
	ready := l.followerSummary().InSync
	for _, m := range snap.Members {
		if d := m.Data; d.Machine != "" && d.Machine != l.n.host.Machine && d.Trouble == "" && slices.Contains(ready, d.Node) {
			return d.Node
		}
	}
	return ""
}

func (l *leadership) transferAway(node string) bool {
	log := l.n.cfg.Logger.With("to", node)
	log.Info("moving leadership away from the host of the ZooKeeper leader")
	ctx, cancel := context.WithTimeout(l.ctx, placementTimeout)
	defer cancel()
	err := l.n.transfer(ctx, node, false)
	if err != nil && l.ctx.Err() == nil {
		log.Warn("leadership transfer failed", "reason", "leader placement", "error", err)
	}
	return err == nil
}
