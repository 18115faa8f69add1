package sim

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"time"

	"baton/repl/quorum"
)

// Sim holds the state of one run.
type Sim struct {
	cfg    Config
	swarm  swarm
	rng    *rand.Rand
	now    time.Duration
	queue  events
	seq    uint64
	events int

	nodes  []*node
	byID   map[string]*node
	conns  []*conn
	cuts   [][]time.Duration // time at which the partition ends, by source and destination index
	zk     *zookeeper
	check  *checker
	strict bool // the sync mode forbids the loss of committed entries
	ids    uint64
	faults int

	storageFaults int // number of disk faults other than power losses

	zkDataLostAt time.Duration     // time of the last ZooKeeper wipe or rollback, or 0
	counted      map[string]string // most recently registered incarnation by node ID

	changing    bool // the operator has started to change the membership
	faultsEnded bool // fault injection has ended
	violation   string
}

func newSim(cfg Config, randomStream uint64) *Sim {
	s := &Sim{
		cfg:     cfg,
		rng:     rand.New(rand.NewPCG(cfg.Seed, randomStream)),
		byID:    map[string]*node{},
		counted: map[string]string{},
	}
	s.zk, s.check = newZooKeeper(s), newChecker(s)
	return s
}

// Run simulates a cluster until an invariant is violated, or until the cluster has recovered after
// the fault injection phase.
func Run(cfg Config) Result {
	s := newSim(cfg, 0x9e3779b97f4a7c15)
	s.randomizeConfig()
	s.createNodes()
	s.after(s.swarm.produce, s.produceLoad)
	s.after(s.randomDelay(s.swarm.every), s.injectFault)
	if s.swarm.forceEarly {
		s.after(time.Second, s.forceEarly)
	}
	s.runUntil(s.cfg.Faulty)
	stuck := s.awaitRecovery()
	return Result{
		Config:        s.cfg,
		Violation:     s.violation,
		At:            s.now,
		Events:        s.events,
		Epoch:         s.check.epoch,
		Committed:     len(s.check.log),
		Acknowledged:  s.check.acked,
		Elections:     s.check.begun,
		Changed:       s.check.changes,
		FaultsApplied: s.faults,
		Forced:        len(s.check.forcedEpochs),
		Undetectable:  s.check.undetectable,
		Stuck:         stuck,
	}
}

