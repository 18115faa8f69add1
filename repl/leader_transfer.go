package repl

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"baton/store/record"
)

// anyVoter is the node ID that lets a transfer choose its target.
const anyVoter = ""

// Transfer prepares a leadership transfer to the given node, or to any voter if the ID is "". It
// waits until the target is in sync and then blocks new proposals. It returns the target's ID once
// the whole log is committed and the target has flushed it. Proposals stay blocked until Stop or
// Resume.
//
// Transfer unblocks proposals and returns an error if ctx is canceled, leadership ends, or the
// target is not ready within TransferTimeout.
func (l *Leader) Transfer(ctx context.Context, node string) (string, error) {
	poll := time.NewTicker(l.cfg.HeartbeatInterval) // poll too, because a concurrent transfer may consume the signal
	defer poll.Stop()
	if err := l.awaitInSync(ctx, poll.C, node); err != nil {
		return "", err
	}
	if err := l.blockProposals(node); err != nil {
		return "", err
	}

	return l.awaitSuccessor(ctx, poll.C, node)
}

// awaitInSync waits until a transfer target is in sync. Proposals continue meanwhile, so a lagging
// target does not stall producers.
func (l *Leader) awaitInSync(ctx context.Context, poll <-chan time.Time, node string) error {
	for {
		obstacle, err := l.describeTargetLag(node)
		if err != nil || obstacle == "" {
			return err
		}
		select {
		case <-l.changed:
		case <-poll:
		case <-l.ctx.Done():
			return l.Err()
		case <-ctx.Done():
			return fmt.Errorf("%w: %s", context.Cause(ctx), obstacle)
		}
	}
}

// awaitSuccessor waits until findSuccessor finds a node that can take over, and returns its ID. It unblocks
// proposals and fails if the transfer or the leadership ends, ctx is canceled, or TransferTimeout passes.
func (l *Leader) awaitSuccessor(ctx context.Context, poll <-chan time.Time, node string) (string, error) {
	deadline := time.NewTimer(l.cfg.TransferTimeout)
	defer deadline.Stop()
	for {
		successor, obstacle, err := l.findSuccessor(node)
		if err != nil {
			l.Resume()
			return "", err
		}
		if successor != "" {
			l.cfg.Logger.Debug("transfer target caught up", keyFollower, successor, keyEpoch, l.cfg.Epoch, keyPosition, l.Commit())
			return successor, nil
		}
		select {
		case <-l.changed:
		case <-poll:
		case <-l.ctx.Done():
			l.Resume()
			return "", l.Err()
		case <-ctx.Done():
			l.Resume()
			return "", fmt.Errorf("%w: %s", context.Cause(ctx), obstacle)
		case <-deadline.C:
			l.Resume()
			return "", fmt.Errorf("%w: the follower did not catch up within %s: %s", ErrNotCandidate, l.cfg.TransferTimeout, obstacle)
		}
	}
}

// describeTargetLag explains why no transfer target is in sync, or returns "" if one is.
func (l *Leader) describeTargetLag(node string) (obstacle string, err error) {
	end := l.cfg.Log.Positions().Append
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkTransferTarget(node); err != nil {
		return "", err
	}

	obstacle = "no voter is in sync"
	for id, p := range l.mu.peers {
		requested := node == anyVoter || id == node
		if !requested || !p.IsVoter() {
			continue
		}
		if p.InSync() {
			return "", nil
		}
		if id == node {
			obstacle = fmt.Sprintf("%s is %s", id, p.prog.State())
			if lag, known := p.lag(end); known {
				obstacle += fmt.Sprintf(", %d bytes behind", lag)
			}
		}
	}
	return obstacle, nil
}

// Resume cancels a prepared Transfer and unblocks proposals.
func (l *Leader) Resume() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.transferring = false
	l.wakeBlockedProposals()
}

// blockProposals checks the transfer target and blocks new proposals until Resume or Stop.
func (l *Leader) blockProposals(node string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkTransferTarget(node); err != nil {
		return err
	}
	l.mu.transferring = true
	return nil
}

// checkTransferTarget returns an error if the node cannot become the leader. The caller must hold
// mu.
func (l *Leader) checkTransferTarget(node string) error {
	if l.mu.ended != nil {
		return l.mu.ended
	}
	if l.mu.transferring {
		return ErrTransferring
	}
	if node == anyVoter {
		if !l.hasVoter() {
			return fmt.Errorf("%w: no voting follower is connected", ErrNotCandidate)
		}
		return nil
	}

	p := l.mu.peers[node]
	if p == nil {
		members := slices.Sorted(maps.Keys(l.mu.membership.Members))
		return fmt.Errorf("%w: unknown node %q (members: %s)", ErrNotCandidate, node, strings.Join(members, ", "))
	}
	if p.session == nil || !p.IsVoter() {
		return fmt.Errorf("%w: %s is disconnected or is still a learner", ErrNotCandidate, node)
	}
	return nil
}

// hasVoter reports whether a voting follower is connected. The caller must hold mu.
func (l *Leader) hasVoter() bool {
	for _, p := range l.mu.peers {
		if p.session != nil && p.IsVoter() {
			return true
		}
	}
	return false
}

// findSuccessor returns a node that can take over now, or "" and the reason why none can. Among
// several such nodes, it returns the lowest ID.
// Only the given node is considered, unless it is anyVoter. An error means that the transfer has ended.
func (l *Leader) findSuccessor(node string) (successor, obstacle string, err error) {
	end := l.cfg.Log.Positions().Append
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.mu.ended != nil:
		return "", "", l.mu.ended
	case !l.mu.transferring:
		return "", "", fmt.Errorf("the transfer was canceled")
	case l.mu.outstanding > 0:
		return "", fmt.Sprintf("%d bytes are not committed", l.mu.outstanding), nil
	case l.Commit() < end:
		return "", fmt.Sprintf("the log is committed up to position %d of %d", l.Commit(), end), nil
	}

	var maxFlushed record.Position
	for id, p := range l.mu.peers {
		requested := node == anyVoter || id == node
		if !requested || !p.IsVoter() || p.session == nil {
			continue
		}
		flushed := p.prog.Flushed()
		maxFlushed = max(maxFlushed, flushed)
		if flushed < end {
			continue
		}
		if successor == "" || id < successor {
			successor = id
		}
	}
	if successor != "" {
		return successor, "", nil
	}
	return "", fmt.Sprintf("the most up-to-date follower has flushed up to position %d of %d", maxFlushed, end), nil
}
