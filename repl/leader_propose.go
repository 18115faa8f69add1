package repl

import (
	"errors"
	"fmt"
	"time"

	"baton/repl/internal/groupcommit"
	"baton/store/record"
)

// pendingProposal is a proposal that is appended but not yet committed.
type pendingProposal struct {
	end  record.Position
	size int
	at   time.Time
	done func(error)
}

// minCompaction is the smallest number of unused slots for which a proposalQueue is compacted.
const minCompaction = 1024

// proposalQueue holds pending proposals in log order, which is also the order of their deadlines.
// LeaderConfig.OutstandingBytes limits its size.
type proposalQueue struct {
	items []pendingProposal
	head  int
}

func (q *proposalQueue) push(proposal pendingProposal) { q.items = append(q.items, proposal) }

func (q *proposalQueue) len() int { return len(q.items) - q.head }

// first returns the oldest proposal, or nil if the queue is empty.
func (q *proposalQueue) first() *pendingProposal {
	if q.head == len(q.items) {
		return nil
	}
	return &q.items[q.head]
}

// pop removes and returns the oldest proposal. The queue must not be empty. It compacts the slice when
// at least half of it is unused.
func (q *proposalQueue) pop() pendingProposal {
	proposal := q.items[q.head]
	q.items[q.head] = pendingProposal{}
	q.head++
	if q.head == len(q.items) {
		q.items = q.items[:0]
		q.head = 0
	} else if q.head >= minCompaction && q.head*2 >= len(q.items) {
		n := copy(q.items, q.items[q.head:])
		clear(q.items[n:])
		q.items = q.items[:n]
		q.head = 0
	}
	return proposal
}

// Propose takes ownership of b, appends it, and calls done exactly once. done receives nil when the
// batch is committed, in log order. done must not block. It runs on a goroutine of the leader, or
// on the caller's goroutine if Propose itself fails.
//
// Propose may delay a batch that is not urgent while a follower catches up; see package pace. That
// delay does not count towards QuorumTimeout.
//
// Propose blocks for at most QuorumTimeout while more than OutstandingBytes are uncommitted or
// leadership is being transferred. These errors mean that the batch was not appended:
//
//   - [ErrOverloaded] or [ErrTransferring]: the wait timed out.
//   - [ErrFull]: the disk is full. Leadership continues, and urgent batches may still use the log's
//     reserve.
//   - record.ErrRefused: the batch is invalid.
//
// After the append, done receives [ErrNoQuorum] when QuorumTimeout expires, or [ErrStopped],
// [ErrFenced] or [ErrLog] when leadership ends. These errors also wrap [ErrInDoubt].
func (l *Leader) Propose(b *record.Batch, done func(error)) {
	size := b.Len()
	admitted, err := l.reserveBytes(b)
	if err != nil {
		done(err)
		return
	}
	proposal := pendingProposal{size: size, at: admitted, done: done}
	err = l.appendBatch(b, &proposal)
	if err == nil {
		return
	}
	l.mu.Lock()
	l.releaseBytes(size)
	l.mu.Unlock()
	if errors.Is(err, ErrLog) {
		l.logFailed(err)
	}
	done(err)
}

// appendBatch appends a batch to the log and, on success, sets the end of its proposal and queues it.
// It lets the log write unless the batch waits for group commit.
func (l *Leader) appendBatch(b *record.Batch, proposal *pendingProposal) error {
	l.appendMu.Lock()
	defer l.appendMu.Unlock()
	err := l.joinGroup(b, proposal.at)
	if err != nil {
		return err
	}
	end, err := l.cfg.Log.Append(l.cfg.Epoch, l.Commit(), b)
	if errors.Is(err, ErrFull) || errors.Is(err, record.ErrRefused) {
		return fmt.Errorf("cannot append to the log: %w", err)
	}
	if err != nil {
		return fmt.Errorf("cannot append to the log: %w: %w", ErrLog, err)
	}
	proposal.end = end
	return l.queueProposal(proposal)
}

