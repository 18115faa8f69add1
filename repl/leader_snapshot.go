package repl

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"baton/repl/internal/pace"
	"baton/repl/internal/transport"
	"baton/repl/progress"
	"baton/repl/wire"
	"baton/store/record"
)

// snapshotSender is the state of a session that sends a snapshot. All fields except snapshot are
// guarded by Leader.mu.
type snapshotSender struct {
	snapshot OutgoingSnapshot
	started  bool      // the follower has sent its first Want
	next     wire.Want // start of the next chunk to send
	flight   inFlightChunks
	snapshotTransfer
	began time.Time
	from  record.Position // position at which this transfer started or resumed
}

// serveSnapshot sends a snapshot to the follower and returns when the session ends. The error is
// nil if the follower received all of it.
func (s *session) serveSnapshot(p transport.Peer, why string, log *slog.Logger) error {
	l := s.l
	if err := l.discardAcks(s, p); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(l.ctx)
	defer cancel()
	snapshot, err := l.cfg.Snapshots.Snapshot(ctx)
	if err != nil {
		s.conn.Refuse(l.cfg.Epoch, wire.Refuse{
			Code:  wire.CodeSnapshot,
			Epoch: l.cfg.Epoch,
			Text:  fmt.Sprintf("%s, but the leader cannot create a snapshot: %v", why, err),
		})
		return fmt.Errorf("cannot create a snapshot: %w", err)
	}
	defer snapshot.Release()
	start, end, manifest := snapshot.Describe()
	g := &snapshotSender{
		snapshot: snapshot,
		began:    l.cfg.Now(),
		from:     start,
		snapshotTransfer: snapshotTransfer{
			SnapshotEvent: SnapshotEvent{Node: p.Node, Start: start, End: end, Resumed: start, Reason: why},
			at:            start,
		},
	}
	l.mu.Lock()
	s.outgoing = g
	s.pe.outgoing = g
	l.mu.Unlock()
	defer l.endSnapshot(s)

	offer := wire.Snapshot{
		LeaderEnd: l.cfg.Log.Positions().Append,
		Commit:    l.Commit(),
		Start:     start,
		End:       end,
		Manifest:  manifest,
	}
	if err := s.conn.Send(l.cfg.Epoch, offer); err != nil {
		return fmt.Errorf("send snapshot: %w", err)
	}
	log.Debug("snapshot offered", "reason", why, "start", start, "end", end)
	sent := make(chan error, 1)
	go s.runSendSnapshot(sent)
	err = s.readFrames()
	close(s.stop)
	s.conn.Close()
	if sendErr := <-sent; sendErr != nil {
		err = sendErr
	}
	l.mu.Lock()
	complete := g.at >= g.End && g.started
	l.mu.Unlock()
	if complete {
		return nil
	}
	return err
}

// discardAcks discards the follower's earlier acks, because its log is about to be replaced. It
// must run before the snapshot is created, so that the snapshot contains every record committed
// with those acks.
func (l *Leader) discardAcks(s *session, p transport.Peer) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.ended != nil {
		return l.mu.ended
	}
	if s.pe.session != s {
		return errReplaced
	}
	pe := s.pe
	pe.remote = s.conn.Remote()
	pe.applied = 0
	pe.base = nil
	pe.ResetForSnapshot(p.Incarnation, l.cfg.Now())
	pe.state = progress.Probing
	return nil
}

func (l *Leader) endSnapshot(s *session) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if g := s.outgoing; s.pe.outgoing == g {
		s.pe.outgoing = nil
		s.pe.base = new(g.at)
		s.pe.snapshotFrom = new(g.from)
	}
}

// handleWant records the follower's snapshot progress and frees the flow control window.
func (s *session) handleWant(w wire.Want) error {
	out := s.outgoing
	if out == nil {
		return fmt.Errorf("unexpected %s frame", w.Type())
	}

	s.l.mu.Lock()
	var begun *SnapshotEvent
	if !out.started {
		out.started = true
		out.next = w
		if w.At > out.Start && w.At <= out.End {
			out.Resumed = w.At
			out.from = w.At
		}
		begun = &out.SnapshotEvent
	}
	if wantLess(out.next, w) {
		s.l.mu.Unlock()
		return fmt.Errorf("the follower requested part %d at offset %d, but the leader has sent part %d up to offset %d",
			w.Part, w.At, out.next.Part, out.next.At)
	}
	out.flight.acknowledge(w)
	if w.At > out.at && w.At <= out.End {
		out.at = w.At
	}
	s.l.mu.Unlock()

	if f := s.l.cfg.Listener.SnapshotStarted; f != nil && begun != nil {
		f(*begun)
	}
	trySignal(s.kick)
	return nil
}

// runSendSnapshot sends the chunks of a snapshot as the flow control window allows.
func (s *session) runSendSnapshot(result chan<- error) {
	err := s.sendSnapshot()
	if err != nil {
		s.conn.Close() // closing the connection unblocks the reading goroutine
	}
	result <- err
}

func (s *session) sendSnapshot() error {
	beat := time.NewTicker(s.l.cfg.HeartbeatInterval)
	defer beat.Stop()
	for {
		more, err := s.sendChunk()
		if err != nil {
			return err
		}
		select {
		case <-s.stop:
			return nil
		case <-readyIf(more):
		case <-beat.C:
			err = s.sendHeartbeat()
		case <-s.kick:
		}
		if err != nil {
			return err
		}
	}
}

// sendChunk sends the next chunk. It returns false if there is nothing to send or the flow control
// window is full.
func (s *session) sendChunk() (more bool, err error) {
	l := s.l
	out := s.outgoing
	l.mu.Lock()
	next := out.next
	inFlight := out.flight.bytes
	room := l.cfg.Progress.Window - inFlight
	idle := !out.started || room <= 0
	action := s.nextPacedAction(inFlight)
	l.mu.Unlock()
	if action != pace.Send {
		return s.awaitPacer(action), nil
	}
	if idle {
		return false, nil
	}

	chunk, after, err := out.snapshot.Next(next, min(room, s.chunkLimit()))
	if err != nil {
		return false, fmt.Errorf("read snapshot at %d: %w", next.At, err)
	}
	if len(chunk.Data) == 0 {
		return false, nil
	}

	l.mu.Lock()
	out.next = after
	s.sentBytes += len(chunk.Data)
	s.stream.Sent(len(chunk.Data))
	out.flight.addChunk(after, len(chunk.Data))
	l.mu.Unlock()
	if err := s.conn.SendChunk(l.cfg.Epoch, chunk); err != nil {
		return false, fmt.Errorf("send snapshot at %d: %w", next.At, err)
	}
	return true, nil
}
