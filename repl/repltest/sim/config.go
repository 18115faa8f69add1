package sim

import (
	"time"

	"baton/repl/quorum"
	"baton/store/record"
)

// Times of the simulated cluster. The ratios are those of the real defaults.
const (
	electionTimeout = time.Second
	heartbeat       = 250 * time.Millisecond
	sessionTimeout  = 4 * time.Second
	proposalTimeout = 10 * time.Second
	// liveBound is how long after the last fault a cluster may take until a
	// leader serves and every voter is in sync. A node that could not serve
	// stands back for a part of it.
	liveBound = 90 * time.Second
)

// Plant is a fault planted into the surroundings of the rules: what the
// replicated LevelDB store of ActiveMQ did, or what an implementer may forget.
type Plant int

// Planted faults.
const (
	PlantNone            Plant = iota
	PlantNoEpoch               // elections compare positions only
	PlantAckEarly              // a follower acknowledges a flush before it
	PlantMemoryPosition        // a node publishes its received position instead of its durable position
	PlantWipedVotes            // a replaced disk keeps its incarnation, so it counts as before
	PlantRegistryNow           // a leader counts by the registry as it is now
	PlantResume                // a restarted leader goes on leading its epoch
	PlantNoRefusal             // followers accept frames from epochs below their sealed epoch
	PlantCommitOld             // records of earlier epochs are committed by counting
	PlantTwice                 // an election may be decided on seals of before ZooKeeper went back
	PlantAckTwice              // an ack counts once more when its node comes back
	PlantOneQuorum             // while the members change, any disks make a quorum of the new number
	PlantHasty                 // the old members go before both quorums have the change
	PlantTrusting              // ZooKeeper is believed although the log knows of later members
	PlantLossForgotten         // a node that starts with a damaged log votes with the remaining part
	PlantRollbackIgnored       // the progress record is not read
	plants
)

func (p Plant) String() string {
	return [...]string{"none", "no-epoch", "ack-before-flush", "position-from-memory", "wiped-disk-votes", "registry-of-the-moment",
		"leader-resumes", "no-refusal-after-seal", "commit-by-counting", "decided-twice", "ack-counted-twice",
		"one-quorum-for-both", "change-ends-early", "forgotten-change", "shortened-log-votes", "rollback-ignored"}[p]
}

// Plants lists the planted faults.
func Plants() []Plant {
	var all []Plant
	for p := PlantNone + 1; p < plants; p++ {
		all = append(all, p)
	}
	return all
}

// Config of a run. Zero fields are drawn from the seed.
type Config struct {
	Seed      uint64
	Replicas  int
	Changes   bool // an operator has nodes join and leave, again and again
	Storage   bool // any number of disks have storage faults; false: in a quarter of the seeds
	Blackouts bool // the only fault is a power loss of all nodes
	Policy    quorum.Policy
	Faulty    time.Duration // how long faults go on
	Plant     Plant
	Trace     func(line string) // one line per event; nil: none
}

// Result of a run.
type Result struct {
	Config                      // as drawn
	Violation     string        // what a checker found, "" if nothing
	At            time.Duration // virtual time at the end
	Events        int           // simulated events
	Epoch         record.Epoch  // highest epoch led
	Committed     int           // records
	Acknowledged  int           // proposals answered with success
	Elections     int           // leaderships begun
	Changed       int           // changes of the members that came to their end
	FaultsApplied int
	Forced        int    // forced recoveries
	Undetectable  int    // losses of committed entries that the fault model allows
	Stuck         string // why no leader was required at the end, "" if one was
}

// swarm says which faults a run has. Few at a time go deeper than all at once.
type swarm struct {
	kill, power, pause, wipe, cut, oneway, breakLinks, zkCut, zkDown, zkWipe, zkRollback, expire,
	duplicate, slowDisk, unfit, transfer, stranger, staleReads, trim, clocks, blackout bool
	// Faults of runs with Config.Storage.
	damage, damageTails, loseSegment, loseMeta, rollBack, longOutage, forceEarly bool

	every     time.Duration // mean time between faults
	delay     time.Duration // mean one-way delay of the network
	zkDelay   time.Duration // mean delay of a watch
	flush     time.Duration // mean time of a flush
	produce   time.Duration // mean time between proposals
	progress  bool          // nodes keep the progress record
	weights   bool
	window    int           // bytes in flight to a follower
	heldTight time.Duration // mean duration of a fault
}

// replacesDisks reports whether a node can get a new incarnation.
func (w swarm) replacesDisks() bool { return w.wipe || w.loseMeta || w.rollBack }
