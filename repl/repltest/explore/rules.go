package explore

import (
	"slices"
	"strconv"
	"time"

	"baton/repl/election"
	"baton/repl/internal/accept"
	"baton/repl/internal/diverge"
	"baton/repl/internal/tally"
	"baton/repl/quorum"
	"baton/repl/tracker"
	"baton/store/record"
)

// rules calls the production code and caches its results.
type rules struct {
	bug         Bug
	elected     map[ballot]outcome
	acks        map[session][]quorum.Ack
	common      map[pair]int8
	answers     map[membershipInput]membershipOutput
	memberships map[membership]election.Membership
}

// outcome is the result of an election: the nodes that can win, and the membership version.
type outcome struct {
	winners [nodes]bool
	changed int8
}

// ballot is the state of an election as one elector sees it.
type ballot struct {
	member     [nodes]published
	registry   [nodes]int8
	seen       int8 // bit set of the visible members
	epoch      int8
	first      int8 // index of the node that joined first
	current    int8 // ballot number of the current election
	fresh      bool // the elector observed the start of the election
	membership membership
}

type pair struct {
	leader, follower   [logMax]int8
	leaderN, followerN int8
	epoch              int8
}

// session is a leader's state for one follower.
type session struct {
	node  int8
	voter int8 // voting incarnation
	disk  int8 // incarnation that has connected
	acked int8
}

// peer returns the production state of the session. The follower is in sync, because safety must not depend on
// the lag limits.
func (s session) peer() *tally.Peer {
	now := time.Unix(1, 0)
	acked := record.Position(s.acked)
	p := tally.New(tracker.Config{Disk: true}, now)
	p.SetVoter(incarnationName(s.voter))
	p.Attached(incarnationName(s.disk), acked, acked, now)
	if _, err := p.Prog.Acked(acked, acked, acked, now); err != nil {
		panic(err)
	}
	return &p
}

func newRules(bug Bug) *rules {
	return &rules{
		bug:         bug,
		elected:     map[ballot]outcome{},
		acks:        map[session][]quorum.Ack{},
		common:      map[pair]int8{},
		answers:     map[membershipInput]membershipOutput{},
		memberships: map[membership]election.Membership{},
	}
}

func nodeID(n int) string { return [nodes]string{"n1", "n2", "n3"}[n] }

func incarnationName(disk int8) string { return "disk" + strconv.Itoa(int(disk)) }

// cluster returns the cluster znode of the election, in the sealing phase.
func (b ballot) cluster() election.Cluster {
	c := election.Cluster{
		ID:       "c",
		Replicas: nodes,
		Members:  map[string]string{},
		Epoch:    record.Epoch(b.epoch),
		Phase:    election.PhaseSealing,
		Ballot:   "now",
	}
	if b.membership.isSet() {
		return c.WithMembership(b.membership.toElection())
	}
	for i, disk := range b.registry {
		c.Members[nodeID(i)] = incarnationName(disk)
	}
	return c
}

// electLeader returns the possible results of an election state, for every set of stalled nodes.
func (r *rules) electLeader(b ballot) outcome {
	result, cached := r.elected[b]
	if cached {
		return result
	}
	for stalled := range int8(1 << nodes) {
		if stalled&^b.seen != 0 { // the stall of an invisible node has no effect
			continue
		}
		d := r.decideElection(b, stalled)
		if d.Kind != election.Elect {
			continue
		}
		result.changed = membershipOf(d.Cluster).version
		for i := range nodes {
			result.winners[i] = result.winners[i] || d.Cluster.Leader == nodeID(i)
		}
	}
	r.elected[b] = result
	return result
}

// decideElection runs the production Elector on an election state. stalled is a bit set of the nodes that
// have stalled. It returns the zero Decision if no visible voter has sealed the epoch.
func (r *rules) decideElection(b ballot, stalled int8) election.Decision {
	view := election.View{Connected: true, Exists: true, Cluster: b.cluster()}
	if r.bug == BugIgnoreOutgoing {
		view.Cluster.Outgoing = election.Configuration{}
	}

	// The elector is the sealed voter that joined first.
	elector := -1
	var electorSequence uint64
	for i, m := range b.member {
		if !nodeSet(b.seen).has(int8(i)) {
			continue
		}
		member := r.memberZnode(b, i, nodeSet(stalled).has(int8(i)))
		view.Members = append(view.Members, member)

		isVoter := m.disk == b.registry[i] || r.bug == BugWipedVotes
		if !isVoter || m.sealed != b.epoch {
			continue
		}
		if elector < 0 || member.Sequence < electorSequence {
			elector = i
			electorSequence = member.Sequence
		}
	}
	if elector < 0 {
		return election.Decision{}
	}

	epoch := record.Epoch(b.epoch)
	self := election.Self{
		Node:        nodeID(elector),
		ClusterID:   "c",
		Replicas:    view.Cluster.Replicas,
		Incarnation: incarnationName(b.registry[elector]),
		Sealed:      epoch,
		SealedHere:  epoch,
		SealedFor:   "now",
	}
	return runElector(view, self, b.fresh)
}