// randomizeConfig chooses the unset configuration fields and the faults from the seed.
func (s *Sim) randomizeConfig() {
	pick := func(list ...int) int { return list[s.rng.IntN(len(list))] }
	replicas := pick(1, 3, 3, 3, 3, 3, 3, 5, 5, 7)
	faulty := time.Duration(pick(8, 15, 15, 30)) * time.Second
	policy := quorum.Default
	if s.chance(1, 6) {
		others := []quorum.Policy{
			quorum.QuorumMem,
			quorum.LocalDisk,
			quorum.RemoteMem,
			quorum.RemoteDisk,
			quorum.LocalDisk | quorum.RemoteMem,
			quorum.QuorumMem | quorum.LocalDisk,
			quorum.LocalMem,
		}
		policy = others[s.rng.IntN(len(others))]
	}
	s.cfg.Replicas = cmp.Or(s.cfg.Replicas, replicas)
	s.cfg.Faulty = cmp.Or(s.cfg.Faulty, faulty)
	s.cfg.Policy = cmp.Or(s.cfg.Policy, policy)

	ms := time.Millisecond
	w := swarm{
		window:        pick(400, 400, 2000),
		every:         time.Duration(pick(200, 500, 1000, 2000)) * ms,
		delay:         time.Duration(pick(1, 1, 5, 50)) * ms,
		zkDelay:       time.Duration(pick(2, 2, 20, 150)) * ms,
		flush:         time.Duration(pick(1, 5, 50)) * ms,
		produce:       time.Duration(pick(30, 100, 300)) * ms,
		faultDuration: time.Duration(pick(300, 1000, 3000)) * ms,
		weights:       s.chance(1, 4),
		progress:      true,
	}
	for _, f := range []*bool{&w.kill, &w.power, &w.pause, &w.wipe, &w.cut, &w.oneway, &w.breakLinks, &w.zkCut, &w.zkDown, &w.zkWipe,
		&w.zkRollback, &w.expire, &w.duplicate, &w.slowDisk, &w.portInUse, &w.transfer, &w.nonMember, &w.staleReads, &w.trim, &w.clocks} {
		*f = s.chance(2, 5)
	}
	w.blackout = s.chance(1, 8)
	w.loseLarge = s.chance(2, 5)
	if s.chance(1, 4) && s.cfg.Bug == BugNone {
		s.cfg.Storage = true
	}
	if s.cfg.Storage {
		for _, f := range []*bool{&w.damage, &w.damageTails, &w.loseSegment, &w.loseMeta, &w.rollBack, &w.longOutage, &w.forceEarly} {
			*f = s.chance(1, 2)
		}
	}

	w.nonMember = w.nonMember && !w.zkWipe // after a wipe, a non-member is indistinguishable from a member
	w.zkRollback = w.zkRollback && s.chance(1, 2)
	w.nonMember = w.nonMember && !s.cfg.Changes
	if !s.cfg.Policy.RequiresQuorum() {
		w.wipe = w.wipe && s.chance(1, 2)
	} else if s.commitsInMemory() {
		w.power, w.wipe = false, false // quorum_mem survives only process crashes
	}

	if s.cfg.Blackouts {
		s.cfg.Storage = false
		w = swarm{
			blackout:      true,
			progress:      true,
			window:        2000,
			every:         3 * time.Second,
			delay:         w.delay,
			zkDelay:       w.zkDelay,
			flush:         w.flush,
			produce:       10 * ms,
			faultDuration: w.faultDuration,
		}
	}
	if s.cfg.Bug != BugNone {
		w = s.swarmForBug(w)
	}
	s.strict = s.cfg.Policy.RequiresQuorum()
	s.swarm = w
	s.tracef("seed %d: %d replicas, %s, faults for %s: %+v", s.cfg.Seed, s.cfg.Replicas, s.cfg.Policy, s.cfg.Faulty, w)
}

// swarmForBug returns faults that expose the injected bug quickly, with frequent leader changes and
// uncommitted tails. It disables rollback detection, which would mask some bugs.
func (s *Sim) swarmForBug(w swarm) swarm {
	s.cfg.Replicas = 3
	s.cfg.Policy = quorum.QuorumDisk
	s.cfg.Faulty = 30 * time.Second
	h := swarm{
		window:        w.window,
		kill:          w.kill,
		power:         w.power,
		pause:         w.pause,
		wipe:          w.wipe,
		cut:           true,
		oneway:        w.oneway,
		breakLinks:    w.breakLinks,
		transfer:      w.transfer,
		slowDisk:      w.slowDisk,
		zkCut:         w.zkCut,
		every:         min(w.every, 500*time.Millisecond),
		delay:         w.delay,
		zkDelay:       min(w.zkDelay, 20*time.Millisecond),
		flush:         w.flush,
		produce:       30 * time.Millisecond,
		faultDuration: time.Second,
		weights:       w.weights,
	}
	switch s.cfg.Bug {
	case BugAckTwice:
		s.cfg.Replicas = 5 // with three replicas, one ack already completes the quorum
	case BugOneQuorum, BugEarlyLeaveJoint, BugIgnoreLoggedMembership:
		s.cfg.Changes = true
		h.wipe = false
		h.kill = true
		h.zkCut = true
		h.zkRollback = s.cfg.Bug == BugIgnoreLoggedMembership
	case BugLossForgotten:
		s.cfg.Storage = true
		h.wipe = false
		h.damageTails = true
		h.loseSegment = true
	case BugRollbackIgnored:
		s.cfg.Storage = true
		h.wipe = false
		h.rollBack = true
		h.kill = true
		h.progress = true
	case BugStaleSeals: // make members miss election results
		h.zkRollback = true
		h.zkCut = true
		h.pause = true
		h.zkDelay = 50 * time.Millisecond
	case BugCommitOld: // create long tails that take several rounds to replicate
		h.kill = true
		h.wipe = false
		h.power = false
		h.faultDuration = 500 * time.Millisecond
		h.delay = 20 * time.Millisecond
		h.produce = 20 * time.Millisecond
		h.every = 200 * time.Millisecond
		h.breakLinks = true
		h.oneway = true
		h.window = 80
	}
	return h
}

