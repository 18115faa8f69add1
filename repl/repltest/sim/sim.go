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
	live   *livenessChecker
	strict bool // the sync mode forbids the loss of committed entries
	ids    uint64
	faults int

	storageFaults int // number of disk faults other than power losses
	deletedLogs   int // see Result.DeletedLogs

	zkDataLostAt time.Duration     // time of the last ZooKeeper wipe or rollback, or 0
	counted      map[string]string // most recently registered incarnation by node ID

	changing    bool // the operator has started to change the membership
	faultsEnded bool // fault injection has ended
	idle        bool // the clients send nothing
	violation   string
}

func newSim(cfg Config, randomStream uint64) *Sim {
	s := &Sim{
		cfg:     cfg,
		rng:     rand.New(rand.NewPCG(cfg.Seed, randomStream)),
		byID:    map[string]*node{},
		counted: map[string]string{},
	}
	s.zk = newZooKeeper(s)
	s.check = newChecker(s)
	s.live = &livenessChecker{sim: s}
	return s
}

// Run simulates a cluster until an invariant is violated, or until the cluster has recovered after
// the fault injection phase.
func Run(cfg Config) Result {
	const randomStream = 0x9e3779b97f4a7c15 // arbitrary, but each seed depends on it
	s := newSim(cfg, randomStream)
	s.randomizeConfig()
	s.createNodes()
	s.after(s.swarm.produce, s.produceLoad)
	s.after(s.randomDelay(s.swarm.every), s.injectFault)
	if s.swarm.forceEarly {
		s.after(time.Second, s.forceEarly)
	}
	s.runUntil(s.cfg.Faulty)
	if s.cfg.Liveness {
		s.runIncidents()
	}
	stuck := s.awaitRecovery()
	return Result{
		Config:        s.cfg,
		Violation:     s.violation,
		At:            s.now,
		Events:        s.events,
		Epoch:         s.check.epoch,
		Committed:     len(s.check.log),
		Acknowledged:  s.check.acked,
		Elections:     s.check.leaderships,
		Changed:       s.check.changes,
		FaultsApplied: s.faults,
		Forced:        len(s.check.forcedEpochs),
		DeletedLogs:   s.deletedLogs,
		Undetectable:  s.check.undetectable,
		Stuck:         stuck,
		Outages:       s.live.outages,
	}
}

// randomizeConfig chooses the unset configuration fields and the faults from the seed.
func (s *Sim) randomizeConfig() {
	mix := chooseMix(s.cfg)
	s.randomizeCluster()
	faults := s.randomSwarm()
	faults = s.restrictSwarm(faults)
	if s.cfg.Blackouts {
		s.cfg.Storage = false
		faults = swarmForBlackouts(faults)
	}
	if s.cfg.Liveness {
		faults = s.swarmForLiveness(faults)
	} else if mix != mixRandom {
		faults = s.swarmForMix(mix, faults)
	}
	s.strict = s.cfg.Policy.RequiresQuorum()
	if faults.latency { // the clients never wait, so the window must hold what they send during one round trip
		faults.window = 2000
	}
	s.swarm = faults
	s.tracef("seed %d: %d replicas, %s, faults for %s: %+v", s.cfg.Seed, s.cfg.Replicas, s.cfg.Policy, s.cfg.Faulty, faults)
}

// randomizeCluster chooses the cluster size, the duration of the faults and the sync mode, unless they are
// configured. It draws the same random numbers whether or not they are.
func (s *Sim) randomizeCluster() {
	replicas := s.pick(1, 3, 3, 3, 3, 3, 3, 5, 5, 7)
	faulty := time.Duration(s.pick(8, 15, 15, 30)) * time.Second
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
	if s.cfg.Liveness {
		replicas = s.pick(3, 5)
		faulty = time.Duration(s.pick(3, 8, 15)) * time.Second
	}
	s.cfg.Replicas = cmp.Or(s.cfg.Replicas, replicas)
	s.cfg.Faulty = cmp.Or(s.cfg.Faulty, faulty)
	s.cfg.Policy = cmp.Or(s.cfg.Policy, policy)
}

