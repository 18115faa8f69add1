// Package runreport defines the report of a run and renders it as text, Markdown and JSON. A report
// has a timeline, the outages, the phases of each failover, the message counts, the actions and the final node states. A
// headless demo, the console and a recording all use this report.
package runreport

import (
	"strconv"
	"time"

	"baton/node/adminapi/failover"
	"baton/repl/election"
)

// Report summarizes a run. In JSON, durations are in milliseconds, and a phase that was not reached
// has no duration.
type Report struct {
	Cluster string    `json:"cluster"`
	From    time.Time `json:"from"`
	To      time.Time `json:"to"`
	// Health is the final cluster health. Like [Verification.Healthy], a headless demo ignores the
	// nodes that are expected to be down.
	Health string `json:"health"`
	// OpenProblems is the number of problems in the problem list at the end. A healthy cluster can have some.
	OpenProblems int `json:"open_problems"`
	// Timeline holds the problems, the outages and the actions, oldest first.
	Timeline []Entry `json:"timeline"`

	*Messages     // nil if no load generator ran
	*Verification // nil unless the run was a headless demo

	Lessons   []Lesson      `json:"lessons,omitempty"`
	Scores    LessonScores  `json:"scores,omitempty"` // empty outside a workshop
	Outages   []Outage      `json:"outages"`          // includes those before From that the nodes have recorded
	Failovers []Failover    `json:"failovers"`
	CatchUps  []CatchUp     `json:"catch_ups"`
	Compared  []ActionStats `json:"compared"` // failover statistics by action
	Actions   []Action      `json:"actions"`
	Nodes     []Node        `json:"nodes"`
	Problems  []string      `json:"problems,omitempty"`

	Note string `json:"-"` // paragraph below the title in Markdown; may be empty
}

// SinceDemoStart is the value of Messages.Since unless a lesson has reset the counters.
const SinceDemoStart = "the start of the demo"

// Messages counts the messages of the load generator by outcome.
type Messages struct {
	Since      string `json:"counted_since"` // when the counting began, such as SinceDemoStart
	Sent       uint64 `json:"sent"`
	Confirmed  uint64 `json:"confirmed"`
	Received   uint64 `json:"received"`
	Lost       uint64 `json:"lost"`    // confirmed messages that left the queues without a delivery or a removal
	Removed    uint64 `json:"removed"` // confirmed messages that an operator purged or moved
	Duplicates uint64 `json:"duplicates"`
	OutOfOrder uint64 `json:"out_of_order"`
	InDoubt    uint64 `json:"in_doubt"` // sends with an unknown outcome
	Resent     uint64 `json:"resent"`   // in-doubt messages that the producer sent again
	// LossUnknown means that more messages may be lost than Lost counts.
	LossUnknown bool `json:"loss_unknown,omitempty"`
}

// FormatLost returns a number of lost messages in decimal, such as "160". If unknown is true, it returns a lower
// bound such as "160+", or "unknown" instead of "0+".
func FormatLost(lost uint64, unknown bool) string {
	switch {
	case unknown && lost == 0:
		return "unknown"
	case unknown:
		return strconv.FormatUint(lost, 10) + "+"
	}
	return strconv.FormatUint(lost, 10)
}

// Failover describes the election that ends an outage. Its times count from At, the start of that outage.
type Failover struct {
	Cause        string            `json:"cause"`
	At           time.Time         `json:"at"`
	LeaderBefore string            `json:"leader_before"`
	LeaderAfter  string            `json:"leader_after"`
	EpochBefore  uint64            `json:"epoch_before"`
	Epoch        uint64            `json:"epoch"`
	TotalMS      *float64          `json:"total_ms,omitempty"` // duration of the outage; nil if it is ongoing
	Accuracy     failover.Accuracy `json:"accuracy"`           // exact, about or at_least
	Outcome      string            `json:"outcome"`            // human-readable duration of the outage
	Phases       []Phase           `json:"phases"`
	Candidates   []Ballot          `json:"candidates,omitempty"`
	Rule         election.Rule     `json:"rule,omitempty"`
	// WaitedForOperator is true if the failover of a demo ended only after a repair, such as a node restart.
	WaitedForOperator bool `json:"waited_for_operator,omitempty"`
	// Clients is nil if the console had no client list.
	Clients *failover.Impact `json:"clients,omitempty"`
}

// CatchUp describes how a node that was down or behind rejoined its leader.
type CatchUp struct {
	Node   string    `json:"node"`
	Leader string    `json:"leader"`
	At     time.Time `json:"at"`   // when the node connected to the leader
	From   uint64    `json:"from"` // end of the node's log, after any truncation; 0 with a snapshot
	To     uint64    `json:"to"`   // end of the leader's log; equal to From if the node missed no messages

	Truncated  uint64   `json:"truncated,omitempty"`   // uncommitted bytes that the node removed from its log
	Snapshot   bool     `json:"snapshot,omitempty"`    // the node received a snapshot
	DurationMS *float64 `json:"duration_ms,omitempty"` // time until the node was in sync; nil if not observed
}

// Ballot is the log position that a member published for an election.
type Ballot struct {
	Node      string `json:"node"`
	Position  uint64 `json:"position"` // end of the member's log
	LastEpoch uint64 `json:"last_epoch"`
	Won       bool   `json:"won,omitempty"`
	// Uncounted is true if the ballot would have changed the result or its rule. It came after the decision, or its
	// member could not lead.
	Uncounted bool `json:"uncounted,omitempty"`
}

// Phase is one step of a failover.
type Phase struct {
	Name    string   `json:"name"`
	AtMS    *float64 `json:"at_ms,omitempty"`   // time since the start of the outage; nil if not reached
	Elapsed string   `json:"elapsed,omitempty"` // human-readable form of AtMS
	Why     string   `json:"reason,omitempty"`
}

// ActionStats summarizes the outage durations of the automatic failovers that one action caused.
type ActionStats struct {
	Action   string  `json:"action"`
	Runs     int     `json:"runs"`
	MinMS    float64 `json:"min_ms"`
	MedianMS float64 `json:"median_ms"`
	MaxMS    float64 `json:"max_ms"`
}

// Action is a fault or an operation that was applied to the cluster.
type Action struct {
	At      time.Time `json:"at"`
	Text    string    `json:"text"`
	Command string    `json:"command,omitempty"` // equivalent command line
	Plan    string    `json:"fault,omitempty"`   // --fault flag that repeats the action in a headless demo
}

// Node is the state of a node at the end of a run.
type Node struct {
	ID     string `json:"id"`
	State  string `json:"state"` // human-readable role or process state
	Epoch  uint64 `json:"epoch"`
	Append uint64 `json:"append"`
	Commit uint64 `json:"commit"`

	ChainPosition uint64 `json:"chain_position"` // log position up to which ChainHash covers the log
	ChainHash     string `json:"chain_hash,omitempty"`
	ExpectedDown  bool   `json:"expected_down,omitempty"` // a fault of a headless demo left the node down, paused or isolated
}
