package explore

import (
	"encoding/binary"
	"unsafe"
)

const (
	nodes  = 3
	logMax = 8
	epochs = 4 // upper limit for Config.Epochs
)

// node is one replica. Its log is a list of epochs, because an epoch and an index identify an
// entry.
type node struct {
	log     [logMax]int8
	says    [logMax]roster // membership stored in each entry; zero for data entries
	n       int8           // number of entries
	flushed int8           // number of flushed entries
	sealed  int8
	disk    int8 // incarnation of the disk
	high    int8 // highest log end in this process; used only by PlantMemoryPosition

	vote   bool // the process has sealed and is still a candidate
	ballot int8 // ballot of the candidacy
	lead   int8 // epoch that the node leads, or 0
	commit int8
	by     roster      // leader's membership
	voters [nodes]int8 // leader's voting incarnation for each node
	known  [nodes]int8 // position that each node has acknowledged to this leader
	from   [nodes]int8 // incarnation that sent each ack
}

// published is a node's seal as ZooKeeper shows it.
type published struct {
	sealed, ballot, last, end, disk int8 // sealed is 0 if nothing is published
}

// tree is ZooKeeper's data.
type tree struct {
	member   [nodes]published
	epoch    int8
	sealing  bool
	ballot   int8 // ballot number of the current epoch
	registry [nodes]int8
	roster   roster
}

// absent is an incarnation that no disk has.
const absent = -1

// state is the state of the whole cluster. It contains no pointers, so equal states have equal
// bytes.
type state struct {
	node [nodes]node
	tree
	fresh   bool         // the election started after the last ZooKeeper rollback
	led     int8         // bit set of the epochs that have had a leader
	agreed  [logMax]int8 // entries that any leader has committed
	length  int8
	ballots int8
	records int8
	crashes int8
	wipes   int8
	backs   int8
	changes int8
	saved   bool
	copied  tree
}

func (n *node) last() int8 {
	if n.n == 0 {
		return 0
	}
	return n.log[n.n-1]
}

// truncateTo truncates the log to p entries.
func (n *node) cut(p int8) {
	for i := p; i < n.n; i++ {
		n.log[i], n.says[i] = 0, roster{}
	}
	n.n, n.flushed = p, min(n.flushed, p)
}

func (n *node) add(epoch int8) {
	n.log[n.n] = epoch
	n.n++
}

// clearLeaderState resets the fields that are set only while the node leads.
func (n *node) forget() {
	n.lead, n.commit, n.by = 0, 0, roster{}
	n.voters, n.known, n.from = [nodes]int8{}, [nodes]int8{}, [nodes]int8{}
}

// hasCommitted reports whether node n's log contains all committed entries.
func (s *state) holds(n int8) bool {
	nd := &s.node[n]
	if nd.n < s.length {
		return false
	}
	for i := range s.length {
		if nd.log[i] != s.agreed[i] {
			return false
		}
	}
	return true
}

// normalizeState clears the fields that cannot affect later steps, so that equivalent states become
// equal.
func (x *explorer) tidy(s *state) {
	for i := range s.node {
		nd := &s.node[i]
		if !s.open(nd.sealed, nd.ballot) && !(s.saved && s.copied.open(nd.sealed, nd.ballot)) && !(x.cfg.Plant == PlantTwice && nd.vote) {
			nd.vote = false
		}
		if !nd.vote {
			nd.ballot = 0
		}
		if !s.sealing || s.member[i].sealed != s.epoch {
			s.member[i] = published{}
		}
		if nd.lead > 0 {
			x.tidyLeader(s, int8(i))
		}
	}
	if !s.sealing {
		s.fresh = false
	}
	if s.backs == x.cfg.Backs {
		s.saved, s.copied = false, tree{}
		x.renumber(s)
	}
	if x.cfg.Backs == 0 { // without rollbacks, an epoch cannot recur
		s.led = 0
	}
}

