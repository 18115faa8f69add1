package repl

import (
	"errors"
	"math"

	"baton/repl/quorum"
	"baton/store/record"
)

// SetMembership switches the commit rule to a new membership and disconnects non-members. The map
// lists the changed voting incarnations by node ID. The membership is then appended to the log,
// bypassing the OutstandingBytes limit. After an error the caller must retry. Calls must not
// overlap.
func (l *Leader) SetMembership(changed map[string]string, membership quorum.Membership) error {
	nodes := membership.AllNodes()
	l.mu.Lock()
	l.mu.membership = membership
	l.mu.membershipEnd = math.MaxInt64 // the membership counts as uncommitted until it is appended
	for node, incarnation := range changed {
		l.addPeer(node).SetVoter(incarnation)
	}
	removed := l.removePeersExcept(nodes)
	l.mu.Unlock()

	trySignal(l.kick)
	for _, s := range removed {
		s.conn.Close()
	}

	return l.appendMembership(membership)
}

// removePeersExcept removes the peers whose IDs are not keys of nodes, and returns their sessions. The caller
// must hold mu, and must close the sessions.
func (l *Leader) removePeersExcept(nodes map[string]string) []*session {
	var removed []*session
	for node, p := range l.mu.peers {
		if _, ok := nodes[node]; !ok {
			delete(l.mu.peers, node)
			if p.session != nil {
				removed = append(removed, p.session)
			}
		}
	}
	return removed
}

// appendMembership appends the membership to the log and records the end of its batch in membershipEnd.
func (l *Leader) appendMembership(membership quorum.Membership) error {
	// The proposal has size 0, because no bytes were reserved. Nothing waits for its commit.
	proposal := pendingProposal{at: l.cfg.Now(), done: func(error) {}}
	if err := l.appendBatch(l.cfg.membershipBatch(membership), &proposal); err != nil {
		if errors.Is(err, ErrLog) {
			l.logFailed(err)
		}
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.membershipEnd = proposal.end
	return nil
}

// membershipBatch returns a batch with one epoch-start record that stores the membership.
func (c LeaderConfig) membershipBatch(membership quorum.Membership) *record.Batch {
	const sizeHint = 256
	b := record.NewBatch(sizeHint)
	b.Add(record.TypeEpochStart, membership.Record(c.Identity.ClusterID, c.Identity.Node).AppendTo)
	return b
}
