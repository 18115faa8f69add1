package data

import (
	"cmp"
	"fmt"
	"strings"

	"baton/node/adminapi"
)

// State is the state of a node, derived from its status, its process and ZooKeeper.
type State uint8

// Node states.
const (
	StateUnknown     State = iota // the node is unreachable for an unknown reason
	StateDown                     // the process has exited
	StatePaused                   // the process is stopped by SIGSTOP
	StateStarting                 // the process runs but has not joined the cluster
	StateLeader                   // leader that serves clients
	StatePromoting                // leader that has not committed its first record yet
	StateNoQuorum                 // leader with too few followers to commit
	StateStalled                  // leader with a quorum that confirms no send
	StateHalted                   // leader that cannot apply its log
	StateStaleLeader              // leader of an outdated epoch
	StateInSync                   // follower that is in sync with the leader
	StateCatchingUp               // follower that is copying missing records
	StateProbing                  // follower that is comparing its log with the leader's
	StateLagging                  // follower that has fallen behind
	StateLearner                  // follower without a vote
	StateSealed                   // the node has sealed a new epoch and waits for the election result
	StateElecting                 // the node has no leader to follow
	StateWaiting                  // the node waits for ZooKeeper, other members or the leader's address
	StateElected                  // the node has won the election but is not leading yet
	StateRefused
	StateFailed
	StateStopping
	StateRejected      // authentication between the console and the node has failed
	StateStaleFollower // follower that is connected to the leader of an outdated epoch
)

var stateLabels = map[State]string{
	StateUnknown:     "NO ANSWER",
	StateDown:        "DOWN",
	StatePaused:      "PAUSED",
	StateStarting:    "STARTING",
	StateLeader:      "LEADER",
	StatePromoting:   "PROMOTING",
	StateNoQuorum:    "LEADER",
	StateHalted:      "LEADER",
	StateStaleLeader: "LEADER",
	StateInSync:      "FOLLOWER",
	StateCatchingUp:  "FOLLOWER",
	StateProbing:     "FOLLOWER",
	StateLagging:     "FOLLOWER",
	StateLearner:     "LEARNER",
	StateStalled:     "LEADER",
	StateSealed:      "VOTED",
	StateElecting:    "ELECTING",
	StateWaiting:     "WAITING",
	StateElected:     "ELECTED",
	StateRefused:     "REFUSED",
	StateFailed:      "FAILED",
	StateStopping:    "STOPPING",
	StateRejected:    "REJECTED",

	StateStaleFollower: "FOLLOWER",
}

var stateDetails = map[State]string{
	StateNoQuorum:   "no quorum",
	StateHalted:     "halted",
	StateInSync:     "in sync",
	StateCatchingUp: "catching up",
	StateProbing:    "checking log",
	StateLagging:    "lagging",
	StateStalled:    "stalled",
}

// Label returns the role or state in upper case, such as "FOLLOWER".
func (s State) Label() string { return stateLabels[s] }

// Detail returns the qualifier of the label, such as "in sync", or "" if there is none.
func (s State) Detail() string { return stateDetails[s] }

// Detail is like [State.Detail], but also reports a drill, an index rebuild, an outdated epoch, a lost ZooKeeper
// session, or why the console knows the state only from other nodes.
func (n *Node) Detail() string {
	if n.Drill != nil && n.State == StateDown {
		return "drill"
	}
	if n.State == StateStarting && n.Startup != nil && n.Startup.RebuildPercent != nil {
		return fmt.Sprintf("rebuild %d%%", *n.Startup.RebuildPercent)
	}
	knownOnlyFromPeers := n.State.Alive() && (n.Fresh == Never || n.Fresh == Unknown)
	if knownOnlyFromPeers && n.Admin == "" {
		return string(adminapi.NodeUnreachable)
	}
	if knownOnlyFromPeers {
		return string(cmp.Or(n.Failure, adminapi.NodeSlow))
	}
	if n.State == StateStaleLeader {
		return fmt.Sprintf("stale (epoch %d)", n.Status.Epoch)
	}
	if n.State == StateStaleFollower {
		return "follows stale " + n.Status.Leader
	}
	if n.NoSession && (n.State == StateLeader || n.State == StateInSync) {
		return "no session"
	}
	return n.State.Detail()
}

// StateText returns the node's state label followed by its detail, such as "FOLLOWER in sync".
func (n *Node) StateText() string { return strings.TrimSpace(n.State.Label() + " " + n.Detail()) }

// isRunning reports whether the node's process is active, with or without a vote.
func (s State) isRunning() bool { return s.Alive() || s == StateLearner || s == StateRefused }

// Alive reports whether the node can take part in a quorum.
func (s State) Alive() bool {
	switch s {
	case StateUnknown, StateRejected, StateDown, StatePaused, StateStarting, StateRefused, StateFailed, StateStopping, StateLearner:
		return false
	}
	return true
}

// Leads reports whether the node has the leader role, even if it cannot serve clients.
func (s State) Leads() bool {
	switch s {
	case StateLeader, StatePromoting, StateNoQuorum, StateStalled, StateHalted, StateStaleLeader:
		return true
	}
	return false
}

// Follows reports whether the node is connected or connecting to a leader.
func (s State) Follows() bool {
	switch s {
	case StateInSync, StateCatchingUp, StateProbing, StateLagging, StateLearner, StateStaleFollower:
		return true
	}
	return false
}

// Health is the overall condition of a cluster.
type Health uint8

// Health values.
const (
	HealthUnknown      Health = iota // no node has responded yet
	HealthHealthy                    // the leader serves and all replicas are in sync
	HealthDegraded                   // the leader serves, but a replica is missing or behind
	HealthZKDown                     // the leader serves, but failover is impossible
	HealthElecting                   // the cluster's first election is in progress
	HealthFailover                   // a new leader is being elected
	HealthNoQuorum                   // too few replicas are available, so producers block
	HealthStalled                    // the leader has a quorum, but confirms no send
	HealthNoLeader                   // no node serves clients
	HealthUnreachable                // the status of the leader or of all nodes is stale
	HealthStarting                   // the cluster was launched and no node has responded yet
	HealthUndetermined               // the console cannot observe enough nodes
	HealthHeld                       // a lesson holds links, or keeps a node down
)

var healthLabels = map[Health]string{
	HealthUnknown:      "CONNECTING",
	HealthHealthy:      "HEALTHY",
	HealthDegraded:     "DEGRADED",
	HealthZKDown:       "ZK DOWN",
	HealthElecting:     "ELECTING",
	HealthFailover:     "FAILOVER",
	HealthNoQuorum:     "NO QUORUM",
	HealthNoLeader:     "NO LEADER",
	HealthUnreachable:  "NO ANSWER",
	HealthStarting:     "STARTING",
	HealthStalled:      "STALLED",
	HealthUndetermined: "UNKNOWN",
	HealthHeld:         "HELD",
}

// Label returns the health in upper case, such as "DEGRADED".
func (h Health) Label() string { return healthLabels[h] }