// renumberBallots resets the ballot numbers to their minimum once no rollback can restore old ones.
func (x *explorer) renumber(s *state) {
	switch {
	case !s.sealing:
		s.ballot, s.ballots = 0, 0
	case s.fresh: // only seals for the current ballot remain
		for i := range s.node {
			if s.node[i].vote {
				s.node[i].ballot = 1
			}
			if s.member[i].sealed > 0 {
				s.member[i].ballot = 1
			}
		}
		s.ballot, s.ballots = 1, 1
	}
}

// isElectionOpen reports whether an election for this epoch and ballot is in progress.
func (t *tree) open(epoch, ballot int8) bool {
	return t.sealing && t.epoch == epoch && t.ballot == ballot
}

// normalizeLeader drops the acks that can no longer advance the commit position. It clears the
// whole state of a stale leader that can no longer commit.
func (x *explorer) tidyLeader(s *state, n int8) {
	nd := &s.node[n]
	if nd.lead < s.epoch && !s.saved && x.rules.commit(s, n, nd.n) <= nd.commit && !x.heard(s, n) {
		lead := nd.lead
		nd.forget()
		nd.lead, nd.voters = lead, [nodes]int8{absent, absent, absent}
		return
	}
	for f := range int8(nodes) {
		if nd.known[f] < nd.commit || nd.known[f] == nd.commit && nd.from[f] == nd.voters[f] {
			nd.known[f], nd.from[f] = 0, 0
		}
	}
}

// mayReceiveAck reports whether leader n can still receive an ack that counts.
func (x *explorer) heard(s *state, n int8) bool {
	if x.cfg.Plant != PlantNone || s.node[n].by.now == 1<<n {
		return true
	}
	nd := &s.node[n]
	for f := range int8(nodes) {
		if fd := &s.node[f]; f != n && fd.disk == nd.voters[f] && fd.sealed <= nd.lead {
			return true
		}
	}
	return false
}

// permutations lists all orders of three nodes.
var orders = [...][nodes]int8{{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}}

// permuteNodes returns a copy of the state in which node i has index order[i].
func (s *state) renamed(order [nodes]int8) state {
	t := *s
	for i, to := range order {
		t.node[to], t.member[to], t.registry[to] = s.node[i], s.member[i], s.registry[i]
		t.copied.member[to], t.copied.registry[to] = s.copied.member[i], s.copied.registry[i]
		for j, at := range order {
			t.node[to].voters[at], t.node[to].known[at], t.node[to].from[at] = s.node[i].voters[j], s.node[i].known[j], s.node[i].from[j]
		}
	}
	if s.roster.now == 0 {
		return t
	}
	t.roster, t.copied.roster = s.roster.renamed(order), s.copied.roster.renamed(order)
	for i := range t.node {
		nd := &t.node[i]
		nd.by = nd.by.renamed(order)
		for k := range nd.n {
			nd.says[k] = nd.says[k].renamed(order)
		}
	}
	return t
}

// canonicalHash returns a non-zero hash that is equal for all permutations of the nodes.
func (s *state) hash() uint64 {
	low := ^uint64(0)
	for _, o := range orders {
		t := s.renamed(o)
		low = min(low, t.plain())
	}
	return max(low, 1)
}

// rawHash hashes the bytes of the state, eight at a time.
func (s *state) plain() uint64 {
	const size = unsafe.Sizeof(*s)
	b := unsafe.Slice((*byte)(unsafe.Pointer(s)), size)
	h := uint64(14695981039346656037)
	for ; len(b) >= 8; b = b[8:] {
		h = (h ^ binary.LittleEndian.Uint64(b)) * 0xd6e8feb86659fd93
		h ^= h >> 32
	}
	for _, c := range b {
		h = (h ^ uint64(c)) * 1099511628211
	}
	h ^= h >> 29
	h *= 0xbf58476d1ce4e5b9
	return h ^ h>>32
}
