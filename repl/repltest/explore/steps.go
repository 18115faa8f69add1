package explore

import (
	"cmp"
	"fmt"
)

// step is one state transition. Its kind defines the meaning of the operands.
type step struct {
	kind                kind
	node, target, value int8
}

type kind int8

const (
	stepStartElection     kind = iota // node starts the next epoch and seals it with the log end in value
	stepSeal                          // node seals the current epoch with the log end in value
	stepCrash                         // node crashes and restarts with the log end in value
	stepWipe                          // node restarts with a new disk
	stepElect                         // target is elected for the epoch in value, and leads it
	stepFlush                         // leader node flushes its log up to value
	stepReplicate                     // leader node replicates to target up to value
	stepPromoteLearner                // leader node promotes the disk of target to voter
	stepBackup                        // ZooKeeper's data is backed up
	stepRollback                      // ZooKeeper is rolled back to the backup
	stepEnterJoint                    // node enters joint consensus from the set in value to the set in target
	stepApplyMembership               // node learns that its membership write succeeded
	stepLeaveJoint                    // node leaves joint consensus with the set in target
	stepRestoreMembership             // node restores the membership from its log and starts an election
)

func (a step) String() string {
	switch a.kind {
	case stepStartElection:
		return fmt.Sprintf("%d begins the next epoch and seals it at %d", a.node, a.value)
	case stepSeal:
		return fmt.Sprintf("%d seals at %d", a.node, a.value)
	case stepCrash:
		return fmt.Sprintf("%d crashes and restarts at %d", a.node, a.value)
	case stepWipe:
		return fmt.Sprintf("%d restarts with a new disk", a.node)
	case stepElect:
		return fmt.Sprintf("%d is elected and leads epoch %d", a.target, a.value)
	case stepFlush:
		return fmt.Sprintf("%d flushes up to %d", a.node, a.value)
	case stepReplicate:
		return fmt.Sprintf("replicate from %d to %d up to %d", a.node, a.target, a.value)
	case stepPromoteLearner:
		return fmt.Sprintf("%d registers the disk of %d", a.node, a.target)
	case stepBackup:
		return "ZooKeeper is backed up"
	case stepRollback:
		return "ZooKeeper is rolled back to the backup"
	case stepEnterJoint:
		return fmt.Sprintf("%d enters joint consensus from %03b to %03b", a.node, a.value, a.target)
	case stepApplyMembership:
		return fmt.Sprintf("%d applies the new membership", a.node)
	case stepLeaveJoint:
		return fmt.Sprintf("%d leaves joint consensus with the members %03b", a.node, a.target)
	case stepRestoreMembership:
		return fmt.Sprintf("%d restores the members %03b and %03b", a.node, a.target, a.value)
	}
	panic(fmt.Sprintf("unknown step kind %d", a.kind))
}

// forEachSuccessor runs the callback for every possible step from a state. It passes the resulting
// state and the violated invariant, or "".
func (x *explorer) forEachSuccessor(s *state, emit func(step, *state, string)) {
	finish := func(action step, next *state, violation string) {
		commitViolation := x.advanceCommits(next)
		if violation == "" {
			violation = commitViolation
		}
		x.normalizeState(next)
		emit(action, next, violation)
	}
	for n := range int8(nodes) {
		x.sealSteps(s, n, finish)
		x.failureSteps(s, n, finish)
		if x.cfg.Changes > 0 {
			x.membershipSteps(s, n, finish)
		}
		if s.node[n].isLeader() {
			x.leaderSteps(s, n, finish)
		}
	}
	if s.sealing {
		x.electionSteps(s, finish)
	}
	if s.rollbacks < x.cfg.Rollbacks {
		x.rollbackSteps(s, finish)
	}
}

// rollbackSteps generates the steps that back up ZooKeeper or restore the backup. Nodes may leave
// their znodes outdated after a rollback.
func (x *explorer) rollbackSteps(s *state, emit func(step, *state, string)) {
	next := *s
	if !s.saved {
		next.saved = true
		next.copied = s.tree
		emit(step{kind: stepBackup}, &next, "")
		return
	}
	next.tree = s.copied
	next.fresh = x.cfg.Bug == BugStaleSeals
	next.rollbacks++
	emit(step{kind: stepRollback}, &next, "")
}

