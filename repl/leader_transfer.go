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

	deadline := time.NewTimer(l.cfg.TransferTimeout)
	defer deadline.Stop()
	for {
		to, lack, err := l.findSuccessor(node)
		if err != nil {
			l.Resume()
			return "", err
		}
		if to != "" {
			l.cfg.Logger.Debug("transfer target caught up", keyFollower, to, keyEpoch, l.cfg.Epoch, keyPosition, l.Commit())
			return to, nil
		}
		select {
		case <-l.changed:
		case <-poll.C:
		case <-l.ctx.Done():
			l.Resume()
			return "", l.Err()
		case <-ctx.Done():
			l.Resume()
			return "", fmt.Errorf("%w: %s", context.Cause(ctx), lack)
		case <-deadline.C:
			l.Resume()
			return "", fmt.Errorf("%w: the follower did not catch up within %s: %s", ErrNotCandidate, l.cfg.TransferTimeout, lack)
		}
	}
}

// awaitInSync waits until a transfer target is in sync. Proposals continue meanwhile, so a lagging
// target does not stall producers.
func (l *Leader) awaitInSync(ctx context.Context, look <-chan time.Time, node string) error {
	for {
		lack, err := l.describeTargetLag(node)
		if err != nil || lack == "" {
			return err
		}
		select {
		case <-l.changed:
		case <-look:
		case <-l.ctx.Done():
			return l.Err()
		case <-ctx.Done():
			return fmt.Errorf("%w: %s", context.Cause(ctx), lack)
		}
	}
}

// describeTargetLag explains why no transfer target is in sync, or returns "" if one is.
func (l *Leader) describeTargetLag(node string) (lack string, err error) {
	end := l.cfg.Log.Positions().Append
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkTransferTarget(node); err != nil {
		return "", err
	}

	lack = "no voter is in sync"
	for id, pe := range l.mu.peers {
		requested := node == "" || id == node
		if !requested || !pe.IsVoter() {
			continue
		}
		if pe.InSync() {
			return "", nil
		}
		if id == node {
			lack = fmt.Sprintf("%s is %s", id, pe.prog.State())
			if lag, known := pe.lag(end); known {
				lack += fmt.Sprintf(", %d bytes behind", lag)
			}
		}
	}
	return lack, nil
}

// Resume cancels a prepared Transfer and unblocks proposals.
func (l *Leader) Resume() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.transferring = false
	l.wakeBlockedProposals()
}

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
	if node == "" {
		if !l.hasVoter() {
			return fmt.Errorf("%w: no voting follower is connected", ErrNotCandidate)
		}
		return nil
	}

	pe := l.mu.peers[node]
	if pe == nil {
		members := slices.Sorted(maps.Keys(l.mu.membership.Members))
		return fmt.Errorf("%w: unknown node %q (members: %s)", ErrNotCandidate, node, strings.Join(members, ", "))
	}
	if pe.session == nil || !pe.IsVoter() {
		return fmt.Errorf("%w: %s is disconnected or is still a learner", ErrNotCandidate, node)
	}
	return nil
}

// hasVoter reports whether a voting follower is connected. The caller must hold mu.
func (l *Leader) hasVoter() bool {
	for _, pe := range l.mu.peers {
		if pe.session != nil && pe.IsVoter() {
			return true
		}
	}
	return false
}

// findSuccessor returns a node that can take over now, or "" and the reason why none can.
func (l *Leader) findSuccessor(node string) (to, lack string, err error) {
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

	var best record.Position
	for id, pe := range l.mu.peers {
		requested := node == "" || id == node
		if !requested || !pe.IsVoter() || pe.session == nil {
			continue
		}
		flushed := pe.prog.Flushed()
		best = max(best, flushed)
		if flushed < end {
			continue
		}
		if to == "" || id < to {
			to = id
		}
	}
	return to, fmt.Sprintf("the most up-to-date follower has flushed up to position %d of %d", best, end), nil
}
