package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"baton/node/admin/adminapi"
	"baton/repl"
	"baton/repl/election"
	"baton/repl/wire"
	"baton/store"
	"baton/store/record"
	"baton/store/snapshot"
	"baton/store/vfs"
)

// snapshots lets replication send and receive the store's log as a whole.
type snapshots struct{ n *Node }

// Snapshot implements repl.SnapshotSource.
func (s snapshots) Snapshot(ctx context.Context) (repl.OutgoingSnapshot, error) {
	snap, err := s.n.store.Snapshot(ctx)
	if err != nil {
		return nil, err
	}
	s.n.held.begin(snap)
	return outgoing{snap, &s.n.held}, nil
}

// Receive implements repl.SnapshotSink.
func (s snapshots) Receive(manifest []byte) (repl.IncomingSnapshot, error) {
	m, err := snapshot.Decode(manifest)
	if err != nil {
		return nil, err
	}
	r, err := s.n.store.Receive(m)
	if err != nil {
		return nil, noRoomError(err)
	}
	return incoming{r}, nil
}

type outgoing struct {
	*snapshot.Snapshot
	held *heldSnapshots
}

// Release implements repl.OutgoingSnapshot.
func (g outgoing) Release() { g.held.end(g.Snapshot) }

func (g outgoing) Describe() (start, end record.Position, manifest []byte) {
	m := g.Manifest()
	return m.Start, m.End, m.Encode()
}

func (g outgoing) Next(w wire.Want, limit int) (wire.Chunk, wire.Want, error) {
	m := g.Manifest()
	b, sum, err := g.Chunk(snapshot.Part(w.Part), w.At, limit)
	next := wire.Want{Part: w.Part, At: w.At + record.Position(len(b))}
	if snapshot.Part(w.Part) == snapshot.PartSide && int64(next.At) == m.SideSize {
		next = wire.Want{Part: wire.Part(snapshot.PartLog), At: m.Start}
	}
	return wire.Chunk{Part: w.Part, At: w.At, Sum: sum, Data: b}, next, err
}

type incoming struct{ *snapshot.Receiver }

func (t incoming) Want() (wire.Want, record.Position, bool) {
	part, at := t.Next()
	end := at
	if part == snapshot.PartSide {
		end = 0
	}
	return wire.Want{Part: wire.Part(part), At: at}, end, t.Complete()
}

func (t incoming) Write(c wire.Chunk) error {
	return noRoomError(t.Receiver.Write(snapshot.Part(c.Part), c.At, c.Data, c.Sum))
}

func (t incoming) Finish(ctx context.Context) error { return noRoomError(t.Receiver.Finish(ctx)) }

// noRoomError is the word of replication for a snapshot that finds the disk full.
// Other than in the log in use, a file that could not be written does no harm here.
func noRoomError(err error) error {
	if vfs.IsFull(err) {
		return fmt.Errorf("%w: %w", repl.ErrFull, err)
	}
	return err
}

// install replaces the log by the one that the link has received, and lets the
// role loop follow again.
func (r *role) install(s election.Step, e repl.SnapshotEvent) {
	n := r.n
	if !r.Install(s.Epoch, func() bool {
		began := time.Now()
		if err := n.applier.replace(e.End, n.store.Install); err != nil {
			n.fail(fmt.Errorf("install the log of %s: %w", s.Leader, err))
			return false
		}
		poke(n.replaced)
		n.logs.setDamage("")
		n.events.Add(adminapi.KindSnapshotFinished, uint64(s.Epoch),
			fmt.Sprintf("installed the log of %s: %s, in %s", s.Leader, e, time.Since(began).Round(time.Millisecond)),
			"leader", s.Leader, "start", fmt.Sprint(e.Start), "end", fmt.Sprint(e.End))
		return true
	}) {
		n.cfg.Logger.Info("not installing a snapshot: another epoch was sealed", "epoch", s.Epoch, "sealed", n.sealed())
	}
}

// makeRoom removes a log of which nothing is needed, for that of the leader finds
// no room beside it.
func (r *role) makeRoom(s election.Step, e repl.SnapshotEvent) {
	n := r.n
	r.Replace(func() bool {
		end := n.store.Log().Positions().Append
		n.store.Abandon()
		if err := n.applier.replace(0, n.store.Clear); err != nil {
			n.fail(fmt.Errorf("make room for the log of %s: %w", s.Leader, err))
			return false
		}
		poke(n.replaced)
		n.events.Add(adminapi.KindTruncated, uint64(s.Epoch), fmt.Sprintf("the disk is full: removed its own log, which ended at %d, for the %s of %s begins above it", end, e, s.Leader),
			"from", "0", "to", fmt.Sprint(end))
		return true
	})
}

// runApplier applies what is committed. If the log turns out to be damaged it
// waits for another one.
func (n *Node) runApplier(ctx context.Context) {
	for {
		err := n.applier.runApply(ctx)
		if err == nil {
			return
		}
		abandoned := errors.Is(err, store.ErrAbandoned)
		if !abandoned && !n.repairable(err) {
			n.fail(fmt.Errorf("apply the log to the index: %w", err))
			return
		}
		if !abandoned {
			n.mail.post(func(r *role) { r.damage(err) })
		}
		select {
		case <-n.replaced:
			n.applier.kick()
		case <-ctx.Done():
			return
		}
	}
}

// logFailed ends the node, or only its role if another node's log can help.
func (n *Node) logFailed(err error) {
	if n.repairable(err) {
		n.mail.post(func(r *role) { r.damage(err) })
		return
	}
	if errors.Is(err, repl.ErrBelowCommit) {
		n.fail(fmt.Errorf("the leader lacks messages that were confirmed and that this node holds: %w. "+
			"Keep %s to recover them (README, \"Storage faults\"), and start the node with another, empty data directory", err, n.cfg.DataDir))
		return
	}
	n.fail(fmt.Errorf("write the log: %w", err))
}
