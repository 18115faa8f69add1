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
func (l *Leader) SetMembership(changed map[string]string, r quorum.Membership) error {
	served := r.AllNodes()
	l.mu.Lock()
	l.mu.membership = r
	l.mu.membershipEnd = math.MaxInt64
	for node, incarnation := range changed {
		l.addPeer(node).SetVoter(incarnation)
	}
	var dismissed []*session
	for node, pe := range l.mu.peers {
		if _, ok := served[node]; !ok {
			delete(l.mu.peers, node)
			if pe.session != nil {
				dismissed = append(dismissed, pe.session)
			}
		}
	}
	l.mu.Unlock()

	trySignal(l.kick)
	for _, s := range dismissed {
		s.conn.Close()
	}

	w := pendingProposal{at: l.cfg.Now(), done: func(error) {}}
	if err := l.appendBatch(l.cfg.membershipBatch(r), &w); err != nil {
		if errors.Is(err, ErrLog) {
			l.logFailed(err)
		}
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.membershipEnd = w.end
	return nil
}

func (c LeaderConfig) membershipBatch(r quorum.Membership) *record.Batch {
	b := record.NewBatch(256)
	b.Add(record.TypeEpochStart, r.Record(c.Identity.ClusterID, c.Identity.Node).AppendTo)
	return b
}