// runElector returns the decision of a new production Elector. If sawStart is true, the Elector first observes
// the epoch before the election. If it waits, it is asked again after its timer.
func runElector(view election.View, self election.Self, sawStart bool) election.Decision {
	production := election.New(election.Config{})
	now := time.Unix(1, 0)
	if sawStart {
		before := view
		before.Cluster.Epoch = self.Sealed - 1
		before.Cluster.Ballot = "before"
		production.Decide(now, before, self)
	}
	d := production.Decide(now, view, self)
	if d.Kind == election.Wait {
		d = production.Decide(now.Add(d.Wake), view, self)
	}
	return d
}

// memberZnode returns the member znode of node i, as the injected bug distorts it.
func (r *rules) memberZnode(b ballot, i int, stalled bool) election.Member {
	seal := b.member[i]
	member := election.Member{
		Node:        nodeID(i),
		Incarnation: incarnationName(seal.disk),
		Sequence:    uint64(i+nodes-int(b.first)) % nodes, // the nodes join in cyclic order from b.first
		LastEpoch:   record.Epoch(seal.last),
		Position:    int64(seal.end),
		Sealed:      record.Epoch(seal.sealed),
		Ballot:      r.ballotName(seal.ballot, b.current),
	}
	switch r.bug {
	case BugWipedVotes:
		member.Incarnation = incarnationName(b.registry[i])
	case BugNoEpoch:
		member.LastEpoch = 1
	}
	if !stalled {
		return member
	}

	if r.bug == BugSitOutSealCounts {
		member.LastEpoch = 0
		member.Position = 0
	} else {
		// The nodes have stalled in different epochs, in join order.
		member.Stall = election.Stall{Epoch: record.Epoch(member.Sequence + 1), Count: 1}
	}
	return member
}

// ballotName returns one string for the current ballot and another for all earlier ballots.
func (r *rules) ballotName(ballot, current int8) string {
	if ballot == current || r.bug == BugStaleSeals {
		return "now"
	}
	return "before"
}

// countedAcks returns the session's ack if it counts towards a commit. The caller must not modify the slice.
func (r *rules) countedAcks(s session) []quorum.Ack {
	if r.bug == BugWipedVotes {
		s.disk = s.voter
	}
	acks, cached := r.acks[s]
	if !cached {
		acks = s.peer().Acks(nodeID(int(s.node)), nil)
		r.acks[s] = acks
	}
	return acks
}

// acceptsEpoch reports whether a follower accepts the frames of the epoch's leader.
func (r *rules) acceptsEpoch(follower *node, epoch int8) bool {
	verdict, _ := accept.CheckEpoch(record.Epoch(epoch), record.Epoch(epoch), record.Epoch(follower.sealed))
	return verdict == accept.OK || r.bug == BugNoRefusal
}

// canAck reports whether node f accepts the frames of leader n, and whether its acks count.
func (r *rules) canAck(s *state, f, n int8) bool {
	leader := &s.node[n]
	follower := &s.node[f]
	next := session{node: f, voter: leader.voters[f], disk: follower.disk}
	return r.acceptsEpoch(follower, leader.lead) && len(r.countedAcks(next)) > 0
}

// learnerCaughtUp reports whether leader n would report the disk of node f for promotion.
func learnerCaughtUp(s *state, n, f int8) bool {
	leader := &s.node[n]
	learner := session{node: f, voter: s.registry[f], disk: s.node[f].disk}
	if leader.ackedBy[f] == learner.disk {
		learner.acked = leader.acked[f]
	}
	progress := tally.LeaderState{Commit: record.Position(leader.commit), EpochEnd: epochEnd(leader), RequiresQuorum: true}
	return learner.peer().LearnerCaughtUp(progress, time.Unix(1, 0))
}

// epochEnd returns the end of a leader's epoch-start record.
func epochEnd(leader *node) record.Position {
	firstOfEpoch := slices.Index(leader.log[:leader.entries], leader.lead)
	return record.Position(firstOfEpoch + 1) // entry i ends at position i+1
}

// canPromoteLearner reports whether a leader may register the new disk of a learner. It assumes that
// as many voters as possible are in sync.
func (r *rules) canPromoteLearner(s *state, leaderIndex, learner int8) bool {
	leader := &s.node[leaderIndex]
	inSync := 1 // the leader
	for i := range int8(nodes) {
		if i == leaderIndex || i == learner {
			continue
		}
		if r.canAck(s, i, leaderIndex) && leader.ackedBy[i] == s.node[i].disk {
			inSync++
		}
	}
	if r.bug == BugCurrentVoters {
		inSync = nodes
	}
	cluster := ballot{registry: s.registry, epoch: s.epoch}.cluster()
	return election.CanPromoteLearner(cluster, nodeID(int(learner)), incarnationName(s.node[learner].disk), inSync)
}

