package explore

import (
	"encoding/binary"
	"slices"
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
	log         [logMax]int8
	memberships [logMax]membership // membership stored in each entry; zero for data entries
	entries     int8               // number of log entries
	flushed     int8               // number of flushed entries
	sealed      int8
	disk        int8 // incarnation of the disk
	high        int8 // highest log end in this process; used only by BugMemoryPosition

	vote       bool // the process has sealed and is still a candidate
	ballot     int8 // ballot of the candidacy
	lead       int8 // epoch that the node leads, or 0
	commit     int8
	membership membership  // membership that the node uses as the leader
	voters     [nodes]int8 // leader's voting incarnation for each node
	acked      [nodes]int8 // position that each node has acknowledged to this leader
	ackedBy    [nodes]int8 // incarnation that sent each ack
}

// published is a node's seal as ZooKeeper shows it.
type published struct {
	sealed, ballot, last, end, disk int8 // sealed is 0 until the node publishes a seal
}

// tree is ZooKeeper's data.
type tree struct {
	member     [nodes]published
	epoch      int8
	sealing    bool
	ballot     int8 // ballot number of the current epoch
	registry   [nodes]int8
	membership membership
}

// absent is a sentinel that matches no disk's incarnation.
const absent = -1

// state is the state of the whole cluster. It contains no pointers, so equal states have equal
// bytes.
type state struct {
	node [nodes]node
	tree
	fresh     bool         // the election started after the last ZooKeeper rollback
	led       int8         // bit set of the epochs that have had a leader
	committed [logMax]int8 // entries that any leader has committed
	length    int8
	ballots   int8
	records   int8
	crashes   int8
	wipes     int8
	rollbacks int8
	changes   int8
	saved     bool
	copied    tree
}

func (n *node) isLeader() bool { return n.lead != 0 }

func (n *node) lastEpoch() int8 {
	if n.entries == 0 {
		return 0
	}
	return n.log[n.entries-1]
}

func (n *node) truncateTo(end int8) {
	for i := end; i < n.entries; i++ {
		n.log[i] = 0
		n.memberships[i] = membership{}
	}
	n.entries = end
	n.flushed = min(n.flushed, end)
}

func (n *node) appendEntry(epoch int8) {
	n.log[n.entries] = epoch
	n.entries++
}

// clearLeaderState resets the fields that are set only while the node leads.
func (n *node) clearLeaderState() {
	n.lead = 0
	n.commit = 0
	n.membership = membership{}
	n.voters = [nodes]int8{}
	n.acked = [nodes]int8{}
	n.ackedBy = [nodes]int8{}
}

// hasCommitted reports whether the log of node n contains every committed entry.
func (s *state) hasCommitted(n int8) bool {
	replica := &s.node[n]
	return replica.entries >= s.length && slices.Equal(replica.log[:s.length], s.committed[:s.length])
}

// normalizeState clears the fields that cannot affect later steps, so that equivalent states become
// equal.
func (x *explorer) normalizeState(s *state) {
	for i := range s.node {
		x.normalizeNode(s, int8(i))
	}
	if !s.sealing {
		s.fresh = false
	}
	noRollbackLeft := s.rollbacks == x.cfg.Rollbacks
	if noRollbackLeft {
		s.saved = false
		s.copied = tree{}
		x.renumberBallots(s)
	}
	if x.cfg.Rollbacks == 0 { // without rollbacks, an epoch cannot recur
		s.led = 0
	}
}

// normalizeNode clears the candidacy of node i if its election is over, and its published seal if that is not
// for the current election. It also normalizes the state of a leader.
func (x *explorer) normalizeNode(s *state, i int8) {
	replica := &s.node[i]
	open := s.isElectionOpen(replica.sealed, replica.ballot)
	openInCopy := s.saved && s.copied.isElectionOpen(replica.sealed, replica.ballot)
	if !open && !openInCopy && x.cfg.Bug != BugStaleSeals {
		replica.vote = false
	}
	if !replica.vote {
		replica.ballot = 0
	}
	sealIsCurrent := s.sealing && s.member[i].sealed == s.epoch
	if !sealIsCurrent {
		s.member[i] = published{}
	}
	if replica.isLeader() {
		x.normalizeLeader(s, i)
	}
}

// renumberBallots normalizes the ballot numbers once a rollback can no longer restore old ballots.
func (x *explorer) renumberBallots(s *state) {
	switch {
	case !s.sealing:
		s.ballot = 0
		s.ballots = 0
	case s.fresh: // only seals for the current ballot remain
		for i := range s.node {
			if s.node[i].vote {
				s.node[i].ballot = 1
			}
			if s.member[i].sealed > 0 {
				s.member[i].ballot = 1
			}
		}
		s.ballot = 1
		s.ballots = 1
	}
}

func (t *tree) isElectionOpen(epoch, ballot int8) bool {
	return t.sealing && t.epoch == epoch && t.ballot == ballot
}

