package repl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"baton/repl/internal/diverge"
	"baton/repl/internal/pace"
	"baton/repl/internal/transport"
	"baton/repl/progress"
	"baton/repl/wire"
	"baton/store/record"
	"baton/store/record/reuse"
)

const (
	// chunkSize is the maximum payload of an Append in bytes, unless a single batch is larger.
	chunkSize = 512 << 10
	// The payload limit of a session starts at firstChunkSize, and grows to the bytes sent so far
	// divided by chunkDivisor.
	firstChunkSize = 1 << 10
	chunkDivisor   = 16
	// commitDelay is how long the leader waits to piggyback a new commit position on an Append
	// before it sends a heartbeat instead. The delay is safe, because a new leader commits the same
	// records again.
	commitDelay = 5 * time.Millisecond
	// batchDelay is the minimum interval between Appends to a follower that the quorum does not
	// need. If a faster follower stalls, one commit can be delayed by up to batchDelay.
	batchDelay = 2 * time.Millisecond
	// longBatchDelay replaces batchDelay while several proposals totaling less than smallBytes are
	// outstanding. That workload is limited by fsync calls, so larger batches help.
	longBatchDelay = 6 * time.Millisecond
	smallBytes     = 32 << 10
)

// errReplaced ends a session whose follower has opened a newer one.
var errReplaced = errors.New("replaced by a newer connection from the same node")

// session is the leader's side of one follower connection. The goroutine that called serveFollower
// reads from it. Once runSend has started, only runSend writes to it.
type session struct {
	l    *Leader
	node string
	pe   *peer
	conn *transport.Conn
	kick chan struct{} // signals a new commit position or free window space
	stop chan struct{} // closed when the reader has stopped
	done chan struct{} // closed when serveFollower has returned

	blocked        bool        // the sender is waiting for an ack; guarded by Leader.mu
	commitTimerSet atomic.Bool // runSend has set a timer to send the commit position

	counted      record.Position // last acknowledged position under the sync mode; owned by the reader
	ackRedundant atomic.Bool     // the last ack was not needed for the commit
	needed       chan struct{}   // signals that the quorum needs this follower again

	// These fields hold the pending round-trip sample and are guarded by Leader.mu.
	rttEnd record.Position
	rttAt  time.Time

	sentCommit   record.Position // last commit position sent; owned by runSend
	stalledAt    record.Position // follower's position at the last heartbeat; owned by runSend
	stalledBeats int             // heartbeats for which the follower has not advanced; owned by runSend
	buf          reuse.Buffer    // log read buffer; owned by runSend
	sentBytes    int             // payload sent in this session; owned by the sending goroutine
	stream       pace.Stream     // bytes sent in the pacer's current round; owned by the sending goroutine

	outgoing *snapshotSender // set before runSendSnapshot starts; nil if the session sends no snapshot
}

// serveFollower runs a session until the connection closes or leadership ends. It returns a
// *transport.RefusedError if the leader refused the follower, and nil otherwise.
func (l *Leader) serveFollower(conn *transport.Conn, p transport.Peer, a wire.Attach) error {
	s := &session{
		l:      l,
		node:   p.Node,
		conn:   conn,
		kick:   make(chan struct{}, 1),
		needed: make(chan struct{}, 1),
		stop:   make(chan struct{}),
		done:   make(chan struct{}),
	}
	defer close(s.done)
	defer conn.Close()
	log := l.cfg.Logger.With(keyFollower, p.Node, keyEpoch, l.cfg.Epoch, keyRemote, conn.Remote())

	l.checkPeerEpoch(p)
	refusal, old := l.registerSession(s, p)
	if refusal != nil {
		err := conn.Refuse(l.cfg.Epoch, *refusal)
		log.Debug("follower rejected", keyError, err)
		return err
	}
	defer l.wg.Done()
	defer l.unregisterSession(s)
	defer context.AfterFunc(l.ctx, conn.Close)()
	if old != nil {
		old.conn.Close()
		<-old.done
	}

	answer, snapshotReason, refusal := l.answerAttach(a)
	if snapshotReason != "" {
		l.serveSnapshot(s, p, snapshotReason, log)
		return nil
	}
	if refusal != nil {
		err := conn.Refuse(l.cfg.Epoch, *refusal)
		log.Debug("follower rejected", keyError, err)
		return err
	}

	if err := l.attach(s, p, answer); err != nil {
		log.Info("follower connection failed", keyError, err)
		return nil
	}
	log.Debug("replication session started", keyPosition, answer.At, "truncate", answer.Truncate, "incarnation", p.Incarnation)
	err := s.run(answer)
	l.detach(s)
	if f := l.cfg.Listener.FollowerLost; f != nil {
		f(p.Node, err)
	}
	return nil
}