// wouldLead reports whether node n starts leading when it sees that it has won the epoch.
func (r *rules) wouldLead(s *state, n int, epoch int8) bool {
	replica := &s.node[n]
	b := ballot{registry: s.registry, epoch: epoch, membership: s.membership}
	view := election.View{Connected: true, Exists: true, Cluster: b.cluster()}
	view.Cluster.Phase = election.PhaseElected
	view.Cluster.Leader = nodeID(n)
	incarnation := incarnationName(replica.disk)
	if r.bug == BugWipedVotes {
		incarnation = incarnationName(s.registry[n])
	}
	self := election.Self{
		Node:        nodeID(n),
		ClusterID:   "c",
		Replicas:    view.Cluster.Replicas,
		Incarnation: incarnation,
		Sealed:      record.Epoch(replica.sealed),
		LastEpoch:   record.Epoch(replica.lastEpoch()),
	}
	if replica.vote {
		self.SealedHere = self.Sealed
		self.SealedFor = r.ballotName(replica.ballot, s.ballot)
	}
	return election.New(election.Config{}).Decide(time.Unix(1, 0), view, self).Kind == election.BecomeLeader
}

// commonPrefix returns the position from which the follower replicates, or -1 if it is refused.
func (r *rules) commonPrefix(leader, follower *node, epoch int8) int8 {
	key := pair{
		leader:    leader.log,
		follower:  follower.log,
		leaderN:   leader.entries,
		followerN: follower.entries,
		epoch:     epoch,
	}
	if at, ok := r.common[key]; ok {
		return at
	}
	verdict := diverge.Decide(divergeLog(leader), divergeLog(follower), record.Epoch(epoch))
	at := int8(verdict.At)
	if verdict.Kind == diverge.Refuse || verdict.Kind == diverge.Snapshot {
		at = -1
	}
	r.common[key] = at
	return at
}

// divergeLog describes the node's log for diverge.Decide. A position is the index of an entry.
func divergeLog(n *node) diverge.Log {
	l := diverge.Log{End: record.Position(n.entries)}
	for i := range n.entries {
		if i == 0 || n.log[i] != n.log[i-1] {
			l.Boundaries = append(l.Boundaries, record.EpochBoundary{
				Epoch: record.Epoch(n.log[i]),
				Start: record.Position(i),
			})
		}
	}
	return l
}

// commitPosition returns the commit position of leader n, given its flushed position.
// It applies the production commit rule to the acks, as the injected bug distorts them.
func (r *rules) commitPosition(s *state, n, flushed int8) int8 {
	leader := &s.node[n]
	voters := leader.voters
	if r.bug == BugCurrentVoters {
		voters = s.registry
	}
	members := r.commitMembership(leader.membership)

	// Collect the acks that come from the voting disks of the members.
	var buf [nodes]quorum.Ack
	acks := buf[:0]
	for follower := range int8(nodes) {
		isMember := !members.isSet() || (members.now | members.old).has(follower)
		if follower != n && isMember {
			newest := session{node: follower, voter: voters[follower], disk: leader.ackedBy[follower], acked: leader.acked[follower]}
			acks = append(acks, r.countedAcks(newest)...)
		}
	}

	rule := tally.Rule{
		Policy:     quorum.QuorumDisk,
		Membership: r.electionMembership(members),
		Leader:     nodeID(int(n)),
		EpochEnd:   epochEnd(leader),
	}
	if r.bug == BugCommitOld {
		rule.EpochEnd = 0
	}
	self := quorum.Self{Written: record.Position(leader.entries), Flush: record.Position(flushed)}
	return int8(rule.Advance(self, acks, record.Position(leader.commit)))
}

// commitMembership returns the membership whose quorums a commit needs. During joint consensus, BugOldCommits
// and BugNewCommits ignore one of the two configurations.
func (r *rules) commitMembership(members membership) membership {
	if members.isJoint() {
		switch r.bug {
		case BugOldCommits:
			members.now = members.old
		case BugNewCommits:
			members.old = members.now
		}
	}
	return members
}

// electionMembership converts a membership and caches the result. A membership without members stands for
// a fixed cluster of all nodes.
func (r *rules) electionMembership(m membership) election.Membership {
	if !m.isSet() {
		return election.Membership{Replicas: nodes}
	}
	converted, cached := r.memberships[m]
	if !cached {
		converted = m.toElection()
		r.memberships[m] = converted
	}
	return converted
}
