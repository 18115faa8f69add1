// Package data collects the cluster state that the console displays.
//
// A [Source] polls the admin API of each node and reads the cluster's ZooKeeper tree. It publishes
// the result as immutable [Snapshot] values. The package does not depend on the screens, so
// snapshots can also be printed, recorded and checked.
//
// A cluster is "launched" if this program started it as a demo, and "attached" otherwise. Snapshots
// of a launched cluster include the process states and the load generator's counters.
//
// # Polling
//
// The status and the lists of a node are polled by separate goroutines, so a long list does not delay
// the status. [ListInterval] limits a list's share of a slow link. Rejected requests are repeated with
// a backoff; see [adminapi.BackOffWhenRejected].
//
// If the console cannot reach a node that other nodes report as connected, [Snapshot.Derive] takes
// the node's state from them. The node's figures keep their age.
//
// # Displayed values
//
// [Steady] delays small changes of rates, and of backlogs that are only in transit. An unknown lag is
// NaN, never 0.
//
// Snapshots contain no control characters. Queue names are escaped with escape.Name, and a Source
// reverses this for requests. A network error is reduced to its cause, such as "timed out", with
// textfmt.PlainError. Only log lines contain Go's own error messages.
//
// # On-call exercise
//
// While [Snapshot.InIncident] is true, Derive reduces the problems to one symptom, and forecasts omit
// reasons and recovery steps. The demo cluster omits the fault from its events and links, and grades
// each action with fault.Exercise.
package data

import (
	"time"

	"baton/node/adminapi"
	"baton/node/adminapi/failover"
	"baton/node/adminapi/history"
	"baton/node/broker/destination"
	"baton/node/health"
	"baton/node/pkg/escape"
	"baton/repl/election"
	"baton/zkclient/group"
)

// Snapshot is the state of a cluster at one point in time. It must not be modified after
// publication, because snapshots share slices.
type Snapshot struct {
	At      time.Time // time on the console's clock; screens use it as "now"
	Seq     uint64    // increases by one with each snapshot
	Cluster string

	Nodes      []Node // all known nodes, sorted by ID
	Tree       Tree
	Znodes     *Znodes    // content of the tree; nil before the first read, and in a recording without that part
	Queues     []QueueRow // queues as last reported by a leader, sorted by name
	QueuesFrom string     // ID of the node that reported Queues
	QueuesAt   time.Time  // time at which Queues was reported; zero if never
	// QueuesInterval is the time between two requests for Queues. It grows with a long list or a slow link.
	QueuesInterval time.Duration
	Events         []adminapi.Event
	EventsTotal    uint64            // number of events received; Events holds only the newest
	Failovers      []failover.Run    // phases of the elections, oldest first
	Outages        []failover.Outage // oldest first, also from before the console started; only the last can be ongoing
	Ledger         Ledger
	Processes      []Process // child processes of a demo; empty for an attached cluster
	Launched       bool

	Servers   []ZKServer // ZooKeeper servers; empty if they are not polled
	Links     []Link     // proxied links; empty for an attached cluster
	Logs      []LogLine
	LogsTotal uint64          // number of log lines seen; Logs holds only the newest
	Playback  *PlaybackStatus // playback position; nil unless a recording is being played
	Lesson    *Lesson         // lesson state; nil unless a lesson is running
	SSH       *SSHInfo        // connection details; nil unless the console is shared over SSH
	Chains    Chains
	Faults    []Fault // injected faults that are still in effect, oldest first

	// Writes holds the newest seconds in which messages or acknowledgements were written, oldest first. It holds
	// only seconds that have ended. A range changes only if a new leader lacks a part of it.
	Writes []WriteSecond
	// WritesEnd is the log position at which the current second starts. LeaderCommit is the commit position that
	// a leader has last reported. Both are 0 until the console has seen a leader.
	WritesEnd    uint64
	LeaderCommit uint64

	History history.History // what the console has observed up to this snapshot
	// Past is what the nodes have recorded before the console's start. It is nil in a demo, and until a node has answered.
	Past *history.Past
	// ProblemLog holds the current and the ended problems, including those of Past.
	// It is nil in a recording without that part.
	ProblemLog *history.ProblemLog
	// Actions holds the newest events for which [IsAction] is true, oldest first. Other events do not displace them.
	Actions []adminapi.Event

	forecasts *forecastCache // cached election simulations; may be nil

	// The following fields are computed by [Snapshot.Derive].
	Leader         string // ID of the leader of the newest epoch; "" if none
	Epoch          uint64
	Condition      health.Condition
	Ensemble       health.Ensemble  // ZooKeeper servers, as the nodes see them
	Health         Health           // the label for Condition
	Problems       []health.Problem // most important first
	DegradedReason string           // why the cluster is not healthy; "" if it is
	Quorum         adminapi.Quorum  // quorum state from the leader, or estimated by the console
	QuorumKnown    bool             // Quorum was reported by the leader
	LogEpochs      EpochStarts      // epochs of the log that has the newest epoch
	Commit         uint64           // position up to which the writes are known to be confirmed
	QueuesStale    bool             // Queues is overdue, or is not from a leader that responds
}

