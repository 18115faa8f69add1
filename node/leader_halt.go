package node

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"baton/node/admin"
	"baton/node/adminapi"
	"baton/node/pkg/sleep"
	"baton/node/znode"
	"baton/repl"
	"baton/repl/tracker"
	"baton/store/record"
)

// transferIfHalted handles a new leader that cannot apply a committed batch. It transfers
// leadership to a follower that has applied the batch, such as one with a newer version. It returns
// once this leader serves clients.
func (l *leadership) transferIfHalted() {
	for sleep.For(l.ctx, l.n.cfg.ElectionTimeout) && !l.isServing() {
		h := l.n.halt.Current()
		if h == nil {
			continue
		}
		to, ok := l.findFollowerPastHaltedBatch(h)
		if !ok {
			continue
		}
		err := l.n.transfer(l.ctx, to, adminapi.EndHalted)
		if err != nil && l.ctx.Err() == nil {
			l.n.cfg.Logger.Warn("leadership transfer failed", "to", to, "reason", "leader halted", "error", err)
		}
	}
}

// findFollowerPastHaltedBatch returns an in-sync voter that has applied the batch that this leader
// cannot apply.
func (l *leadership) findFollowerPastHaltedBatch(h *adminapi.Halt) (string, bool) {
	for _, f := range l.rankSuccessors(znode.ViewOf(l.n.group.Snapshot())) {
		if f.State == tracker.InSync && uint64(f.Applied) > h.Position {
			return f.Node, true
		}
	}
	return "", false
}

// errNotHalted means that the batch in a skip request is not blocking the leader.
var errNotHalted = errors.New("no batch to skip")

// skipBatch commits a record that tells all nodes to ignore the batch that the leader cannot apply. It
// returns after the leader has skipped the batch.
func (n *Node) skipBatch(ctx context.Context, request adminapi.Skip) error {
	l, leader := n.state.currentLeadership()
	halted := n.halt.Current()
	refuse := func(err error) error {
		return &admin.StatusError{Status: http.StatusConflict, Code: adminapi.CodeRefused, Err: err}
	}
	switch {
	case l == nil:
		return admin.NotLeader(leader)
	case halted == nil:
		return refuse(fmt.Errorf("%w: %s is not halted", errNotHalted, n.cfg.ID))
	case halted.Skip() != request:
		return refuse(fmt.Errorf(
			"%w at position %d of epoch %d with checksum %08x: %s is halted at position %d of epoch %d with checksum %08x",
			errNotHalted, request.Position, request.Epoch, request.Checksum, n.cfg.ID, halted.Position, halted.Epoch, halted.Checksum))
	}
	if to, ok := l.findFollowerPastHaltedBatch(halted); ok {
		return refuse(fmt.Errorf("%w: %s has applied the batch and will become the leader; upgrade the other nodes to its version",
			errNotHalted, to))
	}

	if err := l.commitSkip(request); err != nil {
		return err
	}
	n.applier.Commit(l.leader.Commit())
	batchEnd := record.Position(halted.Position) + record.Position(halted.Bytes)
	return n.applier.Wait(ctx, batchEnd)
}

// commitSkip proposes the skip record for request, and waits for the result.
func (l *leadership) commitSkip(request adminapi.Skip) error {
	skip := record.Skip{
		Position: record.Position(request.Position),
		Epoch:    record.Epoch(request.Epoch),
		BodyCRC:  request.Checksum,
	}
	const initialBytes = 32
	batch := record.NewBatch(initialBytes)
	batch.Add(record.TypeSkip, skip.AppendTo)
	err := l.proposeAndWait(batch)
	if errors.Is(err, repl.ErrNoQuorum) {
		return &admin.StatusError{Status: http.StatusServiceUnavailable, Code: adminapi.CodeNoQuorum, Err: err}
	}
	return err
}

// handleHalt wakes the role loop, which then publishes that the node has halted or resumed. why is the
// reason for a halt, or "" if the node has resumed. A halted leader that serves clients resigns.
func (n *Node) handleHalt(why string) {
	n.mail.post(func(r *role) {
		halted := why != ""
		if halted && r.leadership != nil && r.leadership.isServing() {
			r.Resign(why)
		}
	})
}