// queueProposal queues a proposal whose batch is in the log, and lets the log write if the group is complete.
// If leadership has ended, the error wraps ErrInDoubt. The caller must hold appendMu.
func (l *Leader) queueProposal(proposal *pendingProposal) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.ended != nil {
		return fmt.Errorf("%w: %w", l.mu.ended, ErrInDoubt)
	}
	l.mu.waiting.push(*proposal)
	groupComplete := l.mu.group.Len() == 0 // joinGroup empties a group that must be written
	if groupComplete {
		l.uncork()
	}
	if proposal.end <= l.Commit() {
		trySignal(l.kick) // the batch was committed before it was queued
	}
	return nil
}

// joinGroup delays log writes (see Log.Cork) if b should wait for group commit. It
// returns an error if leadership has ended.
func (l *Leader) joinGroup(b *record.Batch, now time.Time) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.ended != nil {
		return l.mu.ended
	}
	outstanding := l.mu.waiting.len() + 1 // includes this proposal
	var delay bool
	if b.Deferrable() {
		delay = l.mu.group.AddDeferrable(b.Len(), outstanding, now)
	} else {
		delay = l.mu.group.Add(b.Len(), outstanding, now)
	}
	alreadyCorked := l.mu.groupDue != nil
	if !delay || alreadyCorked {
		return nil
	}

	l.cork()
	return nil
}

// cork delays log writes until uncork is called, or for at most groupcommit.MaxDelay. The caller must hold mu.
func (l *Leader) cork() {
	var timer *time.Timer
	timer = time.AfterFunc(groupcommit.MaxDelay, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		stillWaiting := l.mu.groupDue == timer
		if stillWaiting {
			l.mu.group.Expire(l.mu.waiting.len())
			l.uncork()
		}
	})
	l.mu.groupDue = timer
	l.cfg.Log.Cork(true)
}

// uncork lets the log write the delayed batches. The caller must hold mu.
func (l *Leader) uncork() {
	if l.mu.groupDue != nil {
		l.mu.groupDue.Stop()
		l.mu.groupDue = nil
		l.cfg.Log.Cork(false)
	}
}

// reserveBytes adds a proposal's size to the outstanding bytes. It blocks while OutstandingBytes
// would be exceeded or a leadership transfer is in progress. It returns the time at which
// admission control accepted the batch. QuorumTimeout is measured from that time.
func (l *Leader) reserveBytes(b *record.Batch) (admitted time.Time, err error) {
	size := b.Len()
	admitted = l.cfg.Now()
	var timeout <-chan time.Time
	for {
		// Reserve the bytes if possible. Admission control applies only once.
		l.mu.Lock()
		firstAttempt := timeout == nil
		if firstAttempt {
			admitted = l.awaitAdmission(b, admitted)
		}
		exceedsLimit := l.mu.outstanding+size > l.cfg.OutstandingBytes
		full := exceedsLimit && l.mu.outstanding > 0 // a single proposal may exceed the limit
		transferring := l.mu.transferring
		ended := l.mu.ended
		if ended == nil && !full && !transferring {
			l.mu.outstanding += size
			l.mu.Unlock()
			return admitted, nil
		}

		// Wait until the blocked proposals are woken, and try again. All attempts share one timeout.
		if l.mu.admission == nil {
			l.mu.admission = make(chan struct{})
		}
		released := l.mu.admission
		l.mu.Unlock()
		if ended != nil {
			return admitted, ended
		}

		if firstAttempt {
			timer := time.NewTimer(l.cfg.QuorumTimeout)
			defer timer.Stop()
			timeout = timer.C
		}
		select {
		case <-released:
		case <-timeout:
			if transferring {
				return admitted, fmt.Errorf("%w: timed out after %s", ErrTransferring, l.cfg.QuorumTimeout)
			}
			return admitted, fmt.Errorf("%w: timed out after %s", ErrOverloaded, l.cfg.QuorumTimeout)
		}
	}
}

// releaseBytes releases a reservation made by reserveBytes. The caller must hold mu.
func (l *Leader) releaseBytes(size int) {
	l.mu.outstanding -= size
	l.wakeBlockedProposals()
}

// wakeBlockedProposals wakes the proposals that are blocked in reserveBytes. The caller must hold mu.
func (l *Leader) wakeBlockedProposals() {
	if l.mu.admission != nil {
		close(l.mu.admission)
		l.mu.admission = nil
	}
}