// forEachLogEnd calls visit for each possible end of n's log, with a copy of the state. A leader may
// have appended further proposals that no other node has seen.
func (x *explorer) forEachLogEnd(s *state, n int8, visit func(next *state, end int8)) {
	replica := &s.node[n]
	var maxProposals int8
	if replica.isLeader() {
		proposalsLeft := x.cfg.Records - s.records
		freeEntries := logMax - replica.entries
		maxProposals = max(0, min(proposalsLeft, freeEntries))
	}
	for proposals := range maxProposals + 1 {
		next := *s
		next.records += proposals
		for range proposals {
			next.node[n].appendEntry(replica.lead)
		}
		visit(&next, replica.entries+proposals)
	}
}

// sealSteps generates the steps in which n seals the current election or starts the next one.
func (x *explorer) sealSteps(s *state, n int8, emit func(step, *state, string)) {
	if x.cfg.Changes > 0 && !x.takesPart(s, n) {
		return
	}
	if max(s.epoch, s.node[n].sealed) < x.cfg.Epochs {
		x.forEachLogEnd(s, n, func(next *state, end int8) {
			next.startElection(max(next.epoch, next.node[n].sealed) + 1)
			x.sealElection(next, n)
			emit(step{kind: stepStartElection, node: n, value: end}, next, "")
		})
	}
	if s.sealing && s.node[n].sealed < s.epoch {
		x.forEachLogEnd(s, n, func(next *state, end int8) {
			x.sealElection(next, n)
			emit(step{kind: stepSeal, node: n, value: end}, next, "")
		})
	}
}

// startElection starts an election for the given epoch with a new ballot, and clears the published seals.
func (s *state) startElection(epoch int8) {
	s.ballots++
	s.epoch = epoch
	s.sealing = true
	s.member = [nodes]published{}
	s.ballot = s.ballots
	s.fresh = true
}

// sealElection modifies s so that node n seals the current election: the node stops leading, flushes its log,
// becomes a candidate and publishes its log end.
func (x *explorer) sealElection(s *state, n int8) {
	replica := &s.node[n]
	replica.sealed = s.epoch
	replica.vote = true
	replica.ballot = s.ballot
	replica.flushed = replica.entries
	replica.clearLeaderState()

	seal := published{
		sealed: s.epoch,
		ballot: s.ballot,
		last:   replica.lastEpoch(),
		end:    replica.entries,
		disk:   replica.disk,
	}
	if x.cfg.Bug == BugMemoryPosition {
		replica.high = max(replica.high, replica.entries)
		seal.end = replica.high
	}

	// Keep the seal of a replaced but still registered disk, because an elector may still see it.
	old := s.member[n]
	registeredDiskSealed := old.sealed == s.epoch && old.disk == s.registry[n]
	if !registeredDiskSealed {
		s.member[n] = seal
	}
}

// failureSteps generates the steps in which n crashes and restarts, or restarts with a new disk.
// Its published data stays visible.
func (x *explorer) failureSteps(s *state, n int8, emit func(step, *state, string)) {
	replica := &s.node[n]
	hasVolatileState := replica.isLeader() || replica.vote || replica.flushed < replica.entries
	if s.crashes < x.cfg.Crashes && hasVolatileState {
		x.forEachLogEnd(s, n, func(extended *state, end int8) {
			// The crash keeps any prefix of the unflushed entries.
			for kept := replica.flushed; kept <= end; kept++ {
				losesNewProposal := end > replica.entries && kept < end
				if losesNewProposal {
					continue // a run with fewer proposals reaches the same state
				}
				next := *extended
				next.node[n].restart(kept)
				next.crashes++
				emit(step{kind: stepCrash, node: n, value: kept}, &next, "")
			}
		})
	}

	hasDurableState := replica.entries > 0 || replica.sealed > 0
	if s.wipes < x.cfg.Wipes && hasDurableState {
		next := *s
		next.node[n] = node{disk: replica.disk + 1}
		next.wipes++
		emit(step{kind: stepWipe, node: n}, &next, "")
	}
}

