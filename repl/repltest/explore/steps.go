package explore

import "fmt"

// step is one state transition. Its kind defines the meaning of the operands n, f and k.
type step struct {
	kind    kind
	n, f, k int8
}

type kind int8

const (
	stepStartElection     kind = iota // n starts the next epoch and seals it with log end k
	stepSeal                          // n seals the current epoch with log end k
	stepCrash                         // n crashes and restarts with log end k
	stepWipe                          // n restarts with a new disk
	stepElect                         // f is elected for epoch k, and leads it
	stepFlush                         // leader n flushes its log up to k
	stepReplicate                     // leader n replicates to f up to k
	stepPromoteLearner                // leader n promotes the disk of f to voter
	stepBackup                        // ZooKeeper's data is backed up
	stepRollback                      // ZooKeeper is rolled back to the backup
	stepEnterJoint                    // n enters joint consensus from node set k to node set f
	stepApplyMembership               // n learns that its membership write succeeded
	stepLeaveJoint                    // n leaves joint consensus with node set f
	stepRestoreMembership             // n restores the membership from its log and starts an election
)

func (a step) String() string {
	switch a.kind {
	case stepStartElection:
		return fmt.Sprintf("%d begins the next epoch and seals it at %d", a.n, a.k)
	case stepSeal:
		return fmt.Sprintf("%d seals at %d", a.n, a.k)
	case stepCrash:
		return fmt.Sprintf("%d crashes and restarts at %d", a.n, a.k)
	case stepWipe:
		return fmt.Sprintf("%d restarts with a new disk", a.n)
	case stepElect:
		return fmt.Sprintf("%d is elected and leads epoch %d", a.f, a.k)
	case stepFlush:
		return fmt.Sprintf("%d flushes up to %d", a.n, a.k)
	case stepReplicate:
		return fmt.Sprintf("replicate from %d to %d up to %d", a.n, a.f, a.k)
	case stepPromoteLearner:
		return fmt.Sprintf("%d registers the disk of %d", a.n, a.f)
	case stepBackup:
		return "ZooKeeper is backed up"
	case stepRollback:
		return "ZooKeeper is rolled back to the backup"
	case stepEnterJoint:
		return fmt.Sprintf("%d enters joint consensus from %03b to %03b", a.n, a.k, a.f)
	case stepApplyMembership:
		return fmt.Sprintf("%d applies the new membership", a.n)
	case stepLeaveJoint:
		return fmt.Sprintf("%d leaves joint consensus with the members %03b", a.n, a.f)
	case stepRestoreMembership:
		return fmt.Sprintf("%d restores the members %03b and %03b", a.n, a.f, a.k)
	}
	panic(fmt.Sprintf("unknown step kind %d", a.kind))
}

// forEachSuccessor runs the callback for every possible step from a state. It passes the resulting
// state and the violated invariant, or "".
func (x *explorer) forEachSuccessor(s *state, out func(step, *state, string)) {
	done := func(a step, t *state, bad string) {
		b := x.advanceCommits(t)
		if bad == "" {
			bad = b
		}
		x.normalizeState(t)
		out(a, t, bad)
	}
	for n := range int8(nodes) {
		x.sealSteps(s, n, done)
		x.failureSteps(s, n, done)
		if x.cfg.Changes > 0 {
			x.membershipSteps(s, n, done)
		}
		if s.node[n].lead > 0 {
			x.leaderSteps(s, n, done)
		}
	}
	if s.sealing {
		x.electionSteps(s, done)
	}
	if s.rollbacks < x.cfg.Rollbacks {
		x.rollbackSteps(s, done)
	}
}

// rollbackSteps generates the steps that back up ZooKeeper or restore the backup. Nodes may leave
// their znodes outdated after a rollback.
func (x *explorer) rollbackSteps(s *state, out func(step, *state, string)) {
	t := *s
	if !s.saved {
		t.saved = true
		t.copied = s.tree
		out(step{kind: stepBackup}, &t, "")
		return
	}
	t.tree = s.copied
	t.fresh = x.cfg.Bug == BugStaleSeals
	t.rollbacks++
	out(step{kind: stepRollback}, &t, "")
}

// forEachLogEnd calls f for each possible end of n's log. A leader may have appended further
// proposals that no other node has seen.
func (x *explorer) forEachLogEnd(s *state, n int8, f func(t *state, end int8)) {
	nd := &s.node[n]
	var maxProposals int8
	if nd.lead != 0 {
		maxProposals = max(0, min(x.cfg.Records-s.records, logMax-nd.n))
	}
	for proposals := range maxProposals + 1 {
		t := *s
		t.records += proposals
		for range proposals {
			t.node[n].appendEntry(nd.lead)
		}
		f(&t, nd.n+proposals)
	}
}

