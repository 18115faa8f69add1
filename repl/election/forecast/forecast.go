// Package forecast says who will lead a cluster, by holding the election before it
// is held: each node gets the loop by which it elects (package election), with a
// disk, links and a ZooKeeper that are figures in memory, and time that passes in
// no time. There is no second copy of the rules. What is simplified is all around
// them: a link works or does not, a follower that has one holds what its leader
// holds, and nothing else happens meanwhile.
//
// It is pure, and gives the same for the same Situation.
package forecast

import (
	"slices"
	"time"

	"baton/repl/election"
	"baton/repl/quorum"
	"baton/store/record"
)

// Node is one node as it is now.
type Node struct {
	ID          string
	Incarnation string // of its disk
	Replicas    int    // it was started for
	Weight      int
	Sequence    uint64 // of its member node in ZooKeeper; 0: it has none
	LastEpoch   record.Epoch
	End         record.Position // of its log, on disk
	Sealed      record.Epoch
	Loss        record.Loss // as it publishes it
	Damaged     bool        // its log is corrupt

	Leading   record.Epoch // that it believes to lead, 0 = none
	Following record.Epoch // of a leader with whom its link works, 0 = none

	Down    bool   // it takes part in nothing: stopped, paused, without power
	Away    bool   // it does not reach ZooKeeper
	Halted  bool   // it cannot apply its log, so it does not serve when it leads
	Trouble string // why it had better not lead, "" if it may

	late bool // its disk takes a while to seal
}

// Situation is a cluster at one moment.
type Situation struct {
	ZooKeeper bool // it answers
	Exists    bool // there is a cluster node, which holds Cluster
	Cluster   election.Cluster
	Policy    quorum.Policy
	Nodes     []Node
	Cut       map[Way]bool // ways on which nothing arrives
	// Busy: messages come in, so that any follower in sync may have the longest log
	// at the moment that counts.
	Busy bool
}

// Way is from one node to another.
type Way struct{ From, To string }

// Apart says that two nodes do not reach each other, at least not both ways.
func (s Situation) Apart(a, b string) bool { return s.Cut[Way{a, b}] || s.Cut[Way{b, a}] }

// Outcome is how it ends.
type Outcome struct {
	Leader string       // who serves in the end, "" = nobody
	Epoch  record.Epoch // of that
	Rule   string       // by which the last election was decided, "" if none was held
	Call   string       // what an operator has to do, in the words of a node, "" if none asks
}

// Without is the situation after nodes have gone down.
func (s Situation) Without(ids ...string) Situation {
	return s.change(func(n *Node) bool { return slices.Contains(ids, n.ID) }, func(n *Node) { n.Down = true })
}

func (s Situation) change(which func(*Node) bool, do func(*Node)) Situation {
	s.Nodes = slices.Clone(s.Nodes)
	for i := range s.Nodes {
		if which(&s.Nodes[i]) {
			do(&s.Nodes[i])
		}
	}
	return s
}

// Candidates are the outcomes that are possible, each with another leader, the
// likeliest first. There are several if the cluster is busy, and if more nodes are
// there than a quorum, for those that seal first elect without the others.
func Candidates(s Situation) []Outcome {
	out := []Outcome{Play(s)}
	if out[0].Rule == "" || out[0].Leader == "" {
		return out
	}
	for late := s; ; {
		last := out[len(out)-1].Leader
		late = late.change(func(n *Node) bool { return n.ID == last }, func(n *Node) { n.late = true })
		if !another(&out, Play(late)) {
			break
		}
	}
	for _, n := range s.Nodes {
		if s.Busy && !n.Down && n.Following != 0 {
			another(&out, Play(s.change(func(m *Node) bool { return m.ID == n.ID }, func(m *Node) { m.End++ })))
		}
	}
	return out
}

// another adds an outcome if it has a new leader.
func another(out *[]Outcome, o Outcome) bool {
	if o.Leader == "" || slices.ContainsFunc(*out, func(p Outcome) bool { return p.Leader == o.Leader }) {
		return false
	}
	*out = append(*out, o)
	return true
}

// Remedy is one thing that somebody can do: bring a node back that is down, heal
// the links of one, or, with Node "", bring ZooKeeper back.
type Remedy struct {
	Node string
	Heal bool
}

// remediesMax bounds how many things are tried at the same time, and waysMax how
// many ways are looked for.
const (
	remediesMax = 3
	waysMax     = 12
)

// WaysOut are the fewest things to do after which somebody leads: each of them is
// enough. There is none if somebody does already, or if more than three things
// would be needed.
func WaysOut(s Situation) (ways [][]Remedy) {
	if Play(s).Leader != "" {
		return nil
	}
	all := remedies(s)
	for size := 1; size <= min(remediesMax, len(all)) && len(ways) == 0; size++ {
		choose(all, size, func(set []Remedy) bool {
			if Play(s.after(set)).Leader != "" {
				ways = append(ways, slices.Clone(set))
			}
			return len(ways) < waysMax
		})
	}
	return ways
}

func remedies(s Situation) (out []Remedy) {
	if !s.ZooKeeper {
		out = append(out, Remedy{})
	}
	for _, n := range s.Nodes {
		cut := n.Away && s.ZooKeeper
		for w, is := range s.Cut {
			cut = cut || is && (w.From == n.ID || w.To == n.ID)
		}
		if n.Down {
			out = append(out, Remedy{Node: n.ID})
		}
		if cut {
			out = append(out, Remedy{Node: n.ID, Heal: true})
		}
	}
	return out
}

// after is the situation when something was done.
func (s Situation) after(done []Remedy) Situation {
	for _, r := range done {
		if r.Node == "" {
			s.ZooKeeper = true
			s = s.change(func(*Node) bool { return true }, func(n *Node) { n.Away = false })
			continue
		}
		s = s.change(func(n *Node) bool { return n.ID == r.Node }, func(n *Node) {
			if r.Heal {
				n.Away = false
			} else { // another process, which has led and followed nobody yet
				n.Down, n.Leading, n.Following, n.Sequence = false, 0, 0, 0
			}
		})
		if !r.Heal {
			continue
		}
		left := map[Way]bool{}
		for w, is := range s.Cut {
			left[w] = is && w.From != r.Node && w.To != r.Node
		}
		s.Cut = left
	}
	return s
}

// choose calls f for each choice of size among all, until f has enough.
func choose(all []Remedy, size int, f func([]Remedy) bool) {
	var set []Remedy
	var from func(i int) bool
	from = func(i int) bool {
		if len(set) == size {
			return f(set)
		}
		for ; i < len(all); i++ {
			set = append(set, all[i])
			more := from(i + 1)
			set = set[:len(set)-1]
			if !more {
				return false
			}
		}
		return true
	}
	from(0)
}

// Times of the play. They are those of a node's defaults; who wins does not depend
// on them.
const (
	electionTimeout = time.Second
	sessionTimeout  = 4 * time.Second
	quietTime       = 6 * time.Second // without any news: that is how it stays
	playTime        = time.Minute
	lateTime        = 100 * time.Millisecond
)
