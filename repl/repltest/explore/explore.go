package explore

import (
	"fmt"
	"slices"
)

// Bug is a deliberately injected bug that the model checker must detect.
type Bug int

const (
	BugNone                   Bug = iota
	BugNoEpoch                    // elections compare only positions and ignore epochs
	BugWipedVotes                 // a replacement disk inherits the old disk's vote
	BugCurrentVoters              // a leader uses the current voters in ZooKeeper instead of its epoch's voters
	BugCommitOld                  // records of earlier epochs are committed without one of the current epoch
	BugNoRefusal                  // followers accept frames from epochs below their sealed epoch
	BugAckEarly                   // a follower acknowledges before it flushes
	BugMemoryPosition             // a node publishes its highest log end, even after truncation
	BugNoSeal                     // a follower replicates without sealing the leader's epoch
	BugStaleSeals                 // seals from before a ZooKeeper rollback count in an election
	BugIgnoreOutgoing             // elections ignore the outgoing members during joint consensus
	BugOldCommits                 // commits ignore the new members during joint consensus
	BugNewCommits                 // commits ignore the outgoing members during joint consensus
	BugEarlyLeaveJoint            // joint consensus ends before both quorums have flushed it
	BugIgnoreLoggedMembership     // a node ignores a newer membership in its own log
	BugSitOutSealCounts           // the seal of a node that sits out counts, although its log is not compared
)

// Config bounds the exploration.
type Config struct {
	Epochs    int8 // maximum number of elections; at most 4
	Records   int8 // maximum number of proposals
	Crashes   int8
	Wipes     int8 // maximum number of disk replacements
	Rollbacks int8 // maximum number of ZooKeeper rollbacks; at most 1
	Changes   int8 // maximum number of membership changes; cannot be combined with Wipes
	States    int  // stop after this many states; 0 means no limit
	Depth     int  // stop after all executions with this many steps; 0 means no limit
	Bug       Bug
}

// Result is the outcome of an exploration.
type Result struct {
	States    int
	Depth     int
	Complete  bool     // every state within the bounds was visited
	Violation string   // first violated invariant, or ""
	Trace     []string // shortest sequence of steps that leads to the violation
}

type explorer struct {
	cfg         Config
	rules       *rules
	seen        hashSet
	predecessor []uint32 // predecessor of each state, by state number
	reachedBy   []step   // step that led to each state, by state number
}

// Run explores all states within the bounds of cfg. It uses about 18 bytes for each visited state
// and 300 bytes for each state in the frontier.
func Run(cfg Config) (Result, error) {
	// Each epoch starts with one log entry, and each membership change takes two.
	entries := int(cfg.Epochs + cfg.Records + 2*cfg.Changes)
	if cfg.Epochs > epochs || entries > logMax {
		return Result{}, fmt.Errorf(
			"explore: %d epochs and %d records exceed the limits (%d epochs, %d log entries); a membership change takes two entries",
			cfg.Epochs, cfg.Records, epochs, logMax)
	}

	x := &explorer{cfg: cfg, rules: newRules(cfg.Bug)}
	return x.search(), nil
}

// search visits the states breadth first, so that the trace of a violation is as short as possible. It stops
// at the first violation, or at the limit cfg.States or cfg.Depth.
func (x *explorer) search() Result {
	level := initialStates(x.cfg)
	numbers := make([]uint32, len(level)) // state number of each state in level; 0 for all initial states
	for i := range level {
		x.seen.add(level[i].canonicalHash())
	}
	x.predecessor = append(x.predecessor, 0)
	x.reachedBy = append(x.reachedBy, step{})

	var res Result
	for len(level) > 0 && (x.cfg.Depth == 0 || res.Depth < x.cfg.Depth) {
		var nextLevel []state
		var nextNumbers []uint32
		for i := range level {
			x.forEachSuccessor(&level[i], func(action step, next *state, violation string) {
				if res.Violation != "" {
					return
				}
				// A step can violate an invariant and still lead to a known state.
				isNew := x.seen.add(next.canonicalHash())
				if !isNew && violation == "" {
					return
				}
				x.predecessor = append(x.predecessor, numbers[i])
				x.reachedBy = append(x.reachedBy, action)
				number := uint32(len(x.predecessor) - 1)
				nextLevel = append(nextLevel, *next)
				nextNumbers = append(nextNumbers, number)
				if violation != "" {
					res.Violation = violation
					res.Trace = x.traceTo(number)
				}
			})
			limitReached := x.cfg.States > 0 && len(x.predecessor) >= x.cfg.States
			if res.Violation != "" || limitReached {
				res.States = len(x.predecessor)
				return res
			}
		}
		level = nextLevel
		numbers = nextNumbers
		res.Depth++
	}
	res.States = len(x.predecessor)
	res.Complete = len(level) == 0
	return res
}

// initialStates returns the states from which the search starts. With membership changes, there is one
// state for each initial cluster size.
func initialStates(cfg Config) []state {
	if cfg.Changes <= 0 {
		return []state{{}}
	}
	states := make([]state, nodes)
	for i := range states {
		size := i + 1
		states[i].membership.now = 1<<size - 1 // the first size nodes
	}
	return states
}

// traceTo returns the steps from an initial state to the state with the given number.
func (x *explorer) traceTo(number uint32) []string {
	var list []string
	for ; number != 0; number = x.predecessor[number] {
		list = append(list, x.reachedBy[number].String())
	}
	slices.Reverse(list)
	return list
}

// hashSet is an open-addressing set of non-zero hashes.
type hashSet struct {
	slot  []uint64
	count int
}

// add inserts h and reports whether it was new.
func (t *hashSet) add(h uint64) bool {
	if t.count*4 >= len(t.slot)*3 { // the maximum load factor is 3/4
		t.grow()
	}
	// Probe linearly. A slot that holds 0 is empty.
	mask := uint64(len(t.slot) - 1)
	i := h & mask
	for ; t.slot[i] != 0; i = (i + 1) & mask {
		if t.slot[i] == h {
			return false
		}
	}
	t.slot[i] = h
	t.count++
	return true
}

// grow doubles the table and inserts all hashes again. The size is always a power of two.
func (t *hashSet) grow() {
	old := t.slot
	t.slot = make([]uint64, max(1<<16, 2*len(old)))
	t.count = 0
	for _, h := range old {
		if h != 0 {
			t.add(h)
		}
	}
}