// sealSteps generates the steps in which n seals the current election or starts the next one.
func (x *explorer) sealSteps(s *state, n int8, out func(step, *state, string)) {
	sealed := func(kind kind) {
		x.forEachLogEnd(s, n, func(t *state, end int8) {
			if kind == stepStartElection {
				t.ballots++
				t.epoch = max(t.epoch, t.node[n].sealed) + 1
				t.sealing = true
				t.member = [nodes]published{}
				t.ballot = t.ballots
				t.fresh = true
			}
			c := &t.node[n]
			c.sealed = t.epoch
			c.vote = true
			c.ballot = t.ballot
			c.flushed = c.n
			c.clearLeaderState()

			m := published{
				sealed: t.epoch,
				ballot: t.ballot,
				last:   c.lastEpoch(),
				end:    c.n,
				disk:   c.disk,
			}
			if x.cfg.Bug == BugMemoryPosition {
				c.high = max(c.high, c.n)
				m.end = c.high
			}
			// Keep the seal of a replaced but still registered disk, because an elector may still
			// see it.
			if old := t.member[n]; old.sealed != t.epoch || old.disk != t.registry[n] {
				t.member[n] = m
			}
			out(step{kind: kind, n: n, k: end}, t, "")
		})
	}

	if x.cfg.Changes > 0 && !x.takesPart(s, n) {
		return
	}
	if max(s.epoch, s.node[n].sealed) < x.cfg.Epochs {
		sealed(stepStartElection)
	}
	if s.sealing && s.node[n].sealed < s.epoch {
		sealed(stepSeal)
	}
}

// failureSteps generates the steps in which n crashes and restarts, or restarts with a new disk.
// Its published data stays visible.
func (x *explorer) failureSteps(s *state, n int8, out func(step, *state, string)) {
	nd := &s.node[n]
	hasVolatileState := nd.lead > 0 || nd.vote || nd.flushed < nd.n
	if s.crashes < x.cfg.Crashes && hasVolatileState {
		x.forEachLogEnd(s, n, func(full *state, end int8) {
			for k := nd.flushed; k <= end; k++ {
				if end > nd.n && k < end {
					continue // a run with fewer proposals reaches the same state
				}
				t := *full
				c := &t.node[n]
				c.vote = false
				c.high = 0
				c.clearLeaderState()
				c.truncateTo(k)
				c.flushed = k
				t.crashes++
				out(step{kind: stepCrash, n: n, k: k}, &t, "")
			}
		})
	}

	hasDurableState := nd.n > 0 || nd.sealed > 0
	if s.wipes < x.cfg.Wipes && hasDurableState {
		t := *s
		t.node[n] = node{disk: nd.disk + 1}
		t.wipes++
		out(step{kind: stepWipe, n: n}, &t, "")
	}
}

// electionSteps generates an election result for each subset of the members that an elector may
// see. The winner starts leading in the same step.
func (x *explorer) electionSteps(s *state, out func(step, *state, string)) {
	var done [nodes]bool
	for seen := int8(1); seen < 1<<nodes; seen++ {
		for first := range int8(nodes) {
			b := ballot{
				registry:   s.registry,
				seen:       seen,
				epoch:      s.epoch,
				first:      first,
				current:    s.ballot,
				fresh:      s.fresh,
				membership: s.membership,
			}
			for i, m := range s.member {
				if seen>>i&1 == 1 {
					b.member[i] = m
				}
			}
			won := x.rules.electLeader(b)
			for w := range int8(nodes) {
				if won.winners[w] && !done[w] {
					done[w] = true
					x.leadStep(s, w, won.changed, out)
				}
			}
		}
	}
}

// leadStep generates the step in which w, the winner of the current election, starts to lead.
func (x *explorer) leadStep(s *state, w, membershipVersion int8, out func(step, *state, string)) {
	nd := &s.node[w]
	canStartEpoch := nd.sealed == s.epoch && nd.lastEpoch() < s.epoch && nd.n < logMax
	if !canStartEpoch || !x.rules.wouldLead(s, int(w), s.epoch) {
		return
	}

	t := *s
	t.sealing = false
	t.membership.version = membershipVersion
	leader := &t.node[w]
	leader.lead = s.epoch
	leader.vote = false
	leader.applyMembership(t.membership)
	leader.voters = s.registry

	violation := ""
	epochBit := int8(1) << s.epoch
	if s.led&epochBit != 0 {
		violation = fmt.Sprintf("epoch %d is led again, by node %d", s.epoch, w)
	}
	t.led |= epochBit
	if !s.hasCommitted(w) {
		violation = fmt.Sprintf("node %d leads epoch %d without a committed record", w, s.epoch)
	}
	out(step{kind: stepElect, f: w, k: s.epoch}, &t, violation)
}

