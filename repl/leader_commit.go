package repl

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"baton/repl/quorum"
	"baton/repl/tick"
	"baton/store/record"
)

type quorumState struct {
	ok       bool
	lost     bool // the loss of the quorum was reported
	have     int  // replicas in sync, including the leader
	missing  []string
	since    time.Time // time at which ok last changed
	everFull bool
}

// quorumGrace is how long a new leader waits for its followers before it reports a missing quorum.
const quorumGrace = time.Second

type proposalResult struct {
	pendingProposal
	err error
}

// runCommit updates the commit position after local log events and on a timer. Acks are processed
// by the session goroutines that read them.
func (l *Leader) runCommit() {
	logC, cancel := l.cfg.Log.Subscribe(l.commitTriggers())
	defer cancel()
	trySignal(l.kick) // the log may have been flushed before the subscription
	timer := time.NewTimer(tick.Next(l.cfg.HeartbeatInterval))
	defer timer.Stop()
	for {
		ticked := false
		select {
		case <-l.ctx.Done():
			l.failPending()
			return
		case <-l.kick:
		case <-logC:
		case <-timer.C:
			timer.Reset(tick.Next(l.cfg.HeartbeatInterval))
			ticked = true
		}
		l.completeProposals(ticked)
	}
}

// completeProposals advances the commit position and runs the callbacks of finished proposals.
// Calls are serialized, so the callbacks run in log order.
func (l *Leader) completeProposals(ticked bool) {
	l.completion.Lock()
	defer l.completion.Unlock()
	// Read the positions before the error, so that nothing is committed from positions read after a
	// log failure.
	p := l.cfg.Log.Positions()
	if err := l.cfg.Log.Err(); err != nil {
		l.logFailed(fmt.Errorf("cannot write or flush the log: %w: %w", ErrLog, err))
		return
	}

	was := l.Commit()
	finished := l.advanceCommit(p, ticked, l.completion.fin[:0])
	// Run the proposal callbacks last, because Go schedules the most recently woken goroutine
	// first.
	commit := l.Commit()
	if commit != was && l.cfg.Listener.Commit != nil {
		l.cfg.Listener.Commit(commit)
	}
	for i, f := range finished {
		f.done(f.err)
		finished[i] = proposalResult{}
	}
	l.completion.fin = finished
}

// commitTriggers returns the local log events that can advance the commit position.
func (l *Leader) commitTriggers() record.PositionMask {
	if l.cfg.Policy.OwnWrite() {
		return record.WrittenChanged | record.FlushChanged
	}
	return record.FlushChanged
}

// advanceCommit updates the commit position and appends the finished proposals to the slice. It
// calls listeners only after releasing mu.
func (l *Leader) advanceCommit(p record.Positions, ticked bool, finished []proposalResult) []proposalResult {
	now := l.cfg.Now()
	l.mu.Lock()
	if l.mu.ended != nil {
		l.mu.Unlock()
		return finished
	}

	l.mu.self = quorum.Self{Written: p.Written, Flush: p.Flush}
	was := l.Commit()
	commit := l.computeCommit(was)
	l.commit.Store(uint64(commit))
	for l.mu.waiting.len() > 0 && l.mu.waiting.first().end <= commit {
		proposal := l.mu.waiting.pop()
		finished = append(finished, proposalResult{pendingProposal: proposal})
		took := now.Sub(proposal.at)
		l.mu.latency.add(took)
		l.mu.group.Committed(took)
	}

	events := l.updateQuorum(p.Append, now)
	if ticked {
		l.observeCatchUps(p.Append, now)
		finished = l.expireProposals(now, finished)
	}
	freed := 0
	for _, f := range finished {
		freed += f.size
	}
	if freed > 0 {
		l.releaseBytes(freed)
	}
	l.mu.Unlock()

	if commit != was {
		l.notifySessions()
		if was < l.epochEnd {
			close(l.ready)
		}
	}
	if commit != was || freed > 0 {
		trySignal(l.changed)
	}
	for _, notify := range events {
		notify()
	}
	return finished
}