// checkPeerEpoch fences the leader if a member's handshake shows a higher epoch. The member may
// disconnect without sending another frame.
func (l *Leader) checkPeerEpoch(p transport.Peer) {
	l.mu.Lock()
	known := l.mu.peers[p.Node] != nil
	l.mu.Unlock()
	if known && p.Epoch > l.cfg.Epoch {
		l.onFenced(p.Epoch)
	}
}

// registerSession sets the node's current session, or returns a refusal. It returns the previous
// session, which the caller must close and wait for.
func (l *Leader) registerSession(s *session, p transport.Peer) (refusal *wire.Refuse, old *session) {
	l.mu.Lock()
	pe := l.mu.peers[p.Node]
	known := pe != nil
	ended := l.mu.ended != nil
	if known && !ended {
		old = pe.session
		pe.session = s
		s.pe = pe
		pe.prog.Lost()
		l.wg.Add(1)
	}
	l.mu.Unlock()

	if !known {
		text := fmt.Sprintf("node %s is not a member of cluster %q; add it with baton member add, or check its --id and --zk-path",
			p.Node, l.cfg.Identity.ClusterID)
		return &wire.Refuse{Code: wire.CodeNotMember, Epoch: l.cfg.Epoch, Text: text}, nil
	}
	if ended {
		r := l.notLeaderRefusal()
		return &r, nil
	}
	return nil, old
}

func (l *Leader) unregisterSession(s *session) {
	l.mu.Lock()
	if s.pe.session == s {
		s.pe.session = nil
		s.pe.prog.Lost()
	}
	l.mu.Unlock()
	trySignal(l.kick)
}

// serveSnapshot runs a session that sends a snapshot, and reports its end to the listener.
func (l *Leader) serveSnapshot(s *session, p transport.Peer, why string, log *slog.Logger) {
	err := s.serveSnapshot(p, why, log)
	if s.outgoing == nil { // later failures are reported to the listener
		log.Warn("cannot start snapshot transfer", keyError, err)
	}
	l.detach(s)
	if f := l.cfg.Listener.SnapshotFinished; f != nil && s.outgoing != nil {
		l.mu.Lock()
		event := s.outgoing.SnapshotEvent
		l.mu.Unlock()
		f(event, err)
	}
}

// answerAttach returns one of three results: the position from which to replicate, the reason why
// the follower needs a snapshot, or a refusal.
func (l *Leader) answerAttach(a wire.Attach) (answer wire.Position, snapshotReason string, refusal *wire.Refuse) {
	p := l.cfg.Log.Positions()
	if a.ForceSnapshot && l.cfg.Snapshots != nil {
		return answer, "the follower's log is corrupt", nil
	}
	v := diverge.Decide(diverge.Log{Start: p.Start, End: p.Append, Boundaries: l.cfg.Log.EpochBoundaries()},
		diverge.Log{Start: a.Start, End: a.End, Boundaries: a.Boundaries}, l.cfg.Epoch)
	switch v.Kind {
	case diverge.Continue, diverge.Truncate:
		return wire.Position{
			Truncate:  v.Kind == diverge.Truncate,
			AckWrites: l.cfg.Policy.Mem(),
			At:        v.At,
			LeaderEnd: p.Append,
			Commit:    l.Commit(),
		}, "", nil
	case diverge.Snapshot:
		if l.cfg.Snapshots != nil {
			return answer, v.Reason, nil
		}
		return answer, "", &wire.Refuse{Code: wire.CodeSnapshot, Epoch: l.cfg.Epoch, Text: v.Reason}
	}
	return answer, "", &wire.Refuse{Code: wire.CodeDiverged, Epoch: l.cfg.Epoch, Text: v.Reason}
}

