package sim

import (
	"time"

	"baton/repl/quorum"
)

// faultMix is a way to choose the faults of a run. Every mix except mixRandom is aggressive: it has frequent
// leader changes and uncommitted tails, and concentrates on one part of the protocol.
type faultMix uint64

const (
	mixElections faultMix = iota
	mixFiveReplicas
	mixMembership
	mixMembershipRollback
	mixCorruption
	mixDiskRollback
	mixZooKeeperRollback
	mixLongTails
	mixRandom // a random subset of all faults

	aggressiveMixes = mixRandom // number of aggressive mixes
)

// chooseMix returns mixRandom for an even seed, and the aggressive mixes in turn for the odd seeds. An aggressive
// mix sets the cluster and the kinds of faults, so a configuration that sets any of them gets mixRandom.
func chooseMix(cfg Config) faultMix {
	setsCluster := cfg.Replicas != 0 || cfg.Policy != 0
	setsFaults := cfg.Changes || cfg.Storage || cfg.Blackouts || cfg.Liveness || cfg.Faulty != 0
	if setsCluster || setsFaults || cfg.Seed%2 == 0 {
		return mixRandom
	}
	return faultMix(cfg.Seed/2) % aggressiveMixes
}

// swarmForMix configures the cluster for an aggressive mix, and returns its faults. Only mixDiskRollback enables
// rollback detection, because the detection masks bugs in other rules.
func (s *Sim) swarmForMix(mix faultMix, random swarm) swarm {
	s.cfg.Replicas = 3
	s.cfg.Policy = quorum.QuorumDisk
	s.cfg.Faulty = 30 * time.Second
	s.cfg.Storage = false
	faults := swarm{
		window:        random.window,
		kill:          random.kill,
		power:         random.power,
		pause:         random.pause,
		wipe:          random.wipe,
		cut:           true,
		oneway:        random.oneway,
		breakLinks:    random.breakLinks,
		transfer:      random.transfer,
		slowDisk:      random.slowDisk,
		zkCut:         random.zkCut,
		trim:          random.trim,
		every:         min(random.every, 500*time.Millisecond),
		delay:         random.delay,
		zkDelay:       min(random.zkDelay, 20*time.Millisecond),
		flush:         random.flush,
		produce:       30 * time.Millisecond,
		faultDuration: time.Second,
		weights:       random.weights,
	}
	switch mix {
	case mixFiveReplicas:
		s.cfg.Replicas = 5 // with three replicas, one ack already completes the quorum
	case mixMembership:
		s.cfg.Changes = true
		faults.wipe = false
		faults.kill = true
		faults.zkCut = true
	case mixMembershipRollback: // few other faults, so that changes complete between the rollbacks
		s.cfg.Changes = true
		faults.zkRollback = true
		faults.kill = true
		faults.transfer = true
		faults.power = false
		faults.wipe = false
		faults.oneway = false
		faults.breakLinks = false
		faults.slowDisk = false
		faults.zkCut = false
		faults.produce = 200 * time.Millisecond
	case mixCorruption:
		s.cfg.Storage = true
		faults.wipe = false
		faults.damageTails = true
		faults.loseSegment = true
	case mixDiskRollback:
		s.cfg.Storage = true
		faults.wipe = false
		faults.rollBack = true
		faults.kill = true
		faults.progress = true
	case mixZooKeeperRollback: // make members miss election results
		faults.zkRollback = true
		faults.zkCut = true
		faults.pause = true
		faults.undoElections = true
		faults.zkDelay = 50 * time.Millisecond
	case mixLongTails: // create long tails that take several rounds to replicate
		faults.kill = true
		faults.wipe = false
		faults.power = false
		faults.faultDuration = 500 * time.Millisecond
		faults.delay = 20 * time.Millisecond
		faults.produce = 20 * time.Millisecond
		faults.every = 200 * time.Millisecond
		faults.breakLinks = true
		faults.oneway = true
		faults.window = 80
	}
	return faults
}
