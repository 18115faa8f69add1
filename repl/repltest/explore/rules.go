package explore

import (
	"strconv"
	"time"

	"baton/repl/election"
	"baton/repl/internal/diverge"
	"baton/repl/quorum"
	"baton/store/record"
)

// rules calls the production code and caches its results.
type rules struct {
	bug         Bug
	elected     map[ballot]outcome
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

func newRules(p Bug) *rules {
	return &rules{
		bug:         p,
		elected:     map[ballot]outcome{},
		common:      map[pair]int8{},
		answers:     map[membershipInput]membershipOutput{},
		memberships: map[membership]election.Membership{},
	}
}

func nodeID(n int) string { return [nodes]string{"n1", "n2", "n3"}[n] }

func incarnationName(d int8) string { return "disk" + strconv.Itoa(int(d)) }

func (b ballot) cluster() election.Cluster {
	c := election.Cluster{
		ID:       "c",
		Replicas: nodes,
		Members:  map[string]string{},
		Epoch:    record.Epoch(b.epoch),
		Phase:    election.PhaseSealing,
		Ballot:   "now",
	}
	if b.membership.now != 0 {
		return c.WithMembership(b.membership.toElection())
	}
	for i, d := range b.registry {
		c.Members[nodeID(i)] = incarnationName(d)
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
// have stalled. If the elector waits, it is asked again after its timer.
func (r *rules) decideElection(b ballot, stalled int8) election.Decision {
	v := election.View{Connected: true, Exists: true, Cluster: b.cluster()}
	if r.bug == BugIgnoreOutgoing {
		v.Cluster.Outgoing = election.Configuration{}
	}
	first, low := -1, uint64(1<<63)
	for i, m := range b.member {
		if b.seen>>i&1 == 0 || m.sealed == 0 {
			continue
		}
		seq := uint64(i+nodes-int(b.first)) % nodes
		d := m.disk
		if r.bug == BugWipedVotes {
			d = b.registry[i]
		}
		last := record.Epoch(m.last)
		if r.bug == BugNoEpoch {
			last = 1
		}
		member := election.Member{
			Node:        nodeID(i),
			Incarnation: incarnationName(d),
			Sequence:    seq,
			LastEpoch:   last,
			Position:    int64(m.end),
			Sealed:      record.Epoch(m.sealed),
			Ballot:      r.ballotName(m.ballot, b.current),
		}
		switch {
		case stalled>>i&1 == 0:
		case r.bug == BugSitOutSealCounts:
			member.LastEpoch, member.Position = 0, 0
		default:
			member.Stall = election.Stall{Epoch: record.Epoch(seq + 1), Count: 1}
		}
		v.Members = append(v.Members, member)
		if d == b.registry[i] && m.sealed == b.epoch && b.epoch > 0 && seq < low {
			first, low = i, seq
		}
	}
	if first < 0 {
		return election.Decision{}
	}
	e := record.Epoch(b.epoch)
	el := election.New(election.Config{})
	at := time.Unix(1, 0)
	self := election.Self{
		Node:        nodeID(first),
		ClusterID:   "c",
		Replicas:    v.Cluster.Replicas,
		Incarnation: incarnationName(b.registry[first]),
		Sealed:      e,
		SealedHere:  e,
		SealedFor:   "now",
	}
	before := v
	before.Cluster.Epoch, before.Cluster.Ballot = e-1, "before"
	if b.fresh {
		el.Decide(at, before, self) // let the elector observe the start of the election
	}
	d := el.Decide(at, v, self)
	if d.Kind == election.Wait {
		d = el.Decide(at.Add(d.Wake), v, self)
	}
	return d
}

// ballotName returns one string for the current ballot and another for all earlier ballots.
func (r *rules) ballotName(ballot, current int8) string {
	if ballot == current || r.bug == BugStaleSeals {
		return "now"
	}
	return "before"
}

// canPromoteLearner reports whether leader n may register the new disk of follower f. It assumes
// that as many voters as possible are in sync.
func (r *rules) canPromoteLearner(s *state, n, f int8) bool {
	nd := &s.node[n]
	in := 1
	for i := range int8(nodes) {
		if d := &s.node[i]; i != n && i != f && d.disk == nd.voters[i] && nd.ackedBy[i] == d.disk && d.sealed <= nd.lead {
			in++
		}
	}
	if r.bug == BugCurrentVoters {
		in = nodes
	}
	return election.CanPromoteLearner(ballot{registry: s.registry, epoch: s.epoch}.cluster(), nodeID(int(f)), incarnationName(s.node[f].disk), in)
}

// wouldLead reports whether node n starts leading when it sees that it won epoch e.
func (r *rules) wouldLead(s *state, n int, e int8) bool {
	nd := &s.node[n]
	b := ballot{registry: s.registry, epoch: e, membership: s.membership}
	v := election.View{Connected: true, Exists: true, Cluster: b.cluster()}
	v.Cluster.Phase, v.Cluster.Leader = election.PhaseElected, nodeID(n)
	inc := incarnationName(nd.disk)
	if r.bug == BugWipedVotes {
		inc = incarnationName(s.registry[n])
	}
	self := election.Self{
		Node:        nodeID(n),
		ClusterID:   "c",
		Replicas:    v.Cluster.Replicas,
		Incarnation: inc,
		Sealed:      record.Epoch(nd.sealed),
		LastEpoch:   record.Epoch(nd.lastEpoch()),
	}
	if nd.vote {
		self.SealedHere, self.SealedFor = self.Sealed, r.ballotName(nd.ballot, s.ballot)
	}
	return election.New(election.Config{}).Decide(time.Unix(1, 0), v, self).Kind == election.BecomeLeader
}

// commonPrefix returns the position from which the follower replicates, or -1 if it is refused.
func (r *rules) commonPrefix(leader, follower *node, e int8) int8 {
	p := pair{leader.log, follower.log, leader.n, follower.n, e}
	if at, ok := r.common[p]; ok {
		return at
	}
	v := diverge.Decide(divergeLog(leader), divergeLog(follower), record.Epoch(e))
	at := int8(v.At)
	if v.Kind == diverge.Refuse || v.Kind == diverge.Snapshot {
		at = -1
	}
	r.common[p] = at
	return at
}

func divergeLog(n *node) diverge.Log {
	l := diverge.Log{End: record.Position(n.n)}
	for i := range n.n {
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
func (r *rules) commitPosition(s *state, n, flushed int8) int8 {
	nd := &s.node[n]
	var buf [nodes]quorum.Ack
	acks := buf[:0]
	voters, by := nd.voters, nd.membership
	if by.old != 0 && r.bug == BugOldCommits {
		by.now = by.old
	} else if by.old != 0 && r.bug == BugNewCommits {
		by.old = by.now
	}
	if r.bug == BugCurrentVoters {
		voters = s.registry
	}
	for f := range int8(nodes) {
		if f != n && (by.now == 0 || (by.now | by.old).has(f)) && (nd.ackedBy[f] == voters[f] || r.bug == BugWipedVotes) {
			p := record.Position(nd.acked[f])
			acks = append(acks, quorum.Ack{Node: nodeID(int(f)), Received: p, Flushed: p})
		}
	}
	start := record.Position(0)
	for i := range nd.n {
		if nd.log[i] == nd.lead && r.bug != BugCommitOld {
			start = record.Position(i + 1)
			break
		}
	}
	members := election.Membership{Replicas: nodes}
	if by.now != 0 {
		members = r.memberships[by]
		if members.Replicas == 0 {
			members = by.toElection()
			r.memberships[by] = members
		}
	}
	return int8(members.Commit(quorum.QuorumDisk, nodeID(int(n)), quorum.Self{
		Written: record.Position(nd.n),
		Flush:   record.Position(flushed),
	},
		acks, start, record.Position(nd.commit)))
}