// attach starts tracking the session's progress and notifies the listener.
func (l *Leader) attach(s *session, p transport.Peer, answer wire.Position) error {
	l.mu.Lock()
	if l.mu.ended != nil || s.pe.session != s {
		err := cmp.Or(l.mu.ended, errReplaced)
		l.mu.Unlock()
		return err
	}
	pe := s.pe
	pe.remote = s.conn.Remote()
	pe.applied = 0
	pe.base = &answer.At
	pe.Attached(p.Incarnation, answer.At, answer.LeaderEnd, l.cfg.Now())
	pe.state = progress.Probing
	voter := pe.IsVoter()
	l.mu.Unlock()

	if f := l.cfg.Listener.FollowerAttached; f != nil {
		f(FollowerAttached{
			Node:        p.Node,
			Incarnation: p.Incarnation,
			Remote:      s.conn.Remote(),
			Voter:       voter,
			From:        answer.At,
			Truncated:   answer.Truncate,
		})
	}
	behind := answer.LeaderEnd > max(answer.At, l.epochEnd)
	if f := l.cfg.Listener.CatchUp; f != nil && behind {
		f(p.Node, answer.At, answer.LeaderEnd)
	}
	return nil
}

// detach unregisters an ended session and wakes a pending leadership transfer.
func (l *Leader) detach(s *session) {
	l.unregisterSession(s)
	trySignal(l.changed)
}

// run sends the start position, starts the sender, and reads frames until the session ends.
func (s *session) run(answer wire.Position) error {
	if err := s.conn.Send(s.l.cfg.Epoch, answer); err != nil {
		return fmt.Errorf("send position: %w", err)
	}
	sent := make(chan error, 1)
	go func() { sent <- s.runSend() }()
	err := s.readFrames()
	close(s.stop)
	s.conn.Close()
	if sendErr := <-sent; errors.Is(sendErr, ErrLog) {
		err = sendErr
		s.l.logFailed(sendErr)
	}
	return err
}

// readFrames handles the follower's frames until the connection ends.
func (s *session) readFrames() error {
	for {
		epoch, body, err := s.conn.Next()
		if err != nil {
			return err
		}
		if epoch > s.l.cfg.Epoch {
			s.l.onFenced(epoch)
			return fmt.Errorf("%w: follower has sealed epoch %d", ErrFenced, epoch)
		}
		if r, ok := body.(wire.Refuse); ok {
			return &transport.RefusedError{Refuse: r, ByPeer: true}
		}
		if epoch != s.l.cfg.Epoch {
			return fmt.Errorf("received a %s frame of epoch %d in a session of epoch %d", body.Type(), epoch, s.l.cfg.Epoch)
		}

		switch b := body.(type) {
		case wire.Ack:
			err = s.handleAck(b)
		case wire.HeartbeatAck: // only resets the read timeout
		case wire.Want:
			err = s.handleWant(b)
		default:
			err = fmt.Errorf("unexpected %s frame", body.Type())
		}
		if err != nil {
			return err
		}
	}
}

// handleAck records an ack and advances the commit position if possible. It fails if a newer
// session has replaced this one.
func (s *session) handleAck(a wire.Ack) error {
	l := s.l
	now := l.cfg.Now()
	end := l.cfg.Log.Positions().Append
	l.mu.Lock()
	if s.pe.session != s {
		l.mu.Unlock()
		return errReplaced
	}

	before := s.pe.prog.State()
	moved, err := s.pe.prog.Acked(a.Received, a.Flushed, end, now)
	if err != nil {
		l.mu.Unlock()
		return err
	}
	s.pe.prog.AckedPartial(a.Partial, l.Commit(), now)
	s.pe.applied = a.Applied
	if a.Backlogged {
		s.pe.backlogged = now
	}
	if s.rttEnd != 0 && s.pe.prog.Match() >= s.rttEnd {
		s.pe.rtt = now.Sub(s.rttAt)
		s.rttEnd = 0
	}

	wake := moved && s.blocked
	if wake {
		s.blocked = false
	}
	// Skip completeProposals unless this ack advances the commit position. If l.mu.self is stale,
	// runCommit is about to run and will count this ack.
	was := l.Commit()
	commits := moved && l.computeCommit(was) > was
	changed := s.pe.prog.State() != before
	l.mu.Unlock()

	if wake {
		trySignal(s.kick)
	}
	s.updateAckRedundancy(a, was)
	if commits || changed {
		l.completeProposals(false)
	}
	if moved {
		trySignal(l.changed)
	}
	return nil
}