// SSHInfo describes how viewers connect to a console that is shared over SSH.
type SSHInfo struct {
	Command     string // ssh command line for viewers
	Fingerprint string // SHA-256 fingerprint of the host key
	Viewers     int
}

// Freshness classifies the age of a node's last status response.
type Freshness uint8

// Freshness values.
const (
	Never   Freshness = iota // the node has never responded
	Fresh                    // the status is current
	Stale                    // the status is older than Config.StaleAfter
	Unknown                  // the status is older than Config.UnknownAfter
)

// Node is a cluster node with its last reported status. Fresh indicates the age of that status.
//
// Recordings store the field names of Node and of the other parts of a snapshot as JSON keys.
type Node struct {
	ID     string
	Admin  string
	Fresh  Freshness
	SeenAt time.Time // time of the last response; zero if none
	Error  string    // error of the last request; "" on success
	// Failure classifies Error. It is empty if the last request succeeded.
	Failure  adminapi.Absence   `json:",omitempty"`
	Expired  *adminapi.Security `json:",omitempty"` // certificate whose expiry caused Error, or nil
	Startup  *adminapi.Startup  `json:",omitempty"` // nil unless the node has answered that it is opening its store
	Latency  time.Duration      `json:",omitempty"` // duration of the last successful request
	Status   adminapi.Status
	CPU      float64 // CPU usage in percent of one core; -1 if unknown
	InRate   float64 // enqueued messages per second; -1 if unknown
	OutRate  float64
	ByteRate float64 // log growth in bytes per second; -1 if unknown
	// LastCommit is the highest commit position that the console has seen in the node's data directory.
	LastCommit Commit `json:",omitzero"`
	// Acknowledged is the last acknowledgement of this node that a leader has reported.
	Acknowledged Acknowledgement `json:",omitzero"`
	// Producers is the number of open connections that have sent a message. It is 0 unless the node leads,
	// and never exceeds Status.Clients.Connections.
	Producers int

	// The following fields are computed by [Snapshot.Derive].
	State       State
	Log         NodeLog
	Follower    *adminapi.Follower // this node's replication status as reported by the leader; nil if unavailable
	Process     *Process
	Member      *Member
	Drill       *Drill `json:",omitempty"` // nil unless the node is down for a failover drill
	StaleLeader bool   // the node claims to lead an outdated epoch
	NoSession   bool   // ZooKeeper is up, but this node is disconnected from it
	LagBytes    float64
	LagSeconds  float64 // replication lag; this field and LagBytes are NaN if unknown; see Snapshot.deriveLag
}

// Commit is a node's commit position at a time on the console's clock. The zero value means unknown.
type Commit struct {
	Position uint64
	At       time.Time
}

// QueueRow is a queue with its message rates and depth trend. Rates are in messages per second, or
// -1 if unknown.
type QueueRow struct {
	adminapi.Queue
	InRate  float64
	OutRate float64
	Trend   []float64 // queue depth, one value per second, newest last
}

// InTransit reports whether the queue holds only messages that are passing through. Depth, Unacked and Bytes
// are then a recent measurement, and not always the last one. See [Steady].
func (q *QueueRow) InTransit() bool { return q.Consumers > 0 && InTransit(q.OutRate, q.OldestMS) }

// Label returns the queue's name for display; see [QueueLabel].
func (q *QueueRow) Label() string { return QueueLabel(q.Name) }

// QueueLabel converts a queue name from a snapshot to the text that commands read as the same queue. Use
// the result to display or copy a name, but not to look up a queue or to call an operation.
func QueueLabel(name string) string { return destination.DisplayQueue(escape.ParseName(name)) }

// Ledger counts the messages of the load generator by outcome.
type Ledger struct {
	OK         bool // a load generator is running, so the counters are valid
	Sent       uint64
	Confirmed  uint64
	Received   uint64
	Lost       uint64 // confirmed messages that left the queues without a delivery or a removal
	Duplicates uint64
	OutOfOrder uint64
	InDoubt    uint64 // outcome unknown: the connection failed before the receipt
	Resent     uint64 // in-doubt messages that the producer sent again
	Rate       float64
	// Removed counts the confirmed messages that an operator has purged or moved before their delivery.
	Removed uint64 `json:",omitempty"`
	// LossUnknown means that more messages may be lost than Lost counts.
	LossUnknown bool `json:",omitempty"`
	// Restarted means that a lesson has restarted the load generator, which resets the counters.
	Restarted bool `json:",omitempty"`
	// PausedQueue names the queue whose backlog results from a planned pause of its consumers, or is empty.
	PausedQueue string `json:",omitempty"`
}

// IsPausedByDemo reports whether the consumers of q are in a planned pause. It returns false while they drain the backlog.
func (s *Snapshot) IsPausedByDemo(q *QueueRow) bool {
	return q.Name == s.Ledger.PausedQueue && q.OutRate <= 0
}