// randomSwarm chooses the timings and enables a random subset of the faults. It may also set cfg.Storage,
// which allows the storage faults.
func (s *Sim) randomSwarm() swarm {
	ms := time.Millisecond
	faults := swarm{
		window:        s.pick(400, 400, 2000),
		every:         time.Duration(s.pick(200, 500, 1000, 2000)) * ms,
		delay:         time.Duration(s.pick(1, 1, 5, 50)) * ms,
		zkDelay:       time.Duration(s.pick(2, 2, 20, 150)) * ms,
		flush:         time.Duration(s.pick(1, 5, 50)) * ms,
		produce:       time.Duration(s.pick(30, 100, 300)) * ms,
		faultDuration: time.Duration(s.pick(300, 1000, 3000)) * ms,
		weights:       s.chance(1, 4),
		progress:      true,
	}

	generalFaults := []*bool{
		&faults.kill, &faults.power, &faults.pause, &faults.wipe,
		&faults.cut, &faults.oneway, &faults.breakLinks,
		&faults.zkCut, &faults.zkDown, &faults.zkWipe, &faults.zkRollback, &faults.expire, &faults.duplicate,
		&faults.slowDisk, &faults.portInUse, &faults.transfer, &faults.nonMember,
		&faults.staleReads, &faults.trim, &faults.clocks,
	}
	for _, enabled := range generalFaults {
		*enabled = s.chance(2, 5)
	}
	faults.blackout = s.chance(1, 8)
	faults.loseLarge = s.chance(2, 5)
	faults.latency = enablesLatency(s.cfg.Seed)

	if s.chance(1, 4) && !s.cfg.Liveness {
		s.cfg.Storage = true
	}
	if s.cfg.Storage {
		storageFaults := []*bool{
			&faults.damage, &faults.damageTails, &faults.loseSegment, &faults.loseMeta,
			&faults.rollBack, &faults.longOutage, &faults.forceEarly,
		}
		for _, enabled := range storageFaults {
			*enabled = s.chance(1, 2)
		}
	}
	return faults
}

// restrictSwarm disables the faults that conflict with other faults or with the configuration. It also makes
// ZooKeeper rollbacks rarer, and likewise disk wipes if the sync mode needs no quorum.
func (s *Sim) restrictSwarm(faults swarm) swarm {
	faults.nonMember = faults.nonMember && !faults.zkWipe // after a wipe, a non-member is indistinguishable from a member
	faults.zkRollback = faults.zkRollback && s.chance(1, 2)
	faults.nonMember = faults.nonMember && !s.cfg.Changes
	if !s.cfg.Policy.RequiresQuorum() {
		faults.wipe = faults.wipe && s.chance(1, 2)
	} else if s.commitsInMemory() {
		// quorum_mem survives only process crashes.
		faults.power = false
		faults.wipe = false
	}
	return faults
}

// swarmForBlackouts returns a swarm whose only fault is the blackout. It keeps the delays of random.
func swarmForBlackouts(random swarm) swarm {
	return swarm{
		blackout:      true,
		progress:      true,
		window:        2000,
		every:         3 * time.Second,
		delay:         random.delay,
		zkDelay:       random.zkDelay,
		flush:         random.flush,
		produce:       10 * time.Millisecond,
		faultDuration: random.faultDuration,
	}
}

// swarmForLiveness adds the faults that stop a node without ending its process. It removes the loss of
// ZooKeeper's data, after which the cluster may wait for all members, and it makes the clocks run at the
// same speed.
func (s *Sim) swarmForLiveness(faults swarm) swarm {
	for _, enabled := range []*bool{&faults.hangDisk, &faults.fillDisk, &faults.slowLink, &faults.blockPort, &faults.refuseClients} {
		*enabled = s.chance(2, 5)
	}
	faults.synchronous = s.chance(1, 4)
	faults.zkWipe = false
	faults.zkRollback = false
	faults.window = 2000
	faults.produce = max(faults.produce, 100*time.Millisecond)
	return faults
}

// pick returns a random value from the list. A value that is listed several times is picked more often.
func (s *Sim) pick(list ...int) int { return list[s.rng.IntN(len(list))] }

// newID returns an ID that is unique in this run.
func (s *Sim) newID() string {
	s.ids++
	return fmt.Sprintf("name-%d", s.ids)
}

