package lesson

// FollowName is the name of the lesson that follows one message.
const FollowName = "follow"

// The kills that have different outcomes.
const (
	killOnOneDisk  = `kill the leader at "` + stageLeaderDisk + `"`
	killOnMajority = `kill the leader at "` + stageMajority + `"`
	killDelivered  = `kill the leader at "` + stageDelivered + `"`
	killFollower   = "kill a follower at any step"
)

// KillsToTry describes the kills that have different outcomes in the lesson that follows one message.
func KillsToTry() []string {
	return []string{killOnOneDisk, killOnMajority, killDelivered, killFollower}
}

// MessageView is the display state of the lesson that follows one message, which is called A. It holds
// what the diagram and the list of stages need. The texts, the question and the pending action are in
// the current [StepView], as in every lesson. Recordings store it as JSON. It is immutable.
type MessageView struct {
	Nodes []MessageNode // in the order of the cluster's nodes
	// Leader is the running node that won the latest election, even if it cannot serve clients yet. It is
	// empty between the kill of the leader and the result of the election.
	Leader string
	Held   []Link // directions of the replication links in which the lesson holds all data

	Sends        int  // number of times that the producer has sent A
	Receipt      bool // the producer has received a receipt for A
	Deliveries   int  // number of times that the consumer has received A
	Acknowledged bool // the leader has confirmed the consumer's acknowledgement

	Stages []Stage // past, current and planned stages; a kill changes the planned ones

	// Candidates lists the nodes that [Session.ChooseKill] accepts now. It is empty while a step is
	// running, and after the kill.
	Candidates []string
	Chosen     string // node that the learner is about to kill; empty if there is none
	Killed     string // node that was killed in this round; it stays set after the node has restarted
}

// MessageNode is the display state of one node in a [MessageView].
type MessageNode struct {
	ID   string
	Down bool
	// AwaitsFollowers is true for a new leader that accepts no clients yet.
	AwaitsFollowers bool
	// HasMessage is true if the log on the node's disk has A. It comes from the node's own status. For a
	// node that is down, it is the last known value.
	HasMessage bool
	// HasAcknowledgement is like HasMessage for the consumer's acknowledgement. It is false until that is confirmed.
	HasAcknowledgement bool
	Note               string // what the node does or waits for, in at most 19 columns; may be empty
}

// Link is one direction of the replication link between two nodes.
type Link struct{ From, To string }

// Stage is one entry in the list of stages of a [MessageView].
type Stage struct {
	Title string // at most 14 columns, such as "leader's disk" or "n1 killed"
	State StageState
}

// StageState is the progress of a [Stage].
type StageState string

// Values of [StageState].
const (
	StageDone    StageState = "done"
	StageCurrent StageState = "current" // the stage that was reached last
	StagePlanned StageState = "planned"
	StageKill    StageState = "kill" // the stage is the kill, which has happened
)