// restart clears the state that a crash loses, and keeps the given number of log entries.
func (n *node) restart(kept int8) {
	n.vote = false
	n.high = 0
	n.clearLeaderState()
	n.truncateTo(kept)
	n.flushed = kept
}

// electionSteps generates an election result for each subset of the members that an elector may
// see. The winner starts leading in the same step.
func (x *explorer) electionSteps(s *state, emit func(step, *state, string)) {
	var generated [nodes]bool
	var unpublished int8 // bit set of the nodes that no elector can see
	for i, m := range s.member {
		if m.sealed == 0 {
			unpublished |= 1 << i
		}
	}
	// seen is the bit set of the visible members, and first is the one that joined first.
	for seen := int8(1); seen < 1<<nodes; seen++ {
		for first := range int8(nodes) {
			if seen&unpublished != 0 || !nodeSet(seen).has(first) {
				continue
			}
			b := s.visibleBallot(seen, first)
			result := x.rules.electLeader(b)
			for winner := range int8(nodes) {
				if result.winners[winner] && !generated[winner] {
					generated[winner] = true
					x.leadStep(s, winner, result.changed, emit)
				}
			}
		}
	}
}

// visibleBallot returns the election state that an elector sees. seen is the bit set of the visible members,
// and first is the node that joined first.
func (s *state) visibleBallot(seen, first int8) ballot {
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
		if nodeSet(seen).has(int8(i)) {
			b.member[i] = m
		}
	}
	return b
}

// leadStep generates the step in which the winner of the current election starts to lead.
// It reports a violation if the epoch was led before, or if the winner lacks a committed entry.
func (x *explorer) leadStep(s *state, winner, membershipVersion int8, emit func(step, *state, string)) {
	replica := &s.node[winner]
	canStartEpoch := replica.sealed == s.epoch && replica.lastEpoch() < s.epoch && replica.entries < logMax
	if !canStartEpoch || !x.rules.wouldLead(s, int(winner), s.epoch) {
		return
	}

	next := *s
	next.sealing = false
	next.membership.version = membershipVersion
	leader := &next.node[winner]
	leader.lead = s.epoch
	leader.vote = false
	leader.applyMembership(next.membership)
	leader.voters = s.registry

	violation := ""
	epochBit := int8(1) << s.epoch
	if s.led&epochBit != 0 {
		violation = fmt.Sprintf("epoch %d is led again, by node %d", s.epoch, winner)
	}
	next.led |= epochBit
	if !s.hasCommitted(winner) {
		violation = fmt.Sprintf("node %d leads epoch %d without a committed record", winner, s.epoch)
	}
	emit(step{kind: stepElect, target: winner, value: s.epoch}, &next, violation)
}

// leaderSteps generates the steps of leader n, which may be stale.
func (x *explorer) leaderSteps(s *state, n int8, emit func(step, *state, string)) {
	replica := &s.node[n]
	for flushed := replica.flushed + 1; flushed <= replica.entries; flushed++ {
		commits := x.rules.commitPosition(s, n, flushed) > x.rules.commitPosition(s, n, flushed-1)
		if commits { // a flush that commits nothing can be postponed
			next := *s
			next.node[n].flushed = flushed
			emit(step{kind: stepFlush, node: n, value: flushed}, &next, "")
		}
	}
	for follower := range int8(nodes) {
		if follower != n {
			x.followerSteps(s, n, follower, emit)
		}
	}
}

// followerSteps generates the replication and promotion steps between leader n and node f.
func (x *explorer) followerSteps(s *state, n, f int8, emit func(step, *state, string)) {
	leader := &s.node[n]
	follower := &s.node[f]
	epoch := leader.lead
	if x.rules.acceptsEpoch(follower, epoch) && follower.lead != epoch {
		x.replicationSteps(s, n, f, emit)
	}

	isLearner := s.registry[f] != follower.disk
	epochIsCurrent := !s.sealing && s.epoch == epoch
	if !isLearner || !epochIsCurrent {
		return
	}
	if learnerCaughtUp(s, n, f) && x.rules.canPromoteLearner(s, n, f) {
		next := *s
		next.registry[f] = follower.disk
		next.node[n].voters[f] = follower.disk
		emit(step{kind: stepPromoteLearner, node: n, target: f}, &next, "")
	}
}