// newID returns an ID that is unique in this run.
func (s *Sim) newID() string {
	s.ids++
	return fmt.Sprintf("name-%d", s.ids)
}

// createNodes creates the machines and starts the initial members at staggered times.
func (s *Sim) createNodes() {
	count := s.cfg.Replicas
	if s.swarm.nonMember {
		count++
	}
	if s.cfg.Changes {
		count = max(count, machines)
		s.after(time.Second, s.changeMembership)
	}
	s.addNodes(count)
	for i, n := range s.nodes {
		if s.swarm.clocks {
			n.offset = s.upTo(1000 * time.Hour)
			n.speed = 0.85 + 0.3*s.rng.Float64()
		}
		if s.swarm.weights {
			n.weight = s.rng.IntN(3)
		}
		if i < s.cfg.Replicas {
			s.after(s.randomDelay(100*time.Millisecond), n.start)
		}
	}
}

// addNodes creates count stopped machines with empty disks.
func (s *Sim) addNodes(count int) {
	for i := range count {
		n := &node{s: s, i: i, id: fmt.Sprintf("n%d", i+1), replicas: s.cfg.Replicas, speed: 1}
		n.newDisk()
		s.nodes = append(s.nodes, n)
		s.byID[n.id] = n
		s.cuts = append(s.cuts, make([]time.Duration, count))
	}
}

// produceLoad periodically sends a proposal to every serving leader, including stale ones.
func (s *Sim) produceLoad() {
	for _, n := range s.nodes {
		l := n.leadership()
		if l == nil || !l.serving || n.proc.paused {
			continue
		}
		l.propose(func(ok bool) {
			if ok {
				s.check.acked++
			}
		})
	}
	s.after(s.randomDelay(s.swarm.produce), s.produceLoad)
}

// awaitRecovery ends all faults and checks that the cluster becomes healthy. It returns a reason if
// the check was skipped, and "" otherwise.
func (s *Sim) awaitRecovery() string {
	if s.violation != "" {
		return ""
	}
	s.tracef("faults are over")
	s.faultsEnded = true
	s.clearFaults()

	began := s.now
	var acked, forces int
	outageFrom := s.now
	for s.violation == "" {
		s.runUntil(s.now + 100*time.Millisecond)
		if s.cfg.Storage && s.chance(1, 5) {
			s.nodes[s.rng.IntN(len(s.nodes))].scrubLog()
		}

		if !s.needsForcedRecovery() {
			outageFrom = s.now
		} else if s.now-outageFrom > operatorDelay && s.foreignDisk() == "" {
			forces++
			if why := s.avoidableOutageReason(); why != "" {
				s.failf("the cluster waits for an operator, although %s", why)
			} else if forces > len(s.nodes) { // undetected corruption can make one recovery per node fail
				s.failf("the cluster still waits for an operator after %d forced recoveries", len(s.nodes))
			}
			s.forceRecovery()
			began = s.now
			outageFrom = s.now
		}

		missing := s.unhealthyReason()
		if missing != "" {
			acked = 0
		} else if acked == 0 {
			acked = s.check.acked + 1
		}
		if acked > 0 && s.check.acked > acked {
			return "" // proposals are confirmed again
		}
		if s.now-began > livenessTimeout {
			if why := s.foreignDisk(); why != "" {
				return why
			}
			missing = cmp.Or(missing, "no proposal is confirmed")
			s.failf("not recovered %s after the last fault, and no forced recovery is offered: %s", livenessTimeout, missing)
		}
	}
	return ""
}

func (s *Sim) tracef(format string, args ...any) {
	if s.cfg.Trace != nil {
		s.cfg.Trace(fmt.Sprintf("%10.3fms  ", float64(s.now)/1e6) + fmt.Sprintf(format, args...))
	}
}