// createNodes creates the machines and starts the initial members at staggered times.
// In a run with membership changes, it also schedules the first change.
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
			if !s.cfg.Liveness {
				n.speed = 0.85 + 0.3*s.rng.Float64()
			}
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
		n := &node{sim: s, index: i, id: fmt.Sprintf("n%d", i+1), replicas: s.cfg.Replicas, speed: 1}
		n.newDisk()
		s.nodes = append(s.nodes, n)
		s.byID[n.id] = n
		s.cuts = append(s.cuts, make([]time.Duration, count))
	}
}

// produceLoad periodically sends a proposal to every serving leader, including stale ones, unless the
// clients are idle.
func (s *Sim) produceLoad() {
	if !s.idle {
		s.live.onSend()
		for _, n := range s.nodes {
			s.sendTo(n)
		}
	}
	if s.cfg.Liveness { // a long pause of the clients would count as a part of an outage
		s.after(s.upTo(2*s.swarm.produce), s.produceLoad)
		return
	}
	s.after(s.randomDelay(s.swarm.produce), s.produceLoad)
}

// sendTo sends a proposal to the node if it accepts clients.
func (s *Sim) sendTo(n *node) {
	if !n.acceptsClients() {
		return
	}
	l := n.leadership()
	if s.swarm.synchronous && len(l.waiting) > 0 {
		return
	}
	l.propose(func(ok bool) {
		if ok {
			s.check.acked++
			s.live.onConfirm(l)
		}
	})
}

// awaitRecovery ends all faults and checks that the cluster becomes healthy. It forces a recovery when
// the cluster waits for an operator. It returns a reason if the check was skipped, and "" otherwise.
func (s *Sim) awaitRecovery() string {
	if s.violation != "" {
		return ""
	}
	s.tracef("faults are over")
	s.faultsEnded = true
	s.idle = false
	s.clearFaults()

	began := s.now
	var awaitedAck int // number of the first confirmation after the cluster became healthy; 0 while it is not
	var recoveries int
	outageFrom := s.now
	for s.violation == "" {
		s.runUntil(s.now + 100*time.Millisecond)
		if s.cfg.Storage && s.chance(1, 5) {
			s.nodes[s.rng.IntN(len(s.nodes))].scrubLog()
		}

		// Force a recovery if the cluster has needed one for operatorDelay.
		if !s.needsForcedRecovery() {
			outageFrom = s.now
		} else if s.now-outageFrom > operatorDelay && s.describeForeignDisk() == "" {
			recoveries++
			s.checkOutage(recoveries)
			s.forceRecovery()
			began = s.now
			outageFrom = s.now
		}

		// The cluster has recovered once it stays healthy for two confirmations.
		problem := s.unhealthyReason()
		if problem != "" {
			awaitedAck = 0
		} else if awaitedAck == 0 {
			awaitedAck = s.check.acked + 1
		}
		if awaitedAck > 0 && s.check.acked > awaitedAck {
			return "" // proposals are confirmed again
		}
		if s.now-began > recoveryTimeout {
			if why := s.describeForeignDisk(); why != "" {
				return why
			}
			problem = cmp.Or(problem, "no proposal is confirmed")
			s.failf("not recovered %s after the last fault, and no forced recovery is offered: %s", recoveryTimeout, problem)
		}
	}
	return ""
}

// checkOutage reports a violation if the cluster should have recovered without an operator, or if it needs too
// many forced recoveries. recoveries includes the one that is about to start.
func (s *Sim) checkOutage(recoveries int) {
	why := s.avoidableOutageReason()
	if why != "" {
		s.failf("the cluster waits for an operator, although %s", why)
	} else if recoveries > len(s.nodes) { // undetected corruption can make one recovery per node fail
		s.failf("the cluster still waits for an operator after %d forced recoveries", len(s.nodes))
	}
}

// tracef passes a line to Config.Trace. The trace ends with the first violation.
func (s *Sim) tracef(format string, args ...any) {
	if s.cfg.Trace != nil && s.violation == "" {
		s.cfg.Trace(fmt.Sprintf("%10.3fms  ", float64(s.now)/float64(time.Millisecond)) + fmt.Sprintf(format, args...))
	}
}