// replicationSteps generates the steps in which f connects to n, truncates its divergent tail, and
// appends entries.
func (x *explorer) replicationSteps(s *state, n, f int8, emit func(step, *state, string)) {
	before := &s.node[f]
	epoch := s.node[n].lead
	common := x.rules.commonPrefix(&s.node[n], before, epoch)
	refused := common < 0
	if refused {
		return
	}
	violation := ""
	for i := range common {
		if s.node[n].log[i] != before.log[i] {
			violation = fmt.Sprintf("the logs of %d and %d are considered equal up to %d but differ at %d", n, f, common, i)
		}
	}

	x.forEachLogEnd(s, n, func(extended *state, end int8) {
		from := common
		if end > s.node[n].entries {
			from = end // a leader appends proposals only when it replicates them
		}
		for copied := from; copied <= end; copied++ {
			next := *extended
			x.replicate(&next, n, f, common, copied)
			emit(step{kind: stepReplicate, node: n, target: f, value: copied}, &next, violation)
		}
	})
}

// replicate modifies s so that node f follows leader n: it seals the leader's epoch, truncates its log to
// common entries, copies the leader's entries up to copied, and acknowledges them.
func (x *explorer) replicate(s *state, n, f, common, copied int8) {
	follower := &s.node[f]
	if x.cfg.Bug != BugNoSeal {
		follower.sealed = max(follower.sealed, s.node[n].lead)
	}
	follower.vote = false
	follower.clearLeaderState()
	follower.truncateTo(common)
	for i := common; i < copied; i++ {
		follower.memberships[i] = s.node[n].memberships[i]
		follower.appendEntry(s.node[n].log[i])
	}
	if x.cfg.Bug == BugMemoryPosition {
		follower.high = max(follower.high, copied)
	}
	if x.cfg.Bug != BugAckEarly {
		follower.flushed = follower.entries
	}

	leader := &s.node[n]
	if leader.ackedBy[f] != follower.disk { // the follower has a new incarnation
		leader.ackedBy[f] = follower.disk
		leader.acked[f] = 0
	}
	leader.acked[f] = max(leader.acked[f], copied)
}

// advanceCommits advances every leader's commit position as far as possible, and returns the
// violated invariant, or "". Delayed acks are not modeled, because the earliest commit exposes the
// same violations.
func (x *explorer) advanceCommits(s *state) (violation string) {
	for n := range int8(nodes) {
		replica := &s.node[n]
		if !replica.isLeader() {
			continue
		}
		commit := x.rules.commitPosition(s, n, replica.flushed)
		if commit <= replica.commit {
			continue
		}
		replica.commit = commit
		violation = cmp.Or(s.recordCommit(n), violation)
	}
	return violation
}

// recordCommit adds the entries up to the commit position of leader n to the committed log. It returns a
// violation if an entry differs from a committed one, or if a later leader lacks a committed entry.
func (s *state) recordCommit(n int8) (violation string) {
	replica := &s.node[n]
	commit := replica.commit
	for i := range commit {
		switch {
		case i < s.length && s.committed[i] != replica.log[i]:
			violation = fmt.Sprintf("node %d commits in epoch %d a record %d that differs from the committed record",
				n, replica.lead, i)
		case i >= s.length:
			s.committed[i] = replica.log[i]
			s.length = i + 1
		}
	}
	for other := range int8(nodes) {
		otherEpoch := s.node[other].lead
		if otherEpoch > replica.lead && !s.hasCommitted(other) {
			violation = fmt.Sprintf("node %d commits up to %d in epoch %d, node %d leads epoch %d without it",
				n, commit, replica.lead, other, otherEpoch)
		}
	}
	return violation
}