// normalizeLeader drops the acks that can no longer advance the commit position. It clears the
// whole state of a stale leader that can no longer commit.
func (x *explorer) normalizeLeader(s *state, n int8) {
	replica := &s.node[n]
	stale := replica.lead < s.epoch && !s.saved // a rollback to a backup could make the epoch current again
	if stale && !x.mayStillCommit(s, n) {
		lead := replica.lead
		replica.clearLeaderState()
		replica.lead = lead
		replica.voters = [nodes]int8{absent, absent, absent}
		return
	}

	for f := range int8(nodes) {
		belowCommit := replica.acked[f] < replica.commit
		voterAtCommit := replica.acked[f] == replica.commit && replica.ackedBy[f] == replica.voters[f]
		if belowCommit || voterAtCommit {
			replica.acked[f] = 0
			replica.ackedBy[f] = 0
		}
	}
}

// mayStillCommit reports whether a flush or a further ack can advance the commit position of leader n.
func (x *explorer) mayStillCommit(s *state, n int8) bool {
	replica := &s.node[n]
	return x.rules.commitPosition(s, n, replica.entries) > replica.commit || x.mayReceiveAck(s, n)
}

// mayReceiveAck reports whether leader n can still receive an ack that counts.
// It is always true if the leader is the only member and needs no ack.
func (x *explorer) mayReceiveAck(s *state, n int8) bool {
	onlyMember := s.node[n].membership.now == 1<<n
	if onlyMember {
		return true
	}
	for f := range int8(nodes) {
		if f != n && x.rules.canAck(s, f, n) {
			return true
		}
	}
	return false
}

var permutations = [...][nodes]int8{{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}}

// permuteNodes returns a copy of the state in which node i has index order[i].
func (s *state) permuteNodes(order [nodes]int8) state {
	permuted := *s
	for i, to := range order {
		permuted.node[to] = s.node[i]
		permuted.member[to] = s.member[i]
		permuted.registry[to] = s.registry[i]
		permuted.copied.member[to] = s.copied.member[i]
		permuted.copied.registry[to] = s.copied.registry[i]
		for j, peerTo := range order {
			permuted.node[to].voters[peerTo] = s.node[i].voters[j]
			permuted.node[to].acked[peerTo] = s.node[i].acked[j]
			permuted.node[to].ackedBy[peerTo] = s.node[i].ackedBy[j]
		}
	}
	if !s.membership.isSet() {
		return permuted
	}
	permuted.membership = s.membership.permuteNodes(order)
	permuted.copied.membership = s.copied.membership.permuteNodes(order)
	for i := range permuted.node {
		replica := &permuted.node[i]
		replica.membership = replica.membership.permuteNodes(order)
		for k := range replica.entries {
			replica.memberships[k] = replica.memberships[k].permuteNodes(order)
		}
	}
	return permuted
}

// sortKey combines some of the fields that do not depend on the names of the nodes.
func (n *node) sortKey() uint64 {
	var key uint64
	for _, field := range [...]int8{n.entries, n.flushed, n.sealed, n.disk, n.ballot, n.lead} {
		key = key<<8 | uint64(field)
	}
	return key
}

// canonicalHash returns a non-zero hash that is equal for all permutations of the nodes.
// It hashes only the permutations that sort the nodes by sortKey.
func (s *state) canonicalHash() uint64 {
	var keys [nodes]uint64
	for i := range keys {
		keys[i] = s.node[i].sortKey()
	}
	lowest := ^uint64(0) // the maximum value
	for _, order := range permutations {
		var permutedKeys [nodes]uint64
		for i, to := range order {
			permutedKeys[to] = keys[i]
		}
		if !slices.IsSorted(permutedKeys[:]) {
			continue
		}
		permuted := s.permuteNodes(order)
		lowest = min(lowest, permuted.rawHash())
	}
	return max(lowest, 1)
}

// rawHash hashes the bytes of the state. It is a variant of FNV-1a that mixes eight bytes at a time,
// and ends with a round of xor-shifts and a multiplication.
func (s *state) rawHash() uint64 {
	const (
		fnvOffsetBasis  = 14695981039346656037
		fnvPrime        = 1099511628211
		wordMultiplier  = 0xd6e8feb86659fd93
		finalMultiplier = 0xbf58476d1ce4e5b9 // from SplitMix64
	)
	const size = unsafe.Sizeof(*s)
	b := unsafe.Slice((*byte)(unsafe.Pointer(s)), size)
	h := uint64(fnvOffsetBasis)
	for ; len(b) >= 8; b = b[8:] {
		h = (h ^ binary.LittleEndian.Uint64(b)) * wordMultiplier
		h ^= h >> 32
	}
	for _, c := range b {
		h = (h ^ uint64(c)) * fnvPrime
	}
	h ^= h >> 29
	h *= finalMultiplier
	return h ^ (h >> 32)
}
