package node

import (
	"context"
	"slices"

	"baton/node/adminapi"
	"baton/store/record"
)

// A full follower cannot copy the acknowledgements that would free its disk. It needs a snapshot, and may delete its
// log for one only if the leader's log starts after it. This file makes the leader's log start there.

// recoveryStart returns the segment boundary at which the log must start so that full followers can recover, or 0.
func (l *leadership) recoveryStart() record.Position { return record.Position(l.plannedStart.Load()) }

// planRecovery updates recoveryStart. It ends the active segment if the log must start after that segment's base.
func (l *leadership) planRecovery(context.Context) error {
	log := l.n.store.Log()
	bases := log.Bases()
	first, _ := slices.BinarySearch(bases, l.minRecoveryStart())
	if 0 < first && first < len(bases) {
		l.plannedStart.Store(uint64(bases[first]))
		return nil
	}
	l.plannedStart.Store(0)
	disk := l.n.store.MeasuredSpace()
	if first == 0 || disk.Free < disk.Segment {
		return nil
	}
	if err := log.Roll(); err != nil {
		return err
	}
	noOp := record.NewBatch(0) // starts the new segment in an idle log
	noOp.Add(record.TypeForget, record.Forget{}.AppendTo)
	return l.proposeAndWait(noOp)
}

// minRecoveryStart returns the lowest position from which the log supersedes the logs of the full followers and fits on
// their disks. It omits the followers that have no space for the queued messages, and returns 0 if none remains.
func (l *leadership) minRecoveryStart() (start record.Position) {
	status := l.leader.Status()
	for _, f := range status.Followers {
		if !f.Full {
			continue
		}
		size, reachable := l.n.store.Space().RecoverySize(f.Capacity)
		if reachable {
			fitsFrom := status.Commit - min(status.Commit, record.Position(size))
			start = max(start, f.FullEnd+1, fitsFrom)
		}
	}
	return start
}

// requestsRecovery reports whether this node lacks the space for new records or for the leader's snapshot.
// It returns false without ZooKeeper, which a node needs to rejoin after it has deleted its log.
func (n *Node) requestsRecovery() bool {
	fault, _ := n.diskProblem()
	return fault == adminapi.DiskFull && n.group.Snapshot().Connected
}
