package node

import (
	"log/slog"
	"strings"

	"github.com/dustin/go-humanize"

	"baton/store/space"
)

// onSpaceMeasured passes a new measurement of the free space to the broker, if one is open.
func (n *Node) onSpaceMeasured() {
	l, _ := n.state.currentLeadership()
	if l == nil {
		n.store.SetQuorum(nil)
		return
	}
	l.updateQuorumSpace()
	b, _ := l.currentService()
	if b != nil {
		b.CheckDisk()
		l.logStoreLimit()
	}
}

// updateQuorumSpace gives the store the capacities that the voters have reported in their acks.
func (l *leadership) updateQuorumSpace() {
	n := l.n
	replication := l.leader.Status()
	disks := []space.Disk{{Node: n.cfg.ID, Capacity: n.store.MeasuredSpace().Capacity(), Running: true}}
	for _, f := range replication.Followers {
		if f.Voter {
			disks = append(disks, space.Disk{Node: f.Node, Capacity: f.Capacity, Running: f.Connected})
		}
	}
	n.store.SetQuorum(space.NewQuorum(disks, replication.Quorum.Size))
}

// loggedLimit is the store limit that a leader has logged last.
type loggedLimit struct {
	bytes, configured int64
	isOfDisks         bool
}

// logStoreLimit logs the effective store limit if it is new, has another source, or has changed by a tenth.
func (l *leadership) logStoreLimit() {
	n := l.n
	configured := n.config.current.Load().storeLimit
	disk := n.store.Space()
	bytes := disk.StoreLimit(configured)
	isOfDisks := bytes != configured
	last := l.loggedLimit
	change := max(bytes-last.bytes, last.bytes-bytes)
	if configured == last.configured && isOfDisks == last.isOfDisks && change <= last.bytes/10 {
		return
	}
	l.loggedLimit = loggedLimit{bytes: bytes, configured: configured, isOfDisks: isOfDisks}

	logger := n.cfg.Logger.With("limit", humanize.IBytes(uint64(bytes)))
	disks := slog.String("disks", strings.Join(disk.LimitingNodes(configured), ","))
	switch {
	case !isOfDisks:
		logger.Info("--store-limit sets the store limit")
	case configured == 0:
		logger.Info("disk space sets the store limit", disks)
	default:
		logger.Warn("disk space sets a store limit below --store-limit; enlarge the volumes of these nodes",
			disks, "store_limit", humanize.IBytes(uint64(configured)))
	}
}
