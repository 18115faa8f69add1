// Package lessonfile reads the YAML files in which trainers write lessons. [Parse] checks every word of a file
// against the tables in words.go, and returns plain data. Package lesson runs that data on a cluster.
//
// A file can come from anyone. It therefore cannot name a program, a path or an address, its texts cannot
// control a terminal, and its size is limited, also after its aliases are expanded.
package lessonfile

import (
	"time"

	"baton/repl/quorum"
)

// Limits of a file.
const (
	SizeMax       = 64 << 10    // bytes
	ExpandedMax   = 4 * SizeMax // values and bytes of text, after the aliases are expanded
	StepsMax      = 50
	NodesMax      = 7
	QueuesMax     = 4
	RateMin       = 10 // messages per second
	RateMax       = 1000
	WindowMax     = 64
	ChoicesMin    = 2
	ChoicesMax    = 4
	TitleMax      = 200 // characters of the title and of the summary
	ConditionsMax = 20  // items of "expect" and of "never"
	RulesMax      = 50  // destination policies
	QueueNameMax  = 40  // characters
	ActionsMax    = 20  // value of "max-actions"
	DurationMax   = time.Hour

	ElectionTimeoutMin = 400 * time.Millisecond
	ElectionTimeoutMax = 10 * time.Second
)

// Defaults for the keys that a file omits.
const (
	DefaultNodes   = 3
	DefaultRate    = 100 // messages per second
	DefaultSync    = quorum.QuorumDisk
	DefaultTimeout = 3 * time.Minute
)

// PaceManual is the pace of a step that waits for a key.
const PaceManual time.Duration = -1

// DefaultQueues returns the queues of the load, unless a file names others.
func DefaultQueues() []string { return []string{"orders", "payments"} }

// File is a valid lesson file. Its texts have no control characters, except line feeds in the Text, Task, Hint and Explain
// of a step. A field is zero if the file omits its key.
type File struct {
	Title, About, Rule string
	Pace               time.Duration
	Cluster            Cluster
	Steps              []Step
	LeavesFaults       bool     // a fault may remain after the last step
	Warnings           []string // valid parts that are probably mistakes, each as "line N: cause"
}

// Cluster is the cluster and the load that a lesson needs.
type Cluster struct {
	Nodes  int
	Sync   quorum.Policy
	Queues []string
	Rate   int // messages per second
	Window int // unconfirmed sends per producer

	ElectionTimeout time.Duration
	// Policies is a node configuration in YAML whose only key is "destinations". The demo's rules follow those of the file.
	Policies string
}

// Step is one step of a lesson. Its texts contain placeholders, except Title; see [Expand].
type Step struct {
	Line                                 int
	Title, Text, Hint, Question, Explain string

	Queue         string
	Choices       []Choice
	Names         []Name
	Do            Action
	Expect, Never []Condition
	Timeout       time.Duration
	FollowsFault  bool // a fault of an earlier step may still be in effect

	Task       string // what the learner must achieve; Do is then the solution
	ActionsMax int
	Show       Picture
	Pace       time.Duration // positive, zero or [PaceManual]
}

// Choice is one answer to a question.
type Choice struct {
	Text  string
	Right bool
	Why   string // why the choice is wrong; may be empty
}

// Name is a word that stands for the node that has a role when the step acts.
type Name struct {
	Word string
	Role string // fault.LeaderNode or fault.FollowerNode
}

// Action is the value of the key "do" or "solution".
type Action struct {
	Line int
	Verb string
	// Targets holds node IDs, roles and names, or only [ZooKeeper].
	Targets []string
}

// Condition is an item of "expect" or "never".
type Condition struct {
	Line  int
	Words string // as written, without the text
	Text  string // what the learner reads; contains placeholders

	Form Form
	// Word is the state of [FormState], the kind of a problem, the counter of [FormCounter], or the client of [FormClient].
	Word string
	// Nodes holds node IDs, roles and names, or only [All]. It has at most one element, except in [FormState].
	Nodes []string
	Queue string // queue of a problem or a counter

	Order  int // result of cmp.Compare(counter, Number), or of cmp.Compare(outage, Bound), that meets the condition
	Number uint64
	Bound  time.Duration
	For    time.Duration // how long the condition must be true; also the time of [FormWait]
}