// leaderSteps generates the steps of leader n, which may be stale.
func (x *explorer) leaderSteps(s *state, n int8, out func(step, *state, string)) {
	nd := &s.node[n]
	for k := nd.flushed + 1; k <= nd.n; k++ {
		if x.rules.commitPosition(s, n, k) > x.rules.commitPosition(s, n, k-1) { // a flush that commits nothing can be postponed
			t := *s
			t.node[n].flushed = k
			out(step{kind: stepFlush, n: n, k: k}, &t, "")
		}
	}
	for f := range int8(nodes) {
		if f != n {
			x.followerSteps(s, n, f, out)
		}
	}
}

// followerSteps generates the replication and promotion steps between leader n and node f.
func (x *explorer) followerSteps(s *state, n, f int8, out func(step, *state, string)) {
	leader := &s.node[n]
	follower := &s.node[f]
	epoch := leader.lead
	acceptsEpoch := follower.sealed <= epoch || x.cfg.Bug == BugNoRefusal
	if acceptsEpoch && follower.lead != epoch {
		x.replicationSteps(s, n, f, out)
	}

	isLearner := s.registry[f] != follower.disk
	epochIsCurrent := !s.sealing && s.epoch == epoch
	if !isLearner || !epochIsCurrent {
		return
	}
	epochCommitted := leader.commit > 0 && leader.log[leader.commit-1] == epoch
	caughtUp := leader.ackedBy[f] == follower.disk && leader.acked[f] >= leader.commit
	if epochCommitted && caughtUp && x.rules.canPromoteLearner(s, n, f) {
		t := *s
		t.registry[f] = follower.disk
		t.node[n].voters[f] = follower.disk
		out(step{kind: stepPromoteLearner, n: n, f: f}, &t, "")
	}
}

// replicationSteps generates the steps in which f connects to n, truncates its divergent tail, and
// appends entries.
func (x *explorer) replicationSteps(s *state, n, f int8, out func(step, *state, string)) {
	fd := &s.node[f]
	epoch := s.node[n].lead
	at := x.rules.commonPrefix(&s.node[n], fd, epoch)
	if at < 0 {
		return
	}
	violation := ""
	for i := range at {
		if s.node[n].log[i] != fd.log[i] {
			violation = fmt.Sprintf("the logs of %d and %d are considered equal up to %d but differ at %d", n, f, at, i)
		}
	}

	x.forEachLogEnd(s, n, func(full *state, end int8) {
		from := at
		if end > s.node[n].n {
			from = end // a leader appends proposals only when it replicates them
		}
		for k := from; k <= end; k++ {
			t := *full
			follower := &t.node[f]
			if x.cfg.Bug != BugNoSeal {
				follower.sealed = max(follower.sealed, epoch)
			}
			follower.vote = false
			follower.clearLeaderState()
			follower.truncateTo(at)
			for i := at; i < k; i++ {
				follower.memberships[i] = t.node[n].memberships[i]
				follower.appendEntry(t.node[n].log[i])
			}
			if x.cfg.Bug == BugMemoryPosition {
				follower.high = max(follower.high, k)
			}
			if x.cfg.Bug != BugAckEarly {
				follower.flushed = follower.n
			}

			leader := &t.node[n]
			if leader.ackedBy[f] != follower.disk { // the follower has a new incarnation
				leader.ackedBy[f] = follower.disk
				leader.acked[f] = 0
			}
			leader.acked[f] = max(leader.acked[f], k)
			out(step{kind: stepReplicate, n: n, f: f, k: k}, &t, violation)
		}
	})
}

// advanceCommits advances every leader's commit position as far as possible, and returns the
// violated invariant, or "". Delayed acks are not modeled, because the earliest commit exposes the
// same violations.
func (x *explorer) advanceCommits(s *state) (bad string) {
	for n := range int8(nodes) {
		nd := &s.node[n]
		if nd.lead == 0 {
			continue
		}
		to := x.rules.commitPosition(s, n, nd.flushed)
		if to <= nd.commit {
			continue
		}
		nd.commit = to
		for i := range to {
			switch {
			case i < s.length && s.committed[i] != nd.log[i]:
				bad = fmt.Sprintf("node %d commits in epoch %d a record %d that differs from the committed record", n, nd.lead, i)
			case i >= s.length:
				s.committed[i] = nd.log[i]
				s.length = i + 1
			}
		}
		for m := range int8(nodes) {
			if l := &s.node[m]; l.lead > nd.lead && !s.hasCommitted(m) {
				bad = fmt.Sprintf("node %d commits up to %d in epoch %d, node %d leads epoch %d without it", n, to, nd.lead, m, l.lead)
			}
		}
	}
	return bad
}
