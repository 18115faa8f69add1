package repl

import (
	"errors"
	"math"

	"baton/repl/quorum"
	"baton/store/record"
)

// SetVoter says which incarnation of a member counts from now on, after it was
// registered. A member that was unknown is served from now on. "" serves it
// without counting it.
func (l *Leader) SetVoter(node, incarnation string) {
	l.mu.Lock()
	l.addPeer(node).SetVoter(incarnation)
	l.mu.Unlock()
	poke(l.kick)
}

// SetRoster commits by another roster from now on, in which these incarnations have
// changed, and serves nobody else. Then it puts the roster into the log, ahead of the
// proposals that wait for room; an error says that this has to be tried again. Calls must
// not overlap.
func (l *Leader) SetRoster(changed map[string]string, r quorum.Roster) error {
	served := r.Served()
	l.mu.Lock()
	l.mu.roster, l.mu.rosterEnd = r, math.MaxInt64
	for node, incarnation := range changed {
		l.addPeer(node).SetVoter(incarnation)
	}
	var dismissed []*session
	for node, pe := range l.mu.peers {
		if _, is := served[node]; !is {
			delete(l.mu.peers, node)
			if pe.session != nil {
				dismissed = append(dismissed, pe.session)
			}
		}
	}
	l.mu.Unlock()
	poke(l.kick)
	for _, s := range dismissed {
		s.conn.Close()
	}
	w := waiter{at: l.cfg.Now(), done: func(error) {}}
	if err := l.appendBatch(l.cfg.batchOf(r), &w); err != nil {
		if errors.Is(err, ErrLog) {
			l.logFailed(err)
		}
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.rosterEnd = w.end
	return nil
}

// batchOf is the epoch-start record that tells of a roster.
func (c LeaderConfig) batchOf(r quorum.Roster) *record.Batch {
	b := record.NewBatch(256)
	b.Add(record.TypeEpochStart, r.Record(c.Identity.ClusterID, c.Identity.Node).AppendTo)
	return b
}
