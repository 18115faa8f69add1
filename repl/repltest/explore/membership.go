package explore

import (
	"time"

	"baton/repl/election"
	"baton/store/record"
)

// nodeSet is a set of nodes, with one bit for each node.
type set int8

func (s set) has(n int8) bool { return s>>n&1 == 1 }

func (s set) configuration() election.Configuration {
	c := election.Configuration{Members: map[string]string{}}
	for n := range int8(nodes) {
		if s.has(n) {
			c.Replicas++
			c.Members[id(int(n))] = incarnation(0)
		}
	}
	return c
}

func setOf(members map[string]string) (s set) {
	for n := range nodes {
		if members[id(n)] != "" {
			s |= 1 << n
		}
	}
	return s
}

// membership is a compact election.Membership in which all nodes have their first disk. It is zero
// unless Config.Changes is set.
type roster struct {
	now, old set
	changed  int8 // 16 times the epoch, plus the number of changes in that epoch
}

func rosterOf(c election.Cluster) roster {
	return roster{setOf(c.Members), setOf(c.Old.Members), int8(c.Changed>>20<<4 | c.Changed&15)}
}

func (r roster) whole() election.Roster {
	c := r.now.configuration()
	return election.Roster{Replicas: c.Replicas, Members: c.Members, Old: r.old.configuration(), Changed: uint64(r.changed>>4)<<20 | uint64(r.changed&15)}
}

func (r roster) renamed(order [nodes]int8) roster {
	t := roster{changed: r.changed}
	for i, to := range order {
		t.now |= r.now >> i & 1 << to
		t.old |= r.old >> i & 1 << to
	}
	return t
}

// loggedMembership returns the newest membership in the log and the end of its entry.
func (n *node) history() (roster, int8) {
	for end := n.n; end > 0; end-- {
		if r := n.says[end-1]; r.now != 0 {
			return r, end
		}
	}
	return roster{}, 0
}

// applyMembership makes a leader commit by r and appends r to its log.
func (n *node) adopt(r roster) {
	n.by, n.says[n.n] = r, r
	n.add(n.lead)
}

// membershipInput holds all inputs of a node's membership decision.
type question struct {
	n, epoch, sealed int8
	shown, history   roster
	leads, agreed    bool
	wanted           set
}

// membershipOutput is the step that a membership decision returns.
type answer struct {
	kind   election.Kind
	epoch  int8
	roster roster
}

// decideMembership runs the Elector for a leader, or for a node that sees an election. The leader
// assumes that all nodes are in sync, because safety must not depend on that.
func (r *rules) decide(q question) answer {
	if a, ok := r.answers[q]; ok {
		return a
	}
	c := election.Cluster{ID: "c", Epoch: record.Epoch(q.epoch), Phase: election.PhaseSealing}.With(q.shown.whole())
	self := election.Self{Node: id(int(q.n)), Incarnation: incarnation(0), Replicas: c.Replicas, Sealed: record.Epoch(q.sealed), History: q.history.whole()}
	if q.leads {
		c.Phase, c.Leader = election.PhaseElected, self.Node
		self.Leading, self.Ready, self.Voters, self.Old, self.Changed = c.Epoch, true, c.Members, c.Old, c.Changed
		self.Followers = election.Followers{Agreed: q.agreed, Learners: q.wanted.configuration().Members}
		for n := range int8(nodes) {
			if q.wanted.has(n) {
				c.Wanted = append(c.Wanted, id(int(n)))
			}
			if n != q.n && q.shown.now.has(n) {
				self.Followers.InSync = append(self.Followers.InSync, id(int(n)))
			}
		}
	}
	d := election.New(election.Config{}).Decide(time.Unix(1, 0), election.View{Connected: true, Exists: true, Cluster: c}, self)
	r.answers[q] = answer{d.Kind, int8(d.Cluster.Epoch), rosterOf(d.Cluster)}
	return r.answers[q]
}

// inputFor returns the decision inputs of node n, assuming that it does not lead.
func (x *explorer) question(s *state, n int8) question {
	q := question{n: n, epoch: s.epoch, sealed: s.node[n].sealed, shown: s.roster}
	if x.cfg.Plant != PlantTrusting {
		q.history, _ = s.node[n].history()
	}
	return q
}

// takesPart reports whether node n would seal the next epoch under the membership in ZooKeeper.
func (x *explorer) takesPart(s *state, n int8) bool {
	q := x.question(s, n)
	q.epoch = q.sealed + 1
	return x.rules.decide(q).kind == election.Seal
}

// membershipSteps generates the membership steps of node n. A leader may enter or leave joint
// consensus, or learn that its write succeeded. Any other node may restore a membership that
// ZooKeeper has lost.
func (x *explorer) changes(s *state, n int8, out func(step, *state, string)) {
	nd, q := &s.node[n], x.question(s, n)
	write := func(k kind) {
		a, t := x.rules.decide(q), *s
		if a.kind != election.Change && a.kind != election.StartElection || a.epoch > x.cfg.Epochs {
			return
		}
		if t.roster = a.roster; a.kind == election.StartElection {
			t.ballots++
			t.epoch, t.sealing, t.member, t.ballot, t.fresh = a.epoch, true, [nodes]published{}, t.ballots, true
		}
		if k == change {
			t.changes++
		}
		out(step{k, n, int8(a.roster.now), int8(a.roster.old)}, &t, "")
	}
	if q.leads = nd.lead > 0 && nd.lead == s.epoch && !s.sealing && nd.by.now != 0 && nd.by.changed <= s.roster.changed; !q.leads {
		write(remind)
		return
	}
	switch _, end := nd.history(); {
	case nd.n == logMax:
	case nd.by != s.roster:
		t := *s
		t.node[n].adopt(s.roster)
		out(step{kind: adopt, n: n}, &t, "")
	case nd.by.old != 0:
		q.agreed = nd.commit >= end || x.cfg.Plant == PlantHasty
		write(finish)
	case s.changes < x.cfg.Changes && nd.commit > 0:
		for q.wanted = 1; q.wanted < 1<<nodes; q.wanted++ {
			if q.wanted != nd.by.now {
				write(change)
			}
		}
	}
}
