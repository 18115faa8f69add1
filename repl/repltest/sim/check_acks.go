package sim

import (
	"cmp"
	"slices"

	"baton/repl/quorum"
	"baton/store/record"
)

// This file checks a leader's decisions against the acks that it has received. A wrong decision loses an entry
// only after several more faults, so these checks need far fewer seeds than the checks for lost entries. They
// must not call the rules of tally, tracker and quorum, because they verify those rules.

// sessionAck is the last ack of a follower's newest session. The positions are 0 until the first ack.
type sessionAck struct {
	incarnation       string
	received, flushed record.Position
}

// copies counts the replicas that have reached a position.
type copies struct{ written, flushed int }

// add counts a replica with the given written and flushed positions, as far as they reach target.
func (c *copies) add(target, written, flushed record.Position) {
	if written >= target {
		c.written++
	}
	if flushed >= target {
		c.flushed++
	}
}

// ownCopy counts only the node's own log.
func (n *node) ownCopy(target record.Position) copies {
	var own copies
	own.add(target, n.writtenEnd(), n.disk.flushEnd())
	return own
}

// satisfiedModes returns the set of sync modes that the copies satisfy in a cluster of the given size.
func satisfiedModes(replicas int, leader, followers copies, leaderVotes bool) quorum.Policy {
	voters := followers
	if leaderVotes {
		voters.written += leader.written
		voters.flushed += leader.flushed
	}
	rules := []struct {
		mode  quorum.Policy
		holds bool
	}{
		{quorum.LocalMem, leader.written == 1},
		{quorum.LocalDisk, leader.flushed == 1},
		{quorum.RemoteMem, followers.written >= replicas/2},
		{quorum.RemoteDisk, followers.flushed >= replicas/2},
		{quorum.QuorumMem, voters.written > replicas/2},
		{quorum.QuorumDisk, voters.flushed > replicas/2},
	}
	var satisfied quorum.Policy
	for _, rule := range rules {
		if rule.holds {
			satisfied |= rule.mode
		}
	}
	return satisfied
}

// onAcks checks that l.acks has at most one ack of each voter, and that the voter's newest session has sent it.
func (c *checker) onAcks(l *leadership) {
	leader := l.proc.node.id
	for i, ack := range l.acks {
		sent := l.peers[ack.Node].acked
		registered := cmp.Or(l.membership.Members[ack.Node], l.membership.Outgoing.Members[ack.Node])
		sameNode := func(other quorum.Ack) bool { return other.Node == ack.Node }
		switch {
		case registered == "" || sent.incarnation != registered:
			c.sim.failf("%s counts the learner %s, which has the disk %q instead of %q", leader, ack.Node, sent.incarnation, registered)
		case slices.ContainsFunc(l.acks[:i], sameNode):
			c.sim.failf("%s counts %s twice", leader, ack.Node)
		case ack.Received > sent.received || ack.Flushed > sent.flushed:
			c.sim.failf("%s counts the ack %+v, but the newest session has sent %+v", leader, ack, sent)
		}
	}
}

// checkAcknowledged checks that the voters' acks of a position satisfy the sync mode. During joint consensus,
// it checks both configurations.
func (c *checker) checkAcknowledged(l *leadership, policy quorum.Policy, position record.Position) {
	leader := l.proc.node
	current := quorum.Configuration{Replicas: l.membership.Replicas, Members: l.membership.Members}
	for _, voters := range []quorum.Configuration{current, l.membership.Outgoing} {
		if voters.Replicas == 0 {
			continue
		}
		var followers copies
		for _, id := range l.order {
			if ack := l.peers[id].acked; ack.incarnation == voters.Members[id] {
				followers.add(position, ack.received, ack.flushed)
			}
		}
		leaderVotes := voters.Members[leader.id] != ""
		unmet := policy &^ satisfiedModes(voters.Replicas, leader.ownCopy(position), followers, leaderVotes)
		if unmet != 0 {
			c.sim.failf("%s considers %d committed, but the acks (%+v) of %v do not satisfy %s",
				leader.id, position, followers, voters.Members, unmet)
		}
	}
}

// onLearnerCaughtUp checks that a learner is reported for promotion only after the first commit of the epoch.
// Under a quorum policy, the learner must also have flushed all committed entries.
func (c *checker) onLearnerCaughtUp(l *leadership, learner *peer) {
	leader := l.proc.node.id
	if l.commit < l.epochEnd {
		c.sim.failf("%s promotes %s before its epoch-start record is committed", leader, learner.id)
	}
	if c.sim.cfg.Policy.RequiresQuorum() && learner.acked.flushed < l.commit {
		c.sim.failf("%s promotes %s, which has flushed %d of %d committed bytes", leader, learner.id, learner.acked.flushed, l.commit)
	}
}