// Process states.
const (
	ProcessRunning  = "running"
	ProcessPaused   = "paused"
	ProcessExited   = "exited"
	ProcessStarting = "starting"
)

// Process is a child process of a launched cluster.
type Process struct {
	Name  string // node ID or ZooKeeper server name
	Kind  string // process type: "node" or "zookeeper"
	State string
	PID   int
	Since time.Time // time of the last state change
	Exit  string    // exit status of an exited process, such as "killed (SIGKILL)"
	Error string    `json:",omitempty"` // error with which the process has exited; empty if there is none
	Mode  string    // Apache ZooKeeper only: leader, follower, standalone or no quorum

	StartPending bool `json:",omitempty"` // the process has exited, and the demo delays its requested start
}

// Tree is the cluster state that is stored in ZooKeeper.
type Tree struct {
	At         time.Time // time of the last successful read; zero if none
	Error      string    // error of the last read; "" on success
	Foreign    bool      // the members are ActiveMQ brokers, not Baton nodes
	Relayed    bool      // the nodes serve the tree, so Error does not show that ZooKeeper is unreachable
	Path       string
	Server     string
	SessionMS  int // timeout of the session that read the tree, in milliseconds; a node's can differ
	Replicas   int
	Epoch      uint64
	Phase      string // election phase: "sealing", "elected", or "" before the first election
	Leader     string
	Registered []string // IDs of the voting members
	Members    []Member // member znodes, sorted by sequence number
	// View is the election state as input for package election.
	View election.View
	// Group is the view from which the tree was built. A [TreeReader] may set it, and it is nil in a snapshot.
	Group *group.Snapshot `json:"-"`
}

// Member is the ephemeral znode that a running node creates in ZooKeeper.
type Member struct {
	Eid             string // ten-digit sequence number from the znode name
	Node            string
	Session         string // ID of the owning ZooKeeper session, in hexadecimal
	Position        int64  // log position published for the election; -1 if none
	Epoch           uint64 // epoch of the last log record
	Weight          int
	Sealed          uint64             // highest sealed epoch; 0 if none
	Suspect         uint64             // epoch of the leader that this member considers failed; 0 if none
	UnhealthyReason string             // reason why the node should not lead; "" if it is healthy
	DiskFault       adminapi.DiskFault // set if UnhealthyReason concerns the disk
	Elected         string             // Eid of the election winner, according to this member
	Unreachable     []string           // IDs of the members that this member cannot reach
	State           string
	Address         string // replication address; only the leader publishes it
	Clients         string
	Admin           string
}

// Up reports whether the last read of the tree succeeded.
func (t Tree) Up() bool { return t.Error == "" && !t.At.IsZero() }

// OfLessonCluster reports whether the console presents a lesson's own cluster instead of the demo.
func (s *Snapshot) OfLessonCluster() bool { return s.Lesson != nil && s.Lesson.ClusterFlags != "" }

// SameCluster reports whether two snapshots of one console show the same cluster. Each run of a lesson on its own
// cluster has a new one. The events, logs and counters of different clusters are unrelated.
func (s *Snapshot) SameCluster(other *Snapshot) bool {
	if s.OfLessonCluster() && other.OfLessonCluster() {
		return s.Lesson.Begun.Equal(other.Lesson.Begun)
	}
	return s.OfLessonCluster() == other.OfLessonCluster()
}

// NodeByID returns the node with the given ID, or nil.
func (s *Snapshot) NodeByID(id string) *Node {
	for i := range s.Nodes {
		if s.Nodes[i].ID == id {
			return &s.Nodes[i]
		}
	}
	return nil
}

// QueueByName returns the queue with the given name, or nil.
func (s *Snapshot) QueueByName(name string) *QueueRow {
	for i := range s.Queues {
		if s.Queues[i].Name == name {
			return &s.Queues[i]
		}
	}
	return nil
}

// ProcessByName returns the launched process with the given name, or nil.
func (s *Snapshot) ProcessByName(name string) *Process {
	for i := range s.Processes {
		if s.Processes[i].Name == name {
			return &s.Processes[i]
		}
	}
	return nil
}

// LeaderTime returns s.At as the leader's clock shows it, or s.At if there is no leader. It gives the correct age
// of a time that the leader has reported, even if the console's clock differs.
func (s *Snapshot) LeaderTime() time.Time {
	leader := s.LeaderNode()
	if leader == nil {
		return s.At
	}
	return s.At.Add(leader.clockOffset())
}

// clockOffset returns the time by which the node's clock is ahead of the console's, or 0 if that is unknown.
func (n *Node) clockOffset() time.Duration {
	if n.Status.Now.IsZero() {
		return 0
	}
	return n.Status.Now.Sub(n.SeenAt)
}

// LeaderNode returns the leader, or nil if there is none.
func (s *Snapshot) LeaderNode() *Node {
	if s.Leader == "" {
		return nil
	}
	return s.NodeByID(s.Leader)
}
