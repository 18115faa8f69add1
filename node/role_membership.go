package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"baton/node/admin"
	"baton/node/adminapi"
	"baton/node/znode"
	"baton/repl/election"
	"baton/repl/quorum"
	"baton/store/record"
	"baton/store/wal"
)

// ChangeMembers starts a membership change that adds and removes the given nodes. It returns the
// new membership once the request is stored in ZooKeeper. The change completes later.
func (n *Node) ChangeMembers(ctx context.Context, join, leave []string) ([]string, error) {
	for _, id := range slices.Concat(join, leave) {
		if err := znode.CheckID(id); err != nil {
			return nil, err
		}
	}
	l, _ := n.state.currentLeadership()
	if l == nil {
		return nil, fmt.Errorf("%w (%w)", election.ErrChangeUnavailable, admin.ErrNotLeader)
	}
	// The previous removal must be recorded first, because this change may add the same ID again.
	if err := n.revocations.Sync(ctx); err != nil {
		return nil, fmt.Errorf("%w (%w)", election.ErrChangeUnavailable, err)
	}

	var wanted []string
	done := make(chan error, 1)
	l.postToLoop(func(r *role) {
		r.ChangeMembership(join, leave, func(w []string, err error) {
			wanted = w
			done <- err
		})
	})
	select {
	case err := <-done:
		if err == nil && slices.Contains(leave, n.cfg.ID) { // removing the leader causes a planned election
			n.markRequested(uint64(l.epoch))
		}
		return wanted, err
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-l.ctx.Done():
		return nil, election.ErrChangeUnavailable
	}
}

// clusterSize returns the number of members. It returns Config.Replicas until the role loop has
// read the membership.
func (n *Node) clusterSize() int {
	if size := n.size.Load(); size > 0 {
		return int(size)
	}
	return n.cfg.Replicas
}

// checkClusterSize warns in the log and in the status if this member's --replicas exceeds the
// cluster size. The warning names the command that adds members.
func (r *role) checkClusterSize() {
	if !r.View.Connected {
		return
	}
	current := r.View.Cluster.Membership()
	if !r.View.Exists {
		current = r.Self.LoggedMembership
	}
	_, isMember := current.Members[r.Self.Node]
	plannedSize := max(current.Replicas, len(current.Target))
	if !isMember || r.last.Kind == election.Refuse || r.Self.Replicas <= plannedSize {
		r.sizeMismatch = nil
		return
	}

	newNodes := cmp.Or(strings.Join(r.nodesToAdd(current), " "), "NODE...")
	advice := fmt.Sprintf(
		"%s was started with --replicas %d, but the cluster size is %d; to keep that size, restart it with --replicas %[3]d; "+
			"to add members, start the new nodes and run: baton member add %s",
		r.Self.Node, r.Self.Replicas, current.Replicas, newNodes)
	if r.sizeMismatch == nil || r.sizeMismatch.Advice != advice {
		r.n.cfg.Logger.Warn("--replicas does not change the cluster size", "advice", advice)
	}
	membershipNeverChanged := current.Version == 0
	r.sizeMismatch = &adminapi.SizeMismatch{Advice: advice, Degraded: membershipNeverChanged}
}

// nodesToAdd returns the sorted IDs of the running nodes that have the same --replicas as this
// node, but are not members.
func (r *role) nodesToAdd(current election.Membership) []string {
	var nodes []string
	for _, m := range r.snap.Members {
		_, isMember := current.Members[m.Data.Node]
		mayBeRevoked := slices.Contains(r.View.Cluster.Forced.Lost, m.Data.Node)
		if !isMember && !mayBeRevoked && m.Data.Replicas == r.Self.Replicas {
			nodes = append(nodes, m.Data.Node)
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// LoggedMembership implements [election.Disk]. It returns the membership in the log's newest
// epoch-start record, committed or not. This preserves an acknowledged membership change even if
// ZooKeeper loses its data. The result is false if the log has no such record of this cluster.
func (r *role) LoggedMembership() (election.Membership, bool) {
	for {
		applied, _ := r.n.store.Applied()
		newest, _, _ := r.n.store.LastEpochStart() // the newest epoch-start record in the applied part of the log
		complete := r.tail.scanToEnd(r.n.store.Log(), applied)
		if !complete { // the log changed during the scan
			continue
		}
		tailHasEpochStart := r.tail.start.Replicas > 0
		if tailHasEpochStart {
			newest = r.tail.start
		}
		// A log that was restored from a backup starts with the records of another cluster.
		found := newest.Replicas > 0 && newest.ClusterID == r.n.store.Meta().ClusterID
		return quorum.MembershipOf(newest), found
	}
}

// loggedMembership returns the membership in the node's log, or the zero value if the log has none. It waits for
// the role loop, and fails only if ctx ends.
func (n *Node) loggedMembership(ctx context.Context) (election.Membership, error) {
	result := make(chan election.Membership, 1)
	n.mail.post(func(r *role) {
		membership, found := r.LoggedMembership()
		if !found {
			membership = election.Membership{}
		}
		result <- membership
	})
	select {
	case membership := <-result:
		return membership, nil
	case <-ctx.Done():
		return election.Membership{}, ctx.Err()
	}
}

// unappliedTail caches a scan of the unapplied part of the log, so that no batch is read twice.
type unappliedTail struct {
	epoch record.Epoch // epoch of the last scanned batch; 0 if there is none
	end   record.Position
	start record.EpochStart // newest epoch-start record found; zero if there is none
}

// scanToEnd continues the scan to the end of the log. It stops silently at corruption, which the
// applier reports. It returns false if the log was trimmed or truncated during the scan.
func (t *unappliedTail) scanToEnd(log *wal.Log, applied record.Position) bool {
	const readBytes = 1 << 20
	p := log.Positions()
	from := max(applied, p.Start)
	canResume := t.hasScanned() && t.end > from && t.stillInLog(log)
	if !canResume {
		*t = unappliedTail{end: from}
	}
	for t.end < p.Written {
		raw, err := log.Read(t.end, readBytes)
		trimmed := errors.Is(err, wal.ErrBelowStart) && log.Positions().Start > t.end
		if trimmed || t.wasTruncated(log) {
			*t = unappliedTail{}
			return false
		}
		if err != nil || len(raw) == 0 {
			break
		}
		t.scanBatches(raw)
	}
	return true
}

// scanBatches advances the scan past the batches in raw, and keeps their last epoch-start record.
func (t *unappliedTail) scanBatches(raw []byte) {
	for h, batch := range record.Batches(raw) {
		t.epoch = h.Epoch
		t.end = h.End()
		for rec := range record.Records(batch) {
			if rec.Type != record.TypeEpochStart {
				continue
			}
			start, err := record.ParseEpochStart(rec.Body)
			if err == nil {
				t.start = start
			}
		}
	}
}

// hasScanned reports whether the scan has passed at least one batch.
func (t *unappliedTail) hasScanned() bool { return t.epoch != 0 }

// wasTruncated reports whether log has lost a batch that was already scanned.
func (t *unappliedTail) wasTruncated(log *wal.Log) bool {
	return t.hasScanned() && !t.stillInLog(log)
}

// stillInLog reports whether the scanned batches are still in log. Batches with the same epoch and
// position have the same content.
func (t *unappliedTail) stillInLog(log *wal.Log) bool {
	for _, b := range slices.Backward(log.EpochBoundaries()) {
		isLastEpochBeforeEnd := b.Start < t.end
		if isLastEpochBeforeEnd {
			return b.Epoch == t.epoch && t.end <= log.Positions().Append
		}
	}
	return false
}
