package explore

import (
	"time"

	"baton/repl/election"
	"baton/store/record"
)

// nodeSet is a set of nodes, with one bit for each node.
type nodeSet int8

func (s nodeSet) has(n int8) bool { return s>>n&1 == 1 }

func (s nodeSet) configuration() election.Configuration {
	c := election.Configuration{Members: map[string]string{}}
	for n := range int8(nodes) {
		if s.has(n) {
			c.Replicas++
			c.Members[nodeID(int(n))] = incarnationName(0)
		}
	}
	return c
}

func setOf(members map[string]string) (s nodeSet) {
	for n := range nodes {
		if members[nodeID(n)] != "" {
			s |= 1 << n
		}
	}
	return s
}

// membership is a compact election.Membership for runs without disk replacements. It is zero unless
// Config.Changes is set.
type membership struct {
	now, old nodeSet
	version  int8 // 16 times the epoch, plus the number of changes in that epoch
}

func membershipOf(c election.Cluster) membership {
	epoch := c.MembershipVersion >> 20
	changes := c.MembershipVersion & 15
	return membership{
		now:     setOf(c.Members),
		old:     setOf(c.Outgoing.Members),
		version: int8(epoch<<4 | changes),
	}
}

func (r membership) toElection() election.Membership {
	c := r.now.configuration()
	return election.Membership{
		Replicas: c.Replicas,
		Members:  c.Members,
		Outgoing: r.old.configuration(),
		Version:  uint64(r.version>>4)<<20 | uint64(r.version&15),
	}
}

func (r membership) permuteNodes(order [nodes]int8) membership {
	t := membership{version: r.version}
	for i, to := range order {
		t.now |= r.now >> i & 1 << to
		t.old |= r.old >> i & 1 << to
	}
	return t
}

// loggedMembership returns the newest membership in the log and the end of its entry.
func (n *node) loggedMembership() (membership, int8) {
	for end := n.n; end > 0; end-- {
		if r := n.memberships[end-1]; r.now != 0 {
			return r, end
		}
	}
	return membership{}, 0
}

// applyMembership sets a leader's commit rule and appends the membership to its log.
func (n *node) applyMembership(r membership) {
	n.membership = r
	n.memberships[n.n] = r
	n.appendEntry(n.lead)
}

// membershipInput holds all inputs of a node's membership decision.
type membershipInput struct {
	n, epoch, sealed int8
	shown, history   membership
	leads, agreed    bool
	wanted           nodeSet
}

type membershipOutput struct {
	kind       election.Kind
	epoch      int8
	membership membership
}

// decideMembership runs the Elector for a leader, or for a node during an election. It reports all
// nodes as in sync, because safety must not depend on their progress.
func (r *rules) decideMembership(q membershipInput) membershipOutput {
	if a, ok := r.answers[q]; ok {
		return a
	}
	c := election.Cluster{
		ID:    "c",
		Epoch: record.Epoch(q.epoch),
		Phase: election.PhaseSealing,
	}.WithMembership(q.shown.toElection())
	self := election.Self{
		Node:             nodeID(int(q.n)),
		Incarnation:      incarnationName(0),
		Replicas:         c.Replicas,
		Sealed:           record.Epoch(q.sealed),
		LoggedMembership: q.history.toElection(),
	}
	if q.leads {
		c.Phase = election.PhaseElected
		c.Leader = self.Node
		self.Leading = c.Epoch
		self.Ready = true
		self.Voters = c.Members
		self.Outgoing = c.Outgoing
		self.MembershipVersion = c.MembershipVersion
		self.Followers = election.Followers{MembershipCommitted: q.agreed, Learners: q.wanted.configuration().Members}
		for n := range int8(nodes) {
			if q.wanted.has(n) {
				c.Target = append(c.Target, nodeID(int(n)))
			}
			if n != q.n && q.shown.now.has(n) {
				self.Followers.InSync = append(self.Followers.InSync, nodeID(int(n)))
			}
		}
	}

	view := election.View{Connected: true, Exists: true, Cluster: c}
	d := election.New(election.Config{}).Decide(time.Unix(1, 0), view, self)
	r.answers[q] = membershipOutput{kind: d.Kind, epoch: int8(d.Cluster.Epoch), membership: membershipOf(d.Cluster)}
	return r.answers[q]
}

// inputFor returns the decision inputs of node n, assuming that it does not lead.
func (x *explorer) inputFor(s *state, n int8) membershipInput {
	q := membershipInput{n: n, epoch: s.epoch, sealed: s.node[n].sealed, shown: s.membership}
	if x.cfg.Bug != BugIgnoreLoggedMembership {
		q.history, _ = s.node[n].loggedMembership()
	}
	return q
}

// takesPart reports whether node n would seal the next epoch under the membership in ZooKeeper.
func (x *explorer) takesPart(s *state, n int8) bool {
	q := x.inputFor(s, n)
	q.epoch = q.sealed + 1
	return x.rules.decideMembership(q).kind == election.Seal
}

// membershipSteps generates the membership steps of node n. A leader may enter or leave joint
// consensus, or apply a change stored in ZooKeeper. Other nodes may restore a membership that
// ZooKeeper has lost.
func (x *explorer) membershipSteps(s *state, n int8, out func(step, *state, string)) {
	nd := &s.node[n]
	input := x.inputFor(s, n)
	write := func(k kind) {
		output := x.rules.decideMembership(input)
		t := *s
		writes := output.kind == election.ChangeMembership || output.kind == election.StartElection
		if !writes || output.epoch > x.cfg.Epochs {
			return
		}
		t.membership = output.membership
		if output.kind == election.StartElection {
			t.ballots++
			t.epoch = output.epoch
			t.sealing = true
			t.member = [nodes]published{}
			t.ballot = t.ballots
			t.fresh = true
		}
		if k == stepEnterJoint {
			t.changes++
		}
		out(step{kind: k, n: n, f: int8(output.membership.now), k: int8(output.membership.old)}, &t, "")
	}

	leadsCurrentEpoch := nd.lead > 0 && nd.lead == s.epoch && !s.sealing
	znodeIsCurrent := nd.membership.now != 0 && nd.membership.version <= s.membership.version
	input.leads = leadsCurrentEpoch && znodeIsCurrent
	if !input.leads {
		write(stepRestoreMembership)
		return
	}
	if nd.n == logMax {
		return
	}

	switch {
	case nd.membership != s.membership:
		t := *s
		t.node[n].applyMembership(s.membership)
		out(step{kind: stepApplyMembership, n: n}, &t, "")
	case nd.membership.old != 0:
		_, end := nd.loggedMembership()
		input.agreed = nd.commit >= end || x.cfg.Bug == BugEarlyLeaveJoint
		write(stepLeaveJoint)
	case s.changes < x.cfg.Changes && nd.commit > 0:
		for input.wanted = 1; input.wanted < 1<<nodes; input.wanted++ {
			if input.wanted != nd.membership.now {
				write(stepEnterJoint)
			}
		}
	}
}