// computeCommit computes the new commit position from the previous one. The caller must hold mu.
func (l *Leader) computeCommit(was record.Position) record.Position {
	return l.commitRule().Advance(l.mu.self, l.voterAcks(), was)
}

// voterAcks returns the acks of the voters. The slice is valid until the next call. The caller must
// hold mu.
func (l *Leader) voterAcks() []quorum.Ack {
	l.mu.acks = l.mu.acks[:0]
	for node, pe := range l.mu.peers {
		l.mu.acks = pe.Acks(node, l.mu.acks)
	}
	return l.mu.acks
}

// notifySessions wakes the sessions so that they send the new commit position.
func (l *Leader) notifySessions() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, pe := range l.mu.peers {
		if s := pe.session; s != nil && !s.commitTimerSet.Load() {
			trySignal(s.kick)
		}
	}
}

// expireProposals dequeues the proposals that exceeded QuorumTimeout and appends them to the slice.
// The caller must hold mu.
func (l *Leader) expireProposals(now time.Time, fin []proposalResult) []proposalResult {
	for w := l.mu.waiting.first(); w != nil && now.Sub(w.at) >= l.cfg.QuorumTimeout; w = l.mu.waiting.first() {
		missing := "all replicas are in sync, but the disks are too slow"
		if len(l.mu.quorum.missing) > 0 {
			missing = "not in sync: " + strings.Join(l.mu.quorum.missing, ", ")
		}
		fin = append(fin, proposalResult{l.mu.waiting.pop(), fmt.Errorf("%w: %w: not committed within %s (sync mode %s); %s",
			ErrNoQuorum, ErrInDoubt, l.cfg.QuorumTimeout, l.cfg.Policy, missing)})
	}
	return fin
}

// updateQuorum updates the state of each follower and of the quorum. The caller must hold mu, and
// must run the returned callbacks after releasing it.
func (l *Leader) updateQuorum(end record.Position, now time.Time) (events []func()) {
	q := &l.mu.quorum
	q.have = 1 // the leader
	q.missing = q.missing[:0:0]
	for node, pe := range l.mu.peers {
		events = append(events, l.updatePeer(node, pe, end, now)...)
		_, isMember := l.mu.membership.Members[node]
		if !isMember && slices.Contains(l.mu.membership.Target, node) {
			continue // a joining learner does not count as missing
		}
		if pe.IsVoter() && pe.InSync() {
			q.have++
		} else {
			q.missing = append(q.missing, node)
		}
	}
	slices.Sort(q.missing)

	followers := q.have - 1
	ok := followers >= l.cfg.Policy.Followers(l.mu.membership.Replicas)
	if ok != q.ok {
		q.ok = ok
		q.since = now
	}
	if ok {
		if q.lost {
			events = append(events, orNoop(l.cfg.Listener.QuorumRestored))
		}
		q.lost = false
		q.everFull = true
		return events
	}

	// Followers need time to connect to a new leader, and are expected to disconnect during a transfer.
	starting := !q.everFull && now.Sub(l.started) < quorumGrace
	if q.lost || starting || l.mu.transferring {
		return events
	}
	q.lost = true
	missing := slices.Clone(q.missing)
	return append(events, func() {
		if l.cfg.Listener.QuorumLost != nil {
			l.cfg.Listener.QuorumLost(missing)
		}
	})
}

// failPending fails all pending proposals after leadership has ended.
func (l *Leader) failPending() {
	l.completion.Lock()
	defer l.completion.Unlock()
	l.mu.Lock()
	err := fmt.Errorf("%w: %w", l.mu.ended, ErrInDoubt)
	var fin []pendingProposal
	for l.mu.waiting.first() != nil {
		w := l.mu.waiting.pop()
		l.mu.outstanding -= w.size
		fin = append(fin, w)
	}
	l.mu.Unlock()
	for _, w := range fin {
		w.done(err)
	}
	trySignal(l.changed)
}

func orNoop(f func()) func() {
	if f == nil {
		return func() {}
	}
	return f
}
